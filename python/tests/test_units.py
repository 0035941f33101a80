# SPDX-License-Identifier: Apache-2.0
"""A column with another unit at some site gives no numbers, and sites that only differ give theirs."""

import dataclasses
import math

import numpy as np
import pytest
from analysis_sites import fitted, statistics_of, sums_of

from anabranch._commands.totals_options import print_statistics
from anabranch._questions.analyses import unit_check
from anabranch._questions.analyses.definition import Analysis
from anabranch._questions.analyses.prediction import FittedModel
from anabranch._questions.disclosure.limits import Limits
from anabranch._questions.totals import units
from anabranch._questions.totals.prepared_query import query_of
from anabranch._questions.totals.summary import as_frame, require_all_numbers
from anabranch._site.question_text import words_of
from anabranch.errors import AnabranchError

pd = pytest.importorskip("pandas")
SIZES = 900, 400, 150, 30
LOGISTIC = {"kind": "glm", "family": "binomial", "outcome": "died", "terms": ["weight", "creatinine"]}
COX = {"kind": "cox", "time": "days", "event": "died", "terms": ["weight"]}
RATES = {"kind": "glm", "family": "poisson", "outcome": "visits", "terms": ["weight"]}
TREES = {"kind": "boosting", "objective": "binary:logistic", "outcome": "died", "terms": ["fever", "height"],
         "num_boost_round": 2, "max_depth": 2}
CONVERSIONS = {
    "creatinine": lambda values: values * 88.4, "weight": lambda values: values * 2.2,
    "height": lambda values: values / 2.54, "fever": lambda values: values * 1.8 + 32,
    "days": lambda values: values / 30.4, "log_days": lambda values: values - math.log(30.4),
    "excess": lambda values: values * 100, "dose": lambda values: values * 1000}


def hospitals(column=None, at=(), sizes=SIZES):
    """The sites in `at` have another unit in the column."""
    random, found = np.random.default_rng(11), {}
    for site, rows in enumerate(sizes):
        sicker = 0.25 * site
        lifetime, observed = random.exponential(500, rows), random.uniform(30, 900, rows)
        days = np.ceil(np.minimum(lifetime, observed))
        table = pd.DataFrame({
            "creatinine": random.lognormal(0.6 * sicker, 0.6, rows), "weight": random.normal(78, 15, rows),
            "height": random.normal(170, 10, rows), "fever": random.normal(37.5 + sicker, 1, rows),
            "excess": random.normal(-4 * sicker, 4, rows), "days": days, "log_days": np.log(days),
            "dose": random.gamma(3, 2, rows) * (random.random(rows) < 0.4),
            "died": (lifetime < observed) * 1, "visits": random.poisson(days / 200)})
        found[f"site-{site}"] = table.assign(**{column: CONVERSIONS[column](table[column])} if site in at
                                             else {})
    return found


def differs(samples):
    """Whether the two sums find another unit among these values of each site."""
    sites = []
    for values in samples:
        (magnitudes := units.Magnitudes()).add(np.asarray(values, float))
        sites.append(units.Comparison({"x": magnitudes}, 5, 1))
    totals = np.sum([each.profiles() for each in sites], axis=0)
    return bool(units.differing(["x"], np.sum([each.votes(totals) for each in sites], axis=0)))


def statistics(sites, numeric, derive=None, where=None, differs_by_site=None):
    return statistics_of(sites, numeric, derive=derive, where=where, differs_by_site=differs_by_site)


@pytest.mark.parametrize("column", sorted(CONVERSIONS.keys() - {"log_days"}))
@pytest.mark.parametrize(("sizes", "at"), [(SIZES, [0]), (SIZES, [3]), (SIZES, [0, 2]), (SIZES, [1, 3]),
                                           ((300, 60), [1]), ((200,) * 12, [5])])
def test_another_unit_is_found_at_any_site(column, sizes, at):
    assert differs(each[column] for each in hospitals(column, at, sizes).values())
    assert not differs(each[column] for each in hospitals(sizes=sizes[:5]).values())


@pytest.mark.slow
@pytest.mark.parametrize(("column", "given"), [
    ("creatinine", LOGISTIC), ("days", COX), ("weight", COX), ("fever", TREES),
    ("height", {"kind": "glm", "family": "gaussian", "outcome": "height", "terms": ["weight"]}),
    ("excess", LOGISTIC | {"terms": ["weight", "weight:excess"]}),
    ("log_days", RATES | {"offset": "log_days"}),
    ("days", RATES | {"offset": "exposure", "derive": {"exposure": {"log": "days"}}}),
    ("days", {"kind": "kaplan-meier", "time": "days", "event": "died", "times": range(366)}),
    ("dose", {"kind": "table1", "columns": ["height", "dose"]}),
    ("creatinine", LOGISTIC | {"terms": ["kidney"], "derive": {"kidney": {"log": "creatinine"}}}),
    ("weight", LOGISTIC | {"terms": ["heavy"], "derive": {"heavy": {"cut": "weight", "at": [80]}}}),
    ("creatinine", COX | {"where": {"creatinine": {"max": 2}}}),  # which leaves that site without a row
    ("height", COX | {"where": {"bmi": {"max": 0.55}}, "derive": {"bmi": {"ratio": ["weight", "height"]}}})])
def test_an_analysis_stops_and_names_the_column(column, given):
    faulty = hospitals(column, [1])

    assert fitted(hospitals(), given).nobs
    with pytest.raises(AnabranchError, match=rf"'{column}' seems to have another unit.*"
                                             rf"differs_by_site: \[{column}\]"):
        fitted(faulty, given)
    assert "result" in sums_of(faulty, given | {"differs_by_site": [column]})[0]


def test_a_column_that_is_stated_to_differ_gives_the_pooled_fit_and_the_others_are_still_checked():
    sites = hospitals("weight", [2])
    pooled = pd.concat(sites.values())
    given = {"kind": "glm", "family": "gaussian", "outcome": "height", "terms": ["weight"]}

    found = fitted(sites, given | {"differs_by_site": ["weight"]})
    assert list(found.params) == pytest.approx(np.polyfit(pooled.weight, pooled.height, 1)[::-1], rel=1e-9)
    with pytest.raises(AnabranchError, match="'weight' seems"):
        fitted(sites, given | {"differs_by_site": ["height"]})


@pytest.mark.parametrize("steps", [5, unit_check.LATEST, 500])
def test_an_app_is_checked_once_and_a_long_one_stops_early(steps):
    def analyze(table):
        for _ in range(steps):
            total = yield table["fever"].sum()
        return total

    given = {"kind": "app", "columns": ["fever"]}
    outcome, sums = sums_of(hospitals("fever", [3]), given, analyze=analyze)

    assert "'fever' seems" in outcome["error"]
    whole = sums_of(hospitals(), given, analyze=analyze)[1]
    assert len(whole) - len(sums) == max(0, steps - unit_check.LATEST)


def test_the_column_is_named_if_its_criterion_leaves_too_few_sites_for_masks():
    with pytest.raises(AnabranchError, match="check the unit of 'creatinine'"):
        fitted(hospitals("creatinine", [1], SIZES[:3]), COX | {"where": {"creatinine": {"max": 2}}})


def test_sites_with_min_cell_are_checked():
    for at in 0, 3:
        with pytest.raises(AnabranchError, match="'height' seems"):
            fitted(hospitals("height", [at]), {"kind": "table1", "columns": ["height"]}, Limits(10))


def test_the_unit_is_named_if_it_makes_the_fit_fail():
    sites = {name: own.assign(died=int(name == "site-1")) for name, own in hospitals("fever", [1]).items()}
    given = LOGISTIC | {"terms": ["fever"]}

    consenting = Limits(shows_own=True)  # one site has all events
    assert "error" in sums_of(sites, given | {"differs_by_site": ["fever"]}, consenting)[0]
    assert "'fever' seems" in sums_of(sites, given, consenting)[0]["error"]


SHAPES = {
    "normal": lambda random, rows: random.normal(50, 15, rows),
    "centered": lambda random, rows: random.normal(0, 1, rows),
    "skewed": lambda random, rows: random.lognormal(0, 1, rows),
    "very skewed": lambda random, rows: random.lognormal(0, 1.5, rows),
    "counts": lambda random, rows: random.poisson(1.2, rows),
    "mostly 0": lambda random, rows: random.exponential(40, rows) * (random.random(rows) < 0.15),
    "two values": lambda random, rows: random.choice([0, 100], rows, p=[0.8, 0.2])}


@pytest.mark.parametrize("shape", SHAPES)
def test_sites_that_differ_by_a_standard_deviation_pass(shape):
    random, draw = np.random.default_rng(5), SHAPES[shape]
    values = draw(random, 200_000)
    changes = [lambda own: own + values.std()]
    if values.min() > 0:
        changes.append(lambda own: own * math.exp(np.log(values).std()))
    for trial in range(100):
        sizes = np.geomspace(6, 2000, 50)[random.integers(0, 50, random.integers(2, 9))].astype(int)
        change, others = changes[trial % len(changes)], random.integers(1, len(sizes))
        assert not differs((change if site < others else np.asarray)(draw(random, rows))
                           for site, rows in enumerate(sizes)), (trial, sizes)


def test_rare_events_outliers_and_constants_pass():
    random = np.random.default_rng(6)
    assert not differs(random.random(800) < share for share in (0, 0.004, 0.02, 0.6))
    assert not differs([np.append(random.normal(75, 12, rows), [9999] * outliers)
                        for rows, outliers in ((500, 0), (200, 4), (12, 1))])
    assert not differs([[2019] * 50, [2023] * 70, [0] * 40, []])
    assert differs([np.append(random.normal(75, 12, 500) * factor, 900) for factor in (1, 1, 2.2)])


@pytest.mark.parametrize(("hazard", "shape"), [(1 / 20_000, 1), (1 / 600, 1), (1 / 30_000, 0.6)])
def test_shorter_follow_up_passes_and_months_do_not(hazard, shape):
    random, sites = np.random.default_rng(7), {}
    for end in 1825, 1500, 180:
        lifetime = random.weibull(shape, 1500) / hazard
        sites[str(end)] = pd.DataFrame({"days": np.minimum(lifetime, end), "died": (lifetime < end) * 1})
    curves = {"kind": "kaplan-meier", "time": "days", "event": "died", "times": range(366)}

    assert fitted(sites, curves).nobs == 4500
    sites["1500"]["days"] /= 30.4
    with pytest.raises(AnabranchError, match="'days' seems"):
        fitted(sites, curves)


def test_a_profile_shows_no_few_rows():
    def profiles(values, own=1):
        (magnitudes := units.Magnitudes()).add(np.array(values, float))
        return units.Comparison({"x": magnitudes}, 5, own).profiles()

    assert not any(profiles([0] * 50 + [3, 4, 5, 6]))
    assert not any(profiles(range(1, 10), 10))
    assert profiles([1] * 60 + [0] * 4) == profiles([1] * 60 + [70] * 3) == profiles([1] * 60)


def test_a_site_with_too_few_rows_for_a_profile_still_compares_them():
    assert differs(each.creatinine for each in hospitals("creatinine", [2], (300, 200, 4)).values())


@pytest.mark.parametrize("given", [LOGISTIC, TREES | {"terms": ["weight", "creatinine"]}])
def test_a_model_is_not_evaluated_in_another_unit(given):
    def model(**more):
        fit = sums_of(hospitals(sizes=SIZES[:3]), given | more)[0]["result"]
        return FittedModel.read(FittedModel.of(Analysis.of(given | more), fit).fields())

    table = hospitals("creatinine", [3])["site-3"]

    assert len(model().rows(hospitals()["site-3"])) == len(table)
    with pytest.raises(AnabranchError, match="'creatinine' seems to have another unit at this site"):
        model().rows(table)
    assert len(model(differs_by_site=["creatinine"]).rows(table)) == len(table)


def test_statistics_lack_only_the_columns_with_another_unit(capsys):
    sites = hospitals("height", [0, 3])
    derive = {"tall": {"cut": "height", "at": [175]}, "kidney": {"log": "creatinine"}}
    result = statistics(sites, ["weight", "height", "kidney"], derive)
    found, pooled = as_frame(result), pd.concat(sites.values())

    assert found["mean"].dropna().to_dict() == pytest.approx({
        "weight": pooled.weight.mean(), "kidney": np.log(pooled.creatinine).mean()})
    assert found["other_unit"].dropna().to_dict() == {"height": ["height"], "tall": ["height"]}
    assert {key for each in result["columns"][1::2] for key, value in each.items() if value} == {
        "column", "count", "other_unit"}
    note, = result["notes"]
    assert note.startswith("there are no statistics of 'height', 'tall': 'height' seems to have another unit")
    print_statistics(result, "csv")
    assert capsys.readouterr().out.splitlines()[2].startswith(f"height,{len(pooled)},0,,,")
    with pytest.raises(AnabranchError, match="the app cannot use these statistics.*'height' seems"):
        require_all_numbers(result)
    stated = statistics(sites, ["height"], differs_by_site="height")
    assert stated["columns"][0]["mean"] == pytest.approx(pooled.height.mean())
    # No range of heights has values of three sites.
    assert [each.split(",")[0] for each in stated["notes"]] == ["there is no histogram of 'height'"]


def test_statistics_of_only_cut_points_or_with_a_criterion_are_checked_too():
    sites, where = hospitals("fever", [2]), {"fever": {"min": 38}}

    assert statistics(sites, [], {"hot": {"cut": "fever", "at": [38]}})["columns"][0]["other_unit"]
    assert "select the wrong rows: 'fever' seems" in statistics(sites, ["weight"], where=where)["error"]
    assert statistics(sites, ["weight"], None, where, ["fever"])["rows"] == sum(
        (each.fever >= 38).sum() for each in sites.values())


def test_a_site_reads_which_columns_are_not_checked():
    asked = {"statistics": dataclasses.asdict(query_of("train", ["weight"], None, None, None, ["weight"])),
             "analysis": Analysis.of(COX | {"differs_by_site": ["weight"]}).run_input()}

    for task, given in asked.items():
        assert [each for each in words_of(task, given) if "unit" in each] == [
            "does not compare the units or codings of: weight"]
        del given["differs_by_site"]
        assert not any("unit" in each or "differs" in each for each in words_of(task, given))
