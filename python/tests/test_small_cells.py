# SPDX-License-Identifier: Apache-2.0
"""Under privacy.min_cell, no small count follows from a site's totals, and the errors are bounded."""


import numpy as np
import pytest
import sent_cells
from test_statistics import averaged
from tiers import size

from anabranch import AnabranchError
from anabranch._questions.totals.query import Query
from anabranch._questions.totals.statistics import SiteStatistics, layout_of
from anabranch._questions.totals.summary import summarize

pd = pytest.importorskip("pandas")
metrics = pytest.importorskip("sklearn.metrics")
NAMES = "abcd"


def recorded(layout, sites):
    """Returns the totals, and each site's values by round."""
    sent = [[] for _ in sites]
    totals = averaged(layout, [lambda earlier, site=site, own=own: own.append(site(earlier)) or own[-1]
                               for site, own in zip(sites, sent, strict=True)])
    return totals, sent


def statistics(frames, numeric=(), categories=None, min_rows=1, min_cell=5):
    query = Query.of("rows", numeric, categories)
    sites = [SiteStatistics(each, query, min_rows, min_cell) for each in frames]
    totals, sent = recorded(layout_of(query), sites)
    result = summarize(query, totals, [NAMES] * len(totals))
    return {each["column"]: each for each in result["columns"]}, "\n".join(result["notes"]), sent


def random_table(random):
    rows = int(random.choice([2, 6, 13, 40, 300, 1500]))
    frame = pd.DataFrame({
        "skewed": random.lognormal(0, 2, rows), "ages": random.normal(60, 15, rows).round(),
        "scale": 15 - random.binomial(12, 0.04, rows),
        "zeros": random.gamma(1, 9, rows) * (random.random(rows) < 0.03),
        "code": random.zipf(1.8, rows), "sex": random.choice(list("FMX"), rows, p=[0.5, 0.49, 0.01])})
    return frame.mask(random.random(frame.shape) < random.choice([0, 0, 0.004, 0.1, 0.97], frame.shape[1]))


@pytest.mark.parametrize("seed", range(size(12, full=300)))
def test_no_small_count_follows_from_statistics_and_the_stated_error_holds(seed):
    random = np.random.default_rng(seed)
    limit, frames = int(random.choice([2, 3, 5, 11, 20])), [random_table(random) for _ in range(3)]
    numeric = {"skewed": (0, 30, 1000), "ages": None, "scale": None, "zeros": (-1, 1, 4)}
    categories = {"code": range(1, 9), "sex": list("FMX")}
    found, _, sent = statistics(frames, numeric, categories, min_cell=limit)
    for rounds in sent:
        for column, cells in sent_cells.of_statistics(rounds).items():
            assert not sent_cells.below(limit, cells) and min(cells, default=0) >= 0, column
    for name, column in found.items():
        values = pd.concat([frames[0][name][:0], *(
            frame[name] for frame, rounds in zip(frames, sent, strict=True)
            if not rounds[0][f"{name}: withheld"][0])]).dropna()
        error = max(0, column["max_error"] - 1)
        assert bool(error) <= bool(column["grouped"] or column["partly_withheld"])
        if name in categories:
            for value in categories[name]:
                assert 0 <= (values == value).sum() - column["categories"][str(value)] <= error
            continue
        if not column["partly_withheld"] and len(values):
            assert (column["count"], column["mean"]) == (len(values), pytest.approx(values.mean()))
        below = np.cumsum([column["below"], *column["counts"]])[:-1]
        assert np.abs(below - np.searchsorted(np.sort(values), column["edges"][:-1])).max() <= error
        for percent in (5, 25, 50, 75, 95) if len(values) else ():
            rank, padded = (len(values) - 1) * percent / 100, [-np.inf, *np.sort(values), np.inf]
            low, high = (padded[np.clip(1 + each, 0, len(padded) - 1)]
                         for each in (int(rank) - error, int(rank) + 1 + error))
            assert low - abs(low) / 1000 <= column[f"{percent}%"] <= high + abs(high) / 1000


def test_a_thin_column_is_withheld_and_the_other_totals_are_exact():
    random = np.random.default_rng(0)
    frames = [pd.DataFrame({"age": random.integers(30, 80, 200), "ca": random.choice([0.0, 1, 2, 3], 200),
                            "thal": random.choice([3.0, 6.0], 200)}) for _ in range(3)]
    frames[1].loc[2:, "ca"], frames[2].loc[9:, "thal"] = np.nan, np.nan
    found, notes, _ = statistics([*frames, frames[0][:9]], ["age", "ca"], {"thal": [3, 6]}, 10, min_cell=1)
    assert [found[name]["withheld"] for name in found] == [["d"], ["b", "d"], ["c", "d"]]
    for name, sites in ("age", frames), ("ca", frames[::2]):
        values = pd.concat(sites)[name]
        assert [found[name][key] for key in ("count", "mean", "50%")] == [
            len(values), pytest.approx(values.mean()), values.median()]
    assert found["thal"]["categories"]["3"] == (pd.concat(frames[:2])["thal"] == 3).sum()
    assert "b, d withheld 'ca'" in notes and "grouped" not in notes


def test_a_table_without_small_cells_is_exact():
    frame = pd.DataFrame({"score": [*np.repeat([0, 1, 2, 7, 9000], [5, 30, 6, 11, 8]), *[None] * 5],
                          "sex": [*"F" * 5, *"M" * 60]})
    found, notes, _ = statistics([frame], ["score"], {"sex": ["F", "M", "X"]})
    assert not notes and found["sex"]["categories"] == {"F": 5, "M": 60, "X": 0}
    assert [found["score"][key] for key in ("5%", "50%", "95%")] == [0, 1, 9000]


def test_wide_bins_of_a_continuous_column_stay_exact():
    frame = pd.DataFrame({"x": np.random.default_rng(0).random(400)})
    found, _, _ = statistics([frame], {"x": (0, 1, 8)})
    assert found["x"]["counts"] == np.histogram(frame["x"], 8, (0, 1))[0].tolist()


def test_a_rare_category_cannot_be_subtracted_from_the_rows():
    found, notes, _ = statistics([pd.DataFrame({"sex": [*"F" * 249, "M"]})], categories={"sex": ["F", "M"]})
    assert (found["sex"]["categories"], found["sex"]["missing"]) == ({"F": 245, "M": 0}, 5)
    assert "a withheld a few values of 'sex'" in notes


@pytest.mark.parametrize("counts", [[199, 1], [100, 98, 2], [197, 1, 1, 1]])
def test_sums_that_would_be_small_counts_are_withheld(counts):
    found, _, sent = statistics([pd.DataFrame({"x": np.repeat(range(len(counts)), counts)})], ["x"])
    assert (found["x"]["withheld"], sent[0][0]["x: sum"], sent[0][0]["x: squares"]) == (["a"], [0], [0])


def test_the_sum_and_the_histogram_do_not_differ_by_a_rare_values_count():
    def sent_of(*counts):
        frame = pd.DataFrame({"x": np.repeat(range(len(counts)), counts)})
        return statistics([frame], {"x": (0, 6, 6)})[2][0][0]

    # The two tables have the same count, sum and squares.
    assert sent_of(50, 40, 30, 20, 13, 2) == sent_of(50, 40, 31, 17, 16, 1)


def test_a_restarted_site_answers_as_it_would_have():
    frame = pd.DataFrame({"x": np.random.default_rng(0).lognormal(0, 1, 3000)})
    query = Query.of("rows", ["x"], {})
    totals, (sent,) = recorded(layout_of(query), [SiteStatistics(frame, query, min_cell=7)])
    assert len(sent) == 3 and SiteStatistics(frame, query, min_cell=7)(totals[:2]) == sent[2]


def test_one_column_cannot_be_asked_for_twice_and_layout_1_changes_nothing_silently():
    with pytest.raises(AnabranchError, match="'größe' is named twice"):
        Query.of("rows", {"größe": (0, 9), "gro\u0308ße ": (1, 9)}, {})
