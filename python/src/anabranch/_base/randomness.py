# SPDX-License-Identifier: Apache-2.0
"""The global random generators of Python, NumPy and PyTorch, which all threads share."""
from __future__ import annotations

import contextlib
import os
import random
import secrets
import sys
import threading
from collections.abc import Callable, Iterator
from typing import Any

import numpy as np

from anabranch._base import seeding, torch_private
from anabranch.errors import SitOut

TWISTER_WORDS = 624
TWISTER_OFFSET = 24  # bytes before the words in the state of PyTorch's CPU generator

# Held while a thread depends on the generators, so that simulated sites do not disturb each other.
exclusive = threading.RLock()
_secret_users: list[object] = []
_innermost = threading.local()
_torch_seed: int | None = None  # the last secret one


def global_random() -> Any:
    """The state of the generators."""
    torch = sys.modules.get("torch")
    state = random.getstate(), np.random.get_state(), torch.get_rng_state() if torch else None
    # Earlier releases wrote only these three, and ignore a fourth.
    devices = {(kind, index): backend.get_rng_state(index) for kind, backend in _accelerators().items()
               if getattr(backend, "is_initialized", backend.is_available)()
               for index in range(backend.device_count())}
    return (*state, devices) if devices else state


def _accelerators() -> dict[str, Any]:
    """PyTorch's modules for the kinds of device that have generators, such as `torch.cuda`."""
    torch = sys.modules.get("torch")
    kinds = ("cuda", "xpu", "mps", torch_private.custom_device_kind()) if torch else ()
    return {kind: backend for kind in kinds if hasattr(backend := vars(torch).get(kind), "get_rng_state")}


def set_global_random(state: Any) -> None:
    """Restores a state, unless noise is being drawn: that would repeat the noise or make it predictable."""
    with exclusive:
        if _secret_users:
            return
        random.setstate(state[0])
        np.random.set_state(state[1])
        torch = sys.modules.get("torch")
        if torch and state[2] is not None:
            torch.set_rng_state(state[2])
        for (kind, index), value in state[3].items() if len(state) > 3 else ():
            backend = _accelerators().get(kind)
            if backend and index < backend.device_count():  # the site may have moved to other hardware
                backend.set_rng_state(value, index)


@contextlib.contextmanager
def preserved() -> Iterator[None]:
    """Leaves the generators as they were."""
    with exclusive:
        before = global_random()
        try:
            yield
        finally:
            set_global_random(before)


@contextlib.contextmanager
def seeded(seed: int) -> Iterator[None]:
    """Seeds the generators reproducibly, and restores them afterwards."""
    with preserved(), seeding.allowed():
        random.seed(seed)
        np.random.seed(seed % 2**32)
        if torch := sys.modules.get("torch"):
            torch.manual_seed(seed)
        yield


@contextlib.contextmanager
def secret(warn: Callable[[str], None] = lambda _: None) -> Iterator[None]:
    """Seeds the generators from the operating system, for DP-SGD's noise and batch sampling.

    Seeding them again has no effect. Raises SitOut if PyTorch's generator was reset by other means.
    """
    user = _innermost.user = object()
    with exclusive, seeding.allowed():
        before = global_random()
        random.seed(os.urandom(4 * TWISTER_WORDS))
        np.random.seed(_secret_words())
        if torch := sys.modules.get("torch"):
            _seed_torch(torch)
        _secret_users.append(user)
    try:
        with seeding.ignored(warn):
            yield
        with exclusive:
            # Outside the innermost block, other simulated sites may have had their turn.
            if torch and _innermost.user is user and torch.initial_seed() != _torch_seed:
                raise SitOut("fit has reset PyTorch's global generator in a round with DP-SGD, so its noise "
                             "may be predictable: do not seed it or load a saved state into it")
    finally:
        _secret_users.remove(user)
        set_global_random(before)


def _secret_words() -> np.typing.NDArray[np.uint32]:
    return np.frombuffer(os.urandom(4 * TWISTER_WORDS), np.uint32)


def _seed_torch(torch: Any) -> None:
    global _torch_seed
    seed = _torch_seed = secrets.randbits(63)
    torch.manual_seed(seed)
    # The CPU generator uses only 32 bits of a seed, few enough to try them all, so fill its whole state.
    state = torch.get_rng_state()
    words = state.numpy()[TWISTER_OFFSET:TWISTER_OFFSET + 8 * TWISTER_WORDS].view(np.uint64)
    if words[0] == seed % 2**32:  # the layout is the expected one
        words[:] = _secret_words()
        torch.set_rng_state(state)
