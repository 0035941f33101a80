# SPDX-License-Identifier: Apache-2.0
"""Questions need the current release at the submitter and at every site. This needs the Git history."""

import subprocess
import sys

import pytest
from analysis_sites import tables
from consortium import Consortium
from manual import ROOT
from table_study import permissions

from anabranch import AnabranchError

pytestmark = pytest.mark.full
ROWS = tables(29, {"east": 9, "north": 400})["north"][["age", "died"]]
GLM = {"kind": "glm", "family": "binomial", "outcome": "died", "terms": ["age"]}


@pytest.mark.parametrize("commit", ["fd2abbff", "f32c34ca"])
def test_an_older_package_and_an_older_site_are_refused_with_the_upgrade(commit, tmp_path):
    archive = subprocess.check_output(["git", "archive", commit, "python", "protocol"], cwd=ROOT)
    subprocess.run(["tar", "x"], input=archive, cwd=tmp_path, check=True)
    older = "env", f"PYTHONPATH={tmp_path / 'python/src'}", sys.executable
    with Consortium(tmp_path) as study:
        study.serve()
        for site in "east", "north", "south":
            study.invite(site)
            ROWS.to_csv(study.home(site) / "rows.csv", index=False)
            (study.home(site) / "site.yaml").write_text(f"data:\n{permissions(ROWS.columns)}")
        study.start("east", "site", "own.invite")
        study.start("north", "site", "own.invite", program=(*older, "-m", "anabranch"))
        study.until(lambda: sum(bool(each["release"]) for each in study.runs.sites()) == 2)

        for call in f"submit_analysis({GLM}, ", "submit_statistics('train', ['age'], ":
            code = f"import anabranch; anabranch.Runs('runs/default').{call}sites=['east'])"
            assert "upgrade the package" in study.command("operator", "-c", code, program=older, status=1)
        with pytest.raises(AnabranchError, match="the release of north is too old"):
            study.runs.submit_analysis(GLM, sites=["east", "north"])
        with pytest.raises(AnabranchError, match="the release of north is too old"):
            study.runs.submit_statistics("train", ["age"], sites=["east", "north"])
        assert study.runs.list() == []

        run = study.runs.submit_analysis(GLM, sites=["east", "south"])  # south has never been online
        study.start("south", "site", "own.invite", program=(*older, "-m", "anabranch"))
        study.until(lambda: "the release of south is too old" in study.runs.show(run).reason)
        study.runs.stop(run)
        assert study.runs.analysis(study.ended(study.runs.submit_analysis(GLM, sites=["east"]))).nobs > 300
