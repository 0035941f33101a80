# SPDX-License-Identifier: Apache-2.0
"""Today's server and sites continue a study from the folders that release 0.3 has left."""

import json
import pathlib
import tarfile

import numpy as np
import pytest
from consortium import Consortium
from older_release import keeps

FIXTURE = pathlib.Path(__file__).parent / "fixtures/ce4a6585"
SITES = "north", "south"


def replace(file, old, new):
    assert old in file.read_text("utf-8")
    file.write_text(file.read_text("utf-8").replace(old, new), "utf-8")


@pytest.mark.slow
def test_training_ends_as_it_does_undisturbed_and_statistics_are_asked_again(tmp_path):
    pytest.importorskip("pandas")
    with tarfile.open(FIXTURE / "study.tar.xz") as archive:
        archive.extractall(tmp_path, filter="data")
    with Consortium(tmp_path, by_default=True) as study:
        assert [run.state for run in study.runs.list()] == ["finished", "running", "queued", "queued"]
        earlier = study.runs.show(2).reports()
        study.serve()
        for site in SITES:
            replace(study.home(site) / "own.invite", "localhost:24721", f"localhost:{study.public}")
            # The folder names the site's privacy journal by its absolute path.
            replace(study.home(site) / "site-state/site.json", "/tmp/study", json.dumps(str(tmp_path))[1:-1])
            study.start(site, "site", "own.invite")
        for site in SITES:  # the runs have no masks, so they wait at an upgraded site
            for run in 2, 3:
                study.said(site, f"run {run} .*awaits the site's consent")
        study.decide(*SITES)

        ended = [study.ended(run) for run in study.runs.list()]
        assert [run.state for run in ended] == ["finished"] * 3 + ["failed"], [run.reason for run in ended]
        assert (ended[3].phase, ended[3].reason_code) == ("suspended", "older-question")
        assert "continues it" not in ended[3].reason and "as a new run" in ended[3].remedy
        digests = json.loads((FIXTURE / "digests.json").read_text())
        assert {str(run.id): run.digest for run in ended[:3]} == digests
        assert len(earlier) == 2 and keeps(ended[1].reports()[:2], earlier)

        rows = np.vstack([np.loadtxt(study.home(site) / "table.csv", delimiter=",", skiprows=1)
                          for site in SITES])[:, [0, 3]]
        again = study.runs.resume(ended[3])
        study.decide(*SITES)
        found = study.runs.statistics(study.ended(again))
        np.testing.assert_allclose(found["mean"], rows.mean(0), rtol=1e-9)
        np.testing.assert_allclose(found["std"], rows.std(0, ddof=1), rtol=1e-9)
        released = json.loads((FIXTURE / "statistics.json").read_text())["columns"]
        assert list(found["count"]) == [column["count"] for column in released]
        for name in "mean", "variance":  # the order of a site's rows rounds the last digit
            np.testing.assert_allclose(found[name], [column[name] for column in released], rtol=1e-15)
        # Release 0.3 showed bins of one row.
        first = found.iloc[0]
        bins = [first["below"], *first["counts"], first["above"]]
        assert 1 in released[0]["counts"] and sum(bins) == len(rows)
        assert min(count for count in bins if count) >= 5
