# SPDX-License-Identifier: Apache-2.0
"""A float32 or float16 is on the same side of a histogram's edge or a grid's time as its text."""

import numpy as np
import pytest
from analysis_sites import fitted, pd
from test_statistics import frame_of

from anabranch._questions.disclosure.limits import NO_LIMITS, Limits

lifelines = pytest.importorskip("lifelines")
FORMS = ["float32", "float16", "Float32", "parquet"]
SURVIVAL = {"time": "years", "event": "died"}


def stored(rows, names, form, folder):
    """Three unequal sites, which hold these columns in a narrow type."""
    rows = rows.astype(dict.fromkeys(names, form.replace("parquet", "float32")))
    sites = {"a": rows[:len(rows) // 8], "b": rows[len(rows) // 8:len(rows) // 2], "c": rows[len(rows) // 2:]}
    if form != "parquet":
        return sites
    for name, own in sites.items():
        own.to_parquet(folder / name)
    return {name: folder / name for name in sites}


def statistics(sites, histogram, limits=NO_LIMITS):
    return frame_of(sites.values(), {"x": histogram}, limits=limits).loc["x"]


def followed_up():
    random = np.random.default_rng(4)
    arm, entered = random.integers(0, 2, 2400), random.integers(0, 8, 2400)
    tenths = np.minimum(entered + np.ceil(random.exponential(12 * 1.8**arm)), 53)
    return pd.DataFrame({"arm": arm, "entered": entered / 10, "years": tenths / 10,
                         "died": (random.random(2400) < 0.7) * 1})


@pytest.mark.parametrize("histogram", [(0.7, 2.3, 16), (np.float32(0.7), np.float32(2.3), 16), None])
@pytest.mark.parametrize("form", FORMS)
def test_a_histogram_counts_the_values_as_they_were_written(tmp_path, form, histogram):
    rows = pd.DataFrame({"x": np.random.default_rng(1).lognormal(0.2, 0.5, 4000).round(1)})
    found = statistics(stored(rows, ["x"], form, tmp_path), histogram)
    assert not histogram or list(found["edges"]) == [tenths / 10 for tenths in range(7, 24)]
    assert list(found["counts"]) == np.histogram(rows.x, found["edges"])[0].tolist()
    assert (found["below"], found["above"]) == (sum(rows.x < found["edges"][0]),
                                                sum(rows.x > found["edges"][-1]))
    assert [found[key] for key in ("25%", "50%", "75%")] == rows.x.quantile([0.25, 0.5, 0.75]).tolist()


@pytest.mark.parametrize("limits", [NO_LIMITS, Limits(10)])
def test_so_does_that_of_a_column_with_thousands_of_values(limits):
    rows = pd.DataFrame({"x": np.random.default_rng(2).normal(0, 9, 60_000).round(2)})
    found, exact = (statistics(stored(rows, ["x"], form, None), (-20, 20, 400), limits)
                    for form in ("float32", "float64"))
    assert list(found["counts"]) == list(exact["counts"]) and found["50%"] == exact["50%"]
    assert found["mean"] == pytest.approx(rows.x.astype("float32").astype(float).mean(), rel=1e-12)


@pytest.mark.parametrize("histogram", [(-1e6, 1e6, 2), (0, 1e-9, 1)])
def test_edges_can_lie_outside_the_range_of_the_type(histogram):
    rows = pd.DataFrame({"x": np.tile(np.float16([-65504, -1, 0, 1, 65504, *range(2, 2000)]), 8)})
    found = statistics(stored(rows, ["x"], "float16", None), histogram)
    assert list(found["counts"]) == np.histogram(rows.x.astype(float), found["edges"])[0].tolist()


@pytest.mark.parametrize("times", [{"every": 0.1, "until": 5.3}, np.float32(np.arange(54) / 10)])
@pytest.mark.parametrize("form", FORMS)
def test_a_time_on_the_grid_is_not_rounded_up_to_the_next(tmp_path, form, times):
    rows = followed_up()
    found = fitted(stored(rows, ["years"], form, tmp_path),
                   {"kind": "kaplan-meier", **SURVIVAL, "times": times}, NO_LIMITS)
    exact = lifelines.KaplanMeierFitter().fit(rows.years, rows.died)
    table = found.table
    np.testing.assert_allclose(table["survival"], exact.survival_function_at_times(table["time"]), atol=1e-12)
    assert table["events"].sum() == rows.died.sum() and not found.notes


def test_a_shared_baseline_keeps_the_times():
    given = {"kind": "cox", **SURVIVAL, "terms": ["arm"], "baseline": "shared",
             "times": {"every": 0.1, "until": 5.3}}
    found, exact = (fitted(stored(followed_up(), names, "float32", None), given) for names in (["years"], []))
    assert found.params["arm"] == exact.params["arm"] and found.times == exact.times


@pytest.mark.parametrize("narrow", [["entered"], ["years"], ["entered", "years"]])
def test_a_row_is_not_at_risk_at_the_time_of_its_entry(narrow):
    rows, given = followed_up(), {"kind": "cox", **SURVIVAL, "terms": ["arm"], "entry": "entered"}
    found, exact = (fitted(stored(rows, names, "float32", None), given) for names in (narrow, []))
    assert found.params["arm"] == exact.params["arm"]
