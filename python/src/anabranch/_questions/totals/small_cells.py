# SPDX-License-Identifier: Apache-2.0
"""What counts as a few rows."""

from __future__ import annotations

import numpy as np

from anabranch._base.vectors import Array

DEFAULT_MIN_CELL = 5


def is_small(counts: Array | np.integer | int, least: int) -> Array:
    return np.asarray((counts > 0) & (counts < least))
