# SPDX-License-Identifier: Apache-2.0
"""A study is upgraded during a masked run and a masked analysis. One site is upgraded later."""

import warnings

import numpy as np
import pytest
from analysis_sites import pd, tables
from consortium import write_app
from older_release import MixedConsortium, built_release, keeps
from table_study import MASKED, start_with_table

from anabranch import AnabranchError
from anabranch._apps.folder import AppFolder

pytestmark = pytest.mark.full
# The first table has no events, and an outcome needs three sites.
SITES = {site: rows[["age", "tiny", "died"]]
         for site, rows in tables(53, {"": 1, "north": 400, "south": 900, "west": 650}).items() if site}
OPENER, STAYS = "notary", "west"
TREES = {"kind": "boosting", "objective": "binary:logistic", "outcome": "died", "terms": ["age", "tiny"],
         "num_boost_round": 3}
GLM = {"kind": "glm", "family": "binomial", "outcome": "died", "terms": ["age"]}
# In single words, which were the earlier default, all releases give the same bits.
MOMENTUM = "--set=protection.kind=masked", "--set=protection.bits=28", "--set=aggregation.optimizer=momentum"


def upgrade(study, name):
    study.processes[name].terminate()
    study.processes.pop(name).wait()
    del study.programs[name]


def submitted(study, analysis):
    """Returns the run, or the refusal. An upgraded member counts as old until it has reported."""
    try:
        return study.runs.submit_analysis(analysis, settings=MASKED)
    except AnabranchError as refusal:
        assert "too old" in str(refusal)
        return refusal


@pytest.fixture(scope="module", params=["fd2abbff", "f32c34ca"])
def study(request, tmp_path_factory):
    """Runs 1 and 2 end under the older release. Runs 3 and 4 repeat them, and run 5 is queued."""
    older = built_release(request.param, tmp_path_factory.mktemp("release"))
    programs = dict.fromkeys(["operator", OPENER, *SITES], older)
    with MixedConsortium(tmp_path_factory.mktemp("upgrade"), **programs) as study:
        study.is_of_0_4 = request.param == "fd2abbff"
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
        study.until(lambda: f"the release of {STAYS} is too old" in str(submitted(study, GLM)))
        with pytest.raises(AnabranchError, match=f"the release of {STAYS} is too old"):
            study.runs.submit(study.app, MASKED | {"encoding.preset": "shared-grid"})
        if request.param == "f32c34ca":  # its sites can go on training
            study.ended(3)
        upgrade(study, STAYS)
        study.start(STAYS, "site", "own.invite")
        assert [study.ended(run).phase for run in (3, 4, 5)] == ["finished", "suspended", "suspended"]
        yield study


def assert_is_pooled_fit(result):
    import statsmodels.formula.api as smf

    pooled = smf.logit("died ~ age", pd.concat(SITES.values())).fit(disp=False)
    np.testing.assert_allclose(result.params, pooled.params, rtol=1e-6)
    np.testing.assert_allclose(result.bse, pooled.bse, rtol=1e-6)


def test_the_interrupted_training_ends_as_it_does_undisturbed(study):
    earlier, run = study.earlier[3], study.runs.show(3)
    assert 2 <= len(earlier) < len(run.reports()) and keeps(run.reports()[:len(earlier)], earlier)
    assert run.digest == study.runs.show(1).digest


def test_the_finished_analysis_opens_and_the_unfinished_ones_are_asked_again(study):
    with warnings.catch_warnings(record=True) as warned:
        warnings.simplefilter("always")
        result = study.runs.analysis(2)
    assert len(result._fit["trees"]) == TREES["num_boost_round"]
    assert any("release 0.4" in str(each.message) for each in warned) == study.is_of_0_4
    assert keeps(study.runs.show(4).reports()[:len(study.earlier[4])], study.earlier[4])
    assert [study.runs.show(run).reason_code for run in (4, 5)] == ["older-question"] * 2
    assert study.runs.show(4)._file("sums.bin").stat().st_size > 0
    study.until(lambda: not isinstance(submitted(study, GLM), AnabranchError))
    trees, regression = (study.ended(study.runs.resume(run)) for run in (4, 5))
    assert trees.effective_settings["protection.kind"] == "masked"
    assert len(study.runs.analysis(trees)._fit["trees"]) == TREES["num_boost_round"]
    assert_is_pooled_fit(study.runs.analysis(regression))
    assert [study.runs.show(run).phase for run in (4, 5)] == ["stopped"] * 2


def test_new_runs_give_what_they_gave(study):
    study.until(lambda: not isinstance(submitted(study, GLM), AnabranchError))
    assert_is_pooled_fit(study.runs.analysis(study.ended(study.runs.list()[-1])))
    trained = study.runs.submit(study.app, MASKED | {"protection.bits": 28,
                                                     "aggregation.optimizer": "momentum"})
    assert study.ended(trained).digest == study.runs.show(1).digest
