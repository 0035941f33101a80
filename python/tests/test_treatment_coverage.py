# SPDX-License-Identifier: Apache-2.0
"""In simulated studies with a known effect, 95% intervals cover it. Run with -s to see the shares."""

import collections
import functools

import numpy as np
import pytest
from analysis_sites import seats
from treatment_study import (
    CATEGORIES,
    CONFOUNDERS,
    LOG_HAZARD_RATIO,
    LOG_ODDS_RATIO,
    pooled,
    propensity,
    tables,
    with_gaps,
)

from anabranch._questions.analyses import kinds
from anabranch._questions.analyses.definition import Analysis
from anabranch._questions.analyses.reports import report
from anabranch._questions.analyses.results import result_from
from anabranch._questions.analyses.rows import Rows
from anabranch._questions.disclosure.limits import NO_LIMITS, Limits
from anabranch._questions.disclosure.pooled_test import PRIME, residues

pytestmark = [pytest.mark.full, pytest.mark.timeout(7200)]
SIZES = {"county": 60, "regional": 240, "university": 700}
REPETITIONS, DAY = 1000, 200
CODES = {name: index for index, name in enumerate(CATEGORIES["ward"])}
DEATH = {"kind": "glm", "family": "binomial", "outcome": "died"}


def fitted(sites, given, limits):
    """Adds the sites' integers without packing them, and reads no table, which is many times as fast."""
    analysis = Analysis.of(given | {"differs_by_site": ["age", "lab", "time", "days"]})

    def program(table, seat):
        rows = Rows({name: (table[name].map(CODES) if name == "ward" else table[name]).to_numpy(float)
                     for name in analysis.columns if name != "@site"})
        return (yield from kinds.program(analysis, rows, (yield from limits.agree(seat))))

    programs, totals = [program(sites[name], seat) for name, seat in seats(sites).items()], None
    try:
        while True:
            requests = [each.send(totals) for each in programs]
            totals = [sum(each.values for each in parts) for parts in zip(*(each.parts for each in requests),
                                                                          strict=True)]
            totals = [total % PRIME if part.bits == residues([]).bits else total
                      for total, part in zip(totals, requests[0].parts, strict=True)]
    except StopIteration as end:
        return result_from(report(analysis, {"result": end.value}, list(sites)))


@functools.cache
def population():
    return pooled(tables(0, {name: 2000 * rows for name, rows in SIZES.items()}))


def true_risks(target):
    return [np.average(population()[name], weights=target) for name in ("risk0", "risk1")]


def of_risks(result, target=None):
    (untreated, treated), effects = true_risks(target), result.marginal_effects.set_index("measure")
    return {name: effects.loc[name, "low"] <= truth <= effects.loc[name, "high"]
            for name, truth in (("risk difference", treated - untreated),
                                ("risk ratio", treated / untreated))}


def of_treated(result, truth):
    low, high = result.conf_int().loc["treated[T.1]"]
    return {"coefficient": low <= truth <= high}


def weighted(sites):
    return of_risks(fitted(sites, DEATH | {"terms": ["treated"]} | propensity(), NO_LIMITS))


def treated_with_a_wrong_outcome_model(sites):
    return of_risks(fitted(sites, DEATH | {"terms": ["treated", "age"]} | propensity(estimand="att"),
                           NO_LIMITS),
                    population()["score"])


def with_a_wrong_propensity_model(sites):
    return of_risks(fitted(sites, DEATH | {"terms": ["treated", *CONFOUNDERS]} | propensity(["ward"]),
                           NO_LIMITS))


def standardized(sites):
    return of_risks(fitted(sites, DEATH | {"terms": ["treated", *CONFOUNDERS], "marginal": "treated",
                                           "categories": CATEGORIES}, NO_LIMITS))


def hazard_without_an_effect(sites):
    """A marginal hazard ratio is constant only if it is 1."""
    given = {"kind": "cox", "time": "time", "event": "relapse", "terms": ["treated"]}
    for rows in sites.values():
        random = np.random.default_rng(int(1e6 * rows["score"].sum()))
        lifetime, observed = random.exponential(1 / rows["hazard"]), random.uniform(1, 900, len(rows))
        rows["time"], rows["relapse"] = np.minimum(lifetime, observed), (lifetime < observed).astype(int)
    return of_treated(fitted(sites, given | propensity(estimand="overlap"), NO_LIMITS), 0)


def curve(sites):
    """Under the disclosure rule, so that the interval must allow for the interpolation."""
    table = fitted(sites, {"kind": "kaplan-meier", "time": "days", "event": "relapse", "group": "treated",
                           "times": {"every": 1, "until": 250}} | propensity(), Limits()).table
    row = table[(table["group"] == "1") & (table["time"] <= DAY)].iloc[-1]
    truth = np.exp(-DAY * population()["hazard"] * np.exp(LOG_HAZARD_RATIO)).mean()
    return {"survival": row["low"] <= truth <= row["high"]}


def imputed(sites):
    given = DEATH | {"terms": ["treated", *CONFOUNDERS], "categories": CATEGORIES, "missing": {"impute": 5}}
    result = fitted(with_gaps(sites), given, NO_LIMITS)
    return {name: result.conf_int().loc[name, 0] <= truth <= result.conf_int().loc[name, 1]
            for name, truth in (("treated[T.1]", LOG_ODDS_RATIO), ("lab", 0.7), ("ward[T.burns]", -0.5))}


def imputed_and_weighted(sites):
    return of_risks(fitted(with_gaps(sites), DEATH | {"terms": ["treated"], "missing": {"impute": 5}}
                           | propensity(), NO_LIMITS))


@pytest.mark.parametrize("study",
                         [weighted, treated_with_a_wrong_outcome_model, with_a_wrong_propensity_model,
                                   standardized, hazard_without_an_effect, curve, imputed,
                          imputed_and_weighted])
def test_intervals_cover_the_truth(study):
    covered = collections.Counter()
    for seed in range(1, REPETITIONS + 1):
        covered.update({name: int(holds) for name, holds in study(tables(seed, SIZES)).items()})
    shares = {name: count / REPETITIONS for name, count in covered.items()}
    print(study.__name__, shares)

    assert all(0.93 <= each <= 0.97 for each in shares.values())
