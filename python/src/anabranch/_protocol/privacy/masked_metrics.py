# SPDX-License-Identifier: Apache-2.0
"""Masks a site's metrics, so that the job learns only their weighted sums over at least three sites.

See "Masked metrics" in docs/protocol.md.
"""

from __future__ import annotations

import hashlib
import hmac
import math
import secrets
from collections.abc import Mapping, Sequence
from typing import NamedTuple

import numpy as np

from anabranch._protocol.privacy import masks, pooled_count
from anabranch._protocol.privacy.hidden import Numbers, pack
from anabranch._protocol.privacy.keys import derive
from anabranch._protocol.wire.records import Fields

WORDS, WORD_BITS = 8, 31
SEGMENT = -1  # takes the place of a segment's index in the derivation of the masks
UNIT_EXPONENT = -64
VALUE_BITS, WEIGHT_BITS = 160, 41  # a metric's integer has its weighted value, then its weight, then its rows
MOST_ROWS = 4095  # that a site counts, so that those of a thousand sites fit
LARGEST = 2.0**54  # of a value, so that the weighted sum of a thousand sites fits its bits
HIDDEN_WEIGHT = -1  # what an entry states in place of a weight that is masked with its value
# The rounding error of a fraction such as an accuracy would identify it in the low digits of an exact sum.
SIGNIFICANT_BITS = 32
ROWS = 64  # of the table, and so the most metrics that a round sums
REACH = 16  # a site shares its keys with those at most this far from it in the ring of the cohort
FIELD, ELEMENT_BYTES = 2**127 - 1, 16
COMMON_POINT = 1  # where all sites that send a value openly have their share, so that they count as one
PRIMES = np.array([masks.prime(WORD_BITS, word) for word in range(1, WORDS + 1)])


class Term(NamedTuple):
    """A site's part in the sum of one metric.

    weight: 0 if the value is sent openly, so that the site only counts as a sender
    rows: on which the value rests
    """

    value: float
    weight: int
    rows: int


SENT_OPENLY = Term(0, 0, 0)


def with_servers(terms: Mapping[str, Term], seeds: Sequence[bytes], plan_id: int) -> Fields:
    """Returns the `masked` field for unmasking servers. Each metric has masks of its own."""
    return {"entries": [_by_itself(name, term, seeds, plan_id) for name, term in terms.items()], "table": b""}


def _by_itself(name: str, term: Term, seeds: Sequence[bytes], plan_id: int) -> Fields:
    own = [type(seed)(derive(seed, f"metric/{name}")) for seed in seeds]  # the type has the mask's sign
    return _entry(name, term, pack(_masked(_residues(term)[:, None], own, plan_id).ravel(), WORD_BITS))


def _entry(name: str, term: Term, content: bytes) -> Fields:
    return {"name": name, "weight": HIDDEN_WEIGHT if term.weight else 0, "content": content}


def between_sites(terms: Mapping[str, Term], seeds: Sequence[bytes], plan_id: int, position: int) -> Fields:
    """Returns the `masked` field for masks between sites.

    A site does not know which metrics the others have, so all send a table of the same size, in whose sum
    their masks cancel. Each value also has a pad, whose key the job can compute only with the tokens of two
    other sites that have the same metric.

    seeds: one for each other site, in the order of the cohort
    position: of this site in that order
    """
    size = len(seeds) + 1
    near = sorted({(position + step) % size for step in range(-REACH, REACH + 1)} - {position})
    neighbors = {other: seeds[other - (other > position)] for other in near}
    table, entries = np.zeros((WORDS, ROWS), np.int64), []
    for name, term in terms.items():
        if name == pooled_count.ROWS:  # every site has it
            entries.append(_by_itself(name, term, seeds, plan_id))
            continue
        key, slope, elements = secrets.randbelow(FIELD), secrets.randbelow(FIELD), []
        for other, seed in neighbors.items():
            elements.append(_token(seed, position, bool(term.weight), name))
            if term.weight:
                elements.append(key + slope * (other + 2) + _token(seed, other, True, name))
                elements.append(key + slope * COMMON_POINT + _token(seed, other, False, name))
        if term.weight:
            padded = _masked(_residues(term)[:, None], [b"%032x" % key], 0)
            table = (table + padded * _powers(name)) % PRIMES[:, None]
        content = b"".join((each % FIELD).to_bytes(ELEMENT_BYTES) for each in elements)
        entries.append(_entry(name, term, content))
    return {"entries": entries, "table": pack(_masked(table, seeds, plan_id).ravel(), WORD_BITS)}


def _residues(term: Term) -> Numbers:
    fraction, exponent = math.frexp(term.weight * term.value)
    digits = round(math.ldexp(fraction, SIGNIFICANT_BITS))
    units = round(math.ldexp(digits, exponent - SIGNIFICANT_BITS - UNIT_EXPONENT))
    units += (term.weight + (min(term.rows, MOST_ROWS) << WEIGHT_BITS)) << VALUE_BITS
    return np.array([units % prime for prime in PRIMES.tolist()])


def _masked(runs: Numbers, seeds: Sequence[bytes], plan_id: int) -> Numbers:
    """runs: a row for each prime"""
    return np.stack([masks.masked(run, seeds, WORD_BITS, plan_id, SEGMENT, word)
                     for word, run in enumerate(runs, 1)])


def _powers(name: str) -> Numbers:
    """A metric's column of the table. The columns of different names are linearly independent."""
    point = int.from_bytes(hashlib.sha256(name.encode()).digest()[:4]) >> 2
    return np.array([[pow(point, row, prime) for row in range(ROWS)] for prime in PRIMES.tolist()])


def _token(seed: bytes, issuer: int, has_value: bool, name: str) -> int:
    digest = hmac.digest(seed, f"token/{issuer}/{has_value:d}/{name}".encode(), "sha256")
    return int.from_bytes(digest) % FIELD
