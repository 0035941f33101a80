# SPDX-License-Identifier: Apache-2.0
"""Runs the programs of a study side by side, so that they share their sums, and each can fail alone.

An error that follows from the sums ends its program at all sites. Any other error is known only to its site,
while the others are already sending that program's next numbers. The site finds out which kind it has by
replaying the sums without rows. For an error of its own, it sends random numbers, so that the sum shows
nothing of the other sites, and a flag that ends the program. See "Studies" in docs/protocol.md.
"""

from __future__ import annotations

import collections
import pathlib
import pickle
import secrets
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence

import numpy as np

from anabranch._base.documents import Document
from anabranch._base.os_errors import os_error_in
from anabranch._base.vectors import Array
from anabranch._protocol.privacy.exact_sums import WORD_BITS, Part
from anabranch._questions.disclosure.seat import Seat
from anabranch._questions.totals.program import FitError, Program, Request, counts
from anabranch._questions.totals.spool import Spool
from anabranch.errors import AnabranchError

MAX_CAUSE_BYTES = 1_000
SMALL_BITS = 16  # of a flag, a byte or the length of a cause
WAITING = Request("", [])


class Party:
    """The programs of one site, or of a party without rows.

    before_step: gets the outcomes that all sites have confirmed, and the names of the programs that have
        ended or failed. Programs may share state only through it, because a program that has failed at one
        site has still taken its step at the others
    describe: returns what the other parties may learn of an error of the site's own
    """

    def __init__(self, programs: Mapping[str, Program[Document]], seat: Seat,
                 before_step: Callable[[Mapping[str, Document], Collection[str]], None],
                 describe: Callable[[str, AnabranchError], str]) -> None:
        self._programs, self._seat = dict(programs), seat
        self._before_step, self._describe = before_step, describe
        self.outcomes: dict[str, Document] = {}
        self.requests: dict[str, Request] = {}
        self.raised: dict[str, AnabranchError] = {}  # in this step
        self.own_faults: dict[str, AnabranchError] = {}  # those of them that the other sites do not have
        self._ended: dict[str, Document] = {}  # in this step
        self._failed: set[str] = set()
        self._step(dict.fromkeys(programs))

    @property
    def is_done(self) -> bool:
        return len(self.outcomes) == len(self._programs)

    def _step(self, totals: Mapping[str, list[Array] | None]) -> None:
        self._before_step(self.outcomes, self._failed.union(self.outcomes))
        self.requests, self.raised, self.own_faults, self._ended = {}, {}, {}, {}
        for name, own in totals.items():
            try:
                self.requests[name] = self._programs[name].send(own)  # type: ignore[arg-type]
            except StopIteration as end:
                self._ended[name] = {"result": end.value}
            except AnabranchError as fault:
                if os_error_in(fault):  # the site tries again later
                    raise
                self.raised[name], self._ended[name] = fault, {"error": str(fault)}

    def compare(self, observer: Party) -> None:
        """observer: a party without rows that has had the same sums"""
        for name, fault in self.raised.items():
            if name in observer.raised:
                self._ended[name] = observer._ended[name]
                continue
            self.own_faults[name] = fault
            if request := observer.requests.get(name):
                self.requests[name] = request._replace(parts=list(map(_random, request.parts)))

    def _asked(self) -> list[tuple[str, Request]]:
        return [(name, self.requests[name]) for name in self._programs if name in self.requests]

    def request(self) -> Request:
        """Joins the parts of each size, because the work for a sum grows with their number."""
        asked, by_bits = self._asked(), collections.defaultdict[int, list[Array]](list)
        for _, request in asked:
            for part in request.parts:
                by_bits[part.bits].append(part.values)
        about = "; ".join(dict.fromkeys(step for _, each in asked for step in each.about.split("; ") if step))
        states = [[name, [len(part.values) for part in each.parts], each.state] for name, each in asked]
        return Request(about or "whether an analysis has failed at the site",
                       [counts([name in self.own_faults for name in self._programs], SMALL_BITS),
                        *(Part(np.concatenate(each), bits) for bits, each in by_bits.items())], states)

    def take(self, totals: Sequence[Array]) -> None:
        asked = self._asked()
        rest = dict(zip(dict.fromkeys(part.bits for _, each in asked for part in each.parts), totals[1:],
                        strict=True))

        def next_of(part: Part) -> Array:
            own, rest[part.bits] = rest[part.bits][:len(part.values)], rest[part.bits][len(part.values):]
            return own

        found: dict[str, list[Array] | None] = {name: list(map(next_of, each.parts)) for name, each in asked}
        for name, has_failed in zip(self._programs, totals[0].tolist(), strict=True):
            fault = self.own_faults.get(name)
            if has_failed and name not in self.outcomes:
                self._failed.add(name)
                found[name] = None
                self._programs[name] = _causes(self._describe(name, fault) if fault else "", self._seat)
            elif fault:  # the site has sent this sum before a restart, when it did not have the error
                raise fault
            elif name in self._ended:
                self.outcomes[name] = self._ended[name]
        self._step({name: found[name] for name in self._programs if name in found})


def in_lockstep(own: Party, observer: Callable[[], Party] | None, folder: pathlib.Path | None = None
                ) -> Program[dict[str, Document]]:
    """Returns the "result" or the "error" of each program.

    observer: starts the same programs without rows; None if `own` has none
    folder: for the sums, if they are large
    """
    history, follower = Spool(folder), None

    def unseen() -> Iterator[Sequence[Array]]:
        # The site has written these bytes itself, to a file without a name.
        return (pickle.loads(each.tobytes()) for each in history.chunks("sums"))

    while not own.is_done:
        if observer and not all(isinstance(each, FitError) for each in own.raised.values()):
            follower = follower or observer()
            for totals in unseen():
                follower.take(totals)
            history = Spool(folder)
            own.compare(follower)
        totals = yield own.request()
        if observer:
            history.append("sums", np.frombuffer(pickle.dumps(totals), np.uint8))
        own.take(totals)
    return own.outcomes


def _random(part: Part) -> Part:
    """Each value is uniform modulo all of the part's primes."""
    return Part(np.array([secrets.randbits(WORD_BITS * (part.width + 2)) for _ in part.values], object),
                part.bits)


def _causes(own: str, seat: Seat) -> Program[Document]:
    """Tells all parties why a program has failed at some sites, and raises that. own: empty at the others"""
    text = np.frombuffer(own.encode(errors="replace")[:MAX_CAUSE_BYTES], np.uint8)
    total, = yield Request("the length of the site's error", [counts(seat.slots([len(text)]), SMALL_BITS)])
    lengths = {site: min(size, MAX_CAUSE_BYTES) for site, size in zip(seat.sites, total.tolist(), strict=True)
               if size > 0}
    texts = yield Request("the site's error", [counts(np.resize(text, size) * (site == seat.name), SMALL_BITS)
                                               for site, size in lengths.items()])
    alike = collections.defaultdict[str, list[str]](list)
    for site, each in zip(lengths, texts, strict=True):
        alike[each.astype(np.uint8).tobytes().decode(errors="replace")].append(site)
    raise FitError("; ".join(f"{', '.join(sites)}: {cause}" for cause, sites in alike.items())
                   or "the analysis has failed at a site, whose log has the cause")
