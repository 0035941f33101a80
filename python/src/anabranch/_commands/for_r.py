# SPDX-License-Identifier: Apache-2.0
"""Carries out one call of the R package. The arguments are the JSON files of the request and of the reply.

The package does not embed Python with reticulate, because that needs a shared library which some builds of
Python 3.15 lack, such as that of conda-forge.
"""

from __future__ import annotations

import json
import math
import pathlib
import sys
import warnings
from collections.abc import Mapping
from typing import Any

import numpy as np

import anabranch
from anabranch._base.documents import Document
from anabranch._base.optional import optional
from anabranch._questions.analyses.results import AnalysisResult, RegressionResult, result_from
from anabranch.errors import AnabranchError

FRAME = ".frame"  # the key under which a data frame has its columns, in both directions
RUN_FIELDS = "id", "name", "task", "app", "phase", "reason", "submitter", "submitted_at", "ended_at"


def _frame(content: Any) -> Any:
    return optional("pandas", "tables").DataFrame(content)


def _read(fields: Document) -> Any:
    return _frame(fields[FRAME]) if FRAME in fields else fields


def _carry_out(call: str, server: Document | None = None, **given: Any) -> Any:
    if call == "rehearse":
        return anabranch.simulate_analysis(**given)
    if call == "predict":
        return result_from(json.loads(given["document"])).predict(given["table"])
    runs = anabranch.Runs(**server or {})
    if call == "submit":
        return runs.submit_analysis(**given).id
    if call == "result":
        return runs.analysis(**given)
    if call == "sites":
        return _frame(runs.sites())
    listed = runs.list()
    return _frame({field: [getattr(run, field) for run in listed] for field in RUN_FIELDS})


def _attributes(result: AnalysisResult) -> Document:
    found = {name: value for name in dir(result) if not name.startswith("_")
             and (value := getattr(result, name)) is not None and not callable(value)}
    if isinstance(result, RegressionResult):
        found |= {"covariance": result.cov_params().to_numpy(), "df": result._dfs}
    return found | {"text": result.summary(), "document": json.dumps(result._document)}


def _plain(value: Any) -> Any:
    """What JSON can hold. A number that is not finite becomes null."""
    if isinstance(value, AnalysisResult):
        return _plain(_attributes(value))
    if hasattr(value, "errors"):
        return _plain({"analyses": dict(value), "errors": value.errors, "text": value.summary()})
    if hasattr(value, "columns"):
        return {FRAME: _plain(value.reset_index(drop=value.index.name is None).to_dict("list"))}
    if isinstance(value, np.ndarray | np.generic) or hasattr(value, "to_numpy"):
        return _plain(value.tolist())
    if isinstance(value, Mapping):
        return {key: _plain(each) for key, each in value.items()}
    if isinstance(value, list | tuple):
        return list(map(_plain, value))
    return None if isinstance(value, float) and not math.isfinite(value) else value


def main(request: pathlib.Path, reply: pathlib.Path) -> None:
    with warnings.catch_warnings(record=True, action="always", category=anabranch.AnabranchWarning) as caught:
        try:
            found = {"value": _plain(_carry_out(**json.loads(request.read_bytes(), object_hook=_read)))}
        except (AnabranchError, OSError) as problem:
            found = {"error": str(problem)}
    notes = list(dict.fromkeys(str(each.message) for each in caught or ()))
    reply.write_text(json.dumps(found | {"warnings": notes}), "utf-8")


if __name__ == "__main__":
    main(*map(pathlib.Path, sys.argv[1:]))
