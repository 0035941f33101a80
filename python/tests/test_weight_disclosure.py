# SPDX-License-Identifier: Apache-2.0
"""No weighted sum, and so no weighted number, is that of a few heavy rows."""

from unittest import mock

import analysis_sites
import numpy as np
import pytest
from analysis_sites import fitted, memories_of, pd
from treatment_study import CATEGORIES, pooled, propensity, tables

from anabranch._base.shareable import RefusalError
from anabranch._questions.disclosure.heavy_rows import HeavyRows
from anabranch._questions.disclosure.limits import Limits

SAMPLED = {"weights": "sampling", "categories": {"treated": [0, 1]}}
TABLE = {"kind": "table1", "group": "treated", "columns": ["age"]}
CURVES = {"kind": "kaplan-meier", "time": "days", "event": "relapse", "group": "treated",
          "times": {"every": 1, "until": 900}}
COX = {"kind": "cox", "time": "days", "event": "relapse", "terms": ["treated"]}
DEATH = {"kind": "glm", "family": "binomial", "outcome": "died", "terms": ["treated"]}


def asked_until_refused(sites, given, message):
    requests, run = [], analysis_sites.run
    with mock.patch.object(analysis_sites, "run", lambda steps: run(steps, requests=requests)), pytest.raises(
            RefusalError, match=message):
        fitted(sites, given)
    return {each.about for each in requests}


@pytest.mark.parametrize("seed", range(5))
def test_the_pooled_test_finds_exactly_the_cells_that_one_row_outweighs(seed):
    random = np.random.default_rng(seed)
    weights = random.lognormal(0, 1.5, (4, 60, 3)) * (random.random((4, 60, 3)) < 0.7)
    weights[seed % 4, 0, 0], weights[:, 1] = 1e25, 0

    found = analysis_sites.pooled(lambda limits, own: HeavyRows(limits, "").outweighed(own), weights,
                                  seed=seed)

    assert found.tolist() == (2 * weights.max(axis=(0, 2)) > weights.sum(axis=(0, 2))).tolist()
    assert 10 < found.sum() < 50


@pytest.mark.parametrize("given", [TABLE, CURVES, COX])
def test_a_huge_weight_at_a_tiny_site_is_refused_before_any_sum_has_a_weight(given):
    sites = tables(1)
    sites["clinic"] = sites["clinic"][:2].assign(sampling=[1e7, 300])

    asked = asked_until_refused(sites, given | SAMPLED, "rows have most of the squared weights")

    assert not any("weight" in each or "sums" in each for each in asked)


@pytest.mark.parametrize(("heavy", "weight"), [(2, 1e9), (2, 3e4), (3, 3e4), (4, 4e4)])
def test_a_few_heavy_rows_at_different_sites_are_refused_too(heavy, weight):
    sites = tables(2)
    for rows in list(sites.values())[:heavy]:
        rows.loc[0, ["sampling", "treated"]] = weight, 1

    asked_until_refused(sites, TABLE | SAMPLED, "fewer than 5 rows have most .* 'treated = 1'")


def test_an_unlikely_treatment_needs_trimming_which_never_changes_only_a_few_weights():
    sites = tables(3)
    sites["county"].loc[0, ["lab", "treated"]] = -11, 1
    asked_until_refused(sites, DEATH | propensity(), "'treated = 1'.*set trim")

    result = fitted(sites, DEATH | propensity(trim=0.02))

    rows, model = pooled(sites), result.propensity_model.set_index("term")["coef"]
    scores = 1 / (1 + np.exp(-model["Intercept"] - rows[["age", "lab"]] @ model[["age", "lab"]]
                             - rows["ward"].map(lambda each: model.get(f"ward[T.{each}]", 0))))
    untreated, treated = result._fit["weighting"]["trims"]
    assert untreated == 0.02 and 5 <= (scores[rows["treated"] == 1] < treated).sum() < 12
    assert f"treated = 1 are trimmed at a probability of {treated:g} instead of 0.02" in result.notes[0]


def test_a_heavy_row_in_a_rare_category_is_merged_in_a_table_and_refused_in_a_model():
    sites = {name: rows.assign(ward=np.where(rows.index < 4, "burns",
                                             rows["ward"].replace("burns", "medical")),
                               treated=rows.index % 2, sampling=rows["sampling"].where(rows.index >= 4, 200))
             for name, rows in tables(4).items()}
    sites["county"].loc[1, "sampling"] = 6000
    weighted = SAMPLED | {"categories": CATEGORIES}

    plain, table = (fitted(sites, TABLE | {"columns": ["ward"], "categories": CATEGORIES} | each)
                    for each in ({}, weighted))

    assert plain.value["ward"]["groups"]["1"]["counts"][2] == 8
    assert table.value["ward"]["groups"]["1"]["merged"]["categories"] == ["surgical", "burns"]
    assert table.value["ward"]["groups"]["1"]["counts"][1:] == [None, None]
    asked_until_refused(sites, COX | {"terms": ["treated", "ward"]} | weighted, "nearly all .* 'ward.T.burns")


def test_no_step_of_a_weighted_curve_is_that_of_a_heavy_row():
    sites = tables(5)
    sites["regional"].loc[0, ["sampling", "treated", "days", "relapse"]] = 7000, 1, 100, 1
    rows = pooled(sites).query("treated == 1 and relapse == 1")

    result = fitted(sites, CURVES | SAMPLED)

    ends = [-1, *result._fit["weighted"][1]["times"]]
    squares = (rows["sampling"] ** 2).groupby(np.searchsorted(ends, rows["days"]))
    assert len(squares) > 4 and (squares.max() < squares.sum() / 2).all() and squares.size().min() >= 5


def test_without_masks_a_row_must_not_outweigh_its_own_site():
    sites = tables(6, {"a": 80, "b": 300, "c": 600})
    sites["a"].loc[0, "sampling"] = 9000

    assert fitted(sites, TABLE | SAMPLED).nobs == 980
    with pytest.raises(RefusalError, match="rows have most"):
        fitted(sites, TABLE | SAMPLED, Limits(is_masked=False))


def test_a_marginal_risk_does_not_show_a_few_events():
    sites = {name: rows.assign(died=rows["died"] * ((rows["treated"] == 0) | (rows.index > 690)))
             for name, rows in tables(7).items()}
    sites["university"].loc[699, ["treated", "died"]] = 1

    with pytest.raises(RefusalError, match="died at treated = 1"):
        fitted(sites, DEATH | {"marginal": "treated"})


@pytest.mark.parametrize("categories", [{}, {"treated": [0, 1]}])
@pytest.mark.parametrize("seed", range(3))
def test_an_arm_of_the_balance_keeps_its_distance_from_that_of_a_table(seed, categories, tmp_path):
    """The criterion excludes eight rows, of which three are treated."""
    random, sites = np.random.default_rng(seed), {}
    for name, young in ("east", [0, 0, 1]), ("north", [0, 0, 1]), ("west", [0, 1]):
        rows = pd.DataFrame({"age": [17] * len(young) + random.integers(18, 90, 150).tolist(),
                             "treated": young + random.integers(0, 2, 150).tolist()})
        rows.assign(died=random.integers(0, 2, len(rows))).to_csv(tmp_path / f"{name}.csv", index=False)
        sites[name] = tmp_path / f"{name}.csv"
    table = fitted(sites, {"kind": "table1", "group": "treated", "columns": ["age"],
                           "categories": {"treated": [0, 1]}}, memories=memories_of(sites, tmp_path))
    model = fitted(sites, {"kind": "glm", "family": "binomial", "outcome": "died", "terms": ["treated"],
                           "where": {"age": {"min": 18}}, "categories": categories,
                           "weights": {"propensity": {"treatment": "treated", "terms": ["age"]}}},
                   memories=memories_of(sites, tmp_path))

    arms = pd.concat(map(pd.read_csv, sites.values())).groupby("treated").size().to_numpy()
    assert table.nobs == arms.sum()
    untreated, treated = arms - model.effective_sizes["rows"]
    assert untreated == 5 and 3 + 5 <= treated <= 3 + 10
