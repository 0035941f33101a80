# SPDX-License-Identifier: Apache-2.0
"""The private PyTorch interfaces exist, and one that is missing is named."""
import pathlib

import pytest

from anabranch import AnabranchError
from anabranch._base import torch_private

torch = pytest.importorskip("torch")


@pytest.mark.parametrize("interface", torch_private.INTERFACES)
def test_every_interface_exists(interface):
    assert getattr(torch_private, interface)


def test_a_scheduler_marks_its_optimizer():
    optimizer = torch.optim.SGD(torch.nn.Linear(1, 1).parameters(), 0.1)
    assert not hasattr(optimizer.step, torch_private.HAS_SCHEDULER)
    torch.optim.lr_scheduler.StepLR(optimizer, 1)
    assert hasattr(optimizer.step, torch_private.HAS_SCHEDULER)


def test_a_lazy_module_is_marked_until_its_first_call():
    module = torch.nn.LazyLinear(1)
    assert torch_private.LAZY_HOOK in vars(module)
    module(torch.ones(2))
    assert torch_private.LAZY_HOOK not in vars(module)


@pytest.mark.parametrize("interface, name", [
    ("graph_task", "torch._C._current_graph_task_id"), ("SAVE_ARCHIVE", "torch.serialization._save"),
    ("DispatchMode", "torch.utils._python_dispatch.TorchDispatchMode"),
    ("custom_device_kind", "torch._C._get_privateuse1_backend_name")])
def test_a_missing_interface_is_named(interface, name, monkeypatch):
    monkeypatch.delattr(torch_private, interface)
    monkeypatch.delattr(name)
    with pytest.raises(AnabranchError, match=f"requires {name}, which PyTorch .* lacks: install"):
        getattr(torch_private, interface)


def test_the_package_declares_the_tested_versions():
    major, minor = map(int, torch_private.NEWEST.split("."))
    project = (pathlib.Path(__file__).parents[1] / "pyproject.toml").read_text(encoding="utf-8")
    assert f'"torch>={torch_private.OLDEST},<{major}.{minor + 1}"' in project
