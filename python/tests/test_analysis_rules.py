# SPDX-License-Identifier: Apache-2.0
"""What an analysis refuses: wrong definitions, sums that show single rows, and tables beyond the budget."""

import json
import tracemalloc

import numpy as np
import pytest
from analysis_sites import CATEGORIES, added, defined, fitted, pd, run, seats, tables

from anabranch import AnabranchError
from anabranch._questions.analyses import design, kinds
from anabranch._questions.analyses.definition import VERSION, Analysis
from anabranch._questions.analyses.given import read_analysis
from anabranch._questions.disclosure import isolation
from anabranch._questions.disclosure.limits import NO_LIMITS, Limits
from anabranch._questions.totals import program
from anabranch._site.policy.site_config import SiteConfig
from anabranch._site.policy.site_rules import objection
from anabranch._site.question_text import words_of
from anabranch._tables import tables as table_reading

GLM = {"kind": "glm", "family": "binomial", "outcome": "died", "terms": ["age", "ward"],
       "categories": {"ward": CATEGORIES["ward"]}}
COX = {"kind": "cox", "time": "days", "event": "relapse", "terms": ["age", "tiny", "huge"]}
SHARED = COX | {"baseline": "shared", "times": {"every": 7, "until": 700}}
CURVES = {"kind": "kaplan-meier", "time": "days", "event": "relapse", "times": {"every": 1, "until": 700}}
TREES = {"kind": "boosting", "objective": "binary:logistic", "outcome": "died", "terms": ["age", "huge"],
         "num_boost_round": 2}
PLAIN = Limits(is_masked=False)
CONSENTING = Limits(shows_own=True)  # only one site has a burns ward


@pytest.mark.parametrize("analysis, message", [
    (GLM | {"kind": "anova"}, "kind is 'anova', but must be one of glm, cox"),
    (GLM | {"ofset": "x"}, r"no key 'ofset' \(did you mean offset\?\)"),
    (GLM | {"outcome": None, "outcom": "died"}, "needs the key outcome, and has 'outcom'"),
    (GLM | {"missing": {"impute": 2}}, "^missing.impute is '2', but must be a whole number"),
    (GLM | {"family": None}, "needs the key family"),
    (GLM | {"terms": {"age", "ward"}}, "must be a list of names"),
    (GLM | {"terms": ["age", "Age", "ward"]}, "two spellings"),
    (GLM | {"terms": ["age:", "ward"]}, "is empty"),
    (GLM | {"terms": ["died", "ward"]}, "'died' is both explained and used"),
    (GLM | {"terms": ["age"]}, "categories has 'ward', which the analysis does not use"),
    (GLM | {"categories": {"ward": "AB"}}, "a list for each column"),
    (GLM | {"categories": {"ward": range(300)}}, "at most 200 coefficients"),
    (GLM | {"categories": {"died": ["no", "yes", "maybe"]}}, "'died' needs 2 categories"),
    (GLM | {"errors": "clustered"}, "go together"),
    (COX | {"times": [1, 2]}, "cox has no key 'times'"),
    (CURVES | {"times": [2, 1]}, "ascending times"),
    (CURVES | {"times": {"every": 1e-9, "until": 1e9}}, "up to 20,000"),
    (CURVES | {"group": "ward"}, "list at least two groups of 'ward'"),
    (TREES | {"subsample": 0.5}, "boosting has no key 'subsample'"),
    (TREES | {"eta": 0.1, "learning_rate": 0.2}, "both learning_rate and eta"),
    (TREES | {"max_depth": 2.5}, "a whole number from 1 to 10"),
    (TREES | {"objective": "multi:softprob"}, "needs the key num_class"),
    ({"kind": "app", "columns": ["age"]}, "needs the app's folder")])
def test_a_wrong_definition_is_explained(analysis, message):
    with pytest.raises(AnabranchError, match=message):
        read_analysis(analysis, has_app=False)


def test_no_text_is_evaluated():
    with pytest.raises(AnabranchError, match=r"the column 'np.log\(age\)' is missing"):
        fitted(tables(0), GLM | {"terms": ["np.log(age)", "ward"]})


@pytest.mark.parametrize("changed, message", [
    ({"terms": ["age*ward"]}, "does not use. Terms are a list"),
    ({"terms": "age + huge", "categories": {}}, "is missing. Terms are a list"),
    ({"terms": ["agee"], "categories": {}}, r"is missing \("),
    ({"categories": {}}, "'ward' is not numeric.* under categories")])
def test_a_formula_and_forgotten_categories_get_their_own_advice(changed, message):
    with pytest.raises(AnabranchError, match=message):
        fitted(tables(0), GLM | changed)


def test_a_column_may_look_like_a_formula():
    sites = {site: own.rename(columns={"age": "CD4+ (%)"}) for site, own in tables(0).items()}
    found = fitted(sites, GLM | {"terms": ["CD4+ (%)", "ward"]}, CONSENTING)
    assert list(found.params) == list(fitted(tables(0), GLM, CONSENTING).params)


def test_the_administrator_sees_how_fine_the_times_are():
    words = words_of("analysis", CURVES | {"times": [100, 200, 700]})
    assert "at the times: 100, 200, 700" in "\n".join(words)


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16"])
def test_a_file_reads_like_the_dict(encoding, tmp_path):
    (file := tmp_path / "cox.yaml").write_text(
        "kind: cox\r\ntime: days\r\nevent: ended\r\nterms: [age, 'age:dose.größe']\r\nbaseline: shared\r\n"
        "times: {every: 7, until: 1e2}\r\ncategories:\r\n  ended: [no, yes]\r\n  dose.größe: [01, 1.0]\r\n",
        encoding, newline="")
    assert read_analysis(file, False) == Analysis.of({
        "kind": "cox", "time": "days", "event": "ended", "terms": ["age", "age:dose.größe"],
        "baseline": "shared", "times": [*range(0, 100, 7), 100],
        "categories": {"ended": ["no", "yes"], "dose.größe": ["01", "1.0"]}})


@pytest.mark.parametrize("more", [
    {"weights": "w"}, {"missing": {"impute": 20}}, {"penalty": {"l1_ratio": 0.5}},
    {"weights": {"propensity": {"treatment": "treated", "terms": ["age"], "estimand": "att", "trim": 0.1}}}])
def test_a_file_may_nest_keys_as_the_dict_does(more, tmp_path):
    given = {"kind": "glm", "family": "binomial", "outcome": "died", "terms": ["treated", "age"], **more}
    (file := tmp_path / "glm.yaml").write_text(json.dumps(given))
    assert read_analysis(file, False) == Analysis.of(given)


def started(sites, given):
    asked = defined(given)
    return [kinds.start(asked, kinds.rows_of(sites[name], asked), Limits(), None, seat)
            for name, seat in seats(sites).items()]


def with_rare(column, common, rare, rows=3):
    """Only a few rows of the largest site differ."""
    sites = {site: own.dropna().assign(**{column: common}) for site, own in tables(1).items()}
    sites["university"].iloc[:rows, sites["university"].columns.get_loc(column)] = rare
    return sites


@pytest.mark.parametrize("sites, analysis, name", [
    (with_rare("ward", "medical", "burns"), GLM, r"'ward\[T.burns\]'"),
    (with_rare("ward", "surgical", "medical"), GLM, r"'ward\[medical\]'"),
    (with_rare("age", 1.0, 0.0), COX, "'age'"),
    (with_rare("age", 0.0, 71.0), GLM, "'age'"),
    (with_rare("died", 0, 1), GLM, "'died'"),
    (with_rare("died", 0, 1), TREES, "'died'"),
    (with_rare("relapse", 0, 1), COX, "'relapse'")])
def test_a_few_rows_of_all_sites_stop_the_run_before_their_values_are_sent(sites, analysis, name):
    with pytest.raises(AnabranchError, match=f"{name}.* fewer than 5 rows|fewer than 5 rows of all.*{name}"):
        run(started(sites, analysis), lambda request: "sums of squares" in request.about)


@pytest.mark.parametrize("analysis, limits, message", [
    (GLM, PLAIN, "fewer than 12 complete rows, which 4 coefficients need without protection.kind=masked"),
    (GLM | {"terms": ["ward"]}, Limits(10), r"'ward\[T.surgical\]' sets fewer than 10 .*privacy.min_cell"),
    (SHARED, PLAIN, "fewer than 12 complete rows"),
    (TREES, Limits(10), "'died' sets fewer than 10")])
def test_a_site_keeps_its_own_small_cells(analysis, limits, message):
    asked = defined(analysis)
    with pytest.raises(AnabranchError, match=message):
        kinds.start(asked, kinds.rows_of(tables(2)["clinic"], asked), limits)


def test_few_rows_for_each_coefficient_are_refused_unless_the_sites_accept_them():
    rows = tables(3)["university"].dropna()[:11]
    sites, analysis = {"a": rows[:5], "b": rows[5:8], "c": rows[8:]}, GLM | {
        "family": "gaussian", "outcome": "cost", "terms": ["age", "tiny", "huge"], "categories": {}}
    with pytest.raises(AnabranchError, match="have 11 complete rows, and the analysis needs 12"):
        fitted(sites, analysis)
    assert fitted(sites, analysis, NO_LIMITS).nobs == 11


@pytest.mark.parametrize("config, task, given, message", [
    ("statistics: {train: [age, ward, died]}", "analysis", GLM, "analyses.train.glm in site.yaml lacks died"),
    ("analyses: {train: {glm: [age, died]}}", "analysis", GLM, "lacks ward"),
    ("analyses: {train: {glm: [age, ward, died]}}", "analysis", GLM, None),
    ("analyses: {test: {glm: [age, ward, died]}}", "analysis", GLM, "analyses.train.glm"),
    ("analyses: {train: {cox: [days, relapse, age, tiny, huge]}}", "analysis", SHARED, "train.cox-shared"),
    ("analyses: {train: {glm: [age]}}", "analysis", {"kind": "app", "columns": ["age"]}, "train.app"),
    ("analyses: {train: {glm: [age]}}", "analysis", GLM | {"frailty": "w"}, "may need a newer release"),
    ("analyses: {train: {boosting: [age, huge, died]}}", "analysis", TREES | {"max_depth": 5}, "exceeds 4"),
    ("analyses: {train: {boosting: [age, huge, died]}}\nprivacy: {max_tree_bins: 16}", "analysis", TREES,
     "max_bin exceeds 16"),
    ("analyses: {train: {boosting: [age, huge, died]}}\nprivacy: {min_cell: 5}", "analysis", TREES, None),
    ("analyses: {test: {glm: [age, ward, died]}}", "evaluation",
     {"analysis": GLM, "fit": {"params": []}, "dataset": "test"}, "analyses.test.evaluation")])
def test_a_site_opts_in_by_dataset_kind_and_column(config, task, given, message, tmp_path):
    (tmp_path / "site.yaml").write_text(f"data: {{train: a.csv, test: b.csv}}\n{config}\n")
    found = objection(SiteConfig.read(tmp_path / "site.yaml"), task, given | {"version": VERSION}, "operator",
                      "plain")
    assert message in found.cause and found.remedy if message else found is None


@pytest.mark.parametrize("config, message", [
    ("analyses: {train: [age]}", "must have the form analyses.DATASET.KIND"),
    ("analyses: {train: {logistic: [age]}}", "The kinds are glm"),
    ("analyses: {other: {glm: [age]}}", "needs the path data.other")])
def test_a_wrong_opt_in_is_explained(config, message, tmp_path):
    (tmp_path / "site.yaml").write_text(f"data: {{train: a.csv}}\n{config}\n")
    with pytest.raises(AnabranchError, match=message):
        SiteConfig.read(tmp_path / "site.yaml")


def test_a_diverged_state_and_a_missing_site_are_detected():
    steps = started(tables(4), COX)
    run(steps, lambda request: "sums of squares" in request.about)
    total = added([each.request for each in steps])
    changed = [words.copy() for words in total]
    changed[3][0] ^= 1  # a word of the first column's sum
    for site, each in enumerate(steps):
        each.take(total if site else changed)
    with pytest.raises(AnabranchError, match="have diverged"):
        run(steps)

    steps = started(tables(4), COX)
    run(steps, lambda request: "numbers of rows" in request.about)
    with pytest.raises(AnabranchError, match="other sites than the first"):
        steps[0].take(added([each.request for each in steps[:3]]))


def test_long_messages_are_divided_among_sums(monkeypatch):
    whole = fitted(tables(5), TREES)
    monkeypatch.setattr(program, "MAX_WORDS", 501)
    divided = fitted(tables(5), TREES)
    assert divided._fit == whole._fit
    assert len(divided.sums) > len(whole.sums)
    assert max(sum(len(run) - 1 for run in runs) for runs in divided.sums) <= 501


@pytest.mark.parametrize("analyze, message", [
    (lambda table: len(table["age"]), "must yield the numbers"),
    (lambda table: (yield "text"), "must yield a number, an array"),
    (lambda table: [(yield 1), len(table["age"])], "may depend only on the sums"),
    (lambda table: [(yield 1), object()], "must return numbers")])
def test_mistakes_in_an_apps_generator_are_explained(analyze, message):
    with pytest.raises(AnabranchError, match=message):
        fitted(tables(6), {"kind": "app", "columns": ["age"]}, analyze=analyze)


def test_text_stays_text_in_a_csv_file_and_a_summary(tmp_path):
    name = "=cmd|\x1b[2J"
    sites = {site: rows.rename(columns={"age": name}) for site, rows in tables(7).items()}
    found = fitted(sites, GLM | {"terms": [name, "ward"]}, CONSENTING)
    found.to_csv(tmp_path / "table.csv")
    stored = pd.read_csv(tmp_path / "table.csv")
    assert stored["term"][1].startswith("'=cmd") and "\x1b" not in stored["term"][1] + found.summary()
    assert stored["coef"].tolist() == pytest.approx(found.params.tolist(), rel=1e-12)
    assert stored["odds ratio"].tolist() == pytest.approx(np.exp(found.params).tolist(), rel=1e-12)


@pytest.mark.full
@pytest.mark.parametrize("analysis", [
    GLM | {"cluster": "family", "offset": "exposure"}, COX, SHARED, CURVES, TREES,
    TREES | {"objective": "multi:softprob", "outcome": "grade", "validation_fraction": 0.1,
             "categories": {"grade": ["low", "middle", "high"]}}])
def test_the_memory_of_each_row_is_accounted(analysis, monkeypatch):
    monkeypatch.setattr(design, "CHUNK_VALUES", 2000)
    monkeypatch.setattr(isolation, "CHUNK_VALUES", 2000)
    monkeypatch.setattr(table_reading, "CHUNK_CELLS", 2000)
    rows, asked = tables(8, {"none": 0, "a": 0, "b": 20_000})["b"], Analysis.of(analysis)
    rows["days"] += np.linspace(0, 0.5, len(rows))  # without ties, a stratum has the most times
    tracemalloc.start()
    try:
        steps = kinds.start(asked, kinds.rows_of(rows, asked), Limits())
        while steps.request:
            steps.take(added([steps.request]))
        peak = tracemalloc.get_traced_memory()[1]
    finally:
        tracemalloc.stop()
    memory = kinds.memory_of(asked)
    assert "result" in steps.outcome and peak < memory.fixed + len(rows) * memory.per_row
    with pytest.raises(AnabranchError, match="more memory for this site's table than max_memory allows"):
        kinds.rows_of(rows, asked, memory.total(15_000))
