# SPDX-License-Identifier: Apache-2.0
"""Tells the input and the result of a study from those of one analysis, without importing any method."""

from __future__ import annotations

from collections.abc import Mapping

STUDY = "study"
ANALYSIS, STATISTICS = "analysis", "statistics"  # two of the tasks that an entry can have
FOLDER = "analyses"  # of an export, with a folder for each


def is_study(document: object) -> bool:
    return isinstance(document, Mapping) and document.get("kind") == STUDY
