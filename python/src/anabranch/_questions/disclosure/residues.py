# SPDX-License-Identifier: Apache-2.0
"""Linear algebra modulo a prime. It is exact, so all sites find the same relations between columns."""

from __future__ import annotations

import secrets

import numpy as np

from anabranch._base.vectors import Array

PRIME = 2_147_483_629
DIGITS = 14
_EXPONENTS = range(-290, 290)
_POWERS = np.array([float(f"1e{exponent}") for exponent in _EXPONENTS])
_POWER_RESIDUES = np.array([pow(10, exponent, PRIME) for exponent in _EXPONENTS], np.int64)


def of(values: Array) -> Array:
    """Reads floats as decimals, so that 0.1 + 0.2 is 0.3."""
    place = np.maximum(np.searchsorted(_POWERS, np.abs(values), "right") - DIGITS, 0)
    digits = np.rint(values / _POWERS[place]).astype(np.int64)
    return np.asarray(digits % PRIME * _POWER_RESIDUES[place] % PRIME)


def inverse(value: int) -> int:
    return pow(int(value), -1, PRIME)


def product(left: Array, right: Array) -> Array:
    """Multiplies 8 bits at a time, so that floats hold each sum exactly."""
    total, factor = np.zeros((len(left), right.shape[1]), np.int64), right.astype(float)
    for start in range(0, len(right), 1 << 13):
        block, part = left[:, start:start + (1 << 13)], np.zeros_like(total)
        for shift in 24, 16, 8, 0:
            limb = (block >> shift & 255).astype(float) @ factor[start:start + (1 << 13)]
            part = ((part << 8) + limb.astype(np.int64)) % PRIME
        total = (total + part) % PRIME
    return total


def null_space(matrix: Array) -> Array:
    """Returns a basis as columns. Each ends with a 1, at a place where the others are 0."""
    rows, width = matrix.shape
    both = np.vstack([matrix, np.eye(width, dtype=np.int64)])
    while (nonzero := both[:rows].any(axis=1)).any():
        both, rows = both[np.argmax(nonzero):], rows - int(np.argmax(nonzero))
        pivot = int(np.argmax(both[0] != 0))
        factors = both[0] * inverse(both[0, pivot]) % PRIME
        both = np.delete((both - np.multiply.outer(both[:, pivot], factors)) % PRIME, pivot, axis=1)
    return both[rows:]


def may_be_singular(matrices: Array) -> Array:
    """For many tall matrices at once, whether elimination meets a 0. It does if the columns are dependent."""
    found = np.zeros(len(matrices), bool)
    while matrices.shape[2]:
        found |= matrices[:, 0, 0] == 0
        matrices = (matrices[:, 1:, 1:] * matrices[:, :1, :1]
                    - matrices[:, 1:, :1] * matrices[:, :1, 1:]) % PRIME
    return found


def secret(*shape: int) -> Array:
    words = np.frombuffer(secrets.token_bytes(8 * int(np.prod(shape))), np.uint64)
    return (words % np.uint64(PRIME)).astype(np.int64).reshape(shape)


def disguised(values: Array) -> Array:
    """Adds multiples of the prime, so that a sum does not tell how many sites have added to it."""
    return np.asarray(values + PRIME * (secret(*values.shape) >> 11))
