# SPDX-License-Identifier: Apache-2.0
"""No combination of a design's columns may set a few rows apart, and ordinary designs must still run."""

import re

import numpy as np
import pytest
from analysis_sites import checked, pd
from tiers import size

from anabranch._base.shareable import RefusalError
from anabranch._questions.disclosure.limits import Limits

MASKED, PLAIN = Limits(), Limits(is_masked=False)
GLM = {"kind": "glm", "family": "gaussian", "outcome": "stay", "terms": ["age", "sex"]}
COX = {"kind": "cox", "time": "days", "event": "died", "terms": ["age", "sex"]}
SHARED = COX | {"baseline": "shared", "times": {"every": 10, "until": 2000}}
TREES = {"kind": "boosting", "objective": "reg:squarederror", "outcome": "stay", "terms": ["age"],
         "num_boost_round": 1}


def hospitals(sizes=(200, 120, 80), **changes):
    """changes: for each column, a function of all rows and of whether a row is the first one"""
    random, count = np.random.default_rng(0), sum(sizes)
    rows = pd.DataFrame({
        "site": np.repeat(np.arange(len(sizes)), sizes), "age": random.normal(60, 12, count).round(),
        "stay": random.gamma(2, 4, count), "days": random.integers(1, 900, count),
        "noise": random.normal(size=count),
        **{name: random.integers(0, 2, count) for name in ("sex", "icu", "died", "smoker")}})
    rows.loc[0, ["icu", "smoker", "days"]] = 1, 1, 800
    for name, change in changes.items():
        rows[name] = change(rows, (rows.index == 0) * 1)
    return [own for _, own in rows.groupby("site")]


def with_terms(analysis, *terms):
    return analysis | {"terms": [*analysis["terms"], *terms]}


FAULTS = {
    "difference": (with_terms(GLM, "icu", "x"), {"x": lambda rows, one: rows.icu - one}, "'icu', 'x'"),
    "in Cox": (with_terms(COX, "icu", "x"), {"x": lambda rows, one: rows.icu - one}, "'icu', 'x'"),
    "coded 1 and 2": (with_terms(GLM, "x"), {"x": lambda rows, one: 2 - one}, "'x'"),
    "year": (with_terms(GLM, "x"), {"x": lambda rows, one: 2020 + one}, "'x'"),
    "product": (with_terms(GLM, "x", "smoker", "x:smoker"),
                {"x": lambda rows, one: rows.icu * rows.smoker,
                 "smoker": lambda rows, one: rows.smoker - one}, "'x', 'x:smoker'"),
    "power": (with_terms(GLM, "x", "x:x"), {"x": lambda rows, one: rows.icu + one}, "'x', 'x:x'"),
    "offset": (GLM | {"offset": "x"}, {"x": lambda rows, one: 0.7 + one}, "'x'"),
    "outcome": (GLM, {"stay": lambda rows, one: 3 + 2 * rows.sex + one}, "'sex', 'stay'"),
    "outcome of trees": (TREES, {"stay": lambda rows, one: 3 + one}, "'stay'"),
    "stratum": (with_terms(COX, "x"), {"x": lambda rows, one: 3 * rows.site + 2 + one}, "'x'"),
    "cluster": (GLM | {"cluster": "x"}, {"x": lambda rows, one: (1 - one) * (1 + rows.index % 2)},
                "cluster.* of 'x'")}


@pytest.mark.parametrize("limits", [MASKED, PLAIN, Limits(10), Limits(min_pooled=10)],
                         ids=["masks", "plain", "min_cell", "min_pooled_cell"])
@pytest.mark.parametrize("fault", FAULTS)
def test_one_patient_who_is_set_apart_is_refused_by_name(fault, limits):
    analysis, changes, names = FAULTS[fault]
    with pytest.raises(RefusalError, match=names) as refusal:
        checked(hospitals(**changes), analysis, limits)
    assert "'age'" not in refusal.value.cause and refusal.value.remedy
    least = re.findall(r"fewer than (\d+) (?!sites)", str(refusal.value))
    assert least == [str(max(limits.own, limits.pooled))]
    assert "2020" not in str(refusal.value) and "2021" not in str(refusal.value)


def test_columns_that_agree_to_four_digits_except_in_one_row_are_refused_for_the_sites_own_rows():
    rows = hospitals(x=lambda rows, one: rows.age + 1e-3 * rows.noise + 5 * one)
    with pytest.raises(RefusalError, match="a combination of 'age', 'x' sets fewer than 5"):
        checked(rows, with_terms(GLM, "x"), Limits(5))


def test_rows_that_leave_before_the_first_event_hide_nobody():
    def early(rows):
        return (rows.index > 0) & (rows.index < 9)

    rows = hospitals(days=lambda rows, one: np.where(early(rows), 0, rows.days),
                     died=lambda rows, one: rows.died * ~early(rows), x=lambda rows, one: early(rows) + one)
    for analysis in COX, SHARED:
        for limits in Limits(shows_own=True), Limits(5, shows_own=True):  # the rows are at one site
            with pytest.raises(RefusalError, match="'x'"):
                checked(rows, with_terms(analysis, "x"), limits)


@pytest.mark.parametrize("limits", [MASKED, PLAIN, Limits(10)], ids=["masks", "plain", "min_cell"])
@pytest.mark.parametrize("outlier", [1e3, 1e9, -1e25])
def test_an_outlier_is_no_small_group(outlier, limits):
    """The check of leverage, which comes later, refuses it."""
    rows = hospitals(x=lambda rows, one: rows.noise + outlier * one,
                     stay=lambda rows, one: rows.stay + outlier * one)
    assert checked(rows, with_terms(GLM, "x"), limits)


def test_a_group_that_is_small_at_each_site_counts_as_a_whole_against_the_highest_limit():
    rows = hospitals(x=lambda rows, one: rows.icu + (rows.groupby("site").cumcount() < 3))
    analysis = with_terms(GLM, "icu", "x")
    assert checked(rows, analysis, MASKED) and checked(rows, analysis, Limits(min_pooled=9))
    with pytest.raises(RefusalError, match=r"fewer than 10 rows of all sites .*privacy.min_pooled_cell"):
        checked(rows, analysis, [MASKED, MASKED, Limits(min_pooled=10)])
    rows = hospitals(x=lambda rows, one: rows.icu + (rows.index < 7))
    with pytest.raises(RefusalError, match="fewer than 10 rows of all sites"):
        checked(rows, analysis, [MASKED, MASKED, Limits(min_pooled=10)])


class Design:
    """Random sites, some of them tiny, with skewed columns, outliers and conditions that are rare at each."""

    def __init__(self, random, kind, least, is_pooled):
        self.random, self.least = random, least
        sizes = [random.integers(150, 300),
                 *random.integers(3 if is_pooled else 150, 200, random.integers(2, 5))]
        if is_pooled and random.random() < 0.15:
            sizes = random.integers(4, 14, 30)
        self.site = np.repeat(np.arange(len(sizes)), sizes)
        self.count, self.is_pooled = len(self.site), is_pooled
        family = random.choice(["gaussian", "binomial", "poisson", "gamma"])
        self.analysis = {"glm": GLM | {"family": family}, "cox": COX, "boosting": TREES,
                         "cox-shared": SHARED | {"min_events": least}}[kind] | {"terms": []}
        self.columns = {
            "stay": self.binary() if kind == "glm" and family == "binomial" else random.poisson(3, self.count)
            if kind == "glm" and family == "poisson" else random.lognormal(0, 1.5, self.count),
            "days": random.integers(1, 1500, self.count), "died": self.binary()}
        for _ in range(random.integers(1, 7)):
            self.add(self.ordinary())

    def ordinary(self):
        random, count = self.random, self.count
        rare = np.isin(np.arange(count), random.choice(count, self.least + 7, replace=False))
        return [random.normal(50, 10, count).round(), random.lognormal(0, 3, count),
                random.pareto(0.7, count),
                random.normal(size=count) + 1e6 * (np.arange(count) == 5), random.poisson(1, count),
                random.exponential(size=count) * (random.random(count) < 0.4), self.coded(self.binary()),
                rare if self.is_pooled and self.analysis["kind"] == "glm" else self.binary(),
                1.6e9 + random.integers(0, 10**6, count)][random.integers(9)]

    def binary(self):
        return (self.random.random(self.count) < self.random.uniform(0.35, 0.65)) * 1

    def coded(self, values):
        zero, step = self.random.choice([(0, 1), (1, 1), (2, -1), (2019, 1), (-1, 2), (0.1, 0.2), (0, 250)])
        return zero + step * values

    def add(self, values):
        self.columns[name := f"x{len(self.columns)}"] = values
        self.analysis["terms"] = [*self.analysis["terms"], name]
        return name

    def plant(self, way):
        random, a, b = self.random, self.binary(), self.binary()
        late = (self.columns["days"] > 750) & (self.is_pooled | (self.site == 0))
        if "time" in self.analysis:  # so that the rows are in a risk set
            late &= self.columns["died"] > 0
        few = np.isin(np.arange(self.count),
                      random.choice(np.flatnonzero(late), random.integers(1, self.least), replace=False)) * 1
        if way == "coding":
            self.add(self.coded(few))
        elif way == "difference":
            self.add(self.coded(a)), self.add(self.coded(a ^ few))
        elif way == "sum":
            self.add(a), self.add(b), self.add(a + b + few)
        elif way == "product":
            first, second = self.add(self.coded(a | few)), self.add(self.coded((a | b) & (1 - few)))
            self.analysis["terms"].append(f"{first}:{second}")
        elif way == "power":
            name = self.add(random.integers(3) + np.where(few, 2, a))
            self.analysis["terms"].append(f"{name}:{name}")
        elif way == "copy":
            values = random.normal(120, 20, self.count).round(1)
            self.add(values), self.add(values + few * random.integers(1, 30, self.count))
        elif way == "near copy":
            values = random.lognormal(size=self.count)
            noise = 10 ** random.uniform(-9, -4) * random.normal(size=self.count)
            self.add(values), self.add(values + few + noise)
        elif way == "offset":
            self.add(a)
            self.columns["exposure"], self.analysis["offset"] = np.log(1 + (a ^ few)), "exposure"
        elif way == "outcome":
            if self.analysis["kind"] == "boosting":
                self.columns["stay"] = self.coded(few)
            else:
                self.add(self.columns["stay" if "outcome" in self.analysis else "died"] + few)
        elif way == "time":
            self.add(self.columns["days"] / 4 + few)
        elif way == "stratum":
            self.add(self.coded(self.site % 7 + few))
        elif way == "cluster":
            self.columns["family"], self.analysis["cluster"] = few, "family"

    def has_group_of_two_sites(self):
        """By chance, a column can differ from its most common value at fewer than three sites."""
        for values in self.columns.values():
            levels, counts = np.unique(values, return_counts=True)
            for value in levels if len(levels) == 2 else [levels[counts.argmax()]]:
                if len(np.unique(self.site[values != value])) < 3:
                    return True
        return False

    def check(self, limits):
        sites = [{name: values[self.site == site] for name, values in self.columns.items()}
                 for site in np.unique(self.site)]
        return checked(sites, self.analysis, limits)


TERMS = ["coding", "difference", "sum", "product", "power", "copy", "near copy", "outcome"]
WAYS = {"glm": [*TERMS, "offset", "cluster"], "cox": [*TERMS, "time", "stratum"],
        "cox-shared": [*TERMS, "time"], "boosting": ["outcome"]}


@pytest.mark.slow
@pytest.mark.parametrize("kind", WAYS)
def test_a_planted_group_is_refused_before_values_are_summed(kind):
    missed = []
    for seed in size([*range(16), 38, 51, 166, 263, 554], full=range(1000)):
        random, way = np.random.default_rng([95, seed]), WAYS[kind][seed % len(WAYS[kind])]
        choices = [Limits(5), Limits(10), *[PLAIN] * (kind != "cox-shared")]
        if way != "near copy" and (way, kind) != ("time", "cox-shared"):
            choices += [MASKED, MASKED, MASKED, Limits(min_pooled=8)]
        limits = choices[random.integers(len(choices))]
        design = Design(random, kind, limits.pooled, limits.own == 1)
        if way == "cluster" and design.site.max() > 5:  # so many other clusters hide a small one
            limits = Limits(limits.pooled)
        design.plant(way)
        try:
            design.check(limits)
            missed.append((seed, way, limits, design.site.max() + 1))
        except RefusalError:
            pass
    assert not missed


@pytest.mark.parametrize("limits", [MASKED, Limits(5)], ids=["masks", "min_cell"])
def test_designs_without_a_small_group_are_not_refused(limits):
    for seed in range(size(8, full=1000)):
        design = Design(np.random.default_rng([96, seed]), list(WAYS)[seed % 4], 5, limits.own == 1)
        assert design.has_group_of_two_sites() or design.check(limits)
