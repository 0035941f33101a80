# SPDX-License-Identifier: Apache-2.0
"""Workbooks, files of statistics packages and compressed files keep their meaning."""

import bz2
import datetime
import functools
import gzip
import lzma
import sys
import zipfile
from compression import zstd

import numpy as np
import pytest
from stated_tables import days, described, numbers, values

from anabranch import AnabranchError, read_table
from anabranch._base.optional import MissingPackages
from anabranch._questions.analyses import kinds
from anabranch._questions.analyses.definition import Analysis
from anabranch._site.policy.site_config import SiteConfig
from anabranch._tables import labeled_table, tables
from anabranch._tables.table_format import declared
from anabranch._tables.tables import TableError

pd, openpyxl, pyreadstat = map(pytest.importorskip, ("pandas", "openpyxl", "pyreadstat"))
CSV = "age;sex\n" + "61,5;F\n55;M\n" * 40


@pytest.fixture(autouse=True, params=[1, 100_000], ids=["by-row", "whole"])
def chunks(request, monkeypatch):
    monkeypatch.setattr(tables, "CHUNK_CELLS", request.param)
    monkeypatch.setattr(labeled_table, "BLOCK_BYTES", 200 * request.param)


def workbook(path, *rows, change=lambda sheet: None):
    book = openpyxl.Workbook()
    for row in rows:
        book.active.append(row)
    change(book.active)
    book.save(path)
    return path


def zipped(path, files):
    with zipfile.ZipFile(path, "w", zipfile.ZIP_DEFLATED) as archive:
        for name, content in files.items():
            archive.writestr(name, content)
    return path


@pytest.mark.parametrize("compress", [gzip.compress, bz2.compress, lzma.compress, functools.partial(
    zstd.compress, options={zstd.CompressionParameter.checksum_flag: 1})])
def test_a_compressed_file_is_read_unless_it_is_damaged(tmp_path, compress):
    (file := tmp_path / "export").write_bytes(content := compress(CSV.encode("utf-16")))
    assert numbers(file, "age") == [61.5, 55] * 40
    for damaged in content[:-12], content[:20] + bytes(20) + content[40:]:
        file.write_bytes(damaged)
        with pytest.raises(TableError, match="not a readable"):
            numbers(file, "age")


def test_a_zip_archive_must_hold_one_table(tmp_path):
    one = {"export/": "", "export/rows.csv": CSV, "__MACOSX/export/._rows.csv": "x"}
    assert numbers(zipped(tmp_path / "a.zip", one), "age") == [61.5, 55] * 40
    with pytest.raises(TableError, match="exactly one file"):
        numbers(zipped(tmp_path / "b.zip", one | {"more.csv": CSV}), "age")


@pytest.mark.parametrize(("content", "cause"), [
    (b"SQLite format 3\0" + bytes(100), "state a `database` and a `query`"),
    (gzip.compress(b"RDX3\nX\n"), "R objects"), (gzip.compress(b"$FL2@(#) SPSS"), "unpack it"),
    (b"\r\n<html><table><tr><td>age", "HTML"), (b"<stata_dta><header>", "not a readable Stata file"),
    (b"\xd0\xcf\x11\xe0" + bytes(600), "damaged")])
def test_another_format_is_named(tmp_path, content, cause):
    (file := tmp_path / "rows.xls").write_bytes(content)
    with pytest.raises(TableError, match=cause):
        numbers(file, "age")


def test_a_missing_extra_is_named(tmp_path, monkeypatch):
    monkeypatch.setitem(sys.modules, "python_calamine", None)
    with pytest.raises(MissingPackages, match=r"pip install python_calamine.*\[formats\]"):
        numbers(workbook(tmp_path / "a.xlsx", ["age"], [1]), "age")


def test_a_workbook_is_read_as_people_fill_it_in(tmp_path):
    file = workbook(
        tmp_path / "a.xlsx", [], [None, "Admissions 2024"], [None, "Patient", None, "Laboratory"],
        [None, "Age\n(years)", "ward", "crp", "admitted"], [None, 61, 1, 3.125, datetime.date(2024, 1, 20)],
        [], [None, "55", "ICU", "4,5", "21.01.2024"],
        [None, "#N/A", 1.0, None, datetime.datetime(2024, 1, 22, 9)],
        change=lambda sheet: (sheet.merge_cells("B3:C3"), sheet.parent.create_sheet("Empty")))
    with described(file, "decimal: comma, rename: {Age (years): age}"):
        assert numbers(file, "age") == [61, 55, None] and numbers(file, "crp") == [3.125, 4.5, None]
        assert values(file, "ward", "1", "ICU") == ["1", "ICU", "1"]
        assert days(file, "admitted") == ["2024-01-20", "2024-01-21", "2024-01-22"]


@pytest.mark.parametrize(("change", "cause"), [
    (lambda sheet: sheet.append(["d", "#DIV/0!"]), "row 5 of the sheet 'Sheet' has '#DIV/0!'"),
    (lambda sheet: sheet.append(["d", datetime.date(2024, 5, 1)]), "not numeric"),
    (lambda sheet: sheet.append(["Total", 7]), "row of totals"),
    (lambda sheet: sheet.merge_cells("B2:B3"), "merged cells"),
    (lambda sheet: sheet.parent.create_sheet("2025").append(["id", "x"]), "several sheets.*Sheet, 2025"),
    (lambda sheet: sheet.cell(1_000_000, 16_000, " "), "stray cells")])
def test_a_doubtful_workbook_is_refused(tmp_path, change, cause):
    file = workbook(tmp_path / "a.xlsx", ["id", "x"], ["a", 1], ["b", 2], ["c", 4], change=change)
    with pytest.raises(TableError, match=cause):
        numbers(file, "x")


def test_the_site_chooses_the_sheet(tmp_path):
    file = workbook(tmp_path / "a.xlsx", ["x"], [1],
                    change=lambda sheet: list(map(sheet.parent.create_sheet("2025").append, [["x"], [2]])))
    with described(file, "sheet: 2025"):
        assert numbers(file, "x") == [2]
    with described(file, "sheet: 2026"), pytest.raises(TableError, match="lacks the `sheet`"):
        numbers(file, "x")


def test_a_workbook_must_fit_into_max_memory(tmp_path):
    file = workbook(tmp_path / "a.xlsx", ["x"], [1], change=lambda sheet: sheet.cell(2000, 100, " "))
    with declared({}, 100 << 20):
        assert numbers(file, "x") == [1]
    with declared({}, 8 << 20), pytest.raises(TableError, match="max_memory: save the table as CSV"):
        numbers(file, "x")


@pytest.fixture(params=["dta", "sav", "zsav"])
def labeled(request, tmp_path):
    """The last row has each package's own missing codes."""
    is_stata, file = request.param == "dta", tmp_path / f"ü.{request.param}"
    frame = pd.DataFrame({"sex": [2, 1, 2, "a" if is_stata else 9], "died": [1, 2, 2, 1],
                          "pain": [0, 7, 99, 3],
                          "admitted": [datetime.date(2024, 1, 20), None, *[datetime.date(1955, 3, 1)] * 2]})
    labels = {"sex": {1: "male", 2: "female"}, "died": {1: "0", 2: "1"}, "pain": {99: "not asked"}}
    if is_stata:
        pyreadstat.write_dta(frame, file, variable_value_labels=labels, missing_user_values={"sex": ["a"]},
                             variable_format={"admitted": "%tdDD/NN/CCYY"})
    else:
        pyreadstat.write_sav(frame, file, variable_value_labels=labels, missing_ranges={"sex": [9]},
                             compress=request.param == "zsav")
    return file


def test_a_labeled_column_fits_its_labels_and_its_codes(labeled):
    assert values(labeled, "sex", "female", "male") == ["female", "male", "female", None]
    assert values(labeled, "sex", "1", "2") == ["2", "1", "2", None]
    assert numbers(labeled, "sex") == [2, 1, 2, None]
    assert read_table(labeled, text="sex")["sex"].tolist() == ["female", "male", "female", ""]
    assert numbers(labeled, "pain", where={"sex": {"in": ["female"]}}) == [0, 99]
    assert values(labeled, "sex", "female", "male", where={"pain": {"min": 5}}) == ["male", "female"]
    assert days(labeled, "admitted") == ["2024-01-20", None, "1955-03-01", "1955-03-01"]


def test_labels_that_are_numbers_replace_the_codes(labeled):
    assert numbers(labeled, "died") == [0, 1, 1, 0]
    with described(labeled, "columns: {died: {missing: 1}}"):
        assert values(labeled, "died", "0", "1") == ["0", None, None, "0"]


@pytest.mark.parametrize("mapping", ["{male: M, female: F}", "{1: M, 2: F}"])
def test_the_site_can_name_a_value_by_its_label(labeled, mapping):
    with described(labeled, f"missing: [not asked], columns: {{sex: {{values: {mapping}}}}}"):
        assert values(labeled, "sex", "F", "M") == ["F", "M", "F", None]
        assert numbers(labeled, "pain") == [0, 7, None, 3]


def test_a_cut_off_file_is_refused(labeled):
    labeled.write_bytes(labeled.read_bytes()[:-30 if labeled.suffix != ".dta" else 900])
    with pytest.raises(TableError, match="not a readable|fewer rows"):
        numbers(labeled, "pain")


def test_stata_keeps_short_floats_and_months(tmp_path):
    pd.DataFrame({"x": np.float32([1.3, 1.2]),
                  "month": pd.to_datetime(["2024-03-01", "1959-12-01"])}).to_stata(
        file := tmp_path / "a.dta", convert_dates={"month": "tm"}, write_index=False)
    assert days(file, "month", where={"x": {"min": 1.3}}) == ["2024-03-01"]
    assert days(file, "month")[1] == "1959-12-01"


def test_a_sas_transport_file_has_dates(tmp_path):
    pyreadstat.write_xport(pd.DataFrame({"day": [23395, None, 0], "age": [61.5, 2, None]}),
                           file := tmp_path / "a.xpt", variable_format={"day": "E8601DA10."})
    assert days(file, "day") == ["2024-01-20", None, "1960-01-01"] and numbers(file, "age") == [61.5, 2, None]
    file.write_bytes(file.read_bytes()[:-50])
    with pytest.raises(TableError, match="cut off"):
        numbers(file, "age")


@pytest.mark.parametrize("version", [5, 8])
@pytest.mark.parametrize("columns", [3, 11])
def test_a_sas_transport_file_that_lacks_whole_records_is_refused(tmp_path, version, columns):
    frame = pd.DataFrame({f"x{each}": [row + 0.3 for row in range(13)] for each in range(columns)})
    pyreadstat.write_xport(frame, file := tmp_path / "a.xpt", file_format_version=version)
    content, start = file.read_bytes(), file.read_bytes().index(b"HEADER RECORD*******OBS") + 80
    assert len(numbers(file, "x0")) == 13
    for end in range(start - 80, len(content), 80):
        if version == 8 or (end - start) % (8 * columns):  # otherwise it equals a file with fewer rows
            file.write_bytes(content[:end])
            with pytest.raises(TableError, match="cut off"):
                numbers(file, "x0")
    file.write_bytes(content + content[240:])
    with pytest.raises(TableError, match="several tables"):
        numbers(file, "x0")


def test_each_dataset_can_be_another_sheet_of_one_workbook(tmp_path):
    file = workbook(tmp_path / "a.xlsx", ["x"], [1],
                    change=lambda sheet: list(map(sheet.parent.create_sheet("later").append, [["y"], [2]])))
    (tmp_path / "site.yaml").write_text(
        "data: {train: a.xlsx, test: a.xlsx, other: a.xlsx}\n"
        "tables: {train: {sheet: Sheet}, test: {sheet: later, rename: {y: x}}}")
    config = SiteConfig.read(tmp_path / "site.yaml")
    with declared(config.tables):
        assert [numbers(config.data[name], "x") for name in ("train", "test")] == [[1], [2]]
        for unclear in config.data["other"], config.data["test"].resolve():
            with pytest.raises(AnabranchError, match="several sheets"):
                numbers(unclear, "x")
        with pytest.raises(TableError, match="another sheet"):
            read_table(config.data["train"], "y", sheet="later")
    assert read_table(file, "y", sheet="later")["y"].tolist() == [2]
    with pytest.raises(TableError, match="lacks the `sheet`"):
        read_table(file, "y", sheet="earlier")


@pytest.mark.parametrize("other", [1.5, "A7"])
def test_a_cluster_keeps_its_identity_between_chunks(tmp_path, monkeypatch, other):
    monkeypatch.setattr(tables, "CHUNK_CELLS", 6)
    file = workbook(tmp_path / "a.xlsx", ["family", "x", "z"], [7, 1, 0], [8, 2, 1], [7, 3, 5],
                    [other, 4, 2])
    asked = Analysis.of({"kind": "glm", "family": "gaussian", "outcome": "x", "terms": ["z"],
                         "cluster": "family"})
    first, second, third, fourth = kinds.rows_of(file, asked).columns["family"]
    assert first == third and len({first, second, fourth}) == 3


@pytest.mark.parametrize(("header", "encoding"), [
    ("FEA1,x", "utf-8"), ("$FL2,x", "utf-8"), ("\t\tx", "utf-16-le"), ("m" * 257 + "ustar ,x", "utf-8")])
def test_a_header_is_not_taken_for_another_format(tmp_path, header, encoding):
    (file := tmp_path / "rows").write_text(f"{header}\n{header.replace('x', '1')}\n", encoding)
    assert numbers(file, "x") == [1]
