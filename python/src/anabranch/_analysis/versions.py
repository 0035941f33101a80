# SPDX-License-Identifier: Apache-2.0
"""Which version of the algorithms a run uses, and what users must know about results of the first one."""

from __future__ import annotations

import dataclasses
import warnings
from collections.abc import Sequence

from anabranch._analysis.definition import BOOSTING, SHARED_COX, Analysis
from anabranch._analysis.design import regressors
from anabranch._tables import preparation
from anabranch.errors import AnabranchError, AnabranchWarning

FEATURES = FEATURE, FEATURE_3, FEATURE_4 = "analyses-2", "analyses-3", preparation.FEATURE  # as sites report
_MERGED = "can merge many events into one time, which biases the hazard ratios"
_BINNED = "can put rare values of a column into one bin, so that the trees cannot tell them apart"
_CODED = "codes these products differently from statsmodels"


def require_newest(parts: Sequence[str], without_fourth: Sequence[str]) -> None:
    if parts and without_fourth:
        raise AnabranchError(f"an older release runs at {', '.join(without_fourth)}, and does not know "
                             f"{', '.join(parts)}: upgrade there, or choose other sites")


def agreed(analysis: Analysis, older: Sequence[str], without_third: Sequence[str] = (),
           without_fourth: Sequence[str] = ()) -> Analysis:
    """Returns the analysis in the newest version that all parties know.

    older: those with release 0.4. without_third, without_fourth: those that lack version 3 or 4
    """
    require_newest(analysis.newest_parts, list(dict.fromkeys([*older, *without_third, *without_fourth])))
    if not older and not without_third:
        return dataclasses.replace(analysis, version=3) if without_fourth else analysis
    if not older:
        warnings.warn(f"an older release runs at {', '.join(without_third)}, so the analysis uses version 2 "
                      "of the algorithms, which checks fewer disclosure rules on the rows of all sites, and "
                      "cannot group times for privacy.min_cell", AnabranchWarning, stacklevel=4)
        return dataclasses.replace(analysis, version=2)
    first, where = dataclasses.replace(analysis, version=1), f"release 0.4 runs at {', '.join(older)}"
    if (fault := _fault(first)) in (_MERGED, _CODED):
        raise AnabranchError(f"{where}, and {fault}: upgrade there, or choose other sites")
    warnings.warn(f"{where}, so the analysis uses that release's algorithm, which "
                  f"{fault or 'fails if a site has no complete row'}", AnabranchWarning, stacklevel=4)
    return first


def oldest_for_predictions(analysis: Analysis) -> Analysis:
    """Lets older sites score every model that they would code alike."""
    if analysis.newest_parts:
        return analysis
    first = dataclasses.replace(analysis, version=1)
    return dataclasses.replace(first, version=min(analysis.version, 2)) if _fault(first) == _CODED else first


def notes(analysis: Analysis) -> list[str]:
    fault = _fault(analysis) if analysis.version == 1 else None
    return [f"this result is from the algorithm of release 0.4, which {fault}: upgrade the server and the "
            "sites, and submit the analysis again"] if fault else []


def _fault(first: Analysis) -> str | None:
    if first.kind == BOOSTING:
        return _BINNED
    if first.permission == SHARED_COX and first["min_events"] > 1:
        return _MERGED
    try:
        return None if regressors(first) == regressors(dataclasses.replace(first, version=2)) else _CODED
    except AnabranchError:  # the redundant columns of version 1 exceed the limit
        return _CODED
