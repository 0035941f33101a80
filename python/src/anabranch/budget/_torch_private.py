# SPDX-License-Identifier: Apache-2.0
"""The private PyTorch interfaces that a budget uses. Importing this module checks that they all exist."""
from __future__ import annotations

import importlib
import operator
import pkgutil
from typing import Any

from anabranch.errors import AnabranchError

SUPPORTED = "2.5 to 2.16"

_torch: Any = importlib.import_module("torch")


def _missing(name: str) -> AnabranchError:
    return AnabranchError(f"max_memory requires {name}, which PyTorch {_torch.__version__} lacks: install a "
                          f"version from {SUPPORTED}, upgrade anabranch, or join without max_memory")


def _find(name: str) -> Any:
    try:
        return pkgutil.resolve_name(name)
    except (ImportError, AttributeError):
        raise _missing(name.replace(":", ".")) from None


def _getter(example: Any, name: str) -> Any:
    if not hasattr(example, name):
        raise _missing(f"{type(example).__name__}.{name}")
    return operator.attrgetter(name)


def _target(owner: str, name: str) -> tuple[Any, str]:
    _find(f"torch:{owner}.{name}")
    return _find(f"torch:{owner}"), name


pytree = _find("torch.utils._pytree")
DispatchMode = _find("torch.utils._python_dispatch:TorchDispatchMode")
BatchNorm = _find("torch.nn.modules.batchnorm:_BatchNorm")
without_dispatch = _find("torch:_C._DisableTorchDispatch")
graph_task = _find("torch:_C._current_graph_task_id")  # -1 outside a backward pass
is_functorch_wrapped = _find("torch:_C._functorch.is_functorch_wrapped_tensor")
sparse_values = _find("torch:Tensor._values")

storage_id = _getter(_torch.UntypedStorage(), "_cdata")
generator_id = _getter(_torch.default_generator, "_cdata")
schema_of = _getter(_torch.ops.aten.mm.default, "_schema")
backward_hooks_of = _getter(_torch.nn.Module(), "_backward_hooks")
buffers_of = _getter(_torch.nn.Module(), "_buffers")
non_persistent_buffers_of = _getter(_torch.nn.Module(), "_non_persistent_buffers_set")

WRITE_STORAGE = _target("UntypedStorage", "_write_file")
SAVE_ARCHIVE = _target("serialization", "_save")
