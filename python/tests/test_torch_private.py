# SPDX-License-Identifier: Apache-2.0
"""A budget names the private PyTorch interface that is missing."""
import importlib.util
import runpy

import pytest

from anabranch import AnabranchError

pytest.importorskip("torch")


@pytest.mark.parametrize("name", ["torch._C._current_graph_task_id", "torch.serialization._save",
                                  "torch.utils._python_dispatch.TorchDispatchMode"])
def test_a_missing_interface_is_named(name, monkeypatch):
    monkeypatch.delattr(name)
    with pytest.raises(AnabranchError, match=f"requires {name}, which PyTorch .* lacks: install"):
        runpy.run_path(importlib.util.find_spec("anabranch.budget._torch_private").origin)
