# SPDX-License-Identifier: Apache-2.0
"""Chooses the splits of a tree, so that both sides pass the rule and nobody sees the pooled histograms.

The sites have the roles of the pooled test. The first two hold shares of the sums on the left of each
candidate. They multiply these by common random factors that cancel in the gain, and shuffle the candidates.
The judge thus compares gains without knowing whose they are. See "Hidden splits" in docs/protocol.md.
"""

from __future__ import annotations

import dataclasses
import hashlib
import math
from typing import Any, NamedTuple

import numpy as np

from anabranch._base.primes import prime
from anabranch._base.shareable import RefusalError, ShareableError
from anabranch._base.vectors import Array
from anabranch._protocol.privacy.exact_sums import WORD_BITS, Part
from anabranch._protocol.privacy.keys import KeyStream, derive
from anabranch._questions.disclosure.limits import Limits
from anabranch._questions.disclosure.pooled_test import MISMATCH, PRIME, PooledTest, _drawn, residues
from anabranch._questions.totals.program import Program, Request, counts, together

SUM_BITS = 52  # of any sum of gradients or Hessians
WIDE_BITS = 91  # fill three words
MODULUS = math.prod(prime(WORD_BITS, word) for word in (1, 2, 3))
HALF_PAD_BITS = 41  # the pads of 256 sites fit three words
ROOT_BITS, SPREAD_BITS = 124, 16  # a factor is the product of two roots, each from 2^108 to 2^124
BLINDED_BITS = 88
GAIN_BITS = 29  # that the judge sees
TIE = 1e-8  # gains that are this close count as equal
LEAST_SCORE = 2.0**40  # a lower one could be such an error
FLAGS_IN_A_WORD = 24
CONSENT = "ask all sites to set privacy.allow_small_tree_cells"


class Candidates(NamedTuple):
    """A site's own numbers for some nodes, each by node, kind and candidate.

    left: the sums of the integer gradients and Hessians on the left
    rows: on the left and on the right
    """

    left: Array
    rows: Array


class Goal(NamedTuple):
    """What all parties know. With the node's sums G and H, those on the left g and h, a = h + penalty and
    b = H - h + penalty, the best candidate has the highest score (g (a + b) - G a)² / (a b).

    totals: G and H of each node
    lightest: the least sum of Hessians on each side
    least_scores: which a candidate must exceed in each node
    """

    totals: Array
    penalty: int
    lightest: int
    least_scores: Array

    def scores(self, left: Array) -> Array:
        """left: g and h of one candidate in each node"""
        (gradient, hessian), (own, weight) = self.totals.T.astype(float), left.T.astype(float)
        a, b = weight + float(self.penalty), hessian - weight + float(self.penalty)
        return np.asarray(np.square(own * (a + b) - gradient * a) / (a * b))


def are_hidden(limits: Limits) -> Program[bool]:
    """Whether the histograms stay hidden. They do unless every site has consented to small cells."""
    if limits.is_off:
        return False
    (objections,), = yield Request("the consent to small cells in trees",
                                   [counts([not limits.shows_tree_cells])])
    is_hidden = bool(objections) or limits.seat.name is not None and not limits.shows_tree_cells
    if is_hidden and len(limits.seat.sites) == 2:
        raise RefusalError("with two sites, one would see the other's histograms, whose cells can have a "
                           "single row", f"add a third site, or {CONSENT}")
    return is_hidden


def for_trees(limits: Limits) -> Limits:
    """A site that has consented to small cells vetoes no bin and no leaf."""
    return dataclasses.replace(limits, min_cell=1, agreed=limits.terms) if limits.shows_tree_cells else limits


def open_counters(limits: Limits, rows: Array) -> Part:
    """What sites that have all consented add up for `open_verdicts`. Their number is the high digit."""
    unit = _unit(limits)
    return counts(np.minimum(rows, limits.pooled) + unit * (rows > 0), (unit << 9).bit_length())


def open_verdicts(limits: Limits, total: Array) -> Array:
    sites, rows = np.divmod(total, _unit(limits))
    return np.asarray((rows >= limits.pooled) & (sites >= limits.terms.sites))


def _unit(limits: Limits) -> int:
    return limits.pooled * len(limits.seat.sites) + 1


def best_hidden(limits: Limits, own: Candidates, goal: Goal) -> Program[tuple[Array, Array]]:
    """Returns each node's first best candidate, or -1, and the pooled sums on its left."""
    return _Search(limits.terms.test).best(limits, own, goal)


class _Search(PooledTest):
    """Continues a run's pooled tests, but only the first two sites learn the verdicts.

    Public verdicts on all candidates of all nodes would show where single rows lie.
    """

    def __init__(self, test: PooledTest) -> None:
        vars(self).update(vars(test))

    def _stream(self, key: bytes, label: str, number: int) -> KeyStream:
        return KeyStream(derive(key, f"splits {label} {self.run}", number))

    def any_site(self, flags: Array) -> Program[Array]:
        """To all other parties, every flag seems to be set."""
        number = next(self._numbers)

        def drawn(key: bytes, label: str, lowest: int = 0) -> Array:
            return _drawn(self._stream(key, label, number), flags.shape, lowest)

        # These cancel in the sum. Without masks, the server would otherwise see each site's vetoes.
        covers = sum(drawn(key, "cover") for key in self._further)
        covers = -covers if self._is_first else covers
        pad: Array | int = 0
        if self._common:
            pad = drawn(self._common, "verdicts")
            covers += pad * self._is_first + (self._is_second - self._is_first) * drawn(self._common, "cover")
        total, = yield Request("which cells fail, under a pad",
                               [residues(drawn(self.seat.secret, "flags", 1) * flags + covers)])
        return np.asarray(((total.reshape(flags.shape) - pad) % PRIME != 0) | (not self._common))

    def best(self, limits: Limits, own: Candidates, goal: Goal) -> Program[tuple[Array, Array]]:
        number, (nodes, _, size) = next(self._numbers), own.left.shape
        private = dataclasses.replace(limits, agreed=dataclasses.replace(limits.terms, test=self))
        both: list[Program[Any]] = [private.passes(own.rows, if_empty=False), self._shares(own.left, number)]
        passing, (label, shares) = yield from together(both)

        blinded, order = np.zeros((5, nodes, size), np.int64), np.zeros((nodes, size), np.intp)
        if self._common:
            random = self._stream(self._common, f"factors {label}", number)
            order = np.argsort(random.take(nodes * size, "<u8").reshape(nodes, size), kind="stable")
            blinded = _blinded(shares, passing.all(axis=1), goal, self._is_first, random)
            blinded = np.take_along_axis(blinded, order[None], 2)
            # Without masks, the server could otherwise divide one site's part by the other's.
            blinded += (self._is_first - self._is_second) * _wide(random, blinded.shape)
        random = self._stream(self.seat.secret, f"judge {label}", number)
        pad = _wide(random, blinded.shape) if self._is_judge else 0
        total, = yield Request("blinded gains of shuffled splits", [Part((blinded + pad).ravel(), WIDE_BITS)])

        scores = np.zeros((nodes, size))
        if self._is_judge:
            scores = _scores((total.reshape(blinded.shape) - pad + MODULUS // 2) % MODULUS - MODULUS // 2)
        highest = scores.max(axis=1)
        highest *= highest > goal.least_scores.clip(LEAST_SCORE)
        is_best = (scores >= highest[:, None] * (1 - TIE)) & (highest > 0)[:, None]
        is_best = yield from self._to_first(is_best, f"best {label}", number)

        # Whatever the judge has sent, the next sums must not show a failing candidate.
        is_best &= np.take_along_axis(passing.all(axis=1), order, 1)
        first = np.where(is_best, order, size).min(axis=1)
        total, = yield Request("the best splits", [counts((first + 1) % (size + 1) * self._is_first)])
        chosen, is_split = total - 1, total > 0
        total, = yield Request("the sums of the new leaves", [
            counts(own.left[np.arange(nodes), :, chosen] * is_split[:, None])], chosen)
        left = total.reshape(nodes, 2)
        if self._is_judge:
            with np.errstate(all="ignore"):
                found = np.where(is_split, goal.scores(left), 0)
            if not np.allclose(found, highest, 0.5, 0):
                raise ShareableError(MISMATCH)
        return chosen, left

    def _shares(self, values: Array, number: int) -> Program[tuple[str, Array]]:
        """Returns a digest of the sum, and this site's share. Those of the first two sites add up to it."""
        def pads(keys: list[bytes]) -> Array:
            halves = np.zeros((2, *values.shape), np.int64)
            for key in keys:
                drawn = self._stream(key, "shares", number).take(halves.size, "<i8")
                halves += drawn.reshape(halves.shape) & (1 << HALF_PAD_BITS) - 1
            return np.asarray((halves[0].astype(object) << HALF_PAD_BITS) + halves[1])

        own = pads([self.seat.secret] if self._is_first or self._is_second else self._further)
        total, = yield Request("histograms under secret pads", [Part((values + own).ravel(), WIDE_BITS)])
        label = hashlib.sha256((total % PRIME).astype("<i8").tobytes()).hexdigest()
        return label, total.reshape(values.shape) - own - pads(self._further) if self._is_first else -own

    def _to_first(self, flags: Array, label: str, number: int) -> Program[Array]:
        """Takes the judge's flags to the first site. Public ties would show a node's empty bins."""
        bits = np.append(flags, np.zeros(-flags.size % FLAGS_IN_A_WORD, bool)).reshape(-1, FLAGS_IN_A_WORD)
        key, places = [*self._further, self.seat.secret][0], np.arange(FLAGS_IN_A_WORD)
        pad = _drawn(self._stream(key, label, number), (len(bits),), 0)
        total, = yield Request("the best gains, under a pad",
                               [residues(((bits << places).sum(axis=1) + pad) * self._is_judge)])
        found = ((total - pad) % PRIME)[:, None] >> places & 1
        return np.asarray(found.ravel()[:flags.size].reshape(flags.shape) == 1)


def _blinded(shares: Array, is_allowed: Array, goal: Goal, is_first: bool, random: KeyStream) -> Array:
    """Returns shares of ±s t u, s² a and t² b, where the score is u² / (a b), and of multiples of what
    each side has above the least weight. All five are 0 unless the candidate is allowed.

    Only the first site adds the known terms. Each site rounds its share, which hides the factors' digits.
    """
    node, candidate = np.nonzero(is_allowed)
    (gradient, hessian), (own, weight) = goal.totals.astype(object)[node].T, shares[node, :, candidate].T
    whole = np.maximum(hessian + 2 * goal.penalty, 1)
    a = weight + goal.penalty * is_first
    s, t, v, w = _roots(random, (4, len(node)))
    sign = 1 - 2 * (random.take(len(node), "u1") & 1).astype(np.int64)
    shift, least = 2 * ROOT_BITS - BLINDED_BITS, (2 * min(goal.lightest, 1 << SUM_BITS) - 1) * is_first
    # With all its digits, a gain would show the whole numbers of which it is a ratio.
    blurred = s * t + (s * t * (_wide(random, s.shape) >> 64) >> 64 + GAIN_BITS)
    blinded = np.zeros((5, *is_allowed.shape), object)
    blinded[:, node, candidate] = [
        (blurred * sign * (own * whole - gradient * a) >> shift + SUM_BITS + 1) // whole,
        (s * s * a >> shift) // whole, (t * t * (whole * is_first - a) >> shift) // whole,
        v * v * (2 * weight - least) >> shift + SUM_BITS + 2,
        w * w * (2 * (hessian * is_first - weight) - least) >> shift + SUM_BITS + 2]
    return blinded


def _scores(blinded: Array) -> Array:
    """Returns the scores in units that `Goal.scores` shares, or 0 for a candidate that is not allowed."""
    u, a, b, *weights = blinded.astype(float)
    if min(a.min(), b.min()) < -2:  # beyond the rounding, as half of all numbers are under wrong pads
        raise ShareableError(MISMATCH)
    is_allowed = np.min([a, b, *weights], axis=0) > 0
    return np.asarray(np.square(u * 2.0 ** (SUM_BITS + 1)) * is_allowed / np.where(is_allowed, a * b, 1))


def _roots(random: KeyStream, shape: tuple[int, ...]) -> Array:
    """Random integers with evenly spread logarithms. Unlike `exp`, squaring has the same bits everywhere."""
    uniform = (random.take(math.prod(shape), "<u8") >> np.uint64(11)).reshape(shape) * 2.0**-53
    powers = 1 + uniform * (SPREAD_BITS * 0.693 / 2**20)
    for _ in range(20):
        powers *= powers
    leading = (powers * 2**12).astype(np.int64).astype(object)
    return np.asarray((leading << 96) + (_wide(random, shape) >> 32))


def _wide(random: KeyStream, shape: tuple[int, ...]) -> Array:
    """Random integers of 128 bits."""
    high, low = random.take(2 * math.prod(shape), "<u8").reshape(2, *shape).astype(object)
    return np.asarray(high << 64 | low)
