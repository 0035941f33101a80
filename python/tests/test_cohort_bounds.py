# SPDX-License-Identifier: Apache-2.0
"""Derived values on a bound, compared with exact decimal arithmetic."""

import bisect
import datetime
import operator
import random
from fractions import Fraction

import numpy as np
import pytest
from analysis_sites import pd, statistics_of

from anabranch import AnabranchError
from anabranch._questions.analyses import kinds
from anabranch._questions.analyses.definition import Analysis
from anabranch._questions.analyses.prediction import FittedModel
from anabranch._questions.disclosure.limits import NO_LIMITS

ROWS = 150
COMPARISONS = {"min": operator.ge, "above": operator.gt, "max": operator.le, "below": operator.lt}
FUNCTIONS = {"sum": lambda *each: sum(each), "difference": operator.sub, "ratio": operator.truediv}


def read(table, columns, **keys):
    return kinds.rows_of(table, Analysis.of({"kind": "app", "columns": columns, **keys}))


def drawn(seed):
    """Returns a table, a chain of derived columns, and the exact values of the last one, which is "y"."""
    draw, exact, derive = random.Random(seed), {}, {}
    unit, offset = Fraction(10) ** draw.choice([-9, -3, -2, -1, -1]), draw.choice([0, 0, 300, 9_800])
    for name in "abc":
        exact[name] = [(offset + draw.randint(1, 30)) * unit for _ in range(ROWS)]
    table = pd.DataFrame({name: list(map(float, values)) for name, values in exact.items()})
    table = table.astype(draw.choice(["float64", "float32"])).assign(id=range(ROWS))
    exact["stay"] = [Fraction(draw.randint(1, 30)) for _ in range(ROWS)]
    table["came"] = [datetime.date(2021, 1, 1) + datetime.timedelta(draw.randrange(900)) for _ in range(ROWS)]
    table["left"] = [day + datetime.timedelta(int(stay))
                     for day, stay in zip(table["came"], exact["stay"], strict=True)]
    derive["stay"], last = {"days": ["came", "left"]}, draw.choice(list(exact))
    for name in [*"uvw"[:seed % 4], "y"]:
        function = draw.choice([*FUNCTIONS, "scale"])
        others = draw.sample([each for each in exact if each != last], 1 + (function == "sum"))
        names = draw.sample([last, *others], 1 + len(others))
        if function == "scale" or function == "ratio" and not all(exact[names[1]]):
            keys = {"subtract": Fraction(draw.randint(0, 40)) * unit,
                    "multiply": Fraction(draw.choice(["1", "0.1", "3", "-1.1", "88.4"])),
                    "divide": Fraction(draw.choice(["1", "0.7", "7", "100", "365.25"]))}
            derive[name] = {"scale": last, **{key: float(each) for key, each in keys.items()}}
            exact[name] = [(each - keys["subtract"]) * keys["multiply"] / keys["divide"]
                           for each in exact[last]]
        else:
            derive[name] = {function: names}
            exact[name] = list(map(FUNCTIONS[function], *map(exact.get, names), strict=True))
        last = name
    return table, derive, exact["y"]


@pytest.mark.slow
def test_bounds_and_cut_points_agree_with_exact_arithmetic():
    on_a_bound = 0
    for seed in range(160):
        table, derive, exact = drawn(seed)
        # Rounding to six digits gives bounds that some rows are on, and others that they narrowly miss.
        bounds = sorted({Fraction(f"{float(each):.6g}") for each in exact})
        rows = read(table, ["band"], derive=derive | {"band": {"cut": "y", "at": list(map(float, bounds))}})
        assert rows["band"].tolist() == [bisect.bisect_right(bounds, each) for each in exact], (seed, derive)
        met = sorted(set(bounds) & set(exact))
        on_a_bound += len(met)
        bound = random.Random(seed).choice(met or bounds)
        for key, holds in COMPARISONS.items():
            assert read(table, ["id"], derive=derive, where={"y": {key: float(bound)}})["id"].tolist() == [
                row for row, each in enumerate(exact) if holds(each, bound)], (seed, derive, key)
    assert on_a_bound > 2_000


def test_a_value_that_misses_a_bound_in_its_twelfth_digit_stays_on_its_side():
    table = pd.DataFrame({"id": [0, 1, 2], "after": [5.69999999999, 5.7, 5.70000000001], "before": 5.4})
    keys = {"derive": {"change": {"difference": ["after", "before"]}}}
    assert read(table, ["id"], where={"change": {"min": 0.3, "max": 0.3}}, **keys)["id"].tolist() == [1]


def test_a_divisor_that_is_exactly_zero_is_an_error():
    table = pd.DataFrame({"a": [0.1, 1], "b": [0.2, 1], "c": [-0.3, 1]})
    with pytest.raises(AnabranchError, match="where 'total' is 0"):
        read(table, ["share"], derive={"total": {"sum": ["a", "b", "c"]}, "share": {"ratio": ["a", "total"]}})


def test_equal_durations_are_tied():
    entry = np.arange(200, 900)
    for tenths in range(1, 40):
        rows = read(pd.DataFrame({"entry": entry / 10, "exit": (entry + tenths) / 10}), ["weeks"], derive={
            "years": {"difference": ["exit", "entry"]},
            "weeks": {"scale": "years", "multiply": 365.25, "divide": 7}})
        assert len(set(rows["weeks"])) == 1


def test_histograms_and_predictions_see_the_exact_value():
    before = np.arange(40, 140)
    table = pd.DataFrame({"before": before / 10, "after": (before + 7) / 10})
    derive = {"change": {"difference": ["after", "before"]}}
    change, = statistics_of({"a": table}, {"change": (0, 1.4, 2)}, limits=NO_LIMITS, derive=derive)["columns"]
    assert change["counts"] == [0, 100]
    model = FittedModel.of(Analysis.of({
        "kind": "glm", "family": "gaussian", "outcome": "cost", "terms": ["band"],
        "derive": derive | {"band": {"cut": "change", "at": 0.7}}, "where": {"change": {"max": 0.7}}}),
        {"params": [1., 1]})
    assert model.predict(table).values.tolist() == [2] * 100
