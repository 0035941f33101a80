# SPDX-License-Identifier: Apache-2.0
"""Compares submitted runs with NVIDIA FLARE and Flower. See docs/benchmarks/README.md."""

from __future__ import annotations

import argparse
import contextlib
import dataclasses
import itertools
import os
import pathlib
import shutil
import signal
import subprocess
import sys
import tempfile
import time
import traceback
from collections.abc import Callable, Collection, Iterable

HERE = pathlib.Path(__file__).resolve().parent
sys.path[1:1] = [str(HERE / "app"), str(HERE.parent), str(HERE.parents[1] / "tests")]
os.environ |= {"HF_HUB_DISABLE_TELEMETRY": "1", "OMP_NUM_THREADS": "1"}
os.environ.pop("PYTHONDONTWRITEBYTECODE", None)  # an installed package has its bytecode
import inputs  # noqa: E402
from cases import CASES, MODELS, ROWS, SHORT_ROUNDS  # noqa: E402
from measurement import measure, start  # noqa: E402
from results import Key, Result, Results, details, reference_of, summary, update_page  # noqa: E402
from systems import REQUIREMENTS, SYSTEMS, System, environment  # noqa: E402

import anabranch  # noqa: E402


def system_of(key: Key) -> str:
    return key.row.partition("-")[0]


def plan(given: argparse.Namespace) -> list[Key]:
    """Rows alternate within a seed, so that a change in the machine's speed affects them alike."""
    keys = [Key(name, row, seed, given.rounds or CASES[name].rounds)
            for seed in given.seeds for name in given.cases for row in given.rows or CASES[name].rows]
    if not given.rows:
        keys += [Key(name, row, given.seeds[0], given.rounds or SHORT_ROUNDS)
                 for name in given.cases for row in CASES[name].short_rows]
    return sorted((key for key in keys if system_of(key) in given.systems), key=is_on_loopback, reverse=True)


def is_on_loopback(key: Key) -> bool:
    return not CASES[key.case].mbits


def prepare(keys: Iterable[Key]) -> None:
    """Installs the peers and downloads the models."""
    for key in keys:
        inputs.download(MODELS[CASES[key.case].model])
        if system_of(key) in REQUIREMENTS:
            environment(system_of(key))


def add_references(keys: Iterable[Key], results: Results, work: pathlib.Path) -> None:
    for key in keys:
        model = MODELS[CASES[key.case].model]
        if model.tests and (reference := reference_of(key)) not in results:
            inputs.write(work / "reference", model, key.rounds, key.seed)
            results.add(Result(reference, inputs.accuracy(model, inputs.fedavg(work / "reference", model))))
            print(f"FedAvg, {reference.case}, seed {key.seed}: {results[reference].score:.2f}%", flush=True)


def run(keys: list[Key], given: argparse.Namespace, results: Results, work: pathlib.Path) -> list[Key]:
    """Makes runs that have the same sites, and returns those that have failed."""
    commit = subprocess.check_output(["git", "describe", "--always", "--dirty", "--exclude=*"], text=True,
                                     cwd=pathlib.Path(anabranch.__file__).parent).strip()
    standing: dict[str, System] = {}
    failed = []
    with contextlib.ExitStack() as stack:
        for key in keys:
            print(f"{key.case}, {key.row}, seed {key.seed}: ", end="", flush=True)
            began, name, model = time.monotonic(), system_of(key), MODELS[CASES[key.case].model]
            try:
                if name not in standing:
                    standing[name] = stack.enter_context(
                        SYSTEMS[name](work / "-".join(map(str, key)), inputs.site_names(model),
                                      relayed=not is_on_loopback(key)))
                    start(standing[name], key)
                result = measure(standing[name], key, given.set, waits=not given.busy)
            except (RuntimeError, AssertionError, SystemExit):
                traceback.print_exc()
                failed.append(key)
                standing.pop(name).close()
                continue
            results.add(dataclasses.replace(result, commit=commit))
            print(f"{result.seconds:.2f} s per round, score {result.score:.4g} "
                  f"({time.monotonic() - began:.0f} s in all)", flush=True)
    return failed


def _some_of(choices: Collection[str]) -> Callable[[str], list[str]]:
    def parse(text: str) -> list[str]:
        if unknown := set(text.split(",")).difference(choices):
            raise argparse.ArgumentTypeError(f"{min(unknown)} is not one of {', '.join(choices)}")
        return text.split(",")
    return parse


def positive(text: str) -> int:
    if int(text) < 1:
        raise argparse.ArgumentTypeError(f"{text} is less than 1")
    return int(text)


def seeds(text: str) -> list[int]:
    return [positive(each) for each in text.split(",")]


def arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser("anabranch bench peers", description=__doc__)
    parser.add_argument("--suite", required=True, metavar="DIR", type=pathlib.Path,
                        help="the folder for the results; runs that it already has are skipped")
    parser.add_argument("--cases", type=_some_of(CASES), default=list(CASES), help=", ".join(CASES))
    parser.add_argument("--systems", type=_some_of(SYSTEMS), default=list(SYSTEMS), help=", ".join(SYSTEMS))
    parser.add_argument("--rows", type=_some_of(ROWS), help=f"{', '.join(ROWS)} (default: the case's)")
    parser.add_argument("--seeds", type=seeds, default=[1, 2, 3], help="default: 1,2,3")
    parser.add_argument("--rounds", type=positive, help="default: depends on the case")
    parser.add_argument("--set", action="append", default=[], metavar="KEY=VALUE",
                        help="a further setting of Anabranch's runs")
    parser.add_argument("--busy", action="store_true", help="do not wait for an idle machine")
    parser.add_argument("--page", metavar="FILE", type=pathlib.Path, help="update the tables in this page")
    only = parser.add_mutually_exclusive_group()
    only.add_argument("--prepare-only", action="store_true", help="do only what needs no idle machine")
    only.add_argument("--report-only", action="store_true", help="print the tables of the stored runs")
    return parser.parse_args()


def main() -> None:
    given = arguments()
    signal.signal(signal.SIGTERM, signal.default_int_handler)  # so that the servers are stopped
    given.suite.mkdir(parents=True, exist_ok=True)
    results, failed = Results(given.suite / "runs.jsonl"), []
    if not given.report_only:
        planned = plan(given)
        keys = [key for key in dict.fromkeys(planned) if key not in results]
        work = pathlib.Path(tempfile.mkdtemp(prefix="anabranch-peers-"))
        print(f"{len(keys)} runs to make; their logs stay in {work} if one fails", flush=True)
        prepare(keys)
        for _, group in itertools.groupby([] if given.prepare_only else keys, is_on_loopback):
            failed += run(list(group), given, results, work)
        add_references(planned, results, work)
        if not failed:
            shutil.rmtree(work)
    print(f"\n{summary(results)}\n{details(results)}")
    if given.page:
        update_page(given.page, results)
    if failed:
        sys.exit(f"these runs have failed: {', '.join(f'{key.case} {key.row} {key.seed}' for key in failed)}")


if __name__ == "__main__":
    main()
