# SPDX-License-Identifier: Apache-2.0
"""Measures a site's time, memory and upload in a statistics run, for 1 and 10 million rows.

    python python/benchmarks/large_tables.py
    python python/benchmarks/large_tables.py pandas    # compares read_table with pandas.read_csv instead

Each site is a process of its own, with a real broker and job. See docs/benchmarks/runs.md.
"""

from __future__ import annotations

import json
import pathlib
import re
import subprocess
import sys
import tempfile
import time

import numpy as np

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "src"))
from anabranch import Invitation, PrivacyFloor, read_table  # noqa: E402
from anabranch._protocol.transport.console import Console  # noqa: E402
from anabranch._questions.disclosure.limits import Limits  # noqa: E402
from anabranch._questions.site import QuestionSite  # noqa: E402
from anabranch._questions.statistics import Statistics  # noqa: E402
from anabranch._questions.totals.exchange import publish_totals, settings_of_question  # noqa: E402
from anabranch._questions.totals.query import Query  # noqa: E402
from anabranch._simulation.server.jvm import Jvm  # noqa: E402

QUERY = Query.of("rows", {"age": None, "dose": (0, 10)}, {"ward": ["a", "b", "c"]})
MILLIONS = 1, 10
KINDS = "csv", "parquet"


def write_tables(folder: pathlib.Path) -> list[pathlib.Path]:
    import pandas as pd  # a site that reads CSV does not load it

    random, rows = np.random.default_rng(1), 1_000_000
    frame = pd.DataFrame({"age": random.normal(60, 15, rows).round(1), "dose": random.lognormal(0, 1, rows),
                          "ward": random.choice(["a", "b", "c"], rows)})
    header, body = frame.to_csv(index=False, float_format="%.6g").split("\n", 1)
    for millions in MILLIONS:
        (folder / f"{millions}.csv").write_text(f"{header}\n{body * millions}")
        pd.concat([frame] * millions, ignore_index=True).to_parquet(folder / f"{millions}.parquet")
    return [folder / f"{millions}.{kind}" for kind in KINDS for millions in MILLIONS]


def site(file: pathlib.Path, brokers: str) -> None:
    state, began = file.with_name(f"{file.name}.state"), time.process_time()
    own = Statistics(file, QUERY, limits := Limits(is_masked=False), folder=file.parent)
    outcome = QuestionSite(own.program, limits, own.digest).take_part(
        Invitation("tables", [brokers], file.name), state, PrivacyFloor(), Console(quiet=True))
    assert outcome["result"]["rows"] == len(KINDS) * sum(MILLIONS) * 1_000_000
    peak, = re.findall(r"VmHWM:\s+(\d+)", pathlib.Path("/proc/self/status").read_text())
    sent = sum(json.loads(line).get("bytes", 0) for line in (state / "sent.jsonl").read_text().splitlines())
    print(json.dumps({"CPU s": time.process_time() - began, "peak MiB": int(peak) / 1024, "kB": sent / 1e3}))


def main() -> None:
    settings = {**settings_of_question({"round.deadline": "1h", "protection.kind": "plain"}),
                "federation": "tables", "cohort.size": len(KINDS) * len(MILLIONS)}
    with tempfile.TemporaryDirectory() as folder, Jvm(settings) as jvm:
        publish_totals(Invitation("tables", [jvm.brokers]), streams=True)
        jvm.submit()
        sites = {file.name: subprocess.Popen([sys.executable, __file__, file, jvm.brokers],
                                             stdout=subprocess.PIPE)
                 for file in write_tables(pathlib.Path(folder))}
        found = {name: json.loads(process.communicate()[0]) for name, process in sites.items()}
    for kind in KINDS:
        small, large = (found[f"{millions}.{kind}"] for millions in MILLIONS)
        print(kind, *(f"{name} {small[name]:.1f} to {large[name]:.1f} ({large[name] / small[name]:.2f} times)"
                      for name in small), sep="; ")


def compare_with_pandas() -> None:
    import pandas as pd
    from analyses import FEATURES, rand_table

    drawn = rand_table()[FEATURES].sample(500_000, replace=True, random_state=1)
    random = np.random.default_rng(1)
    words = {"ward": random.choice(["medical", "surgical", "burns, adult"], len(drawn))}
    frames = {"The hospital table": (drawn, {}),
              "With semicolons and decimal commas": (drawn, {"sep": ";", "decimal": ","}),
              "With a quoted category, and NA": (drawn.assign(**words), {"na_rep": "NA"}),
              "Floats of 17 digits": (drawn.iloc[:, :8] * random.lognormal(size=(len(drawn), 8)), {})}
    print("| File | read_table / read_csv, CPU |\n|---|---|")
    with tempfile.TemporaryDirectory() as folder:
        for name, (frame, options) in frames.items():
            frame.to_csv(file := pathlib.Path(folder, "table.csv"), index=False, **options)
            categories = {each: sorted(set(words[each])) for each in frame if each in words}
            began = time.process_time()
            pd.read_csv(file, sep=options.get("sep", ","), decimal=options.get("decimal", "."))
            middle = time.process_time()
            read_table(file, [each for each in frame if each not in words], categories)
            print(f"| {name} | {(time.process_time() - middle) / (middle - began):.1f} |", flush=True)


if __name__ == "__main__":
    if sys.argv[1:] == ["pandas"]:
        compare_with_pandas()
    else:
        site(pathlib.Path(sys.argv[1]), sys.argv[2]) if sys.argv[1:] else main()
