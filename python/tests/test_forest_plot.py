# SPDX-License-Identifier: Apache-2.0
"""A coefficient that holds only at some values of other columns says so, wherever it is shown."""

import json
from xml.etree import ElementTree

import numpy as np
import pytest
from analysis_sites import categories_of, fitted, pd, tables

from anabranch._questions.analyses import forest_plot
from anabranch._questions.analyses.results import result_from
from anabranch._questions.disclosure.limits import NO_LIMITS

SITES = {name: rows for name, rows in tables(71, {"z": 0, "a": 200, "b": 400, "c": 200}).items() if len(rows)}
SPLINES = {"curve": {"spline": "age", "knots": [40, 60, 80]},
           "signed": {"spline": "exposure", "knots": [-1, 0.5, 1]}}


def model(terms, **more):
    columns = ":".join(terms).split(":")
    return fitted(SITES, {"kind": "glm", "family": "poisson", "outcome": "visits", "terms": terms, **more,
                          "derive": SPLINES, "categories": categories_of(*columns)}, NO_LIMITS)


def texts(result):
    return [each.text for each in ElementTree.fromstring(forest_plot.svg(result._document)).iter()]


@pytest.mark.parametrize(("terms", "expected"), [
    (["sex", "age", "exposure", "sex:age"], {"sex[T.M]": "age = 0", "age": "sex = F"}),
    (["age", "age:age"], {"age": "age = 0"}),
    (["sex", "curve", "curve:sex"], {"sex[T.M]": "age = 0", "curve[0]": "sex = F", "curve[1]": "sex = F"}),
    (["sex", "signed:sex"], {"sex[T.M]": "signed = 0"}),
    (["sex", "age:sex", "exposure:age:sex"], {"sex[T.M]": "age = 0, exposure = 0",
                                              "age:sex[F]": "exposure = 0", "age:sex[M]": "exposure = 0"})])
def test_the_plot_the_summary_and_the_csv_file_state_each_condition(terms, expected, tmp_path):
    result = model(terms)
    result.to_csv(tmp_path / "table.csv")
    assert pd.read_csv(tmp_path / "table.csv", index_col="term")["condition"].dropna().to_dict() == expected
    labels = {text for text in texts(result) if text and " at " in text}
    assert labels == {f"{name} at {condition}" for name, condition in expected.items()}
    assert all(condition in result.summary() for condition in expected.values())


def test_the_coefficient_is_the_effect_under_its_condition():
    result = model(["sex", "age", "sex:age"])
    women, men = result.predict(pd.DataFrame({"sex": ["F", "M"], "age": 0}))
    assert np.log(men / women) == pytest.approx(result.params["sex[T.M]"])
    assert "condition" not in model(["sex", "age"]).table


def test_a_csv_file_has_no_p_value_of_zero_and_no_escaped_site(tmp_path):
    result = model(["age", "@site"])
    result._document["table"][0]["P>|z|"] = 0.0
    result.to_csv(tmp_path / "result.csv")
    table = pd.read_csv(tmp_path / "result.csv")
    assert 0 < table["P>|z|"][0] <= 1e-299 and "site[T.b]" in set(table["term"])


def test_effects_by_site_state_the_other_conditions():
    result = model(["sex", "age", "@site", "sex:age", "sex:@site"])
    assert set(result.site_effects[["effect", "condition"]].itertuples(index=False, name=None)) == {
        ("sex[T.M]", "age = 0"), ("@site against a", "sex = F")}
    assert result.table.set_index("term")["condition"]["sex[T.M]"] == "age = 0, @site = a"
    assert any(text.startswith("sex[T.M] at age = 0 (heterogeneity") for text in filter(None, texts(result)))


def test_a_result_that_was_stored_without_conditions_gets_them():
    current = model(["sex", "age", "@site", "sex:age", "sex:@site"])._document | {"version": 4}
    stored = json.loads(json.dumps(current))
    for row in *stored["table"], *stored["site_effects"]:
        del row["condition"]
    assert result_from(stored)._document == current


def test_a_long_name_keeps_its_condition():
    document = model(["sex", "age", "sex:age"])._document
    document["table"][1]["term"] = "x" * 200
    assert "x at age = 0<" in forest_plot.svg(document)


@pytest.mark.parametrize(("ratios", "expected"), [
    ((1.02, 1.004, 1.036), "1.020 (1.004 to 1.036)"),
    ((0.99, 0.9802, 0.99996), "0.99000 (0.98020 to 0.99996)"),
    ((2.001, 2.0002, 2.0018), "2.001 (2.000 to 2.002)"), ((1.2, 0.8, 1.8), "1.20 (0.800 to 1.80)")])
def test_limits_have_enough_digits_to_differ_from_1_and_from_each_other(ratios, expected):
    result = model(["age"])
    result._document["table"][1] |= dict(zip(("coef", "[0.025", "0.975]"), np.log(ratios), strict=True))
    assert expected in texts(result)
