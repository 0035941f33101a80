# SPDX-License-Identifier: Apache-2.0
"""The weighted means of the sites' own scores, and those scores themselves where a site has consented."""

from __future__ import annotations

import hashlib
import itertools
from collections.abc import Collection, Sequence

import numpy as np

from anabranch._base.documents import Document
from anabranch._base.vectors import Array
from anabranch._protocol.privacy.exact_sums import Part
from anabranch._protocol.wire.reported import MAX_METRICS, MAX_NAME
from anabranch._questions.disclosure.limits import Limits
from anabranch._questions.evaluations.outcomes import Outcomes
from anabranch._questions.totals.program import WIDE_BITS, FitError, Program, Request, add_reals, counts
from anabranch._questions.totals.small_cells import is_small

AUC, ACCURACY = "heldOutAuc", "heldOutAccuracy"
LABELS = {AUC: "AUC", ACCURACY: "accuracy", "heldOutScore": "score"}
BUCKETS = 2 * MAX_METRICS
MOST_ATTEMPTS = 20
CHECK_BYTES = 8
PIECES, PIECE_BITS = 4, 8 * MAX_NAME  # of a name with its check, which is too wide for one number of a sum
CELLS = 5  # the rows, and at most the four counts of a confusion matrix


def program(own: Outcomes, limits: Limits, pooled: Document, hidden: Collection[str]) -> Program[Document]:
    """Returns the "means" by metric, the "own" scores by metric and site, and "notes".

    pooled: the scores of the pooled rows. hidden: metrics whose mean may not be shown
    """
    names = yield from _names(own.metrics)
    has = np.array([name in own.metrics for name in names], bool)
    values = np.array([own.metrics.get(name, 0) for name in names], float)
    cells = np.array([_cells(own, name, limits) for name in names], np.int64).reshape(-1, CELLS)
    is_pooled = pooled["rows"] is not None and not own.is_withheld
    kept = yield from _apart(cells, has, is_pooled, pooled["rows"] is not None, limits)
    kept &= ~np.isin(names, list(hidden))
    weights = has[kept] * max(own.rows, 1)
    sums, totals = yield from add_reals("the site's scores, weighted by its rows",
                                        [weights * values[kept], weights], bits=WIDE_BITS)
    means = dict(zip(itertools.compress(names, kept), (sums / totals).tolist(), strict=True))
    # The pooled counts less those behind the sites' own scores are the counts of the other sites.
    counted = cells * (has & kept)[:, None]
    has_labels = pooled.get("events") is not None or pooled.get("accuracy") is not None
    counted[:, :CELLS if has_labels else 1] |= cells[:, :CELLS if has_labels else 1] * is_pooled
    wants = has & limits.shows_own & ~is_small(cells, max(limits.pooled, limits.own)).any(axis=1)
    by_site, held_back = yield from _own(values, wants, counted, limits)
    notes = []
    if absent := [name for name in names if name not in means]:
        notes.append(f"there is no mean of the sites' {_labels(absent)}, because it would show "
                     f"{limits.rule}, alone or together with the other results")
    if held_back.any():
        notes.append(f"some sites do not show their own {_labels([*itertools.compress(names, held_back)])}, "
                     f"because the rest of the pooled rows would show {limits.rule}")
    return {"means": {name: _finite(means.get(name)) for name in names},
            "own": {name: each for name, each in zip(names, by_site, strict=True) if each}, "notes": notes}


def _labels(names: Sequence[str]) -> str:
    return ", ".join(LABELS.get(name, name) for name in names)


def _finite(value: float | None) -> float | None:
    return value if value is not None and np.isfinite(value) else None


def _cells(own: Outcomes, name: str, limits: Limits) -> list[int]:
    """The counts that a metric can give away. A function that reports no rows is taken to have enough."""
    cells = [own.rows or max(limits.pooled, limits.own)]
    if name in own.counts:
        cells += [min(max(int(own.metrics.get(name, 0)), 0), 1 << 30)]
    elif name == ACCURACY and len(own.scores):
        cells += np.bincount(2 * own.positive + (own.scores > 0.5 * (not own.has_logits))).tolist()
    elif name == ACCURACY:
        cells += [own.correct, own.labelled - own.correct]
    elif name == AUC:
        cells += np.bincount(own.positive).tolist()
    return cells + [0] * (CELLS - len(cells))


def _apart(cells: Array, has: Array, is_pooled: bool, shows_pooled: bool, limits: Limits) -> Program[Array]:
    """Flags the metrics that pass, as do the sites by which they differ from each other and from the pool."""
    others = np.array([False, is_pooled, *has])
    sides = np.array([has[:, None] & ~others, ~has[:, None] & others])
    is_apart = (yield from limits.passes(sides[..., None] * cells[:, None])).all(axis=(0, 3))
    kept = np.array([True, shows_pooled, *[False] * len(has)])
    for index, own in enumerate(is_apart):
        kept[2 + index] = own[kept].all()
    return kept[2:]


def _own(values: Array, wants: Array, cells: Array, limits: Limits
         ) -> Program[tuple[list[dict[str, float]], Array]]:
    """The first sites hold back their scores until the rest passes. Also flags the metrics where some do."""
    seat = limits.seat
    if not (yield from limits.terms.test.any_site(np.array([wants.any()])))[0]:
        return [{} for _ in values], np.zeros(len(values), bool)
    is_rest = ~wants[:, None] | (np.arange(len(seat.sites)) > (seat.position or 0))
    passing = (yield from limits.passes(is_rest[..., None] * cells[:, None])).all(axis=2)
    first = np.column_stack([passing, np.ones(len(values), bool)]).argmax(axis=1)
    shows = wants & (first <= (seat.position or 0))
    flags, shown = yield from add_reals("the site's own scores", [
        np.reshape(seat.slots(each.tolist()), (len(seat.sites), -1)) for each in (shows, shows * values)],
        bits=WIDE_BITS)
    return ([{site: value for site, flag, value in zip(seat.sites, *each, strict=True)
              if flag and _finite(value) is not None}
             for each in zip(flags.T.tolist(), shown.T.tolist(), strict=True)], first > 0)


def _names(own: Collection[str]) -> Program[list[str]]:
    """Finds the names of all sites' metrics, but not who has them, since a site without events has no AUC.

    Each name is added to a bucket that its hash chooses. Names that share a bucket are sent again.
    """
    found, units = set[str](), np.array([1 << piece * PIECE_BITS for piece in range(PIECES)], object)
    for attempt in itertools.count():
        sites, numbers = np.zeros(BUCKETS, np.int64), np.zeros((BUCKETS, PIECES), object)
        for text in (name.encode() for name in own if name not in found):
            sites[bucket := _hash(b"%d %b" % (attempt, text)) % BUCKETS] += 1
            numbers[bucket] += (int.from_bytes(text) << 8 * CHECK_BYTES | _hash(text)) // units % units[1]
        sites, pieces = yield Request("the names of the site's metrics",
                                      [counts(sites), Part(numbers.ravel(), PIECE_BITS + 16)])
        totals = pieces.reshape(numbers.shape) @ units
        names = [_name(total // count) for total, count in zip(totals, sites.tolist(), strict=True) if count]
        found.update(filter(None, names))
        if len(found) > BUCKETS or attempt == MOST_ATTEMPTS:
            break
        if all(names):
            return sorted(found, key=lambda name: (name not in LABELS, name))
    raise FitError(f"the sites report more than {BUCKETS} different metrics: let the app's evaluate "
                   "return the same names at every site")


def _name(number: int) -> str | None:
    value, check = divmod(number, 1 << 8 * CHECK_BYTES)
    text = value.to_bytes(-(-value.bit_length() // 8))
    return text.decode(errors="replace") if _hash(text) == check else None


def _hash(text: bytes) -> int:
    return int.from_bytes(hashlib.sha256(text).digest()[:CHECK_BYTES])
