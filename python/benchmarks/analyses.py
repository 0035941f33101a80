# SPDX-License-Identifier: Apache-2.0
"""The sums, traffic, time and memory of analyses. Prints the figures in docs/benchmarks/analyses.md."""

from __future__ import annotations

import argparse
import datetime
import itertools
import multiprocessing
import pathlib
import socket
import sys
import tempfile
import time
from collections.abc import Callable
from typing import Any

import numpy as np
import pandas as pd

import anabranch
from anabranch._base.memory.process import Meter
from anabranch._protocol.privacy import exact_sums
from anabranch._questions.analyses import kinds
from anabranch._questions.analyses.definition import Analysis
from anabranch._questions.disclosure.limits import Limits
from anabranch._questions.totals.exchange import IS_LAST
from anabranch._questions.totals.sum_log import SumLog

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "python/tests"))
from consortium import Consortium  # noqa: E402
from table_study import MASKED, confirm_keys, enroll  # noqa: E402

TABLE = ROOT / "tools/training/src/main/resources/anabranch/training/data/hospital/hospital.csv.gz"
TERMS = "xage female black income educdec num mhi disea physlm hlthg hlthf hlthp coins idp".split()
FEATURES = [*TERMS, *"ghindx child fchild lpi fmde mdeoff pioff tookphys year time".split()]
TREES = {"objective": "binary:logistic", "max_depth": 4, "max_bin": 64, "eta": 0.1}
ANALYSES: dict[str, dict[str, Any]] = {
    "Logistic regression": {"kind": "glm", "family": "binomial", "outcome": "admitted", "terms": TERMS},
    "Cox regression": {"kind": "cox", "time": "meddol", "event": "admitted", "terms": TERMS},
    "Boosted trees": {"kind": "boosting", "outcome": "admitted", "terms": FEATURES, **TREES}}
SPAWN = multiprocessing.get_context("spawn")


def rand_table() -> pd.DataFrame:
    table = pd.read_csv(TABLE)
    return table.assign(admitted=(table["totadm"] > 0).astype(int))


def site_tables() -> list[pd.DataFrame]:
    return [rows for _, rows in rand_table().groupby("site")]


def checkpoints(study: Consortium) -> int:
    """Of the job that has started last."""
    jobs = study.flink("/jobs/overview")["jobs"]
    job = max(jobs, key=lambda each: each["start-time"])["jid"]
    return int(study.flink(f"/jobs/{job}/checkpoints")["counts"]["completed"])


def row_of(study: Consortium, name: str, run: anabranch.Run) -> str:
    """The time runs from the first plan to the last sum."""
    study.until(lambda: study.runs.show(run).reports())
    study.until(lambda: any(each["metrics"].get(IS_LAST) for each in study.runs.show(run).reports()))
    count, reports = checkpoints(study), study.ended(run).reports()
    began, ended = (datetime.datetime.fromisoformat(text.replace("Z", "+00:00"))
                    for text in (reports[0]["timing"]["visibleAt"], reports[-1]["timing"]["closedAt"]))
    sent = sum(each["contributions"][0]["payloadBytes"] for each in reports)
    total = len(SumLog(study.runs.show(run).folder / "sums.bin").entries)
    return f"| {name} | {total} | {count} | {sent / 1e6:.2f} | {(ended - began).total_seconds():.1f} |"


def sums() -> None:
    tables = {f"site-{number}": rows[[*FEATURES, "admitted"]] for number, rows in enumerate(site_tables(), 1)}
    print("| Analysis | Sums | Checkpoints | Upload per site, MB | Seconds |\n|---|---|---|---|---|")
    with tempfile.TemporaryDirectory(ignore_cleanup_errors=True) as folder, \
            Consortium(pathlib.Path(folder)) as study:
        study.serve()
        enroll(study, tables)
        for number, name in enumerate(["Logistic regression", "Boosted trees", "Boosted trees"]):
            run = study.runs.submit_analysis(ANALYSES[name], settings=MASKED | {"round.max-deadline": "24h"})
            if not number:
                confirm_keys(study, tables)
            print(row_of(study, name, run), flush=True)


def one_site(analysis: dict[str, Any], file: pathlib.Path) -> tuple[float, int, int]:
    """Returns the CPU seconds, the peak bytes above the imports, and the bytes that the site accounts for."""
    asked, meter, began = Analysis.of(analysis), Meter(0, False), time.process_time()
    pathlib.Path("/proc/self/clear_refs").write_text("5")  # resets the peak
    rows = kinds.rows_of(file, asked)
    steps = kinds.start(asked, rows, Limits(shows_tree_cells=True))
    while steps.request:
        steps.take(exact_sums.residues(steps.request.parts))
    assert steps.outcome and "result" in steps.outcome
    return time.process_time() - began, meter.highest(), kinds.memory_of(asked).total(len(rows))


def rows() -> None:
    print("| Analysis | Rows | CPU, s | µs per row | Peak, MiB | Accounted, MiB |\n|---|---|---|---|---|---|")
    with tempfile.TemporaryDirectory() as folder, SPAWN.Pool(1, maxtasksperchild=1) as pool:
        files = {count: pathlib.Path(folder, f"{count}.csv") for count in (100_000, 1_000_000)}
        for count, file in files.items():
            drawn = rand_table()[[*FEATURES, "admitted", "meddol"]].sample(count, None, True, random_state=1)
            drawn.assign(meddol=drawn["meddol"] + np.arange(count) / count).to_csv(file, index=False)
        for (name, analysis), (count, file) in itertools.product(ANALYSES.items(), files.items()):
            shorter = analysis | {"num_boost_round": 10} if analysis["kind"] == "boosting" else analysis
            seconds, peak, accounted = pool.apply(one_site, (shorter, file))
            print(f"| {name} | {count:,} | {seconds:.1f} | {1e6 * seconds / count:.0f} | {peak >> 20} | "
                  f"{accounted >> 20} |", flush=True)


def plugin_site(rank: int, port: int) -> float:
    import xgboost

    tables = site_tables()
    with xgboost.collective.CommunicatorContext(
            dmlc_communicator="federated", federated_server_address=f"127.0.0.1:{port}",
            federated_world_size=len(tables), federated_rank=rank):
        own, began = xgboost.DMatrix(tables[rank][FEATURES], tables[rank]["admitted"]), time.monotonic()
        xgboost.train({**TREES, "nthread": 1}, own, 100)
        return time.monotonic() - began


def plugin() -> None:
    import xgboost.federated

    with socket.create_server(("127.0.0.1", 0)) as probe:
        port, sites = probe.getsockname()[1], len(site_tables())
    SPAWN.Process(target=xgboost.federated.run_federated_server, args=(sites, port), daemon=True).start()
    with SPAWN.Pool(sites) as pool:
        seconds = pool.starmap(plugin_site, [(rank, port) for rank in range(sites)], 1)
    print(f"XGBoost {xgboost.__version__}'s plug-in takes {max(seconds):.1f} s.")


PARTS: dict[str, Callable[[], None]] = {"sums": sums, "rows": rows, "plugin": plugin}

if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("part", choices=PARTS, help="plugin needs xgboost<3.4, and listens on all interfaces")
    PARTS[parser.parse_args().part]()
