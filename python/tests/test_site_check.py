# SPDX-License-Identifier: Apache-2.0
"""`anabranch site check` shows what a run would read, and fails if a run would."""

import sys
import warnings

import numpy as np
import pytest

from anabranch._commands.dispatch import execute
from anabranch._tables import tables

ROWS = "age;sex;crp;note\n61;F;4,5;a\n55;M;.;b\n70;F;12;c\n"
TRAIN = "data: {train: rows.csv}\n"
STATISTICS = TRAIN + "statistics: {train: [age, sex, crp]}\n"


@pytest.fixture(params=[1, 100_000], ids=["by-row", "whole"])
def check(request, tmp_path, monkeypatch, capsys):
    monkeypatch.setattr(tables, "CHUNK_CELLS", request.param)
    monkeypatch.setattr("warnings.formatwarning", warnings.formatwarning)  # the command replaces it
    monkeypatch.chdir(tmp_path)

    def run(config, rows=ROWS, encoding="utf-8"):
        """Returns the exit status, and the lines without their padding."""
        (tmp_path / "site.yaml").write_text(config, "utf-8")
        (tmp_path / "rows.csv").write_text(rows, encoding)
        with pytest.raises(SystemExit) as exited:
            execute("anabranch", "site", ["check"])
        return exited.value.code, [" ".join(line.split()) for line in capsys.readouterr().out.splitlines()]

    return run


def test_it_shows_the_format_and_each_column(check, tmp_path):
    status, lines = check(STATISTICS, "Ward 3\n" + ROWS)
    assert status == 0 and not (tmp_path / "site-state").exists()
    assert "3 rows; CSV separated by semicolons, utf-8, header ends on line 2" in lines
    assert {"age whole numbers 0 yes 55 to 70", "sex categories 0 yes F: 2, M: 1",
            "crp numbers 1 yes 4.5 to 12", "note categories 0 no a: 1, b: 1, c: 1"} <= set(lines)


def test_it_applies_the_stated_format(check):
    stated = "tables: {train: {encoding: cp1250, decimal: comma, missing: -99, rename: {wiek: age}}}\n"
    status, lines = check(STATISTICS + stated, "wiek;sex;crp\n-99;Ż;3.250\n55;Ż;950\n", "cp1250")
    assert status == 0
    assert {"age whole numbers 1 yes 55", "sex categories 0 yes Ż: 2",
            "crp whole numbers 0 yes 950 to 3250"} <= set(lines)


@pytest.mark.parametrize(("config", "rows", "messages"), [
    (STATISTICS, "AGE,Sex\n1,F\n", ["'crp' is missing"]),
    (STATISTICS, "id,x\n1,2\n", ["'age' is missing", "'sex' is missing", "'crp' is missing"]),
    (TRAIN + "analyses: {train: {glm: [age, sex, crp]}}", "id,x\n1,2\n",
     ["'age' is missing (also missing: 'sex', 'crp'; the table has id, x; a site maps"]),
    (STATISTICS, ROWS.replace("12", "n.d."), ["line 4, data row 3 has 'n.d.'"]),
    (STATISTICS, ROWS.replace("12", "inf"), ["'crp' has a value that is infinite"]),
    (TRAIN, ROWS.replace("12", "<5"), ["'crp' is not numeric"]),
    (TRAIN, ROWS.replace("55", "5.500"), ["'age' could be decimal marks or thousands"]),
    (TRAIN, ROWS.replace(";b", ";b;"), ["line 3, data row 2 has 5 fields"]),
    (TRAIN, "ward,x,y\na,1,1\nb,2,2\nc,4,4\nTotal,7,7\n", ["row of totals"]),
    (TRAIN, "age,sex\n", ["no rows"]), (TRAIN, "", ["no rows"]),
    (STATISTICS, "PK\3\4", ["damaged or cut off"]),
    (TRAIN + "tables: {train: {rename: {alter: age}}}", ROWS, ["renames 'alter'"]),
    (TRAIN + "tables: {train: {columns: {agee: {missing: 9}}}}", ROWS, ["'agee'"]),
    ("data: {a: none.csv, b: rows.csv}", "x,y\n1\n", ["none.csv does not exist", "1 fields"])])
def test_it_lists_every_problem_and_fails(check, config, rows, messages):
    status, lines = check(config, rows)
    problems = [line for line in lines if line.startswith("problem: ")]
    assert status and len(problems) == len(messages)
    assert all(message in problem for message, problem in zip(messages, problems, strict=True))


@pytest.mark.parametrize(("rows", "encoding", "message"), [
    (ROWS.replace("55", "-99"), "utf-8", "'age' has -99"),
    (ROWS.replace("12", "9999"), "utf-8", "'crp' has 9999"),
    (ROWS.replace(";F", ";ä"), "cp1252", "encoding"),
    ("age,crp,sex\n" + "1,1,1\n1,1,2\n" * 5 + "1,1,unknown\n", "utf-8",
     "'sex' can be read only as categories"),
    ("age,crp,sex,id\n1,1,F,1\n1,1,F,2\n1,1,F,2b\n", "utf-8", "'id' is not numeric")])
def test_a_doubt_is_only_a_warning(check, rows, encoding, message):
    status, lines = check(STATISTICS, rows, encoding)
    warning, = (line for line in lines if line.startswith("warning: "))
    assert status == 0 and message in warning


@pytest.mark.parametrize(("cell", "stated", "message"), [
    ("13/01/2020", "tables: {train: {dates: month-first}}", "is not a possible date"),
    ("13/01/2020", "", "has its day or its month first"), ("2020-01-12T23:00:00Z", "", "local midnights"),
    ("13/01/2020", "tables: {train: {dates: day-first}}", None), ("ward 3", "", None)])
def test_dates_that_a_question_may_use_are_read(check, cell, stated, message):
    _, lines = check(f"{TRAIN}derive: {{train: [seen]}}\n{stated}", "age,seen\n" + f"50,{cell}\n" * 9)
    assert [message in line for line in lines if line.startswith("warning: ")] == [True] * bool(message)


def test_a_wrong_site_yaml_fails(check):
    assert "unknown key 'privacy.min_row'" in check(TRAIN + "privacy: {min_row: 5}")[0]


def test_other_data_is_no_error(check, tmp_path):
    (tmp_path / "images/cat").mkdir(parents=True)
    (tmp_path / "images/cat/1.png").write_bytes(b"\x89PNG\r\n")
    (tmp_path / "images/labels.csv").write_text("file,label\n1.png,cat\n")
    np.save(tmp_path / "x.npy", np.zeros(3))
    np.savez(tmp_path / "x.npz", np.zeros(3))
    (tmp_path / "corpus.txt").write_text('One, two, three.\n"Four\nfive, six\n')
    status, lines = check("data: {images: images, x: x.npy, z: x.npz, corpus: corpus.txt}")
    assert status == 0 and sum("not a table" in line for line in lines) == 4
    assert "label categories 0 cat: 1" in lines


def test_a_folder_of_parts_is_one_table(check, tmp_path):
    pd = pytest.importorskip("pandas")
    pytest.importorskip("pyarrow")
    pd.DataFrame({"code": [900000000000000101, 7], "year": [1, 2]}).to_parquet(
        tmp_path / "parts", partition_cols=["year"])
    status, lines = check("data: {train: parts}")
    assert status == 0
    assert {"2 rows; Parquet in 2 parts", "code whole numbers 0 7 to 900000000000000101"} <= set(lines)


def test_cells_cannot_control_the_terminal(check):
    _, lines = check(TRAIN, "a\x1b[2J,b\nx\x1b[2J,1\n2,1\n3,1\n")
    assert "\\x1b[2J" in "".join(lines) and "\x1b" not in "".join(lines)


@pytest.mark.skipif(sys.platform != "linux", reason="max_memory requires Linux")
@pytest.mark.parametrize(("budget", "warns"), [("64mb", True), ("113mb", True), ("114mb", False)])
def test_a_budget_in_which_no_model_trains_gets_a_warning(check, budget, warns):
    status, lines = check(f"{TRAIN}max_memory: {budget}")
    assert status == 0 and any("at least 114mb" in line for line in lines) == warns


def test_a_misspelled_permitted_metric_gets_a_warning(check):
    status, lines = check(TRAIN + "privacy: {metrics: [heldoutAUC, scoreHistogram, loss, scorehistgram]}")
    assert status == 0 and [line for line in lines if "privacy.metrics" in line] == [
        "warning: privacy.metrics has heldoutAUC, which does not permit heldOutAuc",
        "warning: privacy.metrics has scorehistgram, which does not permit scoreHistogram"]


@pytest.mark.parametrize("section", ["where", "derive", "statistics"])
@pytest.mark.parametrize("entry", ["{train: {sex: {in: [F]}}}", "{train: {age: 0}}", "{age: {min: 18}}"])
def test_a_criterion_in_site_yaml_is_explained(check, section, entry):
    message, _ = check(f"{TRAIN}{section}: {entry}")
    assert "never excludes rows" in message and "remove them from the file" in message
    assert "data.train." not in message


def test_the_columns_for_criteria_do_not_read_like_a_filter(check):
    _, lines = check(TRAIN + "where: {train: [age]}\nderive: {train: [sex]}")
    assert {"researchers may select rows by age (where); this list itself excludes no row",
            "researchers may derive columns from sex (derive)"} <= set(lines)


@pytest.mark.parametrize(("setting", "default", "stated"), [
    ("privacy.protection: masked", "A run without secure aggregation", "is required, with either scheme"),
    ("privacy: {protection: masked, scheme: between-sites}", "A run without", "scheme between-sites"),
    ("privacy: {protection: plain, allow_site_totals: true}", "waits for 'site approve'", "server may read"),
    ("privacy.allow_site_totals: true", "asks for results by site", "may show this site's own totals"),
    ("privacy.noise: job", "Noise is not required", "There is no privacy budget"),
    ("privacy: {noise: clients, epsilon: 2.5}", "Noise is not required", "epsilon 2.5 at delta 1e-05"),
    ("privacy.min_rows: 50", "privacy.min_rows is 1 (the default)", "privacy.min_rows is 50."),
    ("privacy.min_cell: 10", "privacy.min_cell is not set", "privacy.min_cell is 10,"),
    ("privacy.min_pooled_cell: 9", "at least 5 pooled rows", "at least 9 pooled rows"),
    ("privacy.metrics: [heldOutAuc]", "All metrics may", "that may be sent are heldOutAuc"),
    ("researchers: [alice, bob]", "from every researcher", "only from alice, bob"),
    ("researchers: []", "from every researcher", "from nobody"),
    ("analyses_need_approval: true", "need no approval", "of a fitted model waits"),
    ("permissions.a: {researchers: al, datasets: train, columns: all, kinds: glm, until: 2400-01-01}",
     "approved code may use every dataset, without an end date", "Every run must fit")])
def test_it_states_the_rules_that_apply(check, setting, default, stated):
    without, given = (" ".join(check(TRAIN + each)[1]) for each in ("", setting))
    assert default in without and default not in given
    assert stated in given and stated not in without
    assert "warning" not in without


@pytest.mark.parametrize(("setting", "ending"), [
    ("privacy:\n  min_cell:", "privacy.min_cell is empty, but must be a whole number from 1"),
    ("privacy: {min_cel: 5}", "Did you mean privacy.min_cell?"),
    ("min_cell: 5", "Did you mean privacy.min_cell?"),
    ("privacy: {researchers: [al]}", "Did you mean researchers?"),
    ("wehre: {train: [age]}", "Did you mean where.NAME?")])
def test_a_slip_in_a_key_gets_a_short_answer(check, setting, ending):
    assert check(TRAIN + setting)[0].endswith(ending)


def test_the_list_of_keys_leaves_out_the_sites_own_entries(check):
    message, _ = check(STATISTICS + "where: {train: [age]}\nanalyses.train.glm: [age]\nzzz: 1")
    assert "privacy.min_cell" in message and "where.NAME" in message and ".train" not in message
