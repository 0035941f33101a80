# SPDX-License-Identifier: Apache-2.0
"""A server and four sites without any privacy setting. The tests share them, and build on each other."""

import numpy as np
import pytest
from analysis_sites import pd
from consortium import Consortium, write_app
from table_study import enroll

from anabranch.errors import AnabranchWarning

pytestmark = pytest.mark.slow
SITES = {site: pd.DataFrame({"age": np.random.default_rng(rows).normal(60, 10, rows).round()})
         for site, rows in {"east": 40, "north": 300, "south": 90, "west": 25}.items()}
for site, table in SITES.items():
    table["stay"] = np.nan if site == "east" else table.age / 10 + np.arange(len(table)) % 7
THREE = ["east", "north", "south"]


@pytest.fixture(scope="module")
def study(tmp_path_factory):
    with Consortium(tmp_path_factory.mktemp("consent"), by_default=True) as study:
        study.serve()
        enroll(study, SITES)
        # The first fingerprint covers only the sites that have reported their keys.
        study.until(lambda: sum(row["state"] == "online" for row in study.runs.sites()) == len(SITES))
        yield study


def awaits_consent(study, run, sites):
    def asked():
        remedy = study.runs.show(run).remedy or ""
        return f"administrator of {', '.join(sites)} to" in remedy

    study.until(asked)
    return study.command("operator", "run", "show", run.id)


def assert_mean(study, run, sites):
    assert study.ended(run).state == "finished"
    pooled = pd.concat(SITES[site] for site in sites)
    assert study.runs.statistics(run)["mean"]["age"] == pytest.approx(pooled.age.mean())


def test_a_run_is_masked_and_needs_no_consent(study):
    run = study.runs.submit_statistics("train", ["age"], sites=THREE)
    assert run.effective_settings["protection.kind"] == "masked"
    study.decide(*THREE)  # the keys

    assert_mean(study, run, THREE)
    assert not list(study.folder.glob("*/site-state/approved-runs"))


@pytest.mark.full
def test_a_robust_rule_has_no_masks_and_waits_for_every_site(study):
    with pytest.warns(AnabranchWarning, match="not masked, so each site must consent.*aggregation.rule"):
        run = study.runs.submit(write_app(study.folder / "app"), sites=THREE,
                                settings={"aggregation.rule": "median", "round.limit": 1})
    assert run.effective_settings["protection.kind"] == "plain"
    for site in THREE:
        study.command(site, "site", "approve", run.code)

    assert "because it is not masked" in awaits_consent(study, run, THREE)
    assert "shows this site's own model updates" in study.command("east", "site", "review")
    study.decide(*THREE)
    assert study.ended(run).state == "finished"


@pytest.mark.full
def test_a_site_that_joins_consents_and_the_others_do_for_it_when_it_leaves(study):
    run = study.runs.submit_statistics("train", ["age"])
    assert "the totals of west" in awaits_consent(study, run, ["west"])
    study.decide("west")
    assert_mean(study, run, SITES)

    run = study.runs.submit_statistics("train", ["age"], sites=THREE)
    assert "the totals of west" in awaits_consent(study, run, THREE)
    study.decide(*THREE)
    assert_mean(study, run, THREE)


@pytest.mark.full
def test_a_run_continues_after_a_consent_that_its_roll_call_has_made_necessary(study):
    """East has rows for the earlier questions, and no complete row for this one."""
    asked = {"kind": "glm", "family": "gaussian", "outcome": "stay", "terms": ["age"]}
    run = study.runs.submit_analysis(asked)
    study.decide("west")  # the other sites have answered without it

    study.said("east", f"run {run.id} .*awaits the site's consent.*the totals of east")
    assert study.runs.show(run).state == "running"
    study.decide("east")
    assert study.ended(run).state == "finished"
    pooled = pd.concat(SITES.values()).dropna()
    with pytest.warns(AnabranchWarning, match="east has no complete row"):
        slope = study.runs.analysis(run).params["age"]
    assert slope == pytest.approx(np.polyfit(pooled.age, pooled.stay, 1)[0])
