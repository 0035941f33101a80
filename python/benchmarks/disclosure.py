# SPDX-License-Identifier: Apache-2.0
"""What the disclosure rule costs in a study. Prints the figures in docs/benchmarks/disclosure.md."""

from __future__ import annotations

import argparse
import pathlib
import statistics
import sys
import tempfile
import time
import warnings
from collections.abc import Iterator
from typing import Any, NamedTuple
from unittest import mock

import numpy as np
import pandas as pd
from analyses import ROOT, rand_table

import anabranch
from anabranch._questions.disclosure.limits import NO_LIMITS, Limits

sys.path.insert(0, str(ROOT / "python/tests"))
from analysis_sites import fitted, memories_of  # noqa: E402


class Protocol(NamedTuple):
    rows: pd.DataFrame
    group: str
    outcome: str
    numeric: list[str]
    categorical: list[str]
    criteria: dict[str, Any]

    def categories(self, *names: str) -> dict[str, list[Any]]:
        return {name: sorted(self.rows[name].dropna().unique().tolist()) for name in names}

    def questions(self, where: dict[str, Any]) -> dict[str, dict[str, Any]]:
        listed = [name for name, each in where.items() if each.keys() & {"in", "not_in"}]
        return {"Table 1": {"kind": "table1", "group": self.group, "columns": self.numeric + self.categorical,
                            "categories": self.categories(self.group, *self.categorical, *listed),
                            "where": where},
                "Logistic regression": {
                    "kind": "glm", "family": "binomial", "outcome": self.outcome, "where": where,
                    "terms": [self.group, *self.numeric],
                    "categories": self.categories(self.group, self.outcome, *listed)}}


def rand() -> Protocol:
    return Protocol(rand_table(), "idp", "admitted", ["xage", "income", "educdec", "mhi", "disea", "ghindx"],
                    ["female", "child", "hlthg", "hlthf", "hlthp", "year", "coins", "tookphys"],
                    {"xage": {"min": 18, "max": 62}, "time": {"min": 0.5}, "income": {"above": 0},
                     "educdec": {"missing": False}, "meddol": {"max": 15_000}, "mdvis": {"max": 60},
                     "totadm": {"max": 5}, "num": {"max": 12}, "mhi": {"min": 15}, "inpmis": {"max": 0}})


def rhc(file: pathlib.Path) -> Protocol:
    return Protocol(pd.read_csv(file), "swang1", "dth30",
                    ["age", "aps1", "meanbp1", "crea1", "alb1", "urin1"],
                    ["sex", "race", "cat1", "ca", "ninsclas", "dnr1", "trauma", "renalhx", "amihx"],
                    {"age": {"min": 18, "max": 95}, "trauma": {"in": ["No"]}, "meanbp1": {"above": 0},
                     "hrt1": {"above": 0}, "resp1": {"above": 0}, "wtkilo1": {"max": 200}, "alb1": {"max": 7},
                     "cat1": {"not_in": ["Colon Cancer"]}, "ortho": {"in": ["No"]}, "temp1": {"min": 30}})


def divided(rows: pd.DataFrame, sites: int, folder: pathlib.Path) -> dict[str, pathlib.Path]:
    """At random. The largest site has eight times the rows of the smallest."""
    shares = np.geomspace(8, 1, sites)
    files = {}
    for site, own in rows.groupby(np.random.default_rng(1).choice(sites, len(rows), p=shares / shares.sum())):
        own.to_csv(files.setdefault(f"site-{site}", folder / f"site-{site}.csv"), index=False)
    return files


def cells(result: anabranch.AnalysisResult) -> Iterator[Any]:
    for column in result.value.values():
        for own in [*column["groups"].values(), column["all"]]:
            yield from own.get("counts") or [own[key] for key in ("mean", "std", "25%", "50%", "75%")]


def criteria(protocols: dict[str, Protocol]) -> None:
    """Each criterion is asked alone and then all together, and the sites remember every answer."""
    print("| Table | Sites | Questions answered | With further rows | Cells of Table 1 that are shown |\n"
          + "|---" * 5 + "|")
    for (name, protocol), sites in ((each, sites) for each in protocols.items() for sites in (3, 10)):
        with tempfile.TemporaryDirectory() as folder:
            files, results, asked = divided(protocol.rows, sites, pathlib.Path(folder)), [], 0
            for where in [*(dict([each]) for each in protocol.criteria.items()), protocol.criteria]:
                for question in protocol.questions(where).values():
                    asked += 1
                    try:
                        results.append(fitted(files, question,
                                              memories=memories_of(files, pathlib.Path(folder))))
                    except anabranch.AnabranchError as problem:
                        print(f"{question['kind']} with {where}: {problem}", file=sys.stderr)
        further = sum("further" in each.flow["criterion"].iloc[-1] for each in results)
        shown = statistics.fmean(cell is not None for each in results if each.value for cell in cells(each))
        print(f"| {name} | {sites} | {len(results)} of {asked} | {further} | {shown:.1%} |", flush=True)


def level(protocols: dict[str, Protocol]) -> None:
    """The groups are drawn at random, so every difference between them is due to chance."""
    print("| Table | Sites | Tests that are shown | p < 0.05 |\n" + "|---" * 4 + "|")
    for name, protocol in protocols.items():
        columns = protocol.numeric[:3] + protocol.categorical[:4]
        question = {"kind": "table1", "group": "arm", "columns": columns,
                    "categories": protocol.categories(*protocol.categorical[:4]) | {"arm": [0, 1]}}
        for label, limits in {"Default": Limits(), "`min_cell: 5`": Limits(5)}.items():
            found = []
            for seed in range(100):
                random = np.random.default_rng(seed)
                rows = protocol.rows[columns].sample(1000, random_state=random)
                rows["arm"] = random.integers(2, size=len(rows))
                sites = dict(list(rows.groupby(random.choice(list("wxyz"), 1000, p=[0.1, 0.15, 0.25, 0.5]))))
                found += [each.get("pvalue") for each in fitted(sites, question, limits).value.values()]
            rejected = [each < 0.05 for each in found if each is not None]
            print(f"| {name} | {label} | {len(rejected)} of {100 * len(columns)} | {np.mean(rejected):.1%} |",
                  flush=True)


def seconds(protocols: dict[str, Protocol]) -> None:
    """Compares masked simulations at default sites with those of plain tables, which have no rule."""
    print("| Table | Sites | Question | Sums without the rule | With it | Seconds without | With |\n"
          + "|---" * 7 + "|")
    for (name, protocol), sites in ((each, sites) for each in protocols.items() for sites in (3, 10)):
        with tempfile.TemporaryDirectory() as folder:
            files, columns = divided(protocol.rows, sites, pathlib.Path(folder)), list(protocol.rows)[1:]
            for file in files.values():
                file.with_suffix(".yaml").write_text(
                    f"data: {{train: {file.name}}}\nwhere: {{train: {columns}}}\n"
                    f"analyses: {{train: {{table1: {columns}, glm: {columns}}}}}\n")
            for kind, question in protocol.questions(protocol.criteria).items():
                sums = [len(fitted(files, question, limits).sums) for limits in (NO_LIMITS, None)]
                times = [min(timed({site: file.with_suffix(suffix) for site, file in files.items()}, question)
                             for _ in range(2)) for suffix in (".csv", ".yaml")]
                print(f"| {name} | {sites} | {kind} | {sums[0]} | {sums[1]} | {times[0]:.1f} | "
                      f"{times[1]:.1f} |", flush=True)


def timed(sites: dict[str, pathlib.Path], question: dict[str, Any]) -> float:
    began = time.monotonic()
    with mock.patch("anabranch._simulation.analyses._warn_of_refusal"):  # it would apply the rule after all
        anabranch.simulate_analysis(sites, question, masked=True)
    return time.monotonic() - began


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("part", choices=["criteria", "level", "seconds"])
    parser.add_argument("--rhc", type=pathlib.Path, help="rhc.csv, the right heart catheterization data")
    given = parser.parse_args()
    warnings.simplefilter("ignore", anabranch.AnabranchWarning)
    {"criteria": criteria, "level": level, "seconds": seconds}[given.part](
        {"RAND": rand()} | ({"Right heart catheterization": rhc(given.rhc)} if given.rhc else {}))
