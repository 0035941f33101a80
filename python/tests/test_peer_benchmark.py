# SPDX-License-Identifier: Apache-2.0
"""The comparison with FLARE and Flower: its tables, and one small run of Anabranch."""

import json
import pathlib
import subprocess
import sys

import pytest

pytest.importorskip("huggingface_hub")
pytest.importorskip("pandas")
pytestmark = pytest.mark.full
BENCHMARK = pathlib.Path(__file__).resolve().parents[1] / "benchmarks/peers"


def bench(suite, *options):
    done = subprocess.run([sys.executable, BENCHMARK, "--suite", suite, *options], capture_output=True,
                          text=True)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


def test_the_ratio_is_to_the_fastest_peer_that_has_learned(tmp_path):
    runs = [("mlp", "fedavg", 1, 80, []), ("mlp", "fedavg", 2, 82, []),
            ("mlp-2", "anabranch", 1, 80, [1, 3]), ("mlp-2", "anabranch", 2, 81, [4, 4]),
            ("mlp-2", "flare-adaquant", 1, 10, [1, 1]), ("mlp-2", "flower-float16", 2, 82, [6, 6]),
            ("mlp-2", "flower", 1, 80, [12, 12]), ("mlp-2", "flare", 1, 80, [15, 15])]
    (tmp_path / "runs.jsonl").write_text("".join(
        json.dumps({"key": [case, row, seed, 2], "score": score, "round_seconds": seconds}) + "\n"
        for case, row, seed, score, seconds in runs))
    page = tmp_path / "page.md"
    page.write_bytes((BENCHMARK.parents[2] / "docs/benchmarks/README.md").read_bytes())

    bench(tmp_path, "--report-only", "--page", page)

    assert ("| MLP, 2 Mbit/s, masked | 3.00 | 80.5% (-0.50) | `flower-float16` | 6.00 | 82.0% (+0.00) "
            "| **0.50** | 0.25 |") in page.read_text("utf-8")


def test_a_submitted_run_passes_its_links_and_gives_fedavg(tmp_path):
    options = "--cases", "small", "--rows", "anabranch", "--seeds", "1", "--rounds", "3", "--busy"
    bench(tmp_path, *options)

    run, reference = map(json.loads, (tmp_path / "runs.jsonl").read_text().splitlines())
    assert run["description"]["protection.kind"] == "masked"
    assert run["score"] == pytest.approx(reference["score"], abs=0.05) and run["score"] > 50
    assert run["megabytes_up"] > 7850 * 2 / 1e6
    assert sum(run["round_seconds"]) > 3 * 8 * run["megabytes_up"] / 2
    assert "0 runs to make" in bench(tmp_path, *options)
