# SPDX-License-Identifier: Apache-2.0
"""Keeps a study from showing a site's totals as the difference of two analyses over different sites."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Sequence

from anabranch._base.documents import Document
from anabranch._base.shareable import RefusalError
from anabranch._questions.disclosure.limits import FEWEST_SITES
from anabranch._questions.studies.lockstep import WAITING
from anabranch._questions.totals.program import Program


class SharedSites:
    """The analyses of one dataset. Those with the most sites are answered first.

    names: those that begin at once
    on_sites: that of the run, which compares with other runs
    consented: gets the analyses in which all sites consent to their own totals
    """

    def __init__(self, names: Iterable[str], on_sites: Callable[[Sequence[str]], None]) -> None:
        self._awaited, self._on_sites, self.consented = set(names), on_sites, set[str]()
        self._stated: dict[str, frozenset[str]] = {}
        self._refusals: dict[str, RefusalError | None] = {}
        self._answered: dict[frozenset[str], str] = {}
        self._cleared: set[frozenset[str]] = set()

    def state(self, name: str, sites: Sequence[str]) -> None:
        """The `on_sites` of an analysis."""
        self._stated[name] = frozenset(sites)

    def guarded(self, name: str, program: Program[Document]) -> Program[Document]:
        """Holds a program back from when it has stated its sites until those are accepted."""
        try:
            request = next(program)
            while True:
                while name in self._stated:
                    yield WAITING
                if refusal := self._refusals.get(name):
                    raise refusal
                request = program.send((yield request))
        except StopIteration as end:
            result: Document = end.value
            return result

    def update(self, ended: Collection[str]) -> None:
        """Runs between two sums."""
        self._awaited -= {*ended, *self._stated}
        if self._awaited:
            return
        stated, self._stated = self._stated, {}
        for name, sites in sorted(stated.items(), key=lambda each: -len(each[1])):
            if name in ended or name not in self.consented and self._refuses(name, sites):
                continue
            if sites not in self._cleared:
                self._on_sites(sorted(sites))
                self._cleared.add(sites)

    def _refuses(self, name: str, sites: frozenset[str]) -> bool:
        for others, other in self._answered.items():
            if 0 < len(differing := sites ^ others) < FEWEST_SITES:
                self._refusals[name] = RefusalError(
                    f"the sites with rows differ from those of {other} by {', '.join(sorted(differing))}, so "
                    "the two results would show their totals",
                    "run the study without these sites, or submit this analysis alone, for which they can "
                    "consent")
                return True
        self._answered.setdefault(sites, name)
        return False
