# SPDX-License-Identifier: Apache-2.0
"""What a weighted result says about its weights: effective sizes, the balance, and the overlap of scores."""

from __future__ import annotations

import itertools
import math
from collections.abc import Iterator, Sequence

from anabranch._base.documents import Document
from anabranch._questions.analyses.definition import ATE, ATT, OVERLAP, Analysis
from anabranch._questions.analyses.propensity import BINS
from anabranch._questions.disclosure.limits import listed

POPULATIONS = {ATE: "all rows (ATE)", ATT: "the treated rows (ATT)", OVERLAP: "the overlap population"}
BALANCED = 0.1  # the usual bound for a standardized difference
SMDS = "SMD", "weighted SMD"


def report(analysis: Analysis, weighting: Document) -> Document:
    sizes = [{"group": each["name"], "rows": each["rows"], "sum of weights": each["weights"],
              "effective sample size": each["weights"] ** 2 / (each["squares"] or 1)}
             for each in weighting["groups"]]
    if not (propensity := analysis.propensity):
        return {"effective_sizes": sizes, "facts": [["weights", analysis["weights"]]], "notes": []}
    arms = [each["group"] for each in sizes]
    balance = [row for name, column in weighting["balance"].items()
               for row in _balance(name, analysis.categories.get(name), column, arms)]
    facts = [["weights", f"from the propensity for {arms[1]}, for {POPULATIONS[propensity['estimand']]}"]]
    if known := [row for row in balance if None not in (row[key] for key in SMDS)]:
        before, after = (max(abs(row[key]) for row in known) for key in SMDS)
        facts.append(["largest absolute SMD", f"{before:.3f} without weights, {after:.3f} with them"])
    notes = [f"the weights of {arm} are trimmed at a probability of {least:g} instead of "
             f"{propensity['trim']:g}, which would have changed so few weights that a second run could show "
             "those rows" for arm, least in zip(arms, weighting["trims"], strict=True)
             if least > propensity.get("trim", 0)]
    if absent := [row["variable"] for row in balance if row[f"weighted {arms[0]}"] is None]:
        notes.append(f"the balance of {listed(absent)} is suppressed, because it would show a few rows")
    if apart := [row["variable"] for row in known if abs(row["weighted SMD"]) > BALANCED]:
        notes.append(f"the weighted groups still differ by an SMD over {BALANCED} in {listed(apart)}: add "
                     "splines or products to the propensity model, or use estimand: overlap")
    overlap = [{"group": arm, "from": start / BINS, "to": end / BINS, "rows": rows}
               for arm, own in zip(arms, weighting["overlap"], strict=True)
               for (start, _), (end, rows) in itertools.pairwise([(0, 0), *own])]
    return {"effective_sizes": sizes, "balance": balance, "overlap": overlap, "notes": notes,
            "facts": facts + [["trim", propensity["trim"]]] if "trim" in propensity else facts}


def _balance(name: str, categories: Sequence[str] | None, column: Document, arms: Sequence[str]
             ) -> Iterator[Document]:
    """A category's numbers are its shares. The first of two categories would only repeat the second."""
    def row(label: str, *moments: Sequence[Sequence[float | None]]) -> Document:
        found: Document = {"variable": label}
        for prefix, own in zip(("", "weighted "), moments, strict=True):
            found |= {prefix + arm: mean for arm, (mean, _) in zip(arms, own, strict=False)}
            found[f"{prefix}SMD"] = _difference(*own[:2])
        return found

    if not column or categories and len(column["parts"]) < 2:
        yield row(name, *[[(None, None)] * 2] * 2)
    elif not categories:
        yield row(name, column["plain"], column["weighted"])
    else:
        for place, part in list(enumerate(column["parts"]))[len(column["parts"]) == 2:]:
            shares = [[own[place] / math.fsum(own) for own in column[key]] for key in ("plain", "weighted")]
            yield row(f"{name}: {' or '.join(categories[each] for each in part)}",
                      *([(each, math.sqrt(each * (1 - each))) for each in own] for own in shares))


def _difference(untreated: Sequence[float | None], treated: Sequence[float | None]) -> float | None:
    """Each is a mean and a standard deviation."""
    if untreated[0] is None or treated[0] is None:
        return None
    spread = math.hypot(untreated[1] or 0, treated[1] or 0) / math.sqrt(2)
    return (treated[0] - untreated[0]) / spread if spread else None
