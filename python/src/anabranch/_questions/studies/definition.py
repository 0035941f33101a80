# SPDX-License-Identifier: Apache-2.0
"""What a study asks for. Each entry has the task and the input that it would have as a run of its own."""

from __future__ import annotations

import dataclasses
import re
from collections.abc import Mapping
from typing import Any, ClassVar

from anabranch._base.documents import Document
from anabranch._questions.analyses.definition import APP, EVALUATION, VERSION, Analysis
from anabranch._questions.analyses.prediction import FittedModel
from anabranch._questions.evaluations import left_out
from anabranch._questions.studies.stored import ANALYSIS, STATISTICS, STUDY
from anabranch._questions.totals.prepared_query import preparation_of, read_query
from anabranch._questions.totals.query import LAYOUT, Query
from anabranch._tables.keys import beginning_of
from anabranch._tables.preparation import SITE
from anabranch.errors import AnabranchError

MAX_ENTRIES = 100
NAME = re.compile(r"\w[\w-]{0,59}")  # it becomes the name of a folder
_NO_FIT = {"params": [], "base_score": 0, "trees": []}


@dataclasses.dataclass(frozen=True)
class Evaluation:
    """model: the name of the entry that fits it. analysis: that entry's

    leaves_out: whether each site scores the model of the other sites
    """

    model: str
    dataset: str
    analysis: Analysis
    leaves_out: bool = False

    def __post_init__(self) -> None:
        FittedModel.of(self.analysis, _NO_FIT)  # refuses a kind that predicts nothing
        if self.leaves_out:
            left_out.require_possible(self.analysis)
            if self.dataset != self.analysis.dataset:  # the sites have permitted a fit only on that one
                raise AnabranchError("dataset must be that of the model if a site is left out: remove it")

    @property
    def label(self) -> str:
        return self.model + ", leaving out each site" * self.leaves_out


@dataclasses.dataclass(frozen=True)
class Entry:
    question: Analysis | Query | Evaluation

    @property
    def task(self) -> str:
        return (ANALYSIS if isinstance(self.question, Analysis)
                else STATISTICS if isinstance(self.question, Query) else EVALUATION)

    @property
    def dataset(self) -> str:
        return self.question.dataset

    @property
    def sources(self) -> list[str]:
        """The table's columns that it reads."""
        if isinstance(own := self.question, Query):
            preparation = preparation_of(own)
            return preparation.sources([*(each.name for each in own.columns), *preparation.selecting])
        return (own.analysis if isinstance(own, Evaluation) else own).sources

    def fields(self) -> Document:
        if isinstance(own := self.question, Evaluation):
            fields = {"model": own.model, "dataset": own.dataset}
            return fields | {"leave_out": SITE} if own.leaves_out else fields
        return dataclasses.asdict(own) if isinstance(own, Query) else own.run_input()

    def alone(self) -> Document:
        """The input by which a site judges it. The model of an evaluation has no coefficients yet."""
        if isinstance(own := self.question, Evaluation):
            return FittedModel.of(own.analysis, _NO_FIT).fields() | {"dataset": own.dataset,
                                                                     "version": VERSION}
        return self.fields()


@dataclasses.dataclass(frozen=True)
class Study:
    entries: Mapping[str, Entry]
    version: int = VERSION
    permission: ClassVar[str] = STUDY  # names the run, as the kind of an analysis does

    def __post_init__(self) -> None:
        for name, entry in self.entries.items():
            if isinstance(entry.question, Analysis) and entry.question.kind == APP:
                raise AnabranchError(f"{name} has the kind app, and a study runs no code: submit it alone")

    def run_input(self) -> Document:
        """The entries are a list, because their order matters, and JSON does not promise to keep it."""
        return {"kind": STUDY, "version": self.version,
                "analyses": [{"name": name, "task": entry.task, "input": entry.fields()}
                             for name, entry in self.entries.items()]}

    @staticmethod
    def read(stored: Any) -> Study:
        """Takes what `run_input` has returned."""
        try:
            require_names([each["name"] for each in stored["analyses"]])
            models = {each["name"]: Analysis.read(each["input"])
                      for each in stored["analyses"] if each["task"] == ANALYSIS}

            def question(name: str, task: str, given: Any) -> Analysis | Query | Evaluation:
                if task == EVALUATION:
                    return Evaluation(given["model"], str(given["dataset"]), models[given["model"]],
                                      "leave_out" in given)
                return read_query(given) if task == STATISTICS else models[name]

            return Study({each["name"]: Entry(question(each["name"], each["task"], each["input"]))
                          for each in stored["analyses"]}, int(stored["version"]))
        except (KeyError, TypeError, ValueError):
            raise AnabranchError("the run's study is invalid, or from a newer release") from None

    def in_current_version(self) -> Study:
        stored, current = self.run_input(), {"version": VERSION, "layout": LAYOUT}
        for each in stored["analyses"]:
            each["input"] |= {key: current[key] for key in current.keys() & each["input"].keys()}
        return Study.read(stored | {"version": VERSION})

    @property
    def datasets(self) -> list[str]:
        return list(dict.fromkeys(each.dataset for each in self.entries.values()))


def require_names(names: list[Any]) -> None:
    if not 0 < len(names) <= MAX_ENTRIES:
        raise AnabranchError(f"a study has 1 to {MAX_ENTRIES} analyses, and this one has {len(names):,}"
                             + ": divide it into several" * bool(names))
    for index, name in enumerate(names):
        if not (isinstance(name, str) and NAME.fullmatch(name)):
            raise AnabranchError(f"{beginning_of(name)!r} cannot be the name of an analysis: use up to 60 "
                                 "letters, digits, underscores and hyphens")
        if name.casefold() in map(str.casefold, names[:index]):
            raise AnabranchError(f"{name!r} is the name of an earlier analysis, apart from its case: rename "
                                 "one")
