# SPDX-License-Identifier: Apache-2.0
"""The quantiles of a statistics run, against pandas on the pooled rows."""

import numpy as np
import pytest
from test_statistics import frame_of

from anabranch._questions.disclosure.limits import NO_LIMITS, Limits
from anabranch._questions.disclosure.order_statistics import shortest

pd = pytest.importorskip("pandas")
SHARES = {f"{percent}%": percent / 100 for percent in (5, 25, 50, 75, 95)}
SIZES = 7, 450, 6001


def with_outliers(values, *outliers):
    values[-len(outliers):] = outliers
    return values


WHOLE = {
    "ages": lambda r, n: r.integers(18, 95, n),
    "coma scale": lambda r, n: 15 - r.binomial(12, 0.03, n),
    "mostly zero": lambda r, n: r.poisson(0.2, n) * r.integers(1, 200, n),
    "both signs": lambda r, n: r.integers(-499, 500, n),
    "with a missing code": lambda r, n: with_outliers(r.integers(0, 120, n), 999_999_999, -9999),
    "far apart": lambda r, n: r.choice(r.integers(0, 10**12, 1000), n),
    "dates beside a zero": lambda r, n: with_outliers(20240100 + r.integers(0, 999, n), 0),
    "dense and huge": lambda r, n: with_outliers(2**53 - 1 - r.integers(0, 998, n), 1, -2**52),
    "beyond 2^53": lambda r, n: 2.0**90 + 2.0**38 * r.integers(0, 1000, n),
    "powers of two": lambda r, n: 2 ** r.integers(0, 50, n) - r.integers(0, 2, n),
}
REAL = {
    "log-normal": lambda r, n: with_outliers(r.lognormal(0.6, 1, n), 20_000),
    "zero-inflated": lambda r, n: r.lognormal(2, 2, n) * (r.random(n) < 0.4),
    "bounded": lambda r, n: np.minimum(100, 100 * r.beta(9, 0.4, n) + 0.5),
    "around zero": lambda r, n: r.standard_cauchy(n),
    "negative": lambda r, n: -r.gamma(0.1, 1e6, n),
    "p-values": lambda r, n: 10.0 ** -r.uniform(0, 300, n),
    "many whole numbers": lambda r, n: with_outliers(r.lognormal(9, 1.5, n).round(), 1e30),
    "below the precision of the moments": lambda r, n: r.lognormal(0, 1, n) * 1e-70,
    "narrow with an outlier": lambda r, n: with_outliers(r.normal(37, 0.4, n), 1e9),
}


def summarized(values, histogram=None, limits=NO_LIMITS):
    return frame_of([pd.DataFrame({"x": part}) for part in np.split(values, np.cumsum(SIZES)[:-1])],
                    {"x": histogram}, limits=limits, differs_by_site=["x"]).loc["x"]


@pytest.mark.parametrize("order", [np.asarray, np.sort], ids=["mixed", "sorted by site"])
@pytest.mark.parametrize("name", WHOLE)
def test_quantiles_of_whole_numbers_are_exact(name, order):
    values = order(WHOLE[name](np.random.default_rng(len(name)), sum(SIZES)))
    found = summarized(values)
    expected = pd.Series(values, dtype=float).quantile([*SHARES.values()]).tolist()
    assert [found[key] for key in SHARES] == expected


@pytest.mark.parametrize(("histogram", "limits"), [(None, NO_LIMITS), ((0, 1, 2), Limits())])
@pytest.mark.parametrize("name", REAL)
def test_other_quantiles_have_eight_digits(name, histogram, limits):
    values = REAL[name](np.random.default_rng(len(name)), sum(SIZES))
    found = summarized(values, histogram, limits)
    expected = pd.Series(values).quantile([*SHARES.values()]).tolist()
    assert [found[key] for key in SHARES] == pytest.approx(expected, rel=1e-8, abs=0)


def test_rounded_laboratory_values_come_out_as_they_were_written():
    values = with_outliers(np.random.default_rng(3).lognormal(0.6, 1, sum(SIZES)).round(1), 20_000)
    assert summarized(values)["50%"] == np.median(values) == 1.8


@pytest.mark.parametrize("kind", ["float16", "float32"])
@pytest.mark.parametrize("values", [[0.1] * 8, [0.1] * 4 + [0.3] * 4, [37.1, *[37.3] * 7], [0.7]])
def test_narrow_floats_at_the_bounds_from_the_moments_come_out_as_they_were_written(values, kind):
    found = frame_of([pd.DataFrame({"x": np.array(values, kind)})], ["x"]).loc["x"]
    assert [found[key] for key in SHARES] == pd.Series(values).quantile([*SHARES.values()]).tolist()


def test_the_shortest_number_of_an_interval_has_the_fewest_digits():
    random = np.random.default_rng(0)
    for _ in range(3000):
        near = round(random.normal(), random.integers(9)) * 10.0 ** random.integers(-9, 9)
        low, high = near + np.array([-1, 1]) * random.random(2) * 10.0 ** random.integers(-20, 9)
        rounded = (float(f"{(low + high) / 2:.{digits}g}") for digits in range(1, 17))
        assert shortest(low, high) == next((each for each in rounded if low <= each < high), low)
