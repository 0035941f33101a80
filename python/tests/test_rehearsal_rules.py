# SPDX-License-Identifier: Apache-2.0
"""Simulations of analyses and statistics under the rules of each site's site.yaml, or under the defaults."""


import pytest
from analysis_sites import CATEGORIES, fitted, pd, statistics_of, tables
from consortium import Consortium
from manual import example, run

import anabranch
from anabranch import AnabranchError, AnabranchWarning
from anabranch._base.shareable import RefusalError
from anabranch._questions.analyses.definition import Analysis
from anabranch._questions.disclosure.answered_rows import FILE, AnsweredRows
from anabranch._questions.disclosure.limits import NO_LIMITS, Limits
from anabranch._simulation.rehearsal import sites_of

SITES = tables(41, {"clinic": 60, "county": 140, "regional": 300})
SITES["clinic"] = SITES["county"].sample(60, random_state=1).assign(ward=["burns"] * 2 + ["medical"] * 58)
COLUMNS = "[age, sex, ward, died, days, relapse]"
OPT_IN = (f"analyses: {{train: {{glm: {COLUMNS}, kaplan-meier: {COLUMNS}, boosting: {COLUMNS}}}}}\n"
          f"statistics: {{train: {COLUMNS}}}\n")
GLM = {"kind": "glm", "family": "binomial", "outcome": "died", "terms": ["age", "ward"],
       "categories": {"ward": CATEGORIES["ward"]}}
CURVES = {"kind": "kaplan-meier", "time": "days", "event": "relapse", "group": "sex",
          "categories": {"sex": CATEGORIES["sex"]}, "times": {"every": 7, "until": 500}}
TREES = {"kind": "boosting", "objective": "binary:logistic", "outcome": "died", "terms": ["age"]}


def permission(until):
    return (f"permissions:\n  sepsis:\n    researchers: [ada]\n    datasets: [train]\n    until: {until}\n"
            "    kinds: [glm, statistics]\n    columns: [age, ward, died]\n")


def configs(folder, **rules):
    """A site that is not named opts in to everything."""
    for site, rows in SITES.items():
        (folder / site).mkdir()
        rows.to_csv(folder / site / "rows.csv", index=False)
        (folder / site / "site.yaml").write_text(f"data:\n  train: rows.csv\n{rules.get(site, OPT_IN)}")
    return {site: folder / site / "site.yaml" for site in SITES}


@pytest.mark.parametrize("rules, analysis, options, message", [
    ("", GLM, {}, "analyses.train.glm in site.yaml lacks died, age, ward: ask the site"),
    ("analyses: {train: {glm: [age, died]}}", GLM, {}, "lacks ward"),
    (OPT_IN, GLM | {"dataset": "test"}, {}, "analyses.test.glm in site.yaml lacks"),
    (OPT_IN + "researchers: [ada]", GLM, {"researcher": "bo"}, "researchers in site.yaml lacks bo"),
    (permission("2020-01-01"), GLM, {}, "permission .* has ended"),
    (permission("2999-01-01"), GLM, {"researcher": "bo"}, "no current permission for bo"),
    (permission("2999-01-01"), CURVES, {"researcher": "ada"}, "covers the kind kaplan-meier"),
    (OPT_IN, GLM, {"masked": False}, "fewer than 5 .*without protection.kind=masked"),
    (OPT_IN + "privacy: {min_cell: 3}", GLM, {}, "fewer than 3 .*privacy.min_cell"),
    (OPT_IN + "privacy: {min_rows: 61}", GLM, {}, "fewer than 61 rows"),
    (OPT_IN + "privacy: {protection: masked}", CURVES, {"masked": False}, "requires protection.kind=masked"),
    (OPT_IN + "privacy: {noise: job}", GLM, {}, "requires noise"),
    (OPT_IN + "privacy: {max_tree_depth: 3}", TREES, {}, "max_depth exceeds 3")])
@pytest.mark.filterwarnings("ignore:the real run would wait")
def test_an_analysis_is_refused_as_the_site_would(rules, analysis, options, message, tmp_path):
    with pytest.raises(RefusalError, match=f"^clinic.*: .*{message}"):
        anabranch.simulate_analysis(configs(tmp_path, clinic=rules), analysis, **{"masked": True} | options)


@pytest.mark.parametrize("rules, options, message", [
    ("", {}, "statistics.train in site.yaml lacks age"), (OPT_IN, {"dataset": "test"}, "statistics.test in"),
    (permission("2020-01-01"), {}, "has ended"), (permission("2999-01-01"), {"researcher": "bo"}, "for bo"),
    (OPT_IN + "privacy: {protection: masked}", {"masked": False}, "requires protection.kind=masked"),
    (OPT_IN + "privacy: {noise: job}", {}, "requires noise")])
def test_statistics_are_refused_as_the_site_would(rules, options, message, tmp_path):
    with pytest.raises(RefusalError, match=f"^clinic.*: .*{message}"):
        anabranch.simulate_statistics(configs(tmp_path, clinic=rules), ["age"], **options)


def test_every_site_that_refuses_is_named(tmp_path):
    sites = configs(tmp_path, clinic="", county=OPT_IN + "privacy: {noise: job}", regional="")
    with pytest.raises(RefusalError, match="^clinic, regional: analyses.*; county: the site requires noise"):
        anabranch.simulate_analysis(sites, GLM)


def test_other_obstacles_are_errors_that_name_the_site(tmp_path):
    sites = configs(tmp_path, county=OPT_IN + "max_memory: 20mb")
    with pytest.raises(AnabranchError, match="^county: the analysis needs more memory"):
        anabranch.simulate_analysis(sites, GLM, masked=True)
    with pytest.raises(AnabranchError, match="^site-1: there is no .*other.yml"):
        anabranch.simulate_statistics([tmp_path / "other.yml"], ["age"])
    with pytest.raises(AnabranchError, match="tables is one table"):
        anabranch.simulate_statistics(sites["clinic"], ["age"])
    for simulate, question in (anabranch.simulate_analysis, GLM), (anabranch.simulate_statistics, ["age"]):
        with pytest.raises(AnabranchError, match="the tables of 3 to 256 sites"):
            simulate([sites["clinic"], sites["regional"]], question, masked=True)


def test_it_says_who_would_have_to_approve_an_unmasked_run(tmp_path):
    sites = configs(tmp_path, county=OPT_IN + "privacy: {protection: plain, allow_site_totals: true}")
    question = Analysis.of(GLM).run_input()
    with pytest.warns(AnabranchWarning,
                      match="would wait until clinic, regional approved it, because it is not"):
        assert all(each.limits.shows_own
                   for each in sites_of(sites, "analysis", question, False, None).values())
    assert [(each.limits.is_masked, each.limits.shows_own)
            for each in sites_of(sites, "analysis", question, None, None).values()] == [
        (True, False), (True, True), (True, False)]


@pytest.mark.slow
@pytest.mark.filterwarnings("ignore::anabranch.AnabranchWarning")
def test_the_rule_applies_with_each_sites_limits_format_and_earlier_answers(tmp_path):
    sites = configs(tmp_path, clinic=OPT_IN + "privacy: {min_pooled_cell: 8}\nwhere: {train: [age]}",
                    county=OPT_IN + "where: {train: [age]}",
                    regional=OPT_IN + "where: {train: [age]}\ntables: {train: {rename: {Tage: days}}}")
    SITES["regional"].rename(columns={"days": "Tage"}).to_csv(tmp_path / "regional/rows.csv")
    limits, wards = dict.fromkeys(SITES, Limits()) | {"clinic": Limits(min_pooled=8)}, GLM["categories"]
    found = anabranch.simulate_statistics(sites, ["days"], wards)
    days, ward = statistics_of(SITES, ["days"], wards, limits)["columns"]
    assert found.loc["days", "counts"] == days["counts"] and min(days["counts"]) >= 8
    assert found.loc["ward", "categories"] == ward["categories"] and ward["categories"]["burns"] is None

    ages = pd.concat(SITES.values())["age"]
    low = next(each for each in range(30, 60) if 0 < (ages == each).sum() < 8 <= (ages < each).sum())
    memories = {}
    for name in SITES:
        (tmp_path / name / "site-state").mkdir()
        memories[name] = AnsweredRows(tmp_path / name / "rows.csv", "train",
                                      tmp_path / name / "site-state" / FILE)
    statistics_of(SITES, ["age"], limits=limits, where={"age": {"min": low}}, memories=memories)
    before = (tmp_path / "county/site-state" / FILE).read_bytes()
    rows = anabranch.simulate_statistics(sites, ["age"], where={"age": {"above": low}}).attrs["rows"]
    assert 8 <= (ages > low).sum() - rows <= 16
    assert (tmp_path / "county/site-state" / FILE).read_bytes() == before


@pytest.mark.full
def test_the_manuals_rehearsal_runs_under_a_named_permission(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    configs(tmp_path, **dict.fromkeys(SITES, permission("2999-01-01").replace("ada", "alice")))
    for site, name in zip(SITES, ("north", "south", "west"), strict=True):
        (tmp_path / site).rename(name)
    (tmp_path / "died.yaml").write_text("kind: glm\nfamily: binomial\noutcome: died\nterms: [age]\n")
    names = {"anabranch": anabranch}
    run(example("docs/simulation.md", "simulate_analysis("), names)
    assert names["result"].nobs == names["summary"].loc["age", "count"] > 450


@pytest.mark.slow
def test_without_site_yaml_the_result_is_exact_and_warns_of_a_refusal():
    with pytest.warns(AnabranchWarning, match="default settings would refuse.*ward"):
        found = anabranch.simulate_analysis(SITES, GLM)
    assert found.params.equals(fitted(SITES, GLM, NO_LIMITS).params)


@pytest.mark.full
@pytest.mark.filterwarnings("ignore::anabranch.AnabranchWarning")
def test_standing_sites_give_the_rehearsals_result_and_refusal(tmp_path):
    with Consortium(tmp_path, by_default=True) as study:
        study.serve()
        for site in SITES:
            study.invite(site)
            SITES[site].to_csv(study.home(site) / "rows.csv", index=False)
            study.start_site(site, f"  train: rows.csv\n{OPT_IN}")
        sites = {site: study.home(site) / "site.yaml" for site in SITES}

        run = study.runs.submit_analysis(CURVES)
        study.decide(*SITES)
        real, rehearsed = study.runs.analysis(run), anabranch.simulate_analysis(sites, CURVES)
        assert real.summary() == rehearsed.summary() and real.table.equals(rehearsed.table)

        refused = study.runs.submit_analysis(GLM)
        with pytest.raises(RefusalError) as refusal:
            anabranch.simulate_analysis(sites, GLM)
        cause = refusal.value.cause.partition(": ")[2]
        study.until(lambda: cause in str(study.runs.show(refused).sites))
