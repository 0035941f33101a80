# SPDX-License-Identifier: Apache-2.0
"""A site converts its units, codes and dates in site.yaml."""

import decimal

import pytest
from stated_tables import days, described, numbers, values

from anabranch._commands.site_check import check
from anabranch._site.policy.site_config import SiteConfig
from anabranch._tables import tables
from anabranch._tables.tables import TableError
from anabranch.errors import AnabranchError


@pytest.fixture(params=[1, 100_000], ids=["by-row", "whole"])
def column(request, tmp_path, monkeypatch):
    monkeypatch.setattr(tables, "CHUNK_CELLS", request.param)

    def read(how, cells, keys, *arguments, table="", **options):
        (file := tmp_path / "rows.csv").write_text("id;x\n" + "".join(f"a;{each}\n" for each in cells),
                                                   "utf-8")
        with described(file, f"{table}columns: {{x: {{{keys}}}}}"):
            return how(file, "x", *arguments, **options)

    return read


@pytest.mark.parametrize(("cells", "keys", "expected"), [
    (["98,6", "32", "", "-40"], "multiply: 5/9, add: -160/9", [37, 0, None, -40]),
    (["35", "-99"], "multiply: 0.1, missing: -99", [3.5, None]),
    (["< 5", "7,5", "<0,5"], "values: {< 5: 2.5, '<0,5': 0.25}", [2.5, 7.5, 0.25]),
    (["<5", "1.200", "7,5"], "values: {<5: 2.125}, decimal: comma, multiply: 2", [4.25, 2400, 15]),
    (["<0.5", "1.5"], "values: {<0.5: 0}", [0, 1.5]),
    (["1", "2", "2,0", "3"], "values: {1: 2, 2: 1}", [2, 1, 1, 3]),
    (["Ja", "nein ", "NA", "no"], "values: {ja: 1, nein: 0, no: 0}", [1, 0, None, 0])])
def test_numbers_are_converted(column, cells, keys, expected):
    assert column(numbers, cells, keys) == expected


def test_a_converted_value_meets_the_bound_that_it_equals(column):
    expected = [decimal.Decimal(each) / 10 for each in range(1, 100)]
    cells = [each * decimal.Decimal("88.4") for each in expected]
    assert column(numbers, cells, "multiply: 1/88.4") == list(map(float, expected))
    assert column(numbers, cells, "multiply: 1/88.4", where={"x": {"min": 1.2, "max": 1.2}}) == [1.2]


def test_codes_are_mapped_once_before_the_criteria(column):
    cells, keys = ["w", "m", "M", "01", "1", "d", ""], "values: {w: F, m: M, M: F, 1: M}"
    assert column(values, cells, keys, "F", "M") == ["F", "M", "F", "(other)", "M", "(other)", None]
    assert column(values, cells, keys, "F", "M", where={"x": {"in": ["M"]}}) == ["M", "M"]


@pytest.mark.parametrize(("cells", "cause"), [
    (["1", "<5"], "`values`.*line 3"), (["1.200", "950"], "thousands separators")])
def test_a_conversion_keeps_the_checks_of_numbers(column, cells, cause):
    with pytest.raises(TableError, match=cause):
        column(numbers, cells, "multiply: 2")


@pytest.mark.parametrize(("cell", "style"), [
    ("1/20/24", "'%m/%d/%y'"), ("01.20.2024", "'%m.%d.%y'"), ("20-JAN-24", "'%d-%b-%y'"),
    ("20240120143000", "'%Y%m%d%H%M%S'"), ("Jan 20, 2024", "'%b %d, %Y'"), ("45311,99", "excel"),
    ("23395", "SAS"), ("2021380200", "seconds since 1960-01-01"), ("20/01/2024", "day-first"),
    ("1705705200, time_zone: Europe/Berlin", "seconds since 1970-01-01T00:00Z")])
def test_dates_have_a_pattern_or_an_origin(column, cell, style):
    cell, _, zone = cell.partition(", time_zone")
    found = column(days, [cell, "", "2024-02-01"], f"dates: {style}{zone and ', time_zone' + zone}",
                   table="dates: month-first, ")
    assert found == ["2024-01-20", None, "2024-02-01"]


def test_a_short_year_is_not_in_the_future(column):
    assert column(days, ["01.03.68", "01.03.05"], "dates: '%d.%m.%y'") == ["1968-03-01", "2005-03-01"]


@pytest.mark.parametrize(("cell", "style"), [
    ("2024012014", "'%Y%m%d%H%M%S'"), ("50120", "'%y%m%d'"), ("0", "excel"), ("1e99", "sas")])
def test_a_cell_that_does_not_fit_the_style_is_no_date(column, cell, style):
    with pytest.raises(TableError, match="is not a date"):
        column(days, [cell], f"dates: {style}")


@pytest.mark.parametrize(("keys", "cause"), [
    ("multiply: 0", "other than 0"), ("multiply: '0,1'", "such as 0.1"), ("add: 1/0", "a number"),
    ("multiply: true", "a number"), ("values: [a, b]", "must map"), ("values: {<0,5: 1}", "Quote a value"),
    ("values: {a: b}, add: 1", "map to numbers"), ("dates: '%d.%m'", "day, month and year"),
    ("dates: dd.mm.yy", "a pattern"), ("dates: days since Monday", "an origin"), ("times: 2", "multiply")])
def test_a_wrong_key_is_explained(column, keys, cause):
    with pytest.raises(AnabranchError, match=cause):
        column(numbers, ["1"], keys)


def test_site_check_shows_the_converted_columns(tmp_path, capsys):
    (file := tmp_path / "rows.csv").write_text("x,day,sex\n35,45311,w\n41,45312,m\n")
    described(file, "columns: {x: {multiply: 0.1, unit: g/dl}, day: {dates: excel}, sex: {values: {w: F}}}")
    check(SiteConfig.read(tmp_path / "site.yaml"))
    assert {"x numbers in g/dl 0 3.5 to 4.1", "day dates 0 2024-01-20 to 2024-01-21",
            "sex categories 0 F: 1, m: 1"} <= {" ".join(each.split())
                                               for each in capsys.readouterr().out.split("\n")}
