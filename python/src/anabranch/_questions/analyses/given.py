# SPDX-License-Identifier: Apache-2.0
"""An analysis as a user gives it: as a dict or a YAML file."""

from __future__ import annotations

import os
import pathlib
import warnings
from collections.abc import Mapping
from typing import Any

from anabranch._base.documents import Document
from anabranch._base.yaml_file import read_yaml
from anabranch._questions.analyses import kinds
from anabranch._questions.analyses.definition import APP, Analysis
from anabranch._questions.analyses.formula_hints import formula_hints
from anabranch.errors import AnabranchError, AnabranchWarning

Given = Mapping[str, Any] | str | os.PathLike[str]


def read_analysis(given: Given, has_app: bool) -> Analysis:
    if not isinstance(given, (str, os.PathLike)):
        return _checked(given, has_app)
    fields: Document = dict.fromkeys(["derive", "where", "weights"])
    for key, value in read_yaml(pathlib.Path(given).expanduser(), nested=fields).items():
        section, _, name = key.partition(".")
        if section in ("derive", "where"):
            raise AnabranchError(f"{given}: indent each column on a line of its own below {section}")
        fields[section] = {**fields[section], name: value} if name and isinstance(
            fields.get(section), dict) else {name: value} if name else value
    try:
        return _checked(fields, has_app)
    except AnabranchError as problem:
        raise AnabranchError(f"{given}: {problem}") from None


def _checked(given: Mapping[str, Any], has_app: bool) -> Analysis:
    analysis = Analysis.of(given)
    kinds.memory_of(analysis)
    if has_app != (analysis.kind == APP):
        raise AnabranchError(f"{analysis.kind} is built in, so it takes no app" if has_app
                             else "kind: app needs the app's folder (--app)")
    for hint in formula_hints(analysis):
        warnings.warn(hint, AnabranchWarning, stacklevel=4)
    return analysis
