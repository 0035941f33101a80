# SPDX-License-Identifier: Apache-2.0
"""Each prediction belongs to its own row, and a row without one has a reason."""

import csv
import io
import shutil
import warnings

import numpy as np
import pytest
from test_exports import FIXTURES

import anabranch
from anabranch import AnabranchError, AnabranchWarning
from anabranch._base import documents
from anabranch._commands.predict_command import predict

pd = pytest.importorskip("pandas")
pytest.importorskip("pyarrow")

NAN = float("nan")
WARDS = ["a", "b", "c"]


def fitted(**analysis):
    random = np.random.default_rng(5)
    table = pd.DataFrame({"dose": random.integers(0, 40, 300), "ward": random.choice(WARDS, 300)})
    table["cost"] = 10 + 2 * table.dose + 100 * (table.ward == "b") + random.normal(0, 1e-4, 300)
    wards = {"categories": {"ward": WARDS}} if "ward" in analysis["terms"] else {}
    return anabranch.simulate_analysis([table], {"outcome": "cost", **wards, **analysis})


@pytest.fixture(scope="module")
def glm():
    """Predicts 10 + 2 * dose, and 100 more in ward b."""
    return fitted(kind="glm", family="gaussian", terms=["dose", "ward"])


@pytest.fixture(scope="module")
def trees():
    return fitted(kind="boosting", objective="reg:squarederror", terms=["dose", "ward"], num_boost_round=5)


@pytest.fixture
def export(glm, tmp_path):
    state = shutil.copytree(FIXTURES / "sums-1", tmp_path / "state")
    anabranch.Runs(state).export(1, tmp_path / "export")
    documents.write(tmp_path / "export/result.json", glm._document)
    return tmp_path / "export"


@pytest.fixture
def saved(tmp_path):
    def save(text, name="new.csv"):
        (tmp_path / name).write_bytes(text.encode())
        return tmp_path / name

    return save


def noted(function, *arguments):
    with warnings.catch_warnings(record=True) as caught:
        warnings.simplefilter("always", AnabranchWarning)
        found = function(*arguments)
    return found, " | ".join(str(each.message) for each in caught if each.category is AnabranchWarning)


@pytest.fixture
def command(capsys):
    def run(*arguments):
        _, notes = noted(predict, "anabranch", list(map(str, arguments)))
        return list(csv.reader(io.StringIO(capsys.readouterr().out))), notes

    return run


def assert_close(found, expected):
    np.testing.assert_allclose(np.asarray(found, float), expected, atol=1e-3)


@pytest.mark.parametrize("kind", ["glm", "trees"])
@pytest.mark.parametrize("suffix", ["csv", "tsv", "csv.gz", "parquet"])
def test_a_file_gives_the_predictions_of_its_data_frame(request, tmp_path, kind, suffix):
    model = request.getfixturevalue(kind)
    frame = pd.DataFrame({"ward": [None, "a", None, "b", "c", None], "dose": [NAN, 1, NAN, 30, NAN, NAN]})
    if suffix == "parquet":
        frame.to_parquet(file := tmp_path / "new.parquet")
    else:
        frame.to_csv(file := tmp_path / f"new.{suffix}", index=False, sep="\t" if suffix == "tsv" else ",")
    np.testing.assert_array_equal(noted(model.predict, file)[0], noted(model.predict, frame)[0])


@pytest.mark.parametrize(("text", "expected"), [
    ("dose,ward\n1,a\n,\n3,b\n", [12, NAN, 116]),
    ("dose;ward;note\r\n;;\r\n1;a;\r\n ; \r\n3;b;\r\n;;\r\n", [NAN, 12, NAN, 116, NAN]),
    ("dose,ward\n1,a\n3,b\n\n  \n\n", [12, 116]),
    ("Visits,\n,\n\ndose,ward\n1,a\n,\n3,b\n", [12, NAN, 116]),
    ('dose,ward,note\n1,a,"x\n\n,,\ny"\n,,\n3,b,\n', [12, NAN, 116]),
    ("dose,ward\n,\n", [NAN]), ("dose,ward\n", []),
    ("dose,ward\n" + ",\n" * 200 + "3,b\n", [NAN] * 200 + [116])], ids=range(8))
def test_a_line_of_separators_is_a_row(glm, saved, text, expected):
    found, notes = noted(glm.predict, saved(text))
    assert_close(found, expected)
    assert "blank line" not in notes


def test_a_blank_line_between_rows_is_skipped_as_in_pandas_with_a_warning(glm, saved):
    found, notes = noted(glm.predict, file := saved("dose,ward\n1,a\n\n3,b\n"))
    assert_close(found, glm.predict(pd.read_csv(file)))
    assert "line 3" in notes and "spreadsheet" in notes


def test_a_blank_line_of_a_single_column_is_a_missing_value(saved):
    model = fitted(kind="glm", family="gaussian", terms=["dose"])
    found, notes = noted(model.predict, saved('dose\n\n1\n\n3\n""\n\n\n'))
    assert_close(found, noted(model.predict, pd.DataFrame({"dose": [NAN, 1, NAN, 3, NAN]}))[0])
    assert "3 of 5 rows" in notes


def test_the_parts_of_a_folder_come_in_the_order_of_pandas(glm, tmp_path):
    pd.DataFrame({"dose": [1, 2, 3], "ward": "a", "unit": ["x", "x-2", "x.1"]}).to_parquet(
        tmp_path / "parts", partition_cols=["unit"])
    assert_close(glm.predict(tmp_path / "parts"), 10 + 2 * pd.read_parquet(tmp_path / "parts").dose)


@pytest.mark.parametrize("kind", ["glm", "trees"])
@pytest.mark.parametrize("form", ["frame", "file"])
def test_a_bad_cell_costs_only_its_own_row(request, saved, kind, form):
    model = request.getfixturevalue(kind)
    file = saved("dose,ward\n1,a\n2,z\nn.d.,a\ninf,b\n30,b\n")
    found, notes = noted(model.predict, file if form == "file" else pd.read_csv(file))
    first, last = model.predict(pd.DataFrame({"dose": [1, 30], "ward": ["a", "b"]}))
    np.testing.assert_array_equal(found, [first, NAN, NAN, NAN, last])
    assert "3 of 5 rows" in notes and "row 2: the column 'ward' has 'z'" in notes


def test_the_row_of_a_bad_cell_is_right_in_a_later_chunk(glm, saved):
    found, notes = noted(glm.predict, saved("dose,ward\n,\n" + "1,a\n" * 60_000 + "x,a\n1,z\n3,b\n"))
    assert np.flatnonzero(np.isnan(found)).tolist() == [0, 60_001, 60_002] and "row 60002: " in notes


@pytest.mark.parametrize(("text", "message"), [
    ("dose,station\n1,a\n", "'ward' is missing"), ("dose,ward,dose\n1,a,2\n", "'dose' appears twice"),
    ("dose;ward\n1.250;a\nn.d.;a\n", "thousands"), ("dose;ward\n1.250,5;a\n2;a\n", "decimal mark"),
    ("dose;ward\n1,5;a\nx;a\n2.5;a\n", "commas and points"), ("dose,ward\n1,a\n2,5,b\n", "shifted"),
    ("id,dose,ward\np,1,a\nq,2,a\nr,3,b\nTotal,6,\n,,\n", "row of totals")])
def test_a_fault_of_the_whole_file_stays_an_error(glm, saved, text, message):
    with pytest.raises(AnabranchError, match=message):
        glm.predict(saved(text))
