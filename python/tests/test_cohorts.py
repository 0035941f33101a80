# SPDX-License-Identifier: Apache-2.0
"""`derive` and `where`, compared with pandas and statsmodels on the pooled rows."""


import numpy as np
import pytest
from analysis_sites import CATEGORIES, fitted, pd, statistics_of, tables

from anabranch import AnabranchError, AnabranchWarning
from anabranch._questions.analyses import kinds
from anabranch._questions.analyses.definition import Analysis
from anabranch._questions.analyses.given import read_analysis
from anabranch._questions.analyses.prediction import FittedModel
from anabranch._questions.analyses.site import analysis_site
from anabranch._questions.disclosure.limits import NO_LIMITS, Limits
from anabranch._questions.statistics import Statistics
from anabranch._questions.totals.prepared_query import query_of
from anabranch._tables.table_format import declared

formulas, sm = pytest.importorskip("statsmodels.formula.api"), pytest.importorskip("statsmodels.api")
SIZES = {"clinic": 160, "county": 400, "regional": 900, "university": 4000}
WHERE = {"age": {"min": 48, "below": 95}, "ward": {"in": ["surgical", "burns"]}}
WARDS = {"ward": CATEGORIES["ward"]}
DERIVE = {"log_cost": {"log": "cost"}, "decades": {"scale": "age", "subtract": 60, "divide": 10},
          "load": {"sum": ["visits", "exposure"]}, "gap": {"difference": ["load", "decades"]},
          "daily": {"ratio": ["visits", "age"]}, "band": {"cut": "age", "at": [55, 70]},
          "severe": {"recode": "grade", "to": {"no": ["low", "middle"], "yes": "high"}},
          "stay": {"days": ["admitted", "left"]}}
GLM = {"kind": "glm", "family": "binomial", "outcome": "died", "derive": DERIVE, "where": WHERE,
       "terms": ["log_cost", "gap", "daily", "band", "severe", "stay", "sex"],
       "categories": CATEGORIES}


def with_dates(seed):
    random, sites = np.random.default_rng(seed), tables(seed, SIZES)
    for rows in sites.values():
        rows["admitted"] = pd.Timestamp("2019-12-01") + pd.to_timedelta(random.integers(0, 900, len(rows)),
                                                                        "D")
        rows["left"] = rows["admitted"] + pd.to_timedelta(random.geometric(0.1, len(rows)), "D")
    return sites


def by_pandas(rows):
    rows = rows[(rows.age >= 48) & (rows.age < 95) & rows.ward.isin(["surgical", "burns"])]
    return rows.assign(
        log_cost=np.log(rows.cost), gap=rows.visits + rows.exposure - (rows.age - 60) / 10,
        daily=rows.visits / rows.age, severe=np.where(rows.grade == "high", "yes", "no"),
        band=pd.cut(rows.age, [0, 55, 70, 200], right=False, labels=["<55", "55 to <70", ">=70"]),
        stay=(rows.left - rows.admitted).dt.days)


def pooled(sites):
    return pd.concat(sites.values(), ignore_index=True)


@pytest.mark.parametrize(("seed", "limits"), [(1, Limits()), (2, Limits(1, is_masked=False))])
def test_a_model_of_derived_columns_equals_that_of_the_pooled_subset(seed, limits):
    sites = with_dates(seed)
    result, rows = fitted(sites, GLM, limits), pooled(sites)
    expected = formulas.glm("died ~ " + " + ".join(GLM["terms"]), by_pandas(rows),
                            family=sm.families.Binomial()).fit(tol=1e-13)

    for own, theirs in (result.params, expected.params), (result.bse, expected.bse):
        pd.testing.assert_series_equal(own, theirs[own.index], rtol=1e-7)
    adults = int(((rows.age >= 48) & (rows.age < 95)).sum())
    assert result.flow["remaining"].tolist() == [len(rows), adults, len(by_pandas(rows)), expected.nobs]
    assert result.flow["criterion"].tolist()[1:3] == ["age >= 48 and < 95", "ward is surgical or burns"]
    assert "age >= 48 and < 95" in result.summary()


def test_a_spline_spans_the_natural_splines_of_its_knots():
    sites, knots = with_dates(3), [40, 55, 62, 75, 90]
    result = fitted(sites,
                    {"kind": "glm", "family": "gaussian", "outcome": "cost", "terms": ["curve", "huge"],
                            "derive": {"curve": {"spline": "age", "knots": knots}}})
    rows = pooled(sites).dropna(subset="age")
    expected = formulas.ols("cost ~ cr(age, knots=[55, 62, 75], lower_bound=40, upper_bound=90) + "
                            "I(huge / 1e13) - 1", rows).fit()

    assert list(result.params.index) == ["Intercept", *(f"curve[{each}]" for each in range(4)), "huge"]
    np.testing.assert_allclose(result.predict(rows), expected.fittedvalues, rtol=1e-8)


@pytest.mark.slow
@pytest.mark.parametrize(("options", "stated"), [
    ({}, {}), ({"sep": ";", "decimal": ",", "date_format": "%d.%m.%Y", "na_rep": "NA"}, {}),
    ({"date_format": "%m/%d/%Y %I:%M %p"}, {"dates": "month-first"}), ({"date_format": "%d%b%Y"}, {}),
    ({"date_format": "%d/%m/%Y", "na_rep": "-99"}, {"dates": "day-first", "missing": ["-99"]}),
    ({"date_format": "%Y%m%d"}, {}), (None, {})])
def test_files_give_the_rows_of_the_data_frame(tmp_path, options, stated):
    rows, file = with_dates(4)["regional"], tmp_path / "rows"
    rows.loc[::50, "left"] = pd.NaT
    rows.to_parquet(file) if options is None else rows.to_csv(file, index=False, **options)
    analysis = Analysis.of(GLM | {"where": WHERE | {"admitted": {"min": "2020-02-29", "max": "2021-12-31"}}})
    with declared({str(file): stated}):
        read = kinds.rows_of(file, analysis)

    assert read.digest() == kinds.rows_of(rows, analysis).digest()
    assert read["stay"].tolist() == by_pandas(rows[rows.admitted.between("2020-02-29", "2021-12-31")]).dropna(
        subset=["stay", "sex"])["stay"].tolist()


@pytest.mark.parametrize(("criterion", "kept"), [
    ({"min": 2}, [2, 3]), ({"above": 2}, [3]), ({"max": 2}, [1, 2]), ({"below": 2}, [1]),
    ({"in": [1, 3.0]}, [1, 3]),
    ({"not_in": 1}, [2, 3]), ({"missing": False}, [1, 2, 3]), ({"missing": "yes"}, [4]),
    ({"min": 3, "missing": True}, [3, 4]), ({"in": 2, "missing": False}, [2])])
def test_a_missing_value_meets_only_a_criterion_that_says_so(criterion, kept):
    analysis = Analysis.of({"kind": "app", "columns": ["id"], "where": {"x": criterion}})
    assert kinds.rows_of(pd.DataFrame({"id": [1, 2, 3, 4], "x": [1, 2, 3, None]}),
                         analysis)["id"].tolist() == kept


@pytest.mark.parametrize("dtype", ["float32", "float16", "Float32", "float[pyarrow]", "category", "parquet"])
def test_a_narrow_float_is_on_the_side_of_a_bound_that_its_text_is(tmp_path, dtype):
    exact = pd.DataFrame({"id": range(40), "x": np.arange(1, 41) / 10})
    rows = source = exact.astype({"x": "float32"}).astype({"x": dtype.replace("parquet", "float32")})
    if dtype == "parquet":
        rows.to_parquet(source := tmp_path / "rows")
    derive = {"y": {"scale": "x", "multiply": 10}, "band": {"cut": "y", "at": [7, 13, 19]}}
    for key in "min", "above", "max", "below":
        for bound in 1.2, 1.3, np.float32(1.2):
            given = {"kind": "app", "columns": ["id", "band", "x"], "derive": derive}
            assert (kinds.rows_of(source, Analysis.of(given | {"where": {"x": {key: bound}}})).digest() ==
                    kinds.rows_of(exact, Analysis.of(given | {"where": {"x": {key: str(bound)}}})).digest())
    band, = statistics_of({"a": source}, limits=NO_LIMITS,
                          derive={"band": {"cut": "x", "at": np.float32([1.2, 1.3])}})["columns"]
    assert list(band["categories"].values()) == [11, 1, 28]
    model = FittedModel.of(Analysis.of({
        "kind": "glm", "family": "gaussian", "outcome": "id", "terms": ["band"],
        "derive": {"band": {"cut": "x", "at": 1.9}}, "where": {"x": {"min": 1.3}}}), {"params": [1., 1]})
    np.testing.assert_array_equal(model.predict(source).values, [np.nan] * 12 + [1] * 6 + [2] * 22)
    assert len(model.rows(source)) == 28


def test_derived_columns_take_a_narrow_float_for_its_shortest_text():
    bits = np.random.default_rng(0).integers(0, 2**32, 30_000, np.uint32)
    for values in (np.arange(2**16).astype(np.uint16).view(np.float16), bits.view(np.float32),
                   np.float32([*2.0 ** np.arange(-149, 99), *10.0 ** np.arange(-40, 30)])):
        values = values[np.isfinite(values)]
        values = values[np.abs(values.astype(float)) < 1e30]
        analysis = Analysis.of({"kind": "app", "columns": "y", "derive": {"y": {"scale": "x", "divide": 1}}})
        assert kinds.rows_of(pd.DataFrame({"x": values}), analysis)["y"].tolist() == [
            float(str(each)) for each in values]
        # The digests of analyses that have started under release 0.4 depend on this.
        plain = kinds.rows_of(pd.DataFrame({"x": values}), Analysis.of({"kind": "app", "columns": ["x"]}))
        assert plain["x"].tolist() == values.tolist()


@pytest.mark.parametrize(("cells", "keys", "message"), [
    (["1", "0"], {"derive": {"y": {"log": "x"}}}, "'y' has no value where 'x' is not positive.*line 3"),
    (["1", "0"], {"derive": {"y": {"ratio": ["id", "x"]}}}, "where 'x' is 0"),
    (["a", "c"], {"derive": {"y": {"recode": "x", "to": {"1": "a", "2": "b"}}}}, "not recoded"),
    (["2020-01-01", "01/02/2020"], {"where": {"x": {"min": "2019-01-01"}}}, "dates: day-first.*line 3"),
    (["2020-01-01", "9999-12-31"], {"where": {"x": {"min": "2019-01-01"}}}, "not a possible date"),
    (["43831", "43832"], {"where": {"x": {"min": "2019-01-01"}}}, "is not a date"),
    (["icu", "ICU"], {"where": {"x": {"in": "icu"}}}, "'icu' in another spelling.*line 3"),
    (["old", "n/k"], {"where": {"id": {"min": 2}}, "derive": {"y": {"log": "x"}}}, "not numeric.*line 2")])
def test_a_value_that_would_be_misread_is_an_error(tmp_path, cells, keys, message):
    pd.DataFrame({"id": [1, 2], "x": cells}).to_csv(tmp_path / "rows.csv", index=False)
    with pytest.raises(AnabranchError, match=message):
        kinds.rows_of(tmp_path / "rows.csv",
                      Analysis.of({"kind": "app", "columns": list(keys.get("derive", ["id"])), **keys}))


def test_excluded_rows_need_no_valid_values_and_errors_name_the_files_line(tmp_path):
    (tmp_path / "rows.csv").write_text("x,ward,y\n0,other,?!\n2,a,1\n3,b,1\n4,b,high\n")
    given = {"kind": "app", "columns": ["log", "ward", "y"], "derive": {"log": {"log": "x"}},
             "categories": {"ward": ["a", "b"]}}
    assert len(kinds.rows_of(tmp_path / "rows.csv",
                             Analysis.of(given | {"where": {"x": {"min": 1, "max": 3}}}))) == 2
    with pytest.raises(AnabranchError, match="line 5, data row 4 has 'high'"):
        kinds.rows_of(tmp_path / "rows.csv", Analysis.of(given | {"where": {"x": {"min": 1}}}))


@pytest.mark.parametrize("excluded", ["100", "n/k", "-99"])
def test_a_row_of_totals_is_found_although_where_excludes_some_of_its_rows(tmp_path, excluded):
    file, where = tmp_path / "rows.csv", {"ward": {"not_in": ["icu"]}}
    rows, total = f"ward,cost\nicu,{excluded}\n" + "icu,100\ngen,10\n" * 20, 2200 + 100 * (excluded == "100")
    analysis = Analysis.of({"kind": "glm", "family": "gaussian", "outcome": "cost", "terms": ["ward"],
                            "categories": {"ward": ["gen", "icu", "Total"]}, "where": where})
    model = FittedModel.of(analysis, {"params": [0, 1]})
    file.write_text(f"{rows}Total,{total}\n")
    with declared({str(file): {"missing": ["-99"]}}):
        for read in (lambda: Statistics(file, query_of("train", "cost", None, None, where), Limits()),
                     lambda: kinds.rows_of(file, analysis), lambda: model.rows(file)):
            with pytest.raises(AnabranchError, match="row of totals.*line 43"):
                read()
        without = Analysis.of({"kind": "app", "columns": ["cost"], "where": {"ward": {"in": "gen"}}})
        assert len(kinds.rows_of(file, without)) == 20
        file.write_text(f"{rows}Total,15\n")  # a category
        assert len(kinds.rows_of(file, analysis)) == 21


@pytest.mark.parametrize(("keys", "message"), [
    ({"where": "age > 18"}, "where must have an entry"), ({"where": {"age": 18}}, "must be a range"),
    ({"where": {"age": {"minimum": 18}}}, "no key 'minimum'"), ({"where": {"age": {"min": None}}}, "a range"),
    ({"where": {"age": {"min": 9, "below": 9}}}, "empty range"),
    ({"where": {"age": {"min": "old"}}}, "a number"),
    ({"where": {"age": {"min": 1, "in": [2]}}}, "one list"), ({"where": {"@site": {"in": "a"}}}, "--sites"),
    ({"where": {"Age": {"min": 1}}}, "two spellings"),
    ({"where": {"sex": {"in": "f"}}}, "categories are F, M"),
    ({"derive": {"age": {"log": "age"}}}, "derived from itself"),
    ({"derive": {"x": "log(age)"}}, "functions"),
    ({"derive": {"x": {"cut": "age", "at": [3, 2]}}}, "ascending"),
    ({"derive": {"x": {"scale": "age"}}}, "divide"),
    ({"derive": {"x": {"cut": "age", "at": 3}, "y": {"log": "x"}}}, "categorical"),
    ({"derive": {"x": {"cut": "age", "at": 3}}, "terms": ["x", "sex"], "categories": {"x": ["a", "b"]}},
     "reordered"),
    ({"derive": {"x": {"recode": "ward", "to": {"a": [1], "b": [1.0]}}}}, "no value twice"),
    ({"derive": {"died": {"spline": "age", "knots": [1, 2, 3]}}}, "only be among the terms"),
    ({"outcome": "@site"}, "can only be a term")])
def test_a_wrong_definition_says_what_to_change(keys, message):
    with pytest.raises(AnabranchError, match=message):
        Analysis.of({"kind": "glm", "family": "binomial", "outcome": "died", "terms": ["age", "sex"],
                     "categories": {"sex": ["F", "M"]}} | keys)


def test_a_file_keeps_dots_in_names_and_the_order_of_the_criteria(tmp_path):
    (tmp_path / "a.yaml").write_text("""
kind: glm
family: gaussian
outcome: Sepal.Length
terms: [wide]
derive:
  wide: {recode: Petal.Width, to: {no: [0.1, 0.2], 1.5: [01]}}
  unused: {log: secret}
where:
  z.1: {min: 2020-01-01}
  a: {in: [yes, no], missing: true}
""")
    analysis = read_analysis(tmp_path / "a.yaml", False)
    assert analysis.sources == ["Sepal.Length", "z.1", "a", "Petal.Width"]
    assert analysis.categories == {"wide": ["no", "1.5"]}
    assert list(map(str, analysis.preparation.criteria)) == ["z.1 >= 2020-01-01",
                                                             "a is yes or no, or is missing"]
    assert Analysis.read(analysis.run_input()) == analysis


@pytest.mark.slow
def test_a_model_scores_raw_rows_and_not_those_outside_its_criteria():
    sites = with_dates(5)
    result, new = fitted(sites,
                         GLM | {"where": WHERE | {"died": {"missing": False}}}), sites["regional"].copy()
    expected = formulas.glm("died ~ " + " + ".join(GLM["terms"]), by_pandas(pooled(sites)),
                            family=sm.families.Binomial()).fit(tol=1e-13).predict(by_pandas(new))
    new.loc[expected.index[0], "cost"], expected.iloc[0] = 0, np.nan
    with pytest.warns(AnabranchWarning, match="does not meet the criterion"):
        found = result.predict(new.drop(columns="died"))

    np.testing.assert_allclose(found, expected.reindex(new.index), rtol=1e-7)
    assert "'cost' is not positive" in result._predict(new).reasons[expected.index[0]]
    model = FittedModel.read(FittedModel.of(Analysis.of(result.analysis), result._fit).fields())
    assert len(model.rows(sites["regional"])) == expected.notna().sum() + 1


@pytest.mark.slow
@pytest.mark.parametrize("own", [
    {"kind": "boosting", "objective": "binary:logistic", "outcome": "died", "terms": ["log_cost", "band"],
     "num_boost_round": 2, "early_stopping_rounds": 2},
    {"kind": "kaplan-meier", "time": "stay", "event": "died", "group": "severe",
     "times": {"every": 1, "until": 30}},
    {"kind": "cox", "time": "stay", "event": "died", "terms": ["log_cost", "band"]}])
def test_every_kind_equals_itself_on_prepared_tables(own):
    sites = with_dates(6)
    result = fitted(sites, own | {"derive": DERIVE, "where": WHERE, "categories": WARDS})
    derived = {name: values for name, values in result.analysis["categories"].items() if name in DERIVE}
    expected = fitted({name: by_pandas(rows) for name, rows in sites.items()},
                      own | {"categories": derived})
    pd.testing.assert_frame_equal(result.table, expected.table, rtol=1e-9)
    assert result.flow["remaining"][0] == sum(SIZES.values())


def test_statistics_describe_the_subset():
    sites = with_dates(7)
    result = statistics_of(sites, ["stay", "log_cost"], WARDS, derive=DERIVE, where=WHERE)
    rows = by_pandas(pooled(sites))
    stay, log_cost, _, band, _ = result["columns"]

    assert (stay["50%"], log_cost["mean"]) == (rows.stay.median(), pytest.approx(rows.log_cost.mean()))
    assert band["categories"] == rows.band.value_counts().to_dict()
    assert [each["remaining"] for each in result["flow"]][::2] == [sum(SIZES.values()), len(rows)]


def test_a_result_stores_its_tests_of_terms_and_prints_no_p_value_as_0():
    sites = {name: rows.assign(twin=rows.cost + rows.visits) for name, rows in tables(2, SIZES).items()}
    result = fitted(sites, {"kind": "glm", "family": "gaussian", "outcome": "twin", "terms": ["cost", "ward"],
                            "categories": {"ward": CATEGORIES["ward"]}}, NO_LIMITS)
    assert pd.DataFrame(result._document["term_tests"]).set_index("term").equals(result.wald_test_terms())
    assert result.pvalues["cost"] == 0 and "<1e-300" in result.summary()


def test_a_site_without_selected_rows_applies_min_rows_to_its_table():
    rows, where = tables(1, {"a": 40})["a"], {"age": {"min": 500}}
    analysis = Analysis.of({"kind": "table1", "columns": "cost", "where": where})
    analysis_site(analysis, kinds.rows_of(rows, analysis), Limits(), 40)
    with pytest.raises(AnabranchError, match="fewer than 41 rows"):
        analysis_site(analysis, kinds.rows_of(rows, analysis), Limits(), 41)


def test_a_value_that_no_site_has_gets_a_warning_if_its_column_differs_by_site():
    keys = {"where": {"ward": {"in": ["surgical", "medcal"]}}, "categories": {"sex": CATEGORIES["sex"]}}
    result = fitted(with_dates(8), GLM | keys | {"differs_by_site": "ward"}, NO_LIMITS)
    assert any("'medcal' in 'ward': check the spelling" in note for note in result.notes)
