# SPDX-License-Identifier: Apache-2.0
"""Incidences by cause, restricted means and numbers at risk, against the pooled rows."""

import re
from unittest import mock
from xml.etree import ElementTree

import numpy as np
import pytest
from analysis_sites import fitted, pd
from treatment_study import Reference, derivatives, pooled, propensity, tables

from anabranch import AnabranchError
from anabranch._questions.analyses import weighted_curves
from anabranch._questions.analyses.definition import Analysis
from anabranch._questions.disclosure.limits import NO_LIMITS
from anabranch._site.question_text import words_of

sm = pytest.importorskip("statsmodels.api")
CAUSES = ["discharged", "died", "moved"]
CATEGORIES = {"treated": [0, 1], "status": ["censored", *CAUSES]}
CURVES = {"kind": "kaplan-meier", "time": "days", "event": "status", "group": "treated",
          "times": {"every": 1, "until": 60}, "categories": CATEGORIES}
COX = {"kind": "cox", "time": "days", "event": "status", "terms": ["treated"], "categories": CATEGORIES}
WEIGHTED = propensity(["age", "lab"]) | {"categories": CATEGORIES}


def stays(seed):
    """Deaths come early, and discharges late."""
    random, sites = np.random.default_rng(seed), tables(seed)
    for rows in sites.values():
        ends = np.array([random.uniform(1, 150, len(rows)), 30 * random.weibull(2, len(rows)),
                         random.weibull(0.7, len(rows)) / rows["hazard"] / 5,
                         random.exponential(150, len(rows))])
        rows["days"], rows["code"] = np.ceil(ends.min(axis=0)), ends.argmin(axis=0)
        rows["status"] = np.take(CATEGORIES["status"], rows["code"])
    return sites


def curves(rows, arm, weights):
    """By day: the survival, and the incidence of each cause."""
    cells = np.zeros((4, 200), weights.dtype)
    np.add.at(cells, (rows["code"], rows["days"].astype(int)), weights * (rows["treated"] == arm).to_numpy())
    hazards = cells[1:, :46] / np.cumsum(cells.sum(axis=0)[::-1])[::-1][:46]
    survival = np.cumprod(1 - hazards.sum(axis=0))
    return np.vstack([survival, np.cumsum(np.append(1, survival[:-1]) * hazards, axis=1)])


def error_of(row, cause):
    value = row[f"incidence of {cause}"]
    return np.log(np.log(row[f"low of {cause}"]) / np.log(value)) / 1.959963985 * value * -np.log(value)


def at(result, arm, day):
    return result.table[(result.table["group"] == str(arm)) & (result.table["time"] <= day)].iloc[-1]


def test_without_limits_the_incidences_are_those_of_statsmodels_with_the_errors_of_the_jackknife():
    sites = stays(1)
    rows = pooled(sites)
    treated = rows[rows["treated"] == 1]
    expected = sm.duration.CumIncidenceRight(treated["days"], treated["code"])

    result = fitted(sites, CURVES | {"restricted_mean": 40}, NO_LIMITS)

    influence = derivatives(lambda weights: np.append((own := curves(rows, 1, weights))[1:, 25],
                                                      own[0, :40].sum()),
                            np.ones(len(rows)))
    for index, cause in enumerate(CAUSES):
        assert [at(result, 1, day)[f"incidence of {cause}"] for day in expected.times[:40]] == pytest.approx(
            expected.cinc[index][:40], rel=1e-9)
        assert error_of(at(result, 1, 25), cause) == pytest.approx(np.linalg.norm(influence[index]), rel=1e-6)
    assert result.restricted_means.loc[1, ["restricted mean", "std err"]].tolist() == pytest.approx(
        [curves(rows, 1, np.ones(len(rows)))[0, :40].sum(), np.linalg.norm(influence[3])], rel=1e-6)
    for group, time, _, fewest, most in result.at_risk([0, 7, 7.5, 30]).itertuples(index=False):
        assert fewest == most == ((rows["treated"] == int(group)) & (rows["days"] >= time)).sum()


@pytest.mark.slow
def test_weighted_incidences_and_restricted_means_allow_for_the_propensity_model():
    sites = stays(2)
    reference = Reference(sites, terms=["age", "lab"])

    def estimates(weights):
        untreated, treated = (curves(reference.rows, arm, weights) for arm in (0, 1))
        return np.array([treated[2, 25], (treated - untreated)[0, :40].sum()])

    values = estimates(reference.weights)
    errors = np.linalg.norm(reference.influences(lambda theta, weights, _: estimates(weights) - theta,
                                                 values), axis=0)

    result = fitted(sites, CURVES | {"restricted_mean": 40} | WEIGHTED, NO_LIMITS)

    row, difference = at(result, 1, 25), result.restricted_means.iloc[2]
    assert [row["incidence of died"], difference["restricted mean"]] == pytest.approx(values, rel=1e-6)
    assert [error_of(row, "died"), difference["std err"]] == pytest.approx(errors, rel=1e-6)


@pytest.mark.slow
@pytest.mark.parametrize(("seed", "more"), [
    (3, {}), (4, {}), (5, WEIGHTED | {"times": {"every": 1, "until": 120}})])
def test_under_the_rule_each_count_by_cause_passes_and_the_estimates_stay_close(seed, more, tmp_path):
    sites = stays(seed)
    rows = pooled(sites)
    weights = Reference(sites, terms=["age", "lab"]).weights if more else np.ones(len(rows))

    counted, unions = [], weighted_curves.unions

    def noting(*arguments):
        counted.extend((found := (yield from unions(*arguments))).rows)
        return found

    with mock.patch.object(weighted_curves, "unions", noting):
        result = fitted(sites, CURVES | {"restricted_mean": 30} | more)

    assert min(filter(None, counted)) >= 5
    for arm in 0, 1:
        exact = curves(rows, arm, weights)
        shown = result.table[(result.table["group"] == str(arm)) & (result.table["time"] <= 45)]
        for index, cause in enumerate(CAUSES, 1):
            errors = shown[f"incidence of {cause}"] - exact[index, shown["time"].astype(int)]
            assert errors.count() > 30 and errors.abs().max() < 0.02
        mean = result.restricted_means.iloc[arm]
        assert abs(mean["restricted mean"] - exact[0, :30].sum()) < mean["std err"] / 2
    for group, time, _, fewest, most in result.at_risk(range(0, 70, 3)).itertuples(index=False):
        assert fewest <= ((rows["treated"] == int(group)) & (rows["days"] >= time)).sum() <= most
    result.save_plots(tmp_path)
    text = "".join(ElementTree.parse(tmp_path / "curves.svg").getroot().itertext())
    assert "died, treated = 1" in text and "at risk" in text


def test_weighted_incidences_that_a_late_event_prevents_name_the_remedy():
    """One patient leaves after day 60, and each earlier count would leave a few moves after it."""
    notes = fitted(stays(5), CURVES | WEIGHTED).notes

    assert "end the times after the follow-up" in notes[0] and "there is no incidence" in notes[1]


def test_a_rare_cause_is_merged():
    sites = {name: rows[(rows["status"] != "moved") | (name == "regional")]
             for name, rows in stays(6).items()}

    result = fitted(sites, CURVES)

    assert set(result.incidence["cause"]) == {"discharged", "died or moved"}
    assert "the causes 'died', 'moved' are merged" in result.notes[-1]


def test_a_restricted_mean_needs_a_curve_that_reaches_its_time():
    result = fitted(stays(7), CURVES | {"times": {"every": 1, "until": 200}, "restricted_mean": 190})

    assert result.restricted_means["restricted mean"].isna().all()
    assert "there is no restricted mean of '1'" in result.notes[-1]


def test_a_cause_specific_model_from_dates_is_that_of_statsmodels():
    sites = stays(8)
    for rows in sites.values():
        start = pd.Timestamp("2020-01-01") + pd.to_timedelta(rows.index, "D")
        rows["admitted"], rows["seen"] = (each.strftime("%Y-%m-%d") for each in (
            start, start + pd.to_timedelta(rows["days"].to_numpy(), "D")))
        rows["left"], rows["death"] = map(rows["seen"].where, (rows["code"] > 0, rows["code"] == 2))
    rows, dates = pooled(sites), ["seen", "left", "death"]
    given = {"kind": "cox", "time": "stay", "event": "end", "cause": "dead", "terms": ["treated"], "derive": {
        "stay": {"earliest": dates, "since": "admitted"}, "has_died": {"known": "death"},
        "end": {"earliest": dates, "labels": ["in hospital", "home", "dead"]}}}

    result, by_presence = fitted(sites, given), fitted(sites, given | {"event": "has_died", "cause": None})

    expected = sm.PHReg(rows["days"], rows[["treated"]], rows["code"] == 2, strata=rows["site"].to_numpy(),
                        ties="efron").fit()
    assert [*result.params, *result.bse] == pytest.approx([*expected.params, *expected.bse], rel=1e-6)
    assert by_presence.params.equals(result.params) and result.nobs == len(rows)
    assert "Cox regression of end = dead" in result.summary()
    words = words_of("analysis", Analysis.of(given).run_input())
    assert "computes stay as the days from admitted to the earliest of the dates seen, left, death" in words


@pytest.mark.parametrize(("given", "message"), [
    (COX, "cox needs a cause: one of discharged, died, moved"),
    (COX | {"cause": "censored"}, "cox needs a cause"),
    (COX | {"cause": 1, "categories": {}}, "cause needs an event with several causes"),
    (CURVES | {"restricted_mean": 61}, "restricted_mean is '61', but must be a number from 1 to 60"),
    (COX | {"derive": {"days": {"earliest": ["a", "b"]}}}, "derive.days needs the key since"),
    (COX | {"derive": {"status": {"earliest": ["a", "b"], "labels": ["x"]}}}, "2 names, one for each date")])
def test_a_wrong_question_is_refused(given, message):
    with pytest.raises(AnabranchError, match=re.escape(message)):
        Analysis.of(given)


@pytest.mark.parametrize(("until", "early"), [(30, 0), (60, 0), (30, 2)])
def test_nobody_is_estimated_to_leave_early_if_all_are_censored_at_one_time(until, early):
    random = np.random.default_rng(8)
    sites = {name: pd.DataFrame({"days": np.minimum(days, 30), "died": 1 * (days < 30)})
             for name, rows in {"east": 40, "north": 150, "west": 70}.items()
             for days in [np.ceil(random.exponential(35, rows))]}
    sites["north"].loc[:early - 1, ["days", "died"]] = 3, 0
    rows = pd.concat(sites.values())

    result = fitted(sites, {"kind": "kaplan-meier", "time": "days", "event": "died",
                            "times": {"every": 1, "until": until}})

    found = result.at_risk(range(until + 1)).set_index("time")
    exact = np.array([(rows["days"] >= time).sum() for time in found.index])
    assert (found["fewest"] <= exact).all() and (exact <= found["most"]).all()
    if early:  # the two must not show as a difference
        assert found["fewest"][10] < exact[10] - 5
    else:
        assert abs(found["estimate"][30] - exact[30]) <= 1 and not found["estimate"][31:].any()
        assert (found["most"] - found["fewest"])[:31].max() < 25
