# SPDX-License-Identifier: Apache-2.0
"""Runs at a site that has one slot, and takes three minutes to load its data."""

import pytest
from consortium import REGRESSION, Consortium, write_app

from anabranch._apps.folder import AppFolder

SLOW = REGRESSION.replace("    table = np.load(", """    with (HOME / "loads").open("a") as loads:
        print(extra["batches"], file=loads)
    time.sleep(180)
    table = np.load(""")


@pytest.mark.full
def test_runs_finish_in_turn_and_each_loads_once(tmp_path):
    with Consortium(tmp_path) as study:
        study.serve()
        app, loads = write_app(tmp_path / "app", SLOW), study.home("east") / "loads"
        study.invite("east")
        study.start_site("east", "max_runs: 1\n")
        study.command("east", "site", "approve", AppFolder(app).archive.sha256)
        runs = [study.runs.submit(app, {"training.extra.batches": each, "round.limit": 1})
                for each in (1, 2, 3)]
        study.until(lambda: study.runs.show(runs[0]).reason_code == "sites-loading")
        assert [study.runs.show(run).state for run in runs] == ["running", "queued", "queued"]
        assert study.runs.show(runs[0]).reason == "waiting for east (loading)"

        assert [study.ended(run).state for run in runs] == ["finished"] * 3
        assert loads.read_text().split() == ["1", "2", "3"]
