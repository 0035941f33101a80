# SPDX-License-Identifier: Apache-2.0
"""A study of release 0.4 is upgraded during a masked run and a masked analysis. One site stays on 0.4."""

import numpy as np
import pytest
from analysis_sites import pd, tables
from consortium import write_app
from release_0_4 import MixedConsortium, built_release
from table_study import MASKED, start_with_table

from anabranch import AnabranchError, AnabranchWarning
from anabranch._apps.folder import AppFolder

pytestmark = pytest.mark.full
SITES = {site: rows[["age", "tiny", "died"]]
         for site, rows in tables(53, {"north": 400, "south": 900, "west": 650}).items()}
OPENER, STAYS = "notary", "west"
TREES = {"kind": "boosting", "objective": "binary:logistic", "outcome": "died", "terms": ["age", "tiny"],
         "num_boost_round": 3}
GLM = {"kind": "glm", "family": "binomial", "outcome": "died", "terms": ["age"]}
MOMENTUM = "--set=protection.kind=masked", "--set=aggregation.optimizer=momentum"


def upgrade(study, name):
    study.processes[name].terminate()
    study.processes.pop(name).wait()
    del study.programs[name]


@pytest.fixture(scope="module")
def study(tmp_path_factory):
    """Runs 1 and 2 end under release 0.4. Runs 3 and 4 repeat them, and run 5 is queued at the upgrade."""
    programs = dict.fromkeys(["operator", OPENER, *SITES], built_release(tmp_path_factory))
    with MixedConsortium(tmp_path_factory.mktemp("upgrade"), **programs) as study:
        study.serve()
        study.app = write_app(study.folder / "app")
        study.invite(OPENER, "--role=opener")
        study.start(OPENER, "opener", "--invitation=own.invite")
        for site, rows in SITES.items():
            study.invite(site)
            start_with_table(study, site, rows)
            study.command(site, "site", "approve", AppFolder(study.app).archive.sha256)
        study.command("operator", "run", "submit", study.app, *MOMENTUM)
        study.confirm_keys(SITES, OPENER)
        study.analyze(TREES)
        assert [study.ended(run).state for run in (1, 2)] == ["finished"] * 2

        for site in SITES.keys() - {STAYS}:
            (study.home(site) / "go").touch()
        study.command("operator", "run", "submit", study.app, *MOMENTUM, "--set=training.extra.hold=3")
        study.until((study.home(STAYS) / "holding").exists)
        study.kill("north")  # so that both analyses are submitted before the first one starts
        study.analyze(TREES)
        study.analyze(GLM)
        study.start("north", "site", "own.invite")
        study.until(lambda: len(study.runs.show(4).reports()) >= 2)
        upgrade(study, "operator")
        assert [run.state for run in study.runs.list()[2:]] == ["running", "running", "queued"]
        study.earlier = {run: study.runs.show(run).reports() for run in (3, 4)}

        study.serve()
        upgrade(study, OPENER)
        study.start(OPENER, "opener", "--invitation=own.invite")
        for site in SITES.keys() - {STAYS}:
            upgrade(study, site)
            study.start(site, "site", "own.invite")
        (study.home(STAYS) / "go").touch()
        assert [study.ended(run).state for run in (3, 4, 5)] == ["finished"] * 3
        yield study


def assert_is_pooled_fit(result):
    import statsmodels.formula.api as smf

    pooled = smf.logit("died ~ age", pd.concat(SITES.values())).fit(disp=False)
    np.testing.assert_allclose(result.params, pooled.params, rtol=1e-6)
    np.testing.assert_allclose(result.bse, pooled.bse, rtol=1e-6)


def test_interrupted_runs_end_as_they_do_undisturbed(study):
    for undisturbed, interrupted in (1, 3), (2, 4):
        earlier, run = study.earlier[interrupted], study.runs.show(interrupted)
        assert 2 <= len(earlier) < len(run.reports()) and run.reports()[:len(earlier)] == earlier
        assert {each["outcome"] for each in run.reports()} == {"COMPLETED"}
        assert run.digest == study.runs.show(undisturbed).digest
    with pytest.warns(AnabranchWarning, match="release 0.4"):
        assert study.runs.analysis(4)._fit == study.runs.analysis(2)._fit


def test_the_queued_analysis_gives_the_pooled_fit(study):
    assert_is_pooled_fit(study.runs.analysis(5))


def test_new_runs_include_the_older_site(study):
    trained = study.runs.submit(study.app, MASKED | {"aggregation.optimizer": "momentum"})
    with pytest.warns(AnabranchWarning, match=f"release 0.4 runs at {STAYS}, so"):
        fitted = study.runs.submit_analysis(GLM, settings=MASKED)

    assert study.ended(trained).digest == study.runs.show(1).digest
    assert_is_pooled_fit(study.runs.analysis(study.ended(fitted)))


@pytest.mark.parametrize("key, value", [("protection.scheme", "between-sites"),
                                        ("encoding.preset", "shared-grid")])
def test_a_new_feature_names_the_older_site(study, key, value):
    with pytest.raises(AnabranchError, match=f"at {STAYS}: upgrade"):
        study.runs.submit(study.app, MASKED | {key: value})
