# SPDX-License-Identifier: Apache-2.0
"""A question is a generator that every site runs on its own rows. It yields numbers and gets their sums.

Its decisions may depend only on those sums, so that replaying them with an empty table gives the result.
Shared state must also have the same bits on every machine. It may use +, -, *, / and square roots, but no
BLAS, `exp` or `log`. A site's own numbers may use anything.
"""

from __future__ import annotations

import hashlib
import json
import math
from collections.abc import Generator, Iterable, Iterator, Sequence
from typing import Any, NamedTuple

import numpy as np

from anabranch._base.documents import Document
from anabranch._base.shareable import ShareableError
from anabranch._base.vectors import Array
from anabranch._protocol.privacy.exact_sums import MAX_WORDS, Part, Runs, integers, words_of
from anabranch.errors import AnabranchError

SITE_BITS = 8  # for the sum of 256 sites
COUNT_BITS = 60
DIGEST_BITS = 48
STANDARDIZED_BITS = 88  # on each side of the binary point
WIDE_BITS = 149


class Request(NamedTuple):
    """about: names the step in the site's log. state: what the numbers were computed from at every site"""

    about: str
    parts: list[Part]
    state: Any = None


type Program[T] = Generator[Request, list[Array], T]


class FitError(AnabranchError):
    """The sums show that the analysis has no result, so every site finds the same."""


def counts(values: Any, bits: int = COUNT_BITS) -> Part:
    return Part(np.asarray(values, np.int64).ravel(), bits)


def reals(values: Any, bits: int = STANDARDIZED_BITS) -> Part:
    """Floats in fixed point. Overflows are counted, because skipping the round would show whose it is."""
    flat = np.asarray(values, float).ravel()
    fits = bool((np.abs(flat) < 2.0**bits).all())
    units = map(int, np.rint(np.ldexp(flat if fits else np.zeros(len(flat)), bits)).tolist())
    return Part(np.array([*units, int(not fits)], object), 2 * bits + SITE_BITS)


def as_floats(total: Array, bits: int = STANDARDIZED_BITS) -> Array:
    """Returns the sums of `reals`, which are all NaN if a site's values were out of range."""
    return np.full(len(total) - 1, math.nan) if total[-1] else np.ldexp(total[:-1].astype(float), -bits)


def add_reals(about: str, arrays: Sequence[Any], state: Any = None, bits: int = STANDARDIZED_BITS
              ) -> Program[list[Array]]:
    totals = yield Request(about, [reals(each, bits) for each in arrays], state)
    return [as_floats(total, bits).reshape(np.shape(own)) for total, own in zip(totals, arrays, strict=True)]


def together[T](programs: Iterable[Program[T]]) -> Program[list[T]]:
    """Runs independent programs side by side, so that they share their sums."""
    running, results = dict(enumerate(programs)), dict[int, T]()
    totals: dict[int, Any] = dict.fromkeys(running)
    while True:
        requests = {}
        for index, own in totals.items():
            try:
                requests[index] = running[index].send(own)
            except StopIteration as end:
                results[index] = end.value
        if not requests:
            return [results[index] for index in running]
        asked = requests.values()
        found = iter((yield Request("; ".join(dict.fromkeys(each.about for each in asked)),
                                    [part for each in asked for part in each.parts],
                                    [each.state for each in asked])))
        totals = {index: [next(found) for _ in each.parts] for index, each in requests.items()}


class Replay:
    """Feeds sums to a program, and checks that all sites have had its state.

    request: what the site sends next, or None at the end
    outcome: the program's "result" or "error". It is set while the last sum is still to come, in which the
        sites only compare it
    """

    def __init__(self, program: Program[Document]) -> None:
        self.outcome: Document | None = None
        self.sums = self.sites = 0
        self._steps = self._run(program)
        self.request: Request | None = next(self._steps)

    def take(self, runs: Runs) -> None:
        if self.request is None:
            raise AnabranchError("the run has more sums than its analysis: use the same release as the sites")
        totals = integers(runs, self.request.parts)
        self.sums += 1
        try:
            self.request = self._steps.send(totals)
        except StopIteration:
            self.request = None

    def outcome_of(self, sums: Iterable[Runs], needs_last: bool = False) -> Document:
        """needs_last: whether the sites must also have compared the outcome"""
        for runs in sums:
            self.take(runs)
        if self.outcome is None or needs_last and self.request:
            raise AnabranchError("the run was ended before its sums were complete: submit it again")
        return self.outcome

    def _run(self, program: Program[Document]) -> Program[None]:
        try:
            request = next(program)
            while True:
                request = program.send((yield from self._exchange(request)))
        except StopIteration as end:
            self.outcome = {"result": end.value}
        except FitError as problem:
            self.outcome = {"error": str(problem)}
        yield from self._exchange(Request("the digest of the result", [], _coarse(self.outcome)))

    def _exchange(self, request: Request) -> Program[list[Array]]:
        shape = [(len(part.values), part.bits) for part in request.parts]
        text = json.dumps([request.about, shape, request.state], default=lambda array: array.tolist())
        digest = int.from_bytes(hashlib.sha256(text.encode()).digest()[:DIGEST_BITS // 8], "little")
        check, pieces = counts([1, digest]), [list[Array]() for _ in request.parts]
        for group in _groups(request.parts, MAX_WORDS - words_of([check])):
            (sites, digests), *totals = yield Request(request.about, [check, *group.values()])
            if sites != (self.sites or sites) or sites < 1:
                raise ShareableError("a sum is of other sites than the first one: submit the analysis again")
            if digests != sites * digest:
                raise ShareableError(
                    "the states of the analysis have diverged: all sites and the operator need the same "
                    "release, and the decisions and the result of an app may depend only on the sums")
            self.sites = int(sites)
            for index, total in zip(group, totals, strict=True):
                pieces[index].append(total)
        return [np.concatenate(each) for each in pieces]


def _groups(parts: Sequence[Part], words: int) -> Iterator[dict[int, Part]]:
    """Divides parts among the fewest sums. The keys are their indices."""
    group: dict[int, Part] = {}
    room = words
    for index, part in enumerate(parts):
        values = part.values
        while len(values) * part.width > room:
            head, values = np.split(values, [room // part.width])
            yield group | {index: Part(head, part.bits)}
            group, room = {}, words
        group[index] = Part(values, part.bits)
        room -= len(values) * part.width
    yield group


def _coarse(outcome: Document) -> Any:
    """An app's result may differ between machines in its last bits."""
    return json.loads(json.dumps(outcome), parse_float=lambda text: f"{float(text):.6g}")
