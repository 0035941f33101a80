# SPDX-License-Identifier: Apache-2.0
"""Unlike survival studies, and how far their curves are from those of lifelines on the pooled rows."""

from __future__ import annotations

from typing import Any, NamedTuple

import lifelines
import numpy as np
import pandas as pd
from analysis_sites import fitted

from anabranch._questions.disclosure.limits import Limits

CURVES = {"kind": "kaplan-meier", "time": "days", "event": "died", "times": {"every": 1, "until": 730}}
BY_ARM = CURVES | {"group": "arm", "categories": {"arm": ["a", "b"]}}


class Study(NamedTuple):
    """shares: of the sites. scale: of the lifetimes in arm a. effect: its factor in arm b

    leaving: how the follow-up ends. step: to which the recorded times are rounded up, or 0
    """

    rows: int = 2000
    shares: tuple[float, ...] = (1, 2, 3, 6)
    scale: float = 500
    effect: float = 1.5
    shape: float = 1
    leaving: str = "staggered"
    step: int = 1
    times: Any = None
    limits: Limits = Limits()

    def survival(self, arm: str, days: np.ndarray) -> np.ndarray:
        recorded = days // self.step * self.step if self.step else days
        return np.exp(-(recorded / self.scale / (self.effect if arm == "b" else 1)) ** self.shape)

    def sites(self, seed: int) -> dict[str, pd.DataFrame]:
        random, rows = np.random.default_rng(seed), self.rows
        site = np.searchsorted(np.cumsum(self.shares) / sum(self.shares), (np.arange(rows) + 0.5) / rows)
        arm = random.permutation(rows) % 2
        life = self.scale * np.where(arm, self.effect, 1) * random.weibull(self.shape, rows)
        seen = {"staggered": random.uniform(0, 900, rows), "late entry": random.uniform(400, 700, rows),
                "dropouts": random.exponential(300, rows), "never": np.inf,
                "by site": 650 - 450 * site / len(self.shares),
                "common end": np.minimum(random.exponential(50 * rows, rows), 365)}[self.leaving]
        if self.step:
            life, seen = (np.ceil(each / self.step) * self.step for each in (life, seen))
        table = pd.DataFrame({"site": site, "arm": np.where(arm, "b", "a"), "days": np.minimum(life, seen),
                              "died": (life <= seen) * 1})
        return {f"site-{index}": own for index, own in table.groupby("site")}

    def fitted(self, sites: dict[str, pd.DataFrame]) -> Any:
        return fitted(sites, BY_ARM | {"times": self.times or CURVES["times"]}, self.limits)


STUDIES = {
    "2,000 patients": Study(), "200 patients": Study(200), "200,000 patients": Study(200_000),
    "3 unequal sites": Study(shares=(1, 5, 25)),
    "10 unequal sites": Study(shares=tuple(1.6 ** np.arange(10))),
    "A third site of 20": Study(shares=(1, 40, 59)),
    "The same among 200,000": Study(200_000, (1, 4000, 5999)),
    "Rare events": Study(scale=15_000), "Early events": Study(shape=0.4), "Late events": Study(shape=4),
    "Long follow-up": Study(leaving="dropouts", scale=300, times={"every": 1, "until": 1500}),
    "No censoring": Study(scale=60, leaving="never"), "Few dropouts, common end": Study(leaving="common end"),
    "An end at each site": Study(leaving="by site"), "Entry within 300 days": Study(leaving="late entry"),
    "Weekly visits": Study(step=7), "Quarterly visits, 200 patients": Study(200, step=91),
    "Weekly grid": Study(step=0, times={"every": 7, "until": 728}),
    "Weekly grid, common end": Study(step=0, leaving="common end", times={"every": 7, "until": 728}),
    "Uneven grid": Study(step=0, times=[*range(1, 60), *range(60, 300, 5), *range(300, 731, 20)]),
    "min_cell: 5": Study(limits=Limits(5)),
    "min_cell: 5, four sites of 50": Study(200, (1, 1, 1, 1), limits=Limits(5)),
    "One site, unmasked": Study(shares=(1,), limits=Limits(is_masked=False)),
    "Two sites, unmasked": Study(shares=(1, 6), limits=Limits(is_masked=False))}


def compared(result: Any, group: str, rows: pd.DataFrame) -> pd.DataFrame:
    """The curve at each time of the grid while ten rows are at risk or it has a value, beside the exact one.

    "excess" is the error as a multiple of the exact curve's standard error, or of 0.02 if that is more.
    """
    grid = np.array(result.analysis["times"], float)
    exact = lifelines.KaplanMeierFitter().fit(rows["days"], rows["died"])
    at_risk, events = exact.event_table["at_risk"], exact.event_table["observed"]
    greenwood = (events / (at_risk * (at_risk - events).clip(lower=1))).cumsum().asof(grid).to_numpy()
    table = result.table.reindex(columns=["group", "time", "survival", "low", "high"])
    curve = table[table["group"] == group].set_index("time").drop(columns="group").astype(float)
    curve = curve.reindex(grid, method="ffill").assign(exact=exact.predict(grid).to_numpy())
    curve["error"] = (curve["survival"] - curve["exact"]).abs()
    curve["excess"] = curve["error"] / np.maximum(0.02, curve["exact"] * np.sqrt(greenwood))
    return curve[curve["survival"].notna() | (grid <= rows["days"].nlargest(10).min())]
