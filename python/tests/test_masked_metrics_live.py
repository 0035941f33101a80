# SPDX-License-Identifier: Apache-2.0
"""Standing sites train under default settings, and one of them consents to showing its own values."""

from __future__ import annotations

import pathlib

import numpy as np
import pytest
from consortium import Consortium, write_app

pytestmark = pytest.mark.full
ROWS = {"east": 8, "north": 300, "south": 90, "west": 25}
APP = """
import numpy as np


def make_model(extra):
    return {"w": np.zeros(3, np.float32)}


def load_data(paths, extra):
    rows = np.load(paths["rows"])
    return {"data": (rows,), "test": lambda model: len(rows) - abs(float(model["w"][0]) - 8000)}


def fit(model, ask, rows):
    model["w"] += np.float32(4000)
    return {"loss": 1 / len(rows)}
"""


def test_reports_and_the_best_version_follow_from_the_masked_sums(tmp_path: pathlib.Path) -> None:
    with Consortium(tmp_path, by_default=True) as study:
        study.serve()
        for site, rows in ROWS.items():
            study.invite(site)
            np.save(study.home(site) / "rows.npy", np.zeros((rows, 1)))
            consent = "privacy: {allow_site_totals: true}\n" if site == "west" else ""
            study.start_site(site, f"  rows: rows.npy\n{consent}")
        run = study.runs.submit(write_app(tmp_path / "app", APP, "round.limit: 3\n"),
                                {"evaluation.every": 1, "stop.metric": "heldOutScore"})
        for site in ROWS:
            study.command(site, "site", "approve", run.code)
        study.decide(*ROWS)
        run = study.ended(run)
        reports, shown = run.reports(), study.command("operator", "run", "show", run.id)

    sizes = list(ROWS.values())
    assert [each["outcome"] for each in reports] == ["COMPLETED", "EVALUATED"] * 3
    assert reports[0]["metrics"]["loss"] == pytest.approx(len(sizes) / sum(sizes), rel=1e-9)
    assert run.score["best"] == {"value": pytest.approx(np.average(sizes, weights=sizes)), "version": 2}
    assert "heldOutScore" in shown
    assert reports[0]["metrics"]["samples"] == sum(sizes)
    assert {site["weight"] for each in reports for site in each["contributions"]} == {0}
    assert {site for site, own in run.provenance.items() if own["rows"]} <= {"west"}
    assert {site["clientId"] for each in reports for site in each["contributions"]
            if site["metrics"].keys() & {"loss", "heldOutScore", "heldOutSamples", "steps"}} == {"west"}
