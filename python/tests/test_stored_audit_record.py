# SPDX-License-Identifier: Apache-2.0
"""Opens and prints audit records with questions and refusals, as the server has written them."""

import csv
import io
import json
import pathlib
import subprocess
import sys

import anabranch

FIXTURE = pathlib.Path(__file__).parent / "fixtures/audit-1"


def printed(state, style):
    return subprocess.run(
        [sys.executable, "-X", "utf8", "-m", "anabranch", "run", "audit-log", f"--state={state}",
         f"--format={style}"], check=True, capture_output=True, encoding="utf-8").stdout


def test_the_description_of_an_older_run_is_read_and_printed():
    fit = anabranch.Runs(FIXTURE / "upgraded").audit_log()[0]
    assert (fit["who"], fit["action"], fit["run"]) == ("server", "described", 1)
    assert (fit["asked"]["columns"], fit["asked"]["protection"]) == (["died", "age", "sex", "ward"], "masked")
    table = printed(FIXTURE / "upgraded", "table")
    for text in "columns: died, age, sex, ward", "outcome died; terms age, sex, age:sex", "model from: 1":
        assert text in table


def test_a_study_is_exported_whole_and_its_text_stays_text():
    lines = (FIXTURE / "study/run-store/audit.jsonl").read_text("utf-8").splitlines()
    stored = [json.loads(line) for line in lines]
    exported, table = printed(FIXTURE / "study", "csv"), printed(FIXTURE / "study", "table")
    rows = list(csv.DictReader(io.StringIO(exported)))
    assert len(rows) == len(stored) and [row["count"] for row in rows if row["count"]] == ["2"]
    assert [json.loads(row["asked"]) for row in rows if row["asked"]] == [
        entry["asked"] for entry in stored if entry["action"] == "submitted"]
    assert any("\x1b" in entry["detail"] for entry in stored) and "\x1b" not in exported + table
    assert "columns: stay, age, größe" in table
