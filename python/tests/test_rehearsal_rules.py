# SPDX-License-Identifier: Apache-2.0
"""Simulations of analyses and statistics under the rules of each site's site.yaml, or under the defaults."""

import warnings

import pytest
from analysis_sites import CATEGORIES, fitted, pd, tables
from consortium import Consortium
from manual import example, run
from test_statistics import averaged

import anabranch
from anabranch import AnabranchError, AnabranchWarning
from anabranch._base.shareable import RefusalError
from anabranch._questions.disclosure.limits import NO_LIMITS, Limits
from anabranch._questions.totals.statistics import layout_of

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
    (OPT_IN + "privacy: {min_pooled_cell: 50}", CURVES, {"masked": False}, "fewer than 50"),
    (OPT_IN + "privacy: {min_rows: 61}", GLM, {}, "fewer than 61 rows"),
    (OPT_IN + "privacy: {protection: masked}", CURVES, {"masked": False}, "requires protection.kind=masked"),
    (OPT_IN + "privacy: {noise: job}", GLM, {}, "requires noise"),
    (OPT_IN + "privacy: {max_tree_depth: 3}", TREES, {}, "max_depth exceeds 3")])
def test_an_analysis_is_refused_as_the_site_would(rules, analysis, options, message, tmp_path):
    with pytest.raises(RefusalError, match=f"^clinic.*: .*{message}"):
        anabranch.simulate_analysis(configs(tmp_path, clinic=rules), analysis, **{"masked": True} | options)


@pytest.mark.parametrize("rules, options, message", [
    ("", {}, "statistics.train in site.yaml lacks age"), (OPT_IN, {"dataset": "test"}, "statistics.test in"),
    (permission("2020-01-01"), {}, "has ended"), (permission("2999-01-01"), {"researcher": "bo"}, "for bo"),
    (OPT_IN + "privacy: {protection: masked}", {}, "requires protection.kind=masked"),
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


@pytest.mark.slow
def test_curves_are_grouped_by_the_sites_that_ask_for_it_and_read_in_their_format(tmp_path):
    sites = configs(tmp_path, clinic=OPT_IN + "privacy: {min_cell: 5}\n"
                                              "tables: {train: {rename: {Tage: days}, missing: [-1]}}")
    own = SITES["clinic"].assign(days=lambda rows: rows["days"].mask(rows.index % 7 == 0))
    own.fillna({"days": -1}).rename(columns={"days": "Tage"}).to_csv(tmp_path / "clinic/rows.csv")

    with pytest.warns(AnabranchWarning) as caught:
        found = anabranch.simulate_analysis(sites | {"county": SITES["county"]}, CURVES)
    limits = dict.fromkeys(SITES, Limits()) | {"clinic": Limits(5)}
    assert found._fit == fitted(SITES | {"clinic": own}, CURVES, limits)._fit
    assert found.grouped_sites == ["clinic"] and str(caught[0].message).startswith("clinic grouped adjacent")


def sum_in_this_process(sites, query, settings):
    return averaged(layout_of(query), list(sites.values()))


@pytest.mark.parametrize("has_server", [False, pytest.param(True, marks=pytest.mark.full)])
def test_statistics_are_limited_and_read_as_the_sites_would(has_server, tmp_path, monkeypatch):
    if not has_server:
        monkeypatch.setattr("anabranch._simulation.statistics.sum_over", sum_in_this_process)
    sites = configs(tmp_path, clinic=OPT_IN + "privacy: {min_rows: 100}",
                    county=OPT_IN + "privacy: {min_pooled_cell: 5}",
                    regional=OPT_IN + "tables: {train: {rename: {Alter: age}}}")
    own = SITES["regional"].assign(age=SITES["regional"]["age"] + SITES["regional"]["tiny"] * 1e10)
    own.rename(columns={"age": "Alter"}).to_csv(tmp_path / "regional/rows.csv")
    with pytest.warns(AnabranchWarning) as caught:
        found = anabranch.simulate_statistics(sites, ["age"], masked=True).loc["age"]
    assert (found["withheld"], found["grouped"]) == (["clinic"], ["county"])
    assert found["mean"] == pytest.approx(pd.concat([own, SITES["county"]])["age"].mean(), abs=0.2)
    assert "secure aggregation would not hide" in str(caught[-1].message)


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
def test_without_site_yaml_the_result_stays_and_warns_of_a_sites_own_rows():
    with pytest.warns(AnabranchWarning, match="default settings would refuse.*clinic: .*kind=masked"):
        found = anabranch.simulate_analysis(SITES, GLM)
    assert found._fit == fitted(SITES, GLM, NO_LIMITS)._fit


@pytest.mark.full
def test_so_it_does_for_the_pooled_rows_and_only_then(tmp_path):
    sites = {name: rows.assign(sex=["F"] * 6 + ["M"] * (len(rows) - 6)) for name, rows in SITES.items()}
    with pytest.warns(AnabranchWarning, match="would refuse.*fewer than 20 complete rows at all sites"):
        found = anabranch.simulate_analysis(sites, CURVES, masked=True)
    assert found._fit == fitted(sites, CURVES, NO_LIMITS)._fit
    with pytest.raises(RefusalError, match="^county: .*fewer than 300 complete rows at all sites"):
        anabranch.simulate_analysis(configs(tmp_path, county=OPT_IN + "privacy: {min_pooled_cell: 300}"),
                                    CURVES, masked=True)
    with warnings.catch_warnings():
        warnings.simplefilter("error", AnabranchWarning)
        anabranch.simulate_analysis(SITES, GLM, masked=True)


@pytest.mark.full
@pytest.mark.filterwarnings("ignore::anabranch.AnabranchWarning")
def test_standing_sites_give_the_rehearsals_result_and_refusal(tmp_path):
    with Consortium(tmp_path) as study:
        study.serve()
        for site, rules in ("clinic", "privacy: {min_cell: 5}\n"), ("regional", ""):
            study.invite(site)
            SITES[site].to_csv(study.home(site) / "rows.csv", index=False)
            study.start_site(site, f"  train: rows.csv\n{OPT_IN}{rules}")
        sites = {site: study.home(site) / "site.yaml" for site in ("clinic", "regional")}

        real = study.runs.analysis(study.runs.submit_analysis(CURVES))
        rehearsed = anabranch.simulate_analysis(sites, CURVES)
        assert real.grouped_sites == ["clinic"] and real.summary() == rehearsed.summary()
        assert real.table.equals(rehearsed.table)

        refused = study.runs.submit_analysis(GLM)
        with pytest.raises(RefusalError, match="^clinic: ") as refusal:
            anabranch.simulate_analysis(sites, GLM)
        cause = refusal.value.cause.removeprefix("clinic: ")
        study.until(lambda: cause in str(study.runs.show(refused).sites["clinic"]))


@pytest.mark.parametrize("question, cause", [
    ({"numeric": ["dose"], "where": {"age": {"min": 18}}}, "fewer than 5"),
    ({"numeric": ["rate"], "derive": {"rate": {"ratio": ["age", "dose"]}}}, "outweigh all others")])
def test_simulated_statistics_warn_if_a_default_site_would_refuse(monkeypatch, question, cause):
    rows = pd.DataFrame({"age": [17, *range(20, 90)], "dose": [1e-6, *[1, 2] * 35]})
    # Before a server starts.
    monkeypatch.setattr("anabranch._simulation.statistics.sum_over", lambda *_: 1 / 0)
    with (pytest.warns(AnabranchWarning, match=f"default settings would refuse.*{cause}"),
          pytest.raises(ZeroDivisionError)):
        anabranch.simulate_statistics({"clinic": rows}, **question)
