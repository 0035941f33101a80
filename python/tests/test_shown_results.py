# SPDX-License-Identifier: Apache-2.0
"""What results, tables and reports leave out or round, and how they say so."""

import csv
import io
import json
import pathlib
import re
import shutil

import numpy as np
import pytest
from analysis_sites import pd, statistics_of

import anabranch
from anabranch._base.tabulation import table_cell, write_csv
from anabranch._commands.totals_options import print_statistics
from anabranch._questions.disclosure.limits import NO_LIMITS
from anabranch._questions.totals.summary import as_frame
from anabranch._researcher import report
from anabranch._researcher.results import result_of

FIXTURE = pathlib.Path(__file__).parent / "fixtures/totals-2"


@pytest.fixture
def state(tmp_path):
    return shutil.copytree(FIXTURE, tmp_path / "state", ignore=shutil.ignore_patterns("result.json"))


def summarized(values, numeric=(), categories=None):
    sites = {str(len(part)): pd.DataFrame({"x": part}) for part in np.split(values, [5, 60])}
    return statistics_of(sites, numeric, categories, NO_LIMITS)


def test_suppressed_numbers_and_merged_categories_are_named(capsys):
    rows = pd.DataFrame({"age": np.arange(60.0), "empty": np.nan, "ward": [*"AAB" * 19, "A", "C", "Z"]})
    rows["local"] = rows.age[:9]
    rows["unit"] = rows.ward[:9]
    result = statistics_of({"a": rows[:9], "b": rows[9:30], "c": rows[30:]}, ["age", "empty", "local"],
                           {"ward": list("ABC"), "unit": list("AB")}, differs_by_site=["age"])

    print_statistics(result, "table")
    lines = {line.split()[0]: line for line in capsys.readouterr().out.splitlines()}
    assert [lines[name].count("suppressed") for name in rows] == [2, 0, 0, 9, 3]
    assert lines["ward"].endswith("A: 39, B or C or (other): 21")
    print_statistics(result, "csv")
    found = pd.read_csv(io.StringIO(capsys.readouterr().out), index_col="column")
    assert (found["suppressed"]["age"], found["5%"].dtype, found["mean"]["age"]) == ("5% 95%", float, 29.5)
    assert as_frame(result)["merged"]["ward"] == {"categories": ["B", "C"], "other": True, "count": 21}
    assert [note.split(", because")[0] for note in result["notes"]] == [
        "the numbers of 'local', 'unit' are suppressed", "some quantiles of 'age' are suppressed",
        "there is no histogram of 'age'", "categories of 'ward' are merged"]


def test_unlisted_categories_are_merged_with_a_note():
    result = summarized(np.array([*"A" * 1990, *"BBBCCCC", "a", "A+", "0"]), categories={"x": ["A", "B"]})
    assert (result["columns"][0]["categories"], result["columns"][0]["other"]) == ({"A": 1990, "B": 3}, 7)
    assert result["notes"] == ["7 values of 'x' are in none of its categories"]


@pytest.mark.parametrize("scale", [1e-60, 1e-45, 1e-30, 1, 1e27])
def test_moments_of_a_mostly_zero_column_are_rounded_by_less_than_1e_48(scale):
    random = np.random.default_rng(0)
    values = random.lognormal(0, 2, 3000) * (random.random(3000) < 0.01) * scale
    column, = summarized(values, ["x"])["columns"]
    assert [column["mean"], column["std"]] == pytest.approx(
        [values.mean(), values.std(ddof=1)], rel=1e-12, abs=1e-48)
    assert column["below"] + sum(column["counts"]) + column["above"] == len(values)


@pytest.mark.parametrize(("run", "rounds", "note"), [
    (3, {2, 3}, "submit it again with --sites east,north,south"),
    (3, {1, 2, 3}, "run 3 lacks the data of west"), (1, {2}, "run 1 lacks the data of west")])
def test_a_site_that_drops_out_of_the_totals_is_named(state, run, rounds, note):
    file = state / f"run-store/{run}/reports.jsonl"
    reports = [json.loads(line) for line in file.read_text("utf-8").splitlines()]
    for each in (each for each in reports if each["round"] in rounds):
        each["contributions"] = [own for own in each["contributions"] if own["clientId"] != "west"]
    file.write_text("".join(json.dumps(each) + "\n" for each in reports), "utf-8")
    found = anabranch.Runs(state).show(run)
    result = result_of(found, found.task)
    assert any(each.endswith(note) for each in result["notes"])
    if run == 3:
        varying = [each for each in result["columns"] if each.get("variance")]
        assert varying and all((each["50%"] is None) == (1 not in rounds) for each in varying)


def test_tables_keep_four_digits_and_csv_keeps_all():
    random = np.random.default_rng(0)
    values = (random.normal(size=2000) * 10.0 ** random.integers(-40, 40, 2000)).tolist()
    assert [float(table_cell(each)) for each in values] == pytest.approx(values, rel=5e-4, abs=0)
    assert table_cell(2**63 + 1) == "9223372036854775809"
    write_csv([values], stream := io.StringIO())
    assert list(map(float, next(csv.reader([stream.getvalue()])))) == values


def test_the_report_of_statistics_has_the_medians_and_the_notes(state, tmp_path):
    runs = anabranch.Runs(state)
    result = result_of(runs.show(3), "statistics")
    runs.export(3, tmp_path / "out")
    page = (tmp_path / "out" / report.FILE).read_text("utf-8")
    age, = (each for each in result["columns"] if each["column"] == "age")
    assert f"<td>{table_cell(age['std'])}</td><td>{table_cell(age['50%'])}</td>" in page
    assert "west withheld &#x27;troponin&#x27;" in page


def test_the_report_counts_the_rows_that_it_leaves_out():
    table = report._table([["n"], *([each] for each in range(45))])
    assert (table.count("<td>"), "15 more rows" in table) == (30, True)


def test_a_thinned_curve_keeps_its_ends_and_labels_its_extremes():
    points = [(number, 7.5 if number == 2 else 1 / number) for number in range(1, 2001)]
    figure = report._curve("loss", points)
    places = [float(each.split(",")[0]) for each in re.search('points="(.*?)"', figure)[1].split()]
    assert (places[0], places[-1]) == (report.LEFT, report.WIDTH - 4) and np.diff(places).max() < 1
    assert re.findall('"end">(.*?)<', figure) == ["7.5", "0.0005", "rounds 1 to 2000"]
