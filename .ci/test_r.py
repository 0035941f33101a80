# SPDX-License-Identifier: Apache-2.0
"""Installs the R package from this clone's commit, and follows docs/r.md at sites with default settings."""

import os
import pathlib
import re
import subprocess
import sys
import time

import numpy as np
import statsmodels.formula.api as smf
from analysis_sites import pd, tables
from consortium import Consortium
from table_study import enroll
from test_manual_treatments import written_risks

ROOT = pathlib.Path(__file__).resolve().parents[1]
SITES = {name: rows.assign(treated=rows.index % 2)[["died", "treated", "age", "sex"]]
         for name, rows in list(tables(3, {"none": 1, "east": 200, "north": 900, "west": 500}).items())[1:]}


def test_the_page_gives_the_pooled_fit(tmp_path):
    install, model = re.findall(r"```r\n(.*?)```", (ROOT / "docs/r.md").read_text("utf-8"), re.S)
    with Consortium(tmp_path, by_default=True) as study:
        study.serve()
        enroll(study, SITES)
        study.invite("alice", "--role=researcher")
        (home := study.home("alice")).joinpath("own.invite").rename(home / "researcher.invite")
        (home / "library").mkdir()
        (home / "page.R").write_text(
            install.replace("URL", ROOT.as_uri()) + model
            + 'write.csv(tidy(fit), "fit.csv"); write.csv(list_runs(server), "runs.csv")\n'
            + 'writeLines(list_sites(server)$site, "sites.txt")\n')
        environment = {name: value for name, value in os.environ.items() if "PYTHON" not in name}
        researcher = subprocess.Popen(["Rscript", "page.R"], cwd=home, env=environment | {
            "R_LIBS": str(home / "library"), "R_USER_CACHE_DIR": str(home / "cache")})
        while not study.runs.list():
            assert researcher.poll() is None
            time.sleep(1)
        study.decide(*SITES)
        assert researcher.wait() == 0

    pooled = smf.logit("died ~ treated + age + sex", pd.concat(SITES.values())).fit()
    found = pd.read_csv(home / "fit.csv", index_col="term").rename({"(Intercept)": "Intercept"})
    np.testing.assert_allclose(found["estimate"], pooled.params[found.index], 1e-6)
    np.testing.assert_allclose(found["std.error"], pooled.bse[found.index], 1e-6)
    assert pd.read_csv(home / "runs.csv")["submitter"].tolist() == ["alice"]
    assert (home / "sites.txt").read_text().split() == list(SITES)


def test_the_page_on_treatments_gives_the_pooled_effect(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    risks = written_risks()
    page, = re.findall(r"```r\n(.*?)```", (ROOT / "docs/comparing-treatments.md").read_text("utf-8"), re.S)
    (tmp_path / "page.R").write_text(page + 'write.csv(results$effect$marginal_effects, "effects.csv")\n')
    subprocess.run(["R", "CMD", "INSTALL", "-l", tmp_path, ROOT / "r"], check=True)

    subprocess.run(["Rscript", "page.R"], check=True,
                   env=os.environ | {"R_LIBS": str(tmp_path), "ANABRANCH_PYTHON": sys.executable})

    np.testing.assert_allclose(pd.read_csv("effects.csv")["estimate"][:2], risks, 1e-6)
    assert (tmp_path / "Rplots.pdf").exists()
