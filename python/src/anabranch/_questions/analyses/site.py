# SPDX-License-Identifier: Apache-2.0
"""A site's part in an analysis run."""

from __future__ import annotations

import pathlib
from collections.abc import Callable, Mapping

from anabranch._base import documents
from anabranch._base.documents import Document
from anabranch._base.presence import exists
from anabranch._base.shareable import RefusalError, ShareableError
from anabranch._base.vectors import Sliced
from anabranch._protocol.invitation import Invitation
from anabranch._protocol.privacy.exact_sums import WHOLE_COHORT, Part
from anabranch._protocol.privacy.floor import PrivacyFloor
from anabranch._protocol.transport.console import Console
from anabranch._protocol.wire.records import Fields
from anabranch._questions.analyses import cox, kaplan_meier, kinds, roll_call, table_one
from anabranch._questions.analyses.definition import TABLE_ONE, Analysis
from anabranch._questions.analyses.own_analysis import Analyze
from anabranch._questions.analyses.rows import Rows, require_room
from anabranch._questions.disclosure.limits import Limits
from anabranch._questions.totals.exchange import IS_LAST, NEEDS_ALL, client_for, of_totals, settings_for
from anabranch._questions.totals.program import Replay
from anabranch._questions.totals.subsets import SubsetRule
from anabranch._questions.totals.sum_log import FILE as SUMS
from anabranch._questions.totals.sum_reader import Sums
from anabranch._questions.totals.sums_handler import has_sums
from anabranch._tables.preparation import SITE
from anabranch._training.client.sent_log import SentLog
from anabranch.errors import AnabranchError, SitOut

FILE = "analysis.json"
NO_RESULT = "anabranch.no-result"  # a metric of the last sum, for which the server lets the run fail


def settings_of_analysis(given: Mapping[str, object]) -> dict[str, str]:
    for key in given.keys() & NEEDS_ALL:
        raise AnabranchError(f"{key} cannot be set for an analysis, which waits for all of its sites: choose "
                             "them with --sites")
    return settings_for(None, given)


def _require_rows(rows: int, least: int, what: str) -> None:
    if rows < least:
        raise RefusalError(f"{what} has fewer than {least} rows, the minimum for this site to send anything "
                           "about them (min_rows)", "leave out this site, or the columns that it often lacks")


class AnalysisSite:
    """The constructor checks the table, so that a wrong one fails before other sites wait for this one.

    after_step: raises an error if the step has broken a limit
    subsets: checks `where`, and remembers it before the first sum about it
    """

    def __init__(self, analysis: Analysis, rows: Rows, limits: Limits, min_rows: int = 1,
                 analyze: Analyze | None = None, after_step: Callable[[], None] = lambda: None,
                 subsets: SubsetRule | None = None, max_memory: int | None = None) -> None:
        if subsets:
            subsets.check()
        if len(rows):
            _require_rows(len(rows), min_rows, "the complete part of the table")
        else:  # it sends only their number
            _require_rows(max(rows.dropped + sum(rows.excluded), 1), min_rows, "the table")
        self._empty: list[str] = []
        self._grouped: list[str] = []
        self._given, self._subsets = (analysis, rows, limits, analyze), subsets
        # Its own checks do not depend on which of the sites it is.
        self._analysis = kinds.with_any_sites(analysis)
        self._name = self._analysis.categories.get(SITE, [""])[0]
        own = self._analysis, rows.at_site(self._analysis, self._name), kinds.limits_for(analysis, limits)
        self.is_grouped = any(kind.is_grouped(*own) for kind in (kaplan_meier, cox))
        kept = sum(map(len, table_one.kept_groups(*own))) if analysis.kind == TABLE_ONE else len(rows)
        self._has_rows, self.leaves_out_rows = bool(kept), kept < len(rows)
        self._table, self._replay, self._after_step = rows.digest(), self._start(), after_step
        self._knows_sites, self._max_memory = not analysis.is_by_site, max_memory

    def _start(self) -> Replay:
        _, rows, limits, analyze = self._given
        # An empty site has no category of its own, and leaves out its rows under any.
        name = self._name if self._has_rows else self._analysis.categories.get(SITE, [""])[0]
        return kinds.start(self._analysis, rows.at_site(self._analysis, name), limits, analyze)

    def take_part(self, invitation: Invitation, folder: pathlib.Path, floor: PrivacyFloor, console: Console
                  ) -> Document:
        """Returns the "result" or the "error" at the end of the run, and the "empty" and "grouped" sites."""
        self._folder, self._name = folder, str(invitation.client)
        self._is_masked = floor.protection == "masked"
        floor_of_sums = of_totals(floor, (IS_LAST, NO_RESULT))
        with client_for(invitation, folder, self, floor_of_sums, console) as (client, handler):
            self._stored = documents.read(folder / FILE) if exists(folder / FILE) else {}
            if self._stored.get("table", self._table) != self._table:
                raise ShareableError("the table has changed since this site has sent sums of it: restore it "
                                     "and resume the run, or submit the analysis again")
            self._follow(handler.sums(client.take_part()))
        outcome = self._replay.outcome or {"error": "the run was ended before its sums were complete"}
        return outcome | {"empty": self._empty, "grouped": self._grouped}

    @property
    def cohort(self) -> list[str]:
        return list(self._stored.get("cohort", ()))

    def require_fit(self, manifest: Fields) -> None:
        if not has_sums(manifest):
            raise AnabranchError("the run's model has no place for sums")

    def answer(self, plan: Fields, sums: Sums, received: Mapping[int, Sliced]
               ) -> tuple[list[Part], dict[str, float]]:
        self._require_cohort(plan)
        self._follow(sums)
        if self._replay.sites not in (0, len(plan["cohort"])):
            raise ShareableError("a sum lacks some of the run's sites: submit the analysis again")
        is_roll_call = not len(sums)
        request = (roll_call.request(self.cohort, self._name, self._has_rows, self.is_grouped) if is_roll_call
                   else self._replay.request)
        if request is None:
            raise SitOut("the analysis is complete")
        if self._subsets and not is_roll_call:
            self._subsets.remember()
        SentLog(self._folder)("sums", round=plan["round"], about=request.about)
        has_failed = self.is_last(sums) and "error" in (self._replay.outcome or {})
        return request.parts, {IS_LAST: float(self.is_last(sums))} | ({NO_RESULT: 1.0} if has_failed else {})

    def is_last(self, sums: Sums) -> bool:
        return len(sums) > 0 and self._replay.outcome is not None

    def _require_cohort(self, plan: Fields) -> None:
        """The difference of two sums over different sites would be that of the missing ones."""
        own = {"table": self._table, "cohort": sorted(plan["cohort"])}
        if WHOLE_COHORT not in plan["training"]["extra"]:
            raise SitOut("the plan would accept a sum without some of its sites")
        if own != self._stored:
            if exists(self._folder / SUMS) and self._stored:
                raise ShareableError("the run's sites have changed since its first sum: submit it again")
            documents.write(self._folder / FILE, own)
            self._stored = own

    def _follow(self, sums: Sums) -> None:
        if len(sums) and self.cohort:
            self._empty = roll_call.empty_sites(sums[0], self.cohort)
            self._grouped = roll_call.grouped_sites(sums[0], self.cohort)
            roll_call.require_enough(self._analysis, self._empty, self.cohort, self._is_masked)
            if not self._knows_sites:
                self._analysis = self._given[0].at_sites(sorted(set(self.cohort) - set(self._empty)))
                require_room(kinds.memory_of(self._analysis), len(self._given[1]), self._max_memory)
                self._replay, self._knows_sites = self._start(), True
        count = max(len(sums) - 1, 0)
        if count < self._replay.sums:  # the server was restored from a backup
            self._replay = self._start()
        while self._replay.sums < count:
            self._replay.take(sums[1 + self._replay.sums])
        self._after_step()
