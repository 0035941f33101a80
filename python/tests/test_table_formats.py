# SPDX-License-Identifier: Apache-2.0
"""What a site states under `tables` in site.yaml applies wherever its files are read."""

import json
import os
import subprocess
import sys
from decimal import Decimal
from types import SimpleNamespace

import numpy as np
import pytest
from manual import ROOT, needs_manual

from anabranch import AnabranchError, read_table
from anabranch._simulation import app as simulation
from anabranch._site.policy.site_config import SiteConfig
from anabranch._tables.columns import read_columns
from anabranch._tables.table_format import declare

pd = pytest.importorskip("pandas")
pytest.importorskip("pyarrow")
NAN = np.nan
EXPORT = "Wiek;masa;miasto;bmi\n61;3.250;Łódź;22.1\n999;-99,0;-99;n.d.\n-99;999;Kraków;24.125\n"
FORMAT = """
    encoding: windows-1250
    decimal: comma
    missing: [-99, N.D.]
    rename: {Wiek: age, masa: weight.g}
    columns:
      age: {missing: 999}
      bmi: {decimal: point}
"""


@pytest.fixture
def site(tmp_path):
    def configure(stated, data="rows"):
        (tmp_path / "site.yaml").write_text(f"data:\n  train: {data}\ntables:\n  train: {stated}\n", "utf-8")
        config = SiteConfig.read(tmp_path / "site.yaml")
        assert config == SiteConfig.read(tmp_path / "site.yaml")
        declare(json.loads(json.dumps(config.tables)))
        return config.data["train"]

    yield configure
    declare({})


def test_statistics_and_apps_read_by_the_stated_format(site):
    file = site(FORMAT)
    file.write_bytes(EXPORT.encode("cp1250"))
    expected = [[61, NAN, NAN], [3250, NAN, 999], [22.1, NAN, 24.125]]
    table = read_table(file, ["age", "weight.g", "bmi"], text="miasto")
    np.testing.assert_array_equal(table.iloc[:, :3].T, expected)
    assert table["miasto"].tolist() == ["Łódź", "", "Kraków"]
    (*numbers, cities), = read_columns(file, {"age": None, "weight.g": None, "bmi": None, "miasto": ["Łódź"]})
    np.testing.assert_array_equal(numbers, expected)
    assert cities.tolist() == [0, -1, 1]


@needs_manual
def test_the_manuals_entries_apply(tmp_path, site):
    page = (ROOT / "docs/tables.md").read_text("utf-8")
    (tmp_path / "site.yaml").write_text(page.partition("```yaml\n")[2].partition("```")[0])
    config = SiteConfig.read(tmp_path / "site.yaml")
    declare(config.tables)
    config.data["test"].write_text("Wiek;Kreatynina;bmi\n999;n.d.;22.125\n-99;999;-99\n")
    np.testing.assert_array_equal(read_table(config.data["test"], ["age", "creatinine", "bmi"]),
                                  [[NAN, NAN, 22.125], [NAN, 999, NAN]])


def test_the_format_follows_the_file_however_an_app_names_it(site, tmp_path, monkeypatch):
    folder = site("{missing: -99, columns: {elsewhere: {missing: 1}}}")
    (folder / "2024").mkdir(parents=True)
    for file in folder / "2024/a.csv", tmp_path / "rows.csv", tmp_path / "outside.csv":
        file.write_text("x,y\n-99,1\n")
    (tmp_path / "link").symlink_to(folder)
    (folder / "b.csv").symlink_to(tmp_path / "outside.csv")
    monkeypatch.chdir(folder)
    for path in str(folder / "2024/a.csv"), "2024/../2024/a.csv", tmp_path / "link/2024/a.csv", "b.csv":
        assert read_table(path, "x")["x"].isna().all()
    assert read_table(tmp_path / "rows.csv", "x")["x"].tolist() == [-99]


def test_the_innermost_format_applies(tmp_path, site):
    (tmp_path / "site.yaml").write_text("data: {all: ., test: test.csv}\ntables: {all: {missing: 1}}\n")
    (tmp_path / "test.csv").write_text("x,y\n1,2\n")
    declare(SiteConfig.read(tmp_path / "site.yaml").tables)
    assert read_table(tmp_path / "test.csv", "x")["x"].isna().all()
    (tmp_path / "site.yaml").write_text(
        "data: {all: ., test: test.csv}\ntables: {all: {missing: 1}, test: {missing: 2}}\n")
    declare(SiteConfig.read(tmp_path / "site.yaml").tables)
    np.testing.assert_array_equal(read_table(tmp_path / "test.csv", ["x", "y"]), [[1, NAN]])


def test_a_child_process_inherits_the_format(site):
    file = site("{missing: -99}")
    file.write_text("x,y\n-99,1\n")
    code = "import anabranch, sys; print(anabranch.read_table(sys.argv[1], 'x')['x'].item())"
    environment = os.environ | {"PYTHONPATH": os.pathsep.join(sys.path)}
    assert subprocess.check_output([sys.executable, "-c", code, file], env=environment).strip() == b"nan"


def test_codes_and_names_apply_to_stored_numbers(site):
    folder = site("{missing: [-99, -99.9], decimal: comma, rename: {A: a}, columns: {e: {missing: []}}}")
    folder.mkdir()
    pd.DataFrame({"A": [-99, 1], "b": np.float32([-99.9, 1]), "c": [Decimal("-99.900"), Decimal("1.000")],
                  "d": ["-99,90", "1"], "e": [-99, 1]}).to_parquet(folder / "part-0.parquet")
    np.testing.assert_array_equal(read_table(folder, list("abcde")), [[NAN] * 4 + [-99], [1] * 5])
    indices, = read_columns(folder, {name: ["1", "-99"] for name in "abcde"})
    assert np.transpose(indices).tolist() == [[-1] * 4 + [1], [0] * 5]


@pytest.mark.parametrize(("mark", "cell"), [
    ("comma", "1.234.567,5"), ("','", "1\u202f234 567,5"), ("point", "1,234,567.5"), (".", "1'234'567.5")])
def test_a_stated_mark_permits_thousands_separators(site, mark, cell):
    file = site(f"{{decimal: {mark}}}")
    file.write_text(f"x;y\n{cell};{cell}\n.;1\n", "utf-8")
    np.testing.assert_array_equal(read_table(file, "x")["x"], [1234567.5, NAN])
    assert read_table(file, categories={"y": [1, 1234567.5]})["y"].tolist() == [1, 0]


@pytest.mark.parametrize(("stated", "content", "message"), [
    ("{decimal: comma}", "x;y\n22.125;1\n22.1;1\n", r"'x' .* decimal mark .*row 2 has '22\.1'"),
    ("{decimal: point}", "x;y\n0,125;1\n", "'x' .* decimal mark .*'0,125'"),
    ("{encoding: utf-8}", "x;größe\n1;1\n", "encoding"),
    ("{columns: {z: {missing: 9}}}", "x;y\n1;1\n", "site.yaml.*'z'"),
    ("{rename: {y: x}}", "x;y\n1;1\n", "'x' appears twice")])
def test_a_file_that_contradicts_its_format_is_refused(site, stated, content, message):
    file = site(stated)
    file.write_text(content, "cp1252")
    with pytest.raises(AnabranchError, match=message):
        read_table(file, "x")


@pytest.mark.parametrize(("stated", "message"), [
    ("{decimal: ';'}", "point or comma"), ("{encoding: klingon}", "an encoding"),
    ("{encoding: hex}", "an encoding"),
    ("{mising: -99}", "not a setting"), ("{missing: '-99,9'}", "one code or two"), ("-99", "not a setting"),
    ("{rename: {a: [b]}}", "new name"), ("{columns: {a: 9}}", "not a setting"),
    ("{missing: 1}\n  test: {missing: 1}", "names no dataset")])
def test_a_wrong_entry_is_explained(site, stated, message):
    with pytest.raises(AnabranchError, match=f"site.yaml: tables.*{message}"):
        site(stated)


def test_each_simulated_site_reads_by_its_own_format(tmp_path, monkeypatch):
    (tmp_path / "app").mkdir()
    (tmp_path / "app/app.py").write_text(
        "import anabranch\n"
        "def make_model(extra): pass\n"
        "def total(path): return anabranch.read_table(path, 'x')['x'].sum()\n"
        "def fit(model, ask, path, _): return total(path)\n"
        "def load_data(paths, extra): return {'data': (paths['own'], total(str(paths['shared'])))}\n")
    for name, code in ("north", 1), ("south", 2):
        (tmp_path / name).mkdir()
        (tmp_path / name / "site.yaml").write_text(
            "data: {own: rows.csv, shared: ../rows.csv}\n"
            f"tables: {{own: &format {{missing: {code}}}, shared: *format}}\n"
            "privacy: {protection: plain, allow_site_totals: true}\n")
    for folder in tmp_path, tmp_path / "north", tmp_path / "south":
        (folder / "rows.csv").write_text("x,y\n1,0\n2,0\n4,0\n")
    monkeypatch.setattr(simulation, "simulate", lambda _, fit, data, **more: {
        name: (fit(None, SimpleNamespace(noise_multiplier=0, seed=0), *own), own[1])
        for name, own in data.items()})
    found = simulation.simulate_app(tmp_path / "app", [tmp_path / "north", tmp_path / "south"])
    assert found == {"north": (6, 6), "south": (5, 5)}
    assert read_table(tmp_path / "north/rows.csv", "x")["x"].sum() == 7
