# SPDX-License-Identifier: Apache-2.0
"""Vectors that are read in parts, so that no code has to hold a whole block in memory."""
from __future__ import annotations

from collections.abc import Iterator
from typing import Any, Protocol

import numpy as np
import numpy.typing as npt

CHUNK = 1 << 18  # elements that are copied at a time
Array = npt.NDArray[Any]
Vector = npt.NDArray[np.float32]


class Sliced(Protocol):
    """A flat float32 vector. A NumPy array is one."""

    def __len__(self) -> int: ...

    def __getitem__(self, part: slice, /) -> npt.NDArray[np.float32]:
        """The values of a range without a step. The caller must not modify them."""


def chunks(length: int) -> Iterator[slice]:
    """Ranges of at most CHUNK elements that cover a vector."""
    return (slice(begin, min(begin + CHUNK, length)) for begin in range(0, length, CHUNK))
