# SPDX-License-Identifier: Apache-2.0
"""The disclosure rule as a property of random studies.

Each study asks questions of all kinds about small, awkward tables. Every number of a result is compared with
pandas on the pooled rows, and the rows behind it are noted. Those are then checked alone and in pairs.
"""

import itertools
from typing import NamedTuple
from unittest import mock

import numpy as np
import pytest
from analysis_sites import fitted, memories_of, pd, statistics_of
from tiers import size

from anabranch import AnabranchError
from anabranch._base.shareable import RefusalError
from anabranch._questions.analyses import penalized
from anabranch._questions.analyses.reports import analysis_of
from anabranch._questions.disclosure import cohort
from anabranch._questions.disclosure.limits import Limits
from anabranch._questions.totals.program import FitError

formulas = pytest.importorskip("statsmodels.formula.api")
CATEGORIES = {"arm": ["a", "b", "c"], "stage": ["i", "ii", "iii", "iv"], "sex": ["F", "M"]}
NUMERIC = ["age", "lab", "dose", "flag"]
CRITERIA = [({}, "age == age"), ({"age": {"min": 21}}, "age >= 21"), ({"age": {"min": 40}}, "age >= 40"),
            ({"age": {"min": 41}}, "age >= 41"), ({"lab": {"max": 9}}, "lab <= 9"),
            ({"age": {"min": 40}, "stage": {"not_in": ["iv"]}},
             "age >= 40 and stage.notna() and stage != 'iv'")]


def table(random, name, rows, has_dose):
    def with_gaps(values):
        return pd.Series(values).mask(random.random(rows) < random.choice([0, 0.004, 0.1]))

    return pd.DataFrame({
        "site": name, "age": random.integers(20, 90, rows), "lab": with_gaps(random.lognormal(1, 0.5, rows)),
        "dose": random.normal(50, 9, rows) if has_dose else np.nan, "flag": 1 + (random.random(rows) < 0.008),
        "arm": with_gaps(random.choice(CATEGORIES["arm"], rows, p=[0.6, 0.39, 0.01])),
        "stage": with_gaps(random.choice(CATEGORIES["stage"], rows, p=[0.5, 0.4, 0.09, 0.01])),
        "sex": random.choice(CATEGORIES["sex"], rows), "cost": random.normal(9, 2, rows),
        "days": random.integers(1, 60, rows), "died": (random.random(rows) < 0.6).astype(int),
        "weight": np.random.default_rng(rows).lognormal(0, 0.7, rows)})


class Shown(NamedTuple):
    """The rows behind a number. summed: the column whose values it adds up, if any"""

    what: str
    rows: frozenset
    summed: str = ""
    is_remainder: bool = False


class Study:
    def __init__(self, folder, seed):
        self.random = random = np.random.default_rng(seed)
        sizes = random.permutation([*random.integers(60, 200, 3), *random.integers(2, 40, seed % 3)])
        self.sites = {f"s{index}": table(random, f"s{index}", rows, index < 2 + seed % 2)
                      for index, rows in enumerate(sizes)}
        self.files = {name: folder / f"{name}.csv" for name in self.sites}
        for name, rows in self.sites.items():
            rows.to_csv(self.files[name], index=False)
        self.rows = pd.concat(self.sites.values(), ignore_index=True)
        self.limits = dict.fromkeys(self.sites, Limits()) | {
            "s1": [Limits(), Limits(), Limits(min_pooled=8), Limits(4)][seed % 4]}
        self.least, self.veto = self.limits["s1"].pooled, self.limits["s1"].own
        self.folder, self.shown = folder, []

    def ask(self, question, criterion, required, columns=()):
        """Returns the result and its rows, in which the further values of `columns` are missing."""
        chosen, select = {}, cohort.select

        def noting(own, limits, *arguments):
            chosen[limits.seat.name] = found = yield from select(own, limits, *arguments)
            return found

        with mock.patch.object(cohort, "select", noting):
            result = question(memories_of(self.files, self.folder))
        wanted = self.rows.query(criterion, engine="python").dropna(subset=required)
        used = wanted.copy()
        for name, own in wanted.groupby("site"):
            for column, values in zip(columns, chosen[name].columns, strict=True):
                used.loc[own.index[list(values.left_out)], column] = np.nan
            used = used.drop(own.index[list(chosen[name].rows.left_out)])
        further = len(wanted) - len(used)
        assert not further or self.least <= further <= 2 * self.least * 3
        return result, used

    def analysis(self, given, where, criterion, required, columns=()):
        names = {*required, *columns, *given.get("terms", ()), *where}
        given = given | {"where": where,
                         "categories": {name: CATEGORIES[name] for name in names & {*CATEGORIES}}}
        result, used = self.ask(lambda memories: fitted(self.files, given, self.limits, None, memories),
                                criterion,
                                required, columns)
        self.counted("rows", result.nobs + (result._fit.get("held_out") or 0), used, "*")
        if result.dropped is not None:
            self.counted("dropped", result.dropped,
                         self.rows.query(criterion, engine="python").drop(used.index))
        if where:
            self.flow(result._document["flow"], used)
        return result, used

    def flow(self, steps, used):
        assert steps[0]["remaining"] in (None, len(self.rows)) and steps[-1]["remaining"] == len(used)
        assert not any(0 < (each["excluded"] or 0) < self.least for each in steps)

    def counted(self, what, count, rows, summed="", is_remainder=False):
        if count is not None:
            assert count == len(rows), what
            self.shown.append(Shown(what, frozenset(rows.index), summed, is_remainder))

    def numbers(self, name, found, rows):
        values = rows[name].dropna()
        self.counted(f"values of {name}", found["count"], values)
        self.counted(f"missing {name}", found["missing"], rows.drop(values.index), is_remainder=True)
        if found["mean"] is not None:
            assert [found["mean"], found["std"]] == pytest.approx([values.mean(), values.std()])
            self.counted(f"mean of {name}", len(values), values, name)
            if values.nunique() == 2:  # the mean gives both counts
                self.counted(f"rare {name}", (values == 2).sum(), values[values == 2], is_remainder=True)
        for percent in 5, 25, 50, 75, 95:
            if (value := found.get(f"{percent}%")) is not None:
                assert value == pytest.approx(values.quantile(percent / 100), rel=1e-6)
                assert min((values <= value).sum(), (values >= value).sum()) >= self.least
        if "counts" in found:
            edges = [-np.inf, *found["edges"][:-1], np.nextafter(found["edges"][-1], np.inf), np.inf]
            for count, (low, high) in zip([found["below"], *found["counts"], found["above"]],
                                          itertools.pairwise(edges), strict=True):
                self.counted(f"bin of {name}", count, values[(values >= low) & (values < high)])

    def categories(self, name, counts, found, rows):
        self.counted(f"missing {name}", found["missing"], rows[rows[name].isna()], is_remainder=True)
        for category, count in counts.items():
            self.counted(f"{name} {category}", count, rows[rows[name] == category])
        if found["missing"] is not None:  # the hidden categories follow from the total
            hidden = rows[rows[name].isin([each for each, count in counts.items() if count is None])]
            self.counted(f"merged {name}", (found.get("merged") or {"count": 0})["count"], hidden)

    def statistics(self, where, criterion):
        listed = {name: CATEGORIES[name] for name in ("arm", "stage")}
        result, used = self.ask(lambda memories: statistics_of(self.files, NUMERIC, listed, self.limits,
                                                               where=where,
                                                               memories=memories), criterion, [],
                                [*NUMERIC, *listed])
        self.counted("rows", result["rows"], used, "*")
        if where:
            self.flow(result["flow"], used)
        for found in result["columns"]:
            if (name := found["column"]) in listed:
                self.categories(name, found["categories"], found, used)
            else:
                self.numbers(name, found, used)

    def groups(self, group, labels, used):
        return {label: used[used[group].isin(label.split(" or "))] for label in labels}

    def table_one(self, where, criterion):
        group, columns = self.random.choice(["arm", "sex"]), [*NUMERIC, "stage"]
        result, used = self.analysis({"kind": "table1", "group": group, "columns": columns}, where, criterion,
                                     [group], columns)
        groups = self.groups(group, result.value["age"]["groups"], used)
        for rows, count in zip(groups.values(), result._fit["sizes"], strict=True):
            self.counted("group", count, rows, "*")
        for name, own in result.value.items():
            for label, rows in (groups | {"all": used}).items():
                found = (own["groups"] | {"all": own["all"]})[label]
                if name in CATEGORIES:
                    listed = analysis_of(result._document).categories[name]
                    self.categories(name, dict(zip(listed, found["counts"], strict=True)), found, rows)
                else:
                    self.numbers(name, found, rows)
            key = "missing" if name in CATEGORIES else "mean"
            hidden = [label for label, found in own["groups"].items() if found[key] is None
                      and len(groups[label].dropna(subset=name))]
            if hidden and own["all"][key] is not None:  # these follow from all rows less the other groups
                rest = pd.concat([groups[each] for each in hidden]).dropna(subset=name)
                self.counted(f"hidden groups of {name}", len(rest), rest, name)
            is_whole = not hidden and None not in own["all"].get("counts", ())
            assert own["pvalue"] is None or is_whole

    def weighted(self, what, total, rows):
        if total is not None:
            assert total == pytest.approx(rows["weight"].sum()), what
            assert not 2 * rows["weight"].max() > total * 1.001, what
            self.shown.append(Shown(what, frozenset(rows.index)))

    def weighted_table(self, where, criterion):
        result, used = self.analysis({"kind": "table1", "group": "sex", "columns": ["stage", "lab"],
                                      "weights": "weight"}, where, criterion, ["sex"], ["stage", "lab"])
        for label, rows in self.groups("sex", result.value["lab"]["groups"], used).items():
            stage, lab = (result.value[name]["groups"][label] for name in ("stage", "lab"))
            counts = dict(zip(analysis_of(result._document).categories["stage"], stage["counts"],
                              strict=True))
            for category, total in counts.items():
                self.weighted(f"weight of {category}", total, rows[rows["stage"] == category])
            if merged := stage.get("merged"):
                self.weighted("merged weight", merged["count"],
                              rows[rows["stage"].isin(merged["categories"])])
            if lab["mean"] is not None:
                known = rows.dropna(subset="lab")
                self.weighted("weighted lab", known["lab"] @ known["weight"] / lab["mean"], known)

    def balance(self, where, criterion):
        result, used = self.analysis({"kind": "glm", "family": "binomial", "outcome": "died",
                                      "terms": ["sex"],
                                      "weights": {"propensity": {"treatment": "sex",
                                                                 "terms": ["age", "lab"]}}},
                                     where, criterion, ["sex", "lab"])
        scores = formulas.logit("male ~ age + lab",
                                used.assign(male=(used["sex"] == "M") * 1)).fit(disp=0).predict(used)
        for group, low, high, count in result.overlap.itertuples(index=False):
            self.counted("scores", count,
                         used[(used["sex"] == group[-1]) & (scores >= low) & (scores < high)])
        for sex, rows in used.assign(weight=1 / scores.where(used["sex"] == "M", 1 - scores)).groupby("sex"):
            self.weighted("arm", result.effective_sizes["sum of weights"][int(sex == "M")], rows)

    def curves(self, where, criterion):
        group = self.random.choice(["arm", "sex"])
        result, used = self.analysis({"kind": "kaplan-meier", "time": "days", "event": "died", "group": group,
                                      "times": {"every": 1, "until": 60}}, where, criterion, [group])
        for label, rows in self.groups(group, result.medians, used).items():
            self.counted("group", len(rows), rows, "*")
            own = result.table[result.table["group"] == label] if len(result.table) else None
            for column, status in [("events", 1), ("censored", 0)] * (own is not None):
                left = rows[rows["died"] == status]
                for time, count in own[["time", column]].dropna().itertuples(index=False):
                    self.counted(column, count, left[left["days"] <= time])
                    left = left[left["days"] > time]
                if len(left) < (rows["died"] == status).sum():
                    self.counted(f"later {column}", len(left), left, is_remainder=True)

    def regression(self, where, criterion):
        terms = ["age", *self.random.choice(["lab", "sex", "stage", "arm", "flag"], 1).tolist()]
        result, used = self.analysis({"kind": "glm", "family": "gaussian", "outcome": "cost", "terms": terms},
                                     where, criterion, terms)
        expected = formulas.ols("cost ~ " + " + ".join(terms), used).fit().params
        assert result.params.to_dict() == pytest.approx(expected.to_dict())
        for _, rows in used.groupby(terms[1]) if terms[1] != "lab" else ():
            self.counted(f"term {terms[1]}", len(rows), rows, is_remainder=terms[1] == "flag")

    def imputed(self, where, criterion):
        result, used = self.analysis({"kind": "glm", "family": "gaussian", "outcome": "cost",
                                      "terms": ["age", "lab"], "missing": {"impute": 5}}, where, criterion,
                                     [])
        gaps = used[used["lab"].isna()]
        for row in result._document.get("imputed", ()):
            self.counted("imputed", None if row["missing"] == "suppressed" else row["missing"], gaps)
            assert row["draws"] == 1 or len(gaps) >= self.least
        assert "imputed" in result._document or not len(gaps)

    def validated(self, where, criterion):
        places, folds_of = [], penalized.folds_of

        def noting(rows, count):
            places.append(found := folds_of(rows, count))
            return found

        with mock.patch.object(penalized, "folds_of", noting):
            _, used = self.analysis({"kind": "glm", "family": "gaussian", "outcome": "cost",
                                     "terms": ["age", "sex"],
                                     "penalty": {"l1_ratio": 1}}, where, criterion, ["sex"])
        for _, rows in used.groupby([np.concatenate(places), "sex"]):
            self.counted("category in a fold", len(rows), rows)

    def cox(self, where, criterion):
        result, used = self.analysis({"kind": "cox", "time": "days", "event": "died", "terms": ["lab"]},
                                     where,
                                     criterion, ["lab"])
        self.counted("events", result._fit["events"], used[used["died"] == 1])

    def trees(self, where, criterion):
        result, used = self.analysis({"kind": "boosting", "objective": "reg:squarederror", "outcome": "cost",
                                      "terms": ["age", "days"], "num_boost_round": 1, "max_depth": 3},
                                     where, criterion, [])
        for _, rows in used.groupby(result.predict(used)):
            self.counted("leaf", len(rows), rows)

    def check(self):
        for each in self.shown:
            sites = self.rows.loc[list(each.rows), "site"].value_counts()
            assert not 0 < len(each.rows) < self.least, each.what
            assert each.is_remainder or not (0 < len(sites) < 3
                                             or 0 < sites.get("s1", 0) < self.veto), each.what
        answers = {each
                   for each in self.shown if each.summed} | {Shown("table", frozenset(self.rows.index), "*")}
        for one, other in itertools.combinations(answers, 2):
            if "*" in (one.summed, other.summed) or one.summed == other.summed:
                assert not 0 < len(one.rows ^ other.rows) < self.least, (one.what, other.what)


@pytest.mark.slow
@pytest.mark.filterwarnings("ignore::anabranch.AnabranchWarning")
@pytest.mark.parametrize("seed", range(size(2, full=60)))
def test_every_number_is_exact_and_rests_on_enough_rows_alone_and_as_a_difference(tmp_path, seed):
    study, answered = Study(tmp_path, seed), 0
    kinds = [study.statistics, study.table_one, study.curves, study.regression, study.cox, study.trees,
             study.weighted_table, study.balance, study.imputed, study.validated]
    for index in study.random.permutation(2 * len(kinds)):
        where, criterion = CRITERIA[study.random.integers(len(CRITERIA))]
        try:
            kinds[index % len(kinds)](where, criterion)
            answered += 1
        except (RefusalError, FitError):
            continue
        except AnabranchError as problem:
            is_constant = study.rows.query(criterion, engine="python")["flag"].nunique() == 1
            assert "sites with complete rows" in str(problem) or (
                is_constant and "flag is constant" in str(problem))
    study.check()
    assert answered >= len(kinds) and len(study.shown) > 100
