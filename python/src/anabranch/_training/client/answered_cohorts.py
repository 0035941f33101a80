# SPDX-License-Identifier: Apache-2.0
"""Remembers with which cohorts a site has answered for each model, under masks between sites.

A sum that lacks one site can still be opened when that site's update arrives late. A second sum without that
site, for the same model, would then differ from the first by exactly its update.
"""

from __future__ import annotations

import hashlib
import pathlib

from anabranch._base._durable import append
from anabranch._base.formats import read_journal
from anabranch._protocol.wire.records import Fields

FILE = "cohorts"
TOTALS = "totals"  # stands for every round of a run that sums exactly, since each is about the same rows
SCORES = "scores/"  # before a model, for the cohort whose sum has the site's masked scores of it


class AnsweredCohorts:
    """The journal has a line `MODEL COHORT;` with two digests for each pair."""

    def __init__(self, folder: pathlib.Path) -> None:
        self._file = folder / FILE
        self._known: dict[str, set[str]] | None = None  # read late, because a new run moves the file away

    def _cohorts(self, model: str) -> set[str]:
        if self._known is None:
            entries, self._known = read_journal(self._file, _entry), {}
            for each, cohort in entries:
                self._known.setdefault(each, set()).add(cohort)
        return self._known.setdefault(model, set())

    def claim_scores(self, announcement: Fields) -> bool:
        """Whether the site may add its scores of this model to a sum. Only the first cohort gets them.

        An evaluation round and the next training round score the same model, often at different sites.
        """
        model, cohort = _digests(announcement, is_exact=False)
        if self._cohorts(SCORES + model) - {cohort}:
            return False
        self._note(SCORES + model, cohort)
        return True

    def has_other(self, announcement: Fields, is_exact: bool) -> bool:
        model, cohort = _digests(announcement, is_exact)
        return bool(self._cohorts(model) - {cohort})

    def note(self, announcement: Fields, is_exact: bool) -> None:
        """The entry is on the disk when this returns."""
        self._note(*_digests(announcement, is_exact))

    def _note(self, model: str, cohort: str) -> None:
        if cohort not in self._cohorts(model):
            append(self._file, f"\n{model} {cohort};".encode("ascii"))
            self._cohorts(model).add(cohort)


def _entry(line: str) -> tuple[str, str]:
    model, cohort = line.split()
    return model, cohort


def _digests(announcement: Fields, is_exact: bool) -> tuple[str, str]:
    model = hashlib.sha256(b"".join(block["digest"] for block in announcement["blocks"])).hexdigest()[:32]
    cohort = hashlib.sha256("/".join(sorted(announcement["plan"]["cohort"])).encode()).hexdigest()[:32]
    return TOTALS if is_exact else model, cohort
