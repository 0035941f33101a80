# SPDX-License-Identifier: Apache-2.0
"""The accuracy of survival curves and the level of their test, for docs/benchmarks/disclosure.md."""

from __future__ import annotations

import argparse
import pathlib
import sys
from collections.abc import Iterable
from typing import Any

import lifelines.datasets
import numpy as np
import pandas as pd

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "tests"))
from analysis_sites import fitted
from survival_studies import BY_ARM, STUDIES, Study, compared

from anabranch._questions.disclosure.limits import Limits

PUBLIC = {"gbsg2": ("time", "cens", "horTh"), "rossi": ("week", "arrest", "fin"),
          "lung": ("time", "status", "sex"), "kidney_transplant": ("time", "death", "black_male")}


def print_row(name: str, runs: Iterable[tuple[Any, dict[str, pd.DataFrame]]], study: Study | None) -> None:
    curves, medians, covered, sums = [], [], [], []
    for result, sites in runs:
        sums.append(len(result.sums))
        for arm, rows in pd.concat(sites.values()).groupby("arm"):
            curves.append(curve := compared(result, arm, rows))
            if len(exact := curve.index[curve["exact"] <= 0.5 + 1e-12]):
                medians.append(abs((result.medians.get(arm) or np.nan) / exact[0] - 1))
            if study and len(shown := curve.query("survival < 1")):
                truth = study.survival(arm, shown.index.to_numpy())
                covered.append(((shown["low"] <= truth) & (truth <= shown["high"])).mean())
    errors, excess = (pd.Series([each[key].max() for each in curves]) for key in ("error", "excess"))
    shifts = pd.Series(medians, dtype=float)
    print(f"| {name} | {np.mean([each['survival'].notna().mean() for each in curves]):.0%} | "
          f"{errors.mean():.3f} | {errors.max():.3f} | {excess.max():.1f} | "
          f"{f'{shifts.notna().mean():.0%} | {shifts.mean():.1%}' if medians else ' | '} | "
          f"{f'{np.mean(covered):.0%}' if covered else ''} | {np.median(sums):.0f} |", flush=True)


def accuracy(repetitions: int) -> None:
    print("| Study | Times with a value | Mean largest error | Largest error | In tolerances | Medians given "
          "| Their mean error | Coverage | Sums |\n" + "|---" * 9 + "|")
    for name, study in STUDIES.items():
        drawn = map(study.sites, range(repetitions if study.rows < 10_000 else -(-repetitions // 10)))
        print_row(name, ((study.fitted(sites), sites) for sites in drawn), study)
    for name, (time, event, group) in PUBLIC.items():
        table = getattr(lifelines.datasets, f"load_{name}")()
        rows = pd.DataFrame({"days": table[time], "died": table[event],
                             "arm": np.where(table[group] == table[group].min(), "a", "b")})
        given = BY_ARM | {"times": {"every": 1, "until": int(rows["days"].max())}}
        places = (np.random.default_rng(seed).choice(list("wxyz"), len(rows), p=[0.1, 0.15, 0.25, 0.5])
                  for seed in range(repetitions))
        divided = (dict(list(rows.groupby(each))) for each in places)
        print_row(f"`{name}`, {len(rows)} patients", ((fitted(each, given), each) for each in divided), None)


def level(repetitions: int) -> None:
    print("| Sites | Runs with a test | p < 0.05 |\n|---|---|---|")
    for name, limits in {"Default": Limits(), "`min_cell: 5`": Limits(5)}.items():
        study = Study(200, (1, 1, 1, 1), effect=1, step=30, times={"every": 30, "until": 720}, limits=limits)
        tests = [study.fitted(study.sites(seed)).logrank for seed in range(repetitions)]
        rejected = [each["pvalue"] < 0.05 for each in tests if each]
        print(f"| {name} | {len(rejected)} of {repetitions} | {np.mean(rejected):.1%} |", flush=True)


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("measure", choices=["accuracy", "level"])
    parser.add_argument("repetitions", type=int)
    arguments = parser.parse_args()
    {"accuracy": accuracy, "level": level}[arguments.measure](arguments.repetitions)
