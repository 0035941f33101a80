# SPDX-License-Identifier: Apache-2.0
"""`read_table` gives the same values however a site has saved its file."""

import numpy as np
import pytest
from manual import example

from anabranch import AnabranchError, AnabranchWarning, read_table
from anabranch._tables import tables

pd = pytest.importorskip("pandas")
TABLE = pd.DataFrame({"note": ['said "no"; left', "NA", "", "two\nlines, é"], "unused": [1, 2, 3, 4],
                      "größe": [1.75, np.nan, -0.5, 1e6], "stage": ["01", "1", "II", "01"],
                      "died": [1.0, 0.0, 0.0, 1.0]})
COLUMNS = {"numeric": ["größe"], "categories": {"stage": ["II", "1", "01"], "died": [0, 1]}, "text": "note"}
EXPECTED = TABLE.assign(stage=[2, 1, 0, 2], died=[1, 0, 0, 1])[["größe", "stage", "died", "note"]]


@pytest.mark.parametrize("options", [
    {}, {"encoding": "utf-8-sig", "lineterminator": "\r\n"}, {"sep": "\t", "encoding": "utf-16"},
    {"sep": ";", "decimal": ",", "encoding": "cp1252"}, {"compression": "gzip", "na_rep": "#N/A"}, None])
@pytest.mark.parametrize("chunk", [1, 1000])
def test_every_format_gives_the_same_table(tmp_path, monkeypatch, options, chunk):
    monkeypatch.setattr(tables, "CHUNK_CELLS", chunk)
    if options is None:
        pytest.importorskip("pyarrow")
        TABLE.to_parquet(tmp_path / "data")
    else:
        TABLE.to_csv(tmp_path / "data", **options)
    pd.testing.assert_frame_equal(read_table(tmp_path / "data", **COLUMNS), EXPECTED)


@pytest.mark.parametrize(("content", "shared", "private"), [
    ("x,y\n1,a\n2,secret\n", "'y' has a value that is not among its categories", "row 2 has 'secret'"),
    ("x,y\n1,a\n2,b\n3,\n", "'y' has a value that is not among its categories", "row 3 has ''"),
    ("x,y\nsecret,a\n", "'x' is not numeric", "secret"),
    ("x,secret\n1,a\n", "'y' is missing", "secret"),
    ("x;y\n1.234;a\n", "could be decimal marks or thousands separators", "ward.csv"),
    ("x,y\n", "has no rows", "ward.csv")])
def test_an_error_names_file_and_value_only_at_the_site(tmp_path, monkeypatch, content, shared, private):
    monkeypatch.setattr(tables, "CHUNK_CELLS", 4)
    (tmp_path / "ward.csv").write_text(content)
    with pytest.raises(AnabranchError, match=r"ward\.csv") as raised:
        read_table(tmp_path / "ward.csv", ["x"], {"y": ["a", "b"]})
    assert private in str(raised.value) and shared in raised.value.shared
    assert private not in raised.value.shared and "ward" not in raised.value.shared


@pytest.mark.parametrize(("columns", "message"), [
    ({}, "at least one column"), ({"numeric": ["x"], "text": ["x"]}, "only once"),
    ({"categories": ["y"]}, "list the values"), ({"categories": {"y": "ab"}}, "list the values"),
    ({"categories": {"y": {"a", "b"}}}, "not a set"), ({"numeric": {"x", "y"}}, "not a set"),
    ({"categories": {"y": ["a", "a"]}}, "different categories"),
    ({"categorical_features": {"y": ["a", None]}}, "without None"),
    ({"categorical_features": {"y": {"a", "b"}}}, "not a set")])
def test_wrong_arguments_are_explained(columns, message):
    with pytest.raises(AnabranchError, match=message):
        read_table("never-opened.csv", **columns)


@pytest.mark.parametrize("head", ["AGE;Died", "Ward report;;\n# Exported 2025-11-27, 9:00\n\nage;died"])
def test_the_header_is_found_below_titles_and_in_any_case(tmp_path, head):
    (tmp_path / "data").write_text(f"{head}\n34;0\n51,5;1\n")
    assert read_table(tmp_path / "data", ["age", "died"]).to_numpy().tolist() == [[34, 0], [51.5, 1]]


@pytest.mark.parametrize("content", ["id,status\n1,no\n2,Smoker\n3,no\n", ",status\n0,smoker\n1,no\n",
                                     "status\nsmoker\nno\n", "status,note\nsmoker,\nno,\n"])
def test_a_data_row_is_never_taken_for_the_header(tmp_path, content):
    (tmp_path / "data").write_text(content)
    with pytest.raises(AnabranchError, match="'smoker' is missing.*status"):
        read_table(tmp_path / "data", text=["smoker"])


def test_columns_that_differ_only_in_case_are_never_confused(tmp_path):
    (tmp_path / "data").write_text("Ca,CA,pH\n1,2,3\n")
    assert read_table(tmp_path / "data", ["CA", "Ca"]).to_numpy().tolist() == [[2, 1]]
    with pytest.raises(AnabranchError, match="'ca' appears twice"):
        read_table(tmp_path / "data", ["ca"])
    with pytest.raises(AnabranchError, match="'PH' is missing"):
        read_table(tmp_path / "data", ["pH", "PH"])


def save_codes(file, cells):
    if isinstance(cells[0], str):
        file.write_text("age;creatinine;sex;readmitted\n" + "".join(f"60;1;{cell};0\n" for cell in cells))
    else:
        pytest.importorskip("pyarrow")
        pd.DataFrame({"age": 60, "creatinine": 1, "sex": cells, "readmitted": 0}).to_parquet(file)
    return file


CODED = [["1", "2", "", "9"], ["1.0", "2.0", "NA", "9.0"], ["TRUE", "2,00", ".", "x"],
         ["1 ", "2 ", " ", "9 "], [1, 2, None, 9], pd.array([1, 2, None, 9], "Int8")]
STATISTICS = pd.DataFrame({"mean": [50, 1, None], "std": [10, 1, None],
                           "categories": [None, None, {"1": 7, "2": 9}]}, ["age", "creatinine", "sex"])


@pytest.mark.parametrize("cells", CODED)
def test_the_manuals_recipe_encodes_every_spelling_of_a_category(tmp_path, cells):
    exec(example("docs/tables.md", "def features("), app := {})
    x, _ = app["load_data"]({"train": save_codes(tmp_path / "data", cells)}, {}, STATISTICS)["data"]
    assert x.to_numpy().tolist() == [[1, 0, 1, 0], [1, 0, 0, 1], [1, 0, 0, 0], [1, 0, 0, 0]]


@pytest.mark.parametrize("cells", CODED)
def test_a_feature_tells_missing_from_unlisted_values(tmp_path, cells):
    file = save_codes(tmp_path / "data", cells)
    table = read_table(file, categorical_features=STATISTICS["categories"].dropna())
    assert table["sex"].cat.codes.tolist() == [0, 1, -1, 2]
    assert list(pd.get_dummies(table[:1], dummy_na=True)) == ["sex_1", "sex_2", "sex_(other)", "sex_nan"]
    sex = read_table(file, categorical_features={"sex": [2, "(other)", 1]})["sex"]
    assert (sex == 1).tolist() == [True, False, False, False] and not (sex == "(other)").any()


def test_a_numeric_row_of_the_statistics_has_no_categories():
    with pytest.raises(AnabranchError, match="'age' needs a list"):
        read_table("never-opened.csv", categorical_features=STATISTICS["categories"])


@pytest.mark.parametrize("cells", [["1.0", "2.0", ""], ["1,00", ",00"], ["TRUE", "FALSE"], ["F ", "M", "M"]])
def test_codes_that_are_read_as_text_get_a_warning(tmp_path, cells):
    with pytest.warns(AnabranchWarning, match="'sex'.*categorical_features"):
        assert read_table(save_codes(tmp_path / "data", cells), text="sex")["sex"].tolist() == cells


@pytest.mark.filterwarnings("error")
@pytest.mark.parametrize("cells", [["1", "2", "NA"], ["F", "M", " "], ["It is true. ", "1.0", "true"]])
def test_other_text_gets_no_warning(tmp_path, cells):
    assert len(read_table(save_codes(tmp_path / "data", cells), text="sex")) == 3
