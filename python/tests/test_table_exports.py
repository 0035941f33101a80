# SPDX-License-Identifier: Apache-2.0
"""The exports of other programs are read correctly or refused, and never misread."""

import csv
import tracemalloc
from decimal import Decimal

import numpy as np
import pytest

from anabranch import AnabranchWarning, read_table
from anabranch._tables import tables
from anabranch._tables.columns import read_columns
from anabranch._tables.tables import TableError

pd = pytest.importorskip("pandas")
pa = pytest.importorskip("pyarrow")
pq = pytest.importorskip("pyarrow.parquet")
CODES = [900000000000000101, 900000000000000102]


@pytest.fixture(params=[1, 100_000], ids=["by-row", "whole"])
def saved(request, tmp_path, monkeypatch):
    monkeypatch.setattr(tables, "CHUNK_CELLS", request.param)

    def save(content, encoding="utf-8"):
        if isinstance(content, str):
            (tmp_path / "export").write_bytes(content.encode(encoding))
        else:
            pq.write_table(pa.table(content), tmp_path / "export")
        return tmp_path / "export"

    return save


def values(source, name, categories=None):
    """None stands for a missing value."""
    found = np.concatenate([each for each, in read_columns(source, {name: categories})]).tolist()
    return [None if each != each or categories and each < 0 else each for each in found]


def refusal(source, name, categories=None):
    with pytest.raises(TableError) as raised:
        values(source, name, categories)
    assert not any(map(str.isdigit, raised.value.shared.replace("1e+30", ""))), "it shares a row or a value"
    return raised.value


@pytest.mark.parametrize("mark", [".", " . ", ".A", ".z", "._", "?", "#NULL!", "\\N", "NA_real_", "NULL"])
def test_missing_marks_are_missing_unless_listed(saved, mark):
    file = saved(f"crp;sex\n4,5;F\n{mark};{mark}\n12;M\n")
    assert values(file, "crp") == [4.5, None, 12]
    assert values(file, "sex", ["F", "M"]) == [0, None, 1]
    assert values(file, "sex", ["F", "M", mark.strip()]) == [0, 2, 1]


@pytest.mark.parametrize("cell", ["_", "A", ".AB", "-", "1_000", "<0,5", "1\0002", "1.234.567", "1e999"])
def test_a_cell_that_is_no_number_is_quoted_as_written(saved, cell):
    problem = refusal(saved(f'note;x\n"a\nb";1\n\nc;{cell}\n'), "x")
    assert "'x'" in problem.shared and f"line 5, data row 2 has {cell!r}" in problem.private


@pytest.mark.parametrize(("content", "line"), [
    ("id,icd,age,crp\n1,250,61,4\n2,250,401,72,\n3,250,55,\n", 3),
    ("id,icd,age,crp\n2,250,401,72,\n1,250,61,4\n3,250,55,\n", 2),
    ("id,icd,age,crp\n2,250,401,72,\n2,250,401,72,\n1,250,61,4\n", 2),
    ("id,icd,age,crp\n1,250,61,4,\n2,250,401,72,,\n", 3),
    ("id,icd,age,crp\n2,250,401,72,,\n1,250,61,4,\n1,250,61,4,\n", 2),
    ("id,icd,age,crp,\n1,250,61,4\n2,250,401,72,5\n1,250,61,4\n", 3),
    ("id,icd,age,crp,\n1,250,61,4,\n2,250,401,72,5,\n", 3),
    ("id,icd,age,crp\n1,250,61,4,\n2,250,401,72,5\n", 3),
    ("Ward 3\n\nid;icd;age;crp\n1;250;61;4\n2;401;72\n", 5)])
def test_shifted_cells_are_refused_with_their_line_and_column(saved, content, line):
    problem = refusal(saved(content), "age")
    assert "another number of fields" in problem.shared
    assert f"line {line}," in problem.private and "'age'" in problem.private


@pytest.mark.parametrize("content", [
    "id,age\n1,61,\n2,55,\n", "id,age,\n1,61\n2,55\n", "id,age,\n1,61,note\n2,55,\n",
    "id,age,,,\n1,61,,,\n2,55\n", "id,age\n1,61\n,,,,\n2,55\n"])
def test_padded_rows_are_read(saved, content):
    assert values(saved(content), "age") == [61, 55]


@pytest.mark.parametrize("content", [
    "x\tph\n950\t7\n3.250\t7,2\n", "x;kg\n950;70.5\n1,250;81\n", 'x,ph\n950,7\n3.250,"7,2"\n',
    "x|ph\n950|<0,1\n3.250|7,2 mg\n", "x\tcost\n950\t1.234,50\n3.250\t\n",
    "x\tcost\n950\t1.234.567\n3.250\t1\n",
    "x\tph\n950\t7,125\n3.250\t7\n", "x\tph\ticd\n950\t7,2\t250.1\n3.250\t7\t1\n", 'x\n950\n"3,250"\n',
    "x;y\n.;1\n3.250;1\n"])
def test_a_number_that_the_file_makes_ambiguous_is_refused(saved, content):
    problem = refusal(saved(content), "x")
    assert "'x' could be decimal marks or thousands separators" in problem.shared
    assert "line 3, data row 2 has" in problem.private


@pytest.mark.parametrize("content", [
    "x,y\n1.125,1\n", "x;y\n1,125;1\n", "x\ty\n1.125\t1\n", "x\n1,125\n", "x;y\n1.125;0.5\n",
    "x\ty\n1,125\t7,2\n", "x;day;icd\n1,125;12.03.2020;E11.9\n", "x;ph;icd\n1,125;7,2;250.1\n",
    'x,name\n1.125,"Meier, 2,5 rooms"\n', 'x,cost\n1.125,"1,250"\n', 'x,cost\n1.125,"1,250.50"\n',
    'x,choices\n1.125,"1,2"\n1.125,"1,2,4"\n', "x;y\n1,125;.\n", '"x"\n"1,125";""\n'])
def test_a_number_that_the_file_explains_is_read(saved, content):
    assert set(values(saved(content), "x")) == {1.125}


@pytest.mark.parametrize("label", ["Total,", ",Grand total:", "Summe,"])
def test_a_spreadsheets_row_of_totals_is_refused(saved, label):
    rows = "kind,ward,dose\nPartial,a,0.1\nTotal,b,0.2\nPartial,c,\n"
    assert "line 5" in refusal(saved(f"{rows}{label},0.3\n,,\n"), "dose").private
    assert values(saved(f"{rows}{label},0.4\n"), "dose") == [0.1, 0.2, None, 0.4]
    assert values(saved(f"{rows}Partial,d,0.3\n"), "dose") == [0.1, 0.2, None, 0.3]


def test_each_column_has_its_own_decimal_mark(saved):
    file = saved('height,bmi\n"1,62",24.4\n"1,785",26.125\n')
    assert read_table(file, ["height", "bmi"]).to_numpy().tolist() == [[1.62, 24.4], [1.785, 26.125]]
    problem = refusal(saved("x;y\n1,5;1\n2.250;1\n"), "x")
    assert "row 1 has '1,5'" in problem.private and "row 2 has '2.250'" in problem.private


def test_a_grouped_category_is_not_taken_for_a_smaller_one(saved):
    assert "thousands" in refusal(saved('id,dose\n1,1\n2,"1,000"\n'), "dose", ["1", "1000"]).shared
    assert values(saved("id,dose\n1,1.000\n2,1000.000\n"), "dose", ["1", "1000"]) == [0, 1]


@pytest.mark.parametrize("kind", [
    pa.int64(), pa.uint64(), pa.decimal128(38, 0), pa.decimal128(38, 4), "dict"])
def test_integers_stay_exact(saved, kind):
    cells = [*CODES, None, CODES[1] + 1]
    column = pa.array(cells).dictionary_encode() if kind == "dict" else pa.array(cells, kind)
    assert values(saved({"code": column}), "code", list(map(str, CODES))) == [0, 1, None, 2]


def test_integers_stay_exact_in_frames_and_as_text(saved):
    frame = pd.DataFrame({"code": pd.array([*CODES, None], "Int64")})
    assert values(frame, "code", list(map(str, CODES))) == [0, 1, None]
    assert read_table(saved(frame), text="code")["code"].tolist() == [*map(str, CODES), ""]
    floats = saved({"code": np.float64(CODES)})
    assert "too few digits" in refusal(floats, "code", list(map(str, CODES))).shared


def test_a_category_may_lack_its_leading_zero(saved):
    file = saved("id;x\n1;1.00\n2;.00\n3;,00\n4;-0.0\n5;.5\n6;-,5\n7;00\n")
    assert values(file, "x", ["0", "1", "0.5", "-0.5"]) == [1, 0, 0, 0, 2, 3, 4]


def test_stored_numbers_match_categories_by_value(saved):
    file = saved({"dose": [Decimal("1.50"), Decimal("0.00")], "ward": [1, 2], "flag": [True, None]})
    assert values(file, "dose", ["0", "1.5"]) == [1, 0]
    assert values(file, "ward", ["1", "01", "02"]) == [0, 2]
    assert values(file, "flag", ["False", "True"]) == [1, None]


@pytest.mark.parametrize("head", ['id,"Weight\n(kg)",age', '"i\r\nd","Weight\r\n(kg)","age"',
                                  '"Ward\n3"\nid,"Weight\n\n(kg)",age', '"Ward 3\nid,Weight (kg),age'])
@pytest.mark.parametrize("separator", ",;\t")
def test_a_header_cell_may_have_line_breaks(saved, head, separator):
    file = saved(f"{head}\n1,70,61\n2,82,55\n".replace(",", separator))
    assert (values(file, "age"), values(file, "Weight (kg)")) == ([61, 55], [70, 82])


def test_long_texts_are_read_without_keeping_them(tmp_path):
    with (tmp_path / "letters").open("w", newline="") as file:
        csv.writer(file).writerows([("age", "letter"), *((age, "a, b" * 35_000) for age in range(500))])
    tracemalloc.start()
    try:
        assert values(tmp_path / "letters", "age") == list(range(500))
        assert tracemalloc.get_traced_memory()[1] < (tmp_path / "letters").stat().st_size / 2
    finally:
        tracemalloc.stop()


@pytest.mark.parametrize(("city", "encoding"), [
    ("Łódź", "cp1250"), ("Šťáhlavy", "cp1250"), ("Київ", "cp1251"), ("Köln", "cp850"), ("東京", "cp932")])
def test_another_encoding_is_not_counted_as_other_values(saved, city, encoding):
    assert "encoding" in refusal(saved(f"id,city\n1,{city}\n", encoding), "city", [city]).shared


def test_text_in_a_guessed_encoding_gets_a_warning(saved):
    with pytest.warns(AnabranchWarning, match="Windows-1252.*encoding"):
        read_table(saved("id,city\n1,Łódź\n", "cp1250"), text="city")
    assert values(saved("id,city\n1,Köln\n2,Münster\n", "cp1252"), "city", ["Köln"]) == [0, 1]


@pytest.mark.parametrize("encoding", ["utf-16-le", "utf-16-be", "utf-32"])
def test_wide_encodings_are_recognized(saved, encoding):
    assert values(saved("id,city\n1,Łódź\n", encoding), "city", ["Łódź"]) == [0]


@pytest.fixture
def parts(tmp_path):
    frame = pd.DataFrame({"age": np.arange(30.0), "ward": ["a b/c", "d", None] * 10,
                          "year": [2023, 2024] * 15})
    pq.write_to_dataset(pa.table(frame), tmp_path / "rows", ["year", "ward"])
    for name in "_SUCCESS", ".part-0.crc", "_temporary/0/part-1.parquet":
        (tmp_path / "rows" / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / "rows" / name).write_text("")
    return frame, tmp_path / "rows"


def test_a_folder_of_parquet_parts_is_a_table(parts):
    frame, folder = parts
    found = read_table(folder, ["age", "year"], text="ward").sort_values("age")
    assert found.to_numpy().tolist() == frame[["age", "year", "ward"]].fillna("").to_numpy().tolist()


def test_parts_may_differ_in_the_order_and_types_of_their_columns(tmp_path):
    pq.write_table(pa.table({"a": [1], "b": [2], "c": [0]}), tmp_path / "part-0")
    pq.write_table(pa.table({"b": [4.5], "a": pa.nulls(1)}), tmp_path / "part-1")
    assert (values(tmp_path, "a"), values(tmp_path, "b")) == ([1, None], [2, 4.5])
    assert "part-1" in refusal(tmp_path, "c").private


@pytest.mark.parametrize("name", ["part-9.parquet", "more.csv", "_delta_log/0.json"])
def test_a_folder_is_not_read_in_part(parts, name):
    _, folder = parts
    (folder / name).parent.mkdir(exist_ok=True)
    (folder / name).write_text("age\n1\n")
    assert name.partition("/")[0] in refusal(folder, "age").private


@pytest.mark.parametrize("named", ["lake", "lake/visits", "lake/visits/data", "lake/visits/data/year=2024"])
@pytest.mark.parametrize(("kind", "marker"), [
    ("Delta", "_delta_log/0.json"), ("Hudi", ".hoodie/hoodie.properties"),
    ("Iceberg", "metadata/00001-9c12.metadata.json"), ("Iceberg", "metadata/v2.metadata.json.gz"),
    ("Paimon", "snapshot/snapshot-1")])
def test_a_table_that_keeps_superseded_files_is_refused(tmp_path, kind, marker, named):
    table = tmp_path / "lake/visits"
    (table / "data/year=2024").mkdir(parents=True)
    for version in 1, 2:
        pq.write_table(pa.table({"age": [30, 40, 50 + version]}), table / f"data/year=2024/{version}.parquet")
    assert len(values(tmp_path / named, "age")) == 6
    (table / marker).parent.mkdir()
    (table / marker).write_text("{}")
    with pytest.raises(TableError, match=f"{kind}.*export it as Parquet"):
        values(tmp_path / named, "age")


@pytest.mark.parametrize("seed", range(20))
def test_any_export_of_random_numbers_is_read_exactly_or_refused(saved, seed):
    random = np.random.default_rng(seed)
    decimal, separator = random.choice([".", ","]), random.choice(list(",;\t|"))
    frame = pd.DataFrame({"grams": random.integers(500, 5000, 6),
                          "ph": random.integers(65, 80, 6) / 10 + 0.01,
                          "ratio": random.integers(1000, 9000, 6) / 1000})
    swap = str.maketrans(".,", ",." if decimal == "," else ".,")
    written = pd.DataFrame({name: [format(each, style).translate(swap) for each in frame[name]]
                            for name, style in (("grams", ","), ("ph", ".2f"), ("ratio", ".3f"))})
    file = saved(written.to_csv(sep=separator, index=False))
    assert "thousands" in refusal(file, "grams").shared
    for name in "ph", "ratio":
        assert values(file, name) == pytest.approx(frame[name].tolist())
