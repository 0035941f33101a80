# SPDX-License-Identifier: Apache-2.0
"""Runs a program of sums at a site: that of statistics, of an evaluation or of an analysis."""

from __future__ import annotations

import pathlib
import secrets
from collections.abc import Callable, Mapping, Sequence

from anabranch._base import documents
from anabranch._base.documents import Document
from anabranch._base.presence import exists
from anabranch._base.shareable import ShareableError
from anabranch._base.vectors import Sliced
from anabranch._protocol.invitation import Invitation
from anabranch._protocol.privacy.exact_sums import WHOLE_COHORT, Part
from anabranch._protocol.privacy.floor import PrivacyFloor
from anabranch._protocol.transport.console import Console
from anabranch._protocol.wire.records import Fields
from anabranch._questions.disclosure.limits import NO_LIMITS, Limits
from anabranch._questions.disclosure.seat import Seat
from anabranch._questions.totals.exchange import IS_LAST, NO_RESULT, client_for, of_totals
from anabranch._questions.totals.program import Program, Replay
from anabranch._questions.totals.sum_log import FILE as SUMS
from anabranch._questions.totals.sum_reader import Sums
from anabranch._questions.totals.sums_handler import has_sums
from anabranch._training.client.sent_log import SentLog
from anabranch.errors import AnabranchError, SitOut

FILE = "analysis.json"
INCOMPLETE = "the run was ended before its sums were complete"

type Ask = Callable[[Limits], Program[Document]]


def start(ask: Ask, limits: Limits, seat: Seat) -> Replay:
    """ask: returns the program, given the limits that all sites have agreed on"""
    def program() -> Program[Document]:
        return (yield from ask((yield from limits.agree(seat))))

    return Replay(program())


def observer(ask: Ask, sites: Sequence[str]) -> Replay:
    """Follows the sums of these sites. ask: must have no rows"""
    return start(ask, NO_LIMITS, Seat(sorted(sites), None))


def _differ(before: str | Mapping[str, str], now: str | Mapping[str, str]) -> bool:
    """A study reads other columns once the site has permitted another of its analyses."""
    if isinstance(before, str) or isinstance(now, str):
        return before != now
    return any(before[name] != now[name] for name in before.keys() & now.keys())


class QuestionSite:
    """table: a digest of the rows, which must not change during the run. A study has one for each column

    after_step: raises an error if the step has broken a limit
    on_sites: as in `Seat`
    """

    def __init__(self, ask: Ask, limits: Limits, table: str | Mapping[str, str],
                 after_step: Callable[[], None] = lambda: None,
                 on_sites: Callable[[Sequence[str]], None] = lambda sites: None) -> None:
        self.ask, self.limits = ask, limits
        self._table, self._after_step, self._on_sites = table, after_step, on_sites
        self._replay: Replay | None = None

    def take_part(self, invitation: Invitation, folder: pathlib.Path, floor: PrivacyFloor, console: Console
                  ) -> Document:
        """Returns the "result" or the "error" at the end of the run."""
        floor_of_sums = of_totals(floor, (IS_LAST, NO_RESULT))
        with client_for(invitation, folder, self, floor_of_sums, console) as (client, handler):
            self.open(folder, str(invitation.client))
            return self.outcome(handler.sums(client.take_part()))

    def open(self, folder: pathlib.Path, name: str) -> None:
        """folder: of the run's state"""
        self._folder, self._name = folder, name
        self._stored = documents.read(folder / FILE) if exists(folder / FILE) else {}
        if _differ(self._stored.get("table", self._table), self._table):
            raise ShareableError("the table has changed since this site has sent sums of it: restore it and "
                                 "resume the run, or submit the question again")

    def outcome(self, sums: Sums) -> Document:
        return self.cohort and self._follow(sums).outcome or {"error": INCOMPLETE}

    @property
    def cohort(self) -> list[str]:
        return list(self._stored.get("cohort", ()))

    def require_fit(self, manifest: Fields) -> None:
        if not has_sums(manifest):
            raise AnabranchError("the run's model has no place for sums")

    def answer(self, plan: Fields, sums: Sums, received: Mapping[int, Sliced]
               ) -> tuple[list[Part], dict[str, float]]:
        self._require_cohort(plan)
        replay = self._follow(sums)
        if replay.sites not in (0, len(plan["cohort"])):
            raise ShareableError("a sum lacks some of the run's sites: submit the question again")
        if replay.request is None:
            raise SitOut("the sums are complete")
        SentLog(self._folder)("sums", round=plan["round"], about=replay.request.about)
        has_failed = "error" in (replay.outcome or {})
        return replay.request.parts, {IS_LAST: float(self.is_last(sums))} | ({NO_RESULT: 1.0} if has_failed
                                                                             else {})

    def is_last(self, sums: Sums) -> bool:
        return bool(self._replay and self._replay.outcome is not None)

    def _require_cohort(self, plan: Fields) -> None:
        """The difference of two sums over different sites would be that of the missing ones."""
        if WHOLE_COHORT not in plan["training"]["extra"]:
            raise SitOut("the plan would accept a sum without some of its sites")
        if sorted(plan["cohort"]) != self.cohort:
            if exists(self._folder / SUMS) and self._stored:
                raise ShareableError("the run's sites have changed since its first sum: submit it again")
            own = {"table": self._table, "cohort": sorted(plan["cohort"]), "secret": secrets.token_hex()}
            documents.write(self._folder / FILE, own)
            self._stored, self._replay = own, None

    def _follow(self, sums: Sums) -> Replay:
        if not self._replay or len(sums) < self._replay.sums:  # as after the server's restore from a backup
            seat = Seat(self.cohort, self._name, bytes.fromhex(self._stored["secret"]), self._on_sites)
            self._replay = start(self.ask, self.limits, seat)
        while self._replay.sums < len(sums):
            self._replay.take(sums[self._replay.sums])
        self._after_step()
        return self._replay
