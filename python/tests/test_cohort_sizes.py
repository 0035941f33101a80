# SPDX-License-Identifier: Apache-2.0
"""The memory that `where` and `derive` take, and the work before an oversized question is refused."""

import contextlib
import gc
import itertools
import sys
import tracemalloc

import numpy as np
import pytest
from analysis_sites import pd

from anabranch import AnabranchError
from anabranch._questions.analyses import kinds
from anabranch._questions.analyses.definition import VERSION, Analysis
from anabranch._questions.analyses.given import read_analysis
from anabranch._questions.analyses.prediction import FittedModel
from anabranch._questions.analyses.rows import FIXED_BYTES, read_rows
from anabranch._questions.disclosure import row_sets
from anabranch._questions.disclosure.limits import Limits
from anabranch._questions.statistics import Statistics
from anabranch._questions.totals.prepared_query import query_of
from anabranch._site.policy.site_rules import ANALYSIS, Use
from anabranch._tables.preparation import Preparation

DERIVE = {"log_dose": {"log": "dose"}, "band": {"cut": "age", "at": [50]},
          "weeks": {"scale": "days", "divide": 7}}
WHERE = {"weeks": {"max": 1}}
GLM = {"kind": "glm", "family": "binomial", "outcome": "died", "terms": ["log_dose", "band"]}
ANALYSES = [
    GLM, {"kind": "cox", "time": "weeks", "event": "died", "terms": ["log_dose", "band"]},
    {"kind": "kaplan-meier", "time": "weeks", "event": "died", "group": "band", "times": [0.5, 1]},
    {"kind": "boosting", "objective": "binary:logistic", "outcome": "died", "terms": ["log_dose", "band"]},
    {"kind": "table1", "columns": ["log_dose"], "group": "band"}, {"kind": "app", "columns": ["log_dose"]}]


def long_table(rows):
    """`WHERE` selects 7 in 1,000 of its rows."""
    index = np.arange(rows)
    return pd.DataFrame({"dose": 1 + index % 97 / 10, "age": 20 + index % 61, "days": 1 + index % 1_000,
                         "died": index % 2})


def peak(call, *arguments):
    """Without the cycle collector, which may not run for a long time."""
    gc.disable()
    tracemalloc.start()
    try:
        call(*arguments)
        return tracemalloc.get_traced_memory()[1]
    finally:
        tracemalloc.stop()
        gc.enable()


def readers(derive, where, analyses):
    """Yields functions that read a table, each with the memory that a site accounts for."""
    for given in analyses:
        analysis = Analysis.of(given | {"derive": derive, "where": where})
        yield (lambda table, analysis=analysis: kinds.rows_of(table, analysis)), kinds.memory_of(analysis)
    model = FittedModel.of(Analysis.of(GLM | {"derive": derive, "where": where}), {"params": [0., 1, 1]})
    yield model.rows, None
    yield lambda table: Statistics(table, query_of("train", "log_dose", None, derive, where), Limits()), None
    yield lambda table: row_sets.Conditions(table).load(row_sets.conditions_of(Preparation.of(derive,
                                                                                              where))), None


@pytest.mark.slow
@pytest.mark.parametrize("suffix", ["frame", pytest.param("csv", marks=pytest.mark.full)])
def test_memory_follows_the_selected_rows_and_not_the_table(tmp_path, suffix):
    tables = [long_table(rows) for rows in (200_000, 700_000)]
    if suffix == "csv":
        for index, table in enumerate(tables):
            tables[index] = tmp_path / f"{index}.csv"
            table.to_csv(tables[index], index=False)
    for read, memory in readers(DERIVE, WHERE, ANALYSES):
        short, long = (peak(read, table) for table in tables)
        # The table is longer by 500,000 rows, of which 3,500 are selected. One number for each is 4 MB.
        assert long - short < 500_000 + 3_500 * (memory.per_row if memory else 200)
        assert long < FIXED_BYTES / 2


@pytest.mark.full
def test_many_derived_columns_fit_the_fixed_part_of_the_estimate():
    steps = {f"step{each}": {"scale": "days", "subtract": each} for each in range(150)}
    derive = DERIVE | steps | {"total": {"sum": list(steps)}}
    table = long_table(20_000)
    for read, _ in readers(derive, {"total": {"max": 0}}, [GLM]):
        assert peak(read, table) < FIXED_BYTES / 2


@pytest.mark.slow
def test_a_wide_table_keeps_nothing_for_each_chunk():
    names = [f"c{each}" for each in range(100)]
    analysis = Analysis.of({"kind": "app", "columns": names, "where": {"c0": {"max": 0}}})
    peaks = []
    for chunks in 4, 24:  # of 1,000 rows, of which one is selected
        table = pd.DataFrame(dict.fromkeys(names, np.arange(1_000. * chunks) % 1_000))
        peaks.append(peak(read_rows, table, analysis, names, names, kinds.memory_of(analysis)))
    assert peaks[1] - peaks[0] < 20 * kinds.memory_of(analysis).per_row + 50_000


@contextlib.contextmanager
def at_most_calls(most):
    """Counts calls of functions, and the items that each `count` of a list or tuple compares."""
    calls = 0

    def note(frame, event, called):
        nonlocal calls
        is_count = event == "c_call" and called.__qualname__ in ("list.count", "tuple.count")
        calls += len(called.__self__) if is_count else event in ("call", "c_call")
        assert calls < most

    sys.setprofile(note)
    try:
        yield
    finally:
        sys.setprofile(None)


def sums_of(count):
    return {f"s{index}": {"sum": [f"c{index}_{each}" for each in range(600)]} for index in range(count)}


def test_the_columns_behind_derived_ones_count_toward_the_limit():
    for count in 2, 20:
        derive = sums_of(count)
        with at_most_calls(600 * count * 40), pytest.raises(AnabranchError, match="at most 1,000 columns"):
            Analysis.of(GLM | {"terms": list(derive), "derive": derive})
        with at_most_calls(600 * count * 40), pytest.raises(AnabranchError, match="at most 1,000 columns"):
            query_of("train", list(derive), None, derive, None)
    assert len(Analysis.of(GLM | {"terms": ["s0"], "derive": derive}).sources) == 601


def test_a_stored_analysis_beyond_the_limit_opens_in_linear_time():
    derive = sums_of(10)
    with at_most_calls(6_000 * 100):
        stored = Analysis.read(GLM | {"terms": list(derive), "derive": derive, "version": 4})
        assert kinds.memory_of(stored).per_row > 6_000 * 16


LETTERS = dict.fromkeys("abcdefg", ("x", "y"))


@pytest.mark.parametrize(("keys", "message"), [
    ({"terms": [":".join(f"c{each}" for each in range(60_000))]}, "at most 30 columns"),
    ({"terms": [":".join(["age"] * 60_000)]}, "at most 30 columns"),
    ({"terms": [":".join([*LETTERS, f"c{each}"]) for each in range(900)], "categories": LETTERS},
     "at most 200 coefficients"),
    ({"categories": {"band": range(10**6)}}, "2 to 1,000 different values"),
    ({"categories": dict(zip(map(str, range(5_000)), itertools.repeat(range(1_000))))}, "1,000 columns")])
def test_an_oversized_analysis_is_refused_early(keys, message):
    with at_most_calls(500_000), pytest.raises(AnabranchError, match=message):
        read_analysis(GLM | keys, False)


def test_a_site_parses_each_input_once():
    for count in 1, 2:  # the second is beyond the limit
        given = GLM | {"terms": list(sums_of(count)), "derive": sums_of(count), "version": VERSION}
        with contextlib.suppress(AnabranchError):
            Use.of(ANALYSIS, given, False)
        outcome = pytest.raises(AnabranchError, match="1,000") if count > 1 else contextlib.nullcontext()
        with outcome, at_most_calls(100):
            assert len(Use.of(ANALYSIS, dict(given), False).columns) == 601
