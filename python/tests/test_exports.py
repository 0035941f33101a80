# SPDX-License-Identifier: Apache-2.0
"""Loads exported folders and predicts with them, without a server."""

import csv
import hashlib
import io
import json
import pathlib
import shutil
import subprocess
import sys

import numpy as np
import pytest
from manual import example, needs_manual
from safetensors.numpy import load_file, save_file

import anabranch
from anabranch import AnabranchError, AnabranchWarning
from anabranch._apps.archive import Archive
from anabranch._base import documents
from anabranch._commands.predict_command import predict
from anabranch._commands.scaffold import write_app
from anabranch._commands.site_export import _convert
from anabranch._researcher.report import write_report
from anabranch._researcher.run import read_run
from anabranch._site.confined.final_models import _save, _save_tensors
from anabranch._training.model.base_digests import published_base, published_digests
from anabranch._training.model.model import model_of
from anabranch.publish import describe

pytestmark = pytest.mark.filterwarnings("ignore:1 of 2 rows has no prediction")
FIXTURES = pathlib.Path(__file__).parent / "fixtures"
# The statistics are optional, so without them this app would give wrong scores and no error.
SCALED = """
import numpy as np

import anabranch

fit = print


def load_data(paths, extra, statistics=None):
    pass


def make_model(extra):
    return {"w": np.zeros(2, np.float32)}


def predict(model, path, extra, statistics=None):
    from link import apply

    print("scoring")
    table = anabranch.read_table(path, ["age", "income"])
    if statistics is not None:
        table = (table - statistics["mean"]) / statistics["std"]
    return apply(table[["age", "income"]].to_numpy() @ model["w"], float(extra["scale"]))
"""
STATISTICS = {"rows": 90, "sites": ["a"], "columns": [{"column": "age", "mean": 50.0, "std": 10.0},
                                                      {"column": "income", "mean": 4e4, "std": 2e4}]}


def exported(tmp_path, files, weights, statistics=None, **definition):
    """Exports a stored training run whose code, weights and statistics have been replaced."""
    state = shutil.copytree(FIXTURES / "runs-1", tmp_path / "state")
    folder, archive = state / "run-store/8", Archive.of(files)
    (folder / "app.tar").write_bytes(archive.content)
    save_file(weights, folder / "final.safetensors")
    if statistics:
        (folder / "input.json").write_bytes(documents.encode(statistics))
        definition["input"] = hashlib.sha256(documents.encode(statistics)).hexdigest()
    documents.write(folder / "run.json",
                    documents.read(folder / "run.json") | {"code": archive.sha256, **definition})
    anabranch.Runs(state).export(8, tmp_path / "export")
    shutil.rmtree(state)
    return tmp_path / "export"


@pytest.fixture
def scaled(tmp_path):
    (tmp_path / "new.csv").write_bytes("\ufeffincome;Station;age\r\n60000,5;Süd;30\r\n;Nord;70\r\n".encode())
    return exported(tmp_path, {"app.py": SCALED, "link.py": "def apply(x, scale):\n    return scale * x\n"},
                    {"w": np.array([2, -1], np.float32)}, STATISTICS, settings={"training.extra.scale": "3"})


def test_new_rows_get_the_statistics_and_settings_of_the_run(scaled, tmp_path, capsys):
    pytest.importorskip("pandas")
    predict("anabranch", [str(scaled), str(tmp_path / "new.csv")])
    rows = list(csv.reader(io.StringIO(capsys.readouterr().out)))
    assert rows[0][:2] == ["row", "prediction"] and rows[2] == ["2", "", "the column 'income' has no value"]
    assert float(rows[1][1]) == pytest.approx(3 * (2 * (30 - 50) / 10 - (60000.5 - 4e4) / 2e4), rel=1e-12)
    assert anabranch.load_export(scaled).statistics["mean"]["age"] == 50 and "link" not in sys.modules


@needs_manual
def test_the_manuals_example(scaled, tmp_path, monkeypatch):
    pytest.importorskip("pandas")
    monkeypatch.chdir(tmp_path)
    scaled.rename("result")
    (tmp_path / "new.csv").rename("new-patients.csv")
    exec(example("docs/exports.md", "load_export("), names := {})
    assert names["risks"][0] == pytest.approx(-15.000075) and names["settings"]["training.extra.scale"] == "3"


def test_two_exports_keep_their_own_modules(scaled, tmp_path):
    pytest.importorskip("pandas")
    other = exported(tmp_path / "other",
                     {"app.py": SCALED, "link.py": "def apply(x, scale):\n    return -x\n"},
                     {"w": np.array([1, 0], np.float32)}, settings={"training.extra.scale": "3"})
    first, second = anabranch.load_export(scaled), anabranch.load_export(other)
    assert [each.predict(tmp_path / "new.csv")[0] for each in (second, first, second)] == pytest.approx(
        [-30, -15.000075, -30])


@pytest.mark.parametrize(("file", "content", "message"), [
    ("app.tar", Archive.of({"app.py": "raise SystemExit('it has run')"}).content, "is not the code of run 8"),
    ("input.json", documents.encode(STATISTICS | {"rows": 91}), "does not have the statistics"),
    ("input.json", None, "lacks input.json"), ("run.json", None, "is not the folder of an exported run"),
    ("final.safetensors", b"half", "is not a safetensors file")], ids=lambda each: str(each)[:12])
def test_a_changed_or_incomplete_folder_is_refused(scaled, file, content, message):
    (scaled / file).unlink()
    if content:
        (scaled / file).write_bytes(content)
    with pytest.raises(AnabranchError, match=message):
        anabranch.load_export(scaled)


def test_a_site_scores_files_in_the_format_that_it_has_stated(scaled, tmp_path, capsys, monkeypatch):
    pytest.importorskip("pandas")
    monkeypatch.chdir(tmp_path)
    for name in "test.csv", "later.csv":
        (tmp_path / name).write_text("Alter,income\n30,40000\n-99,40000\n")
    (tmp_path / "site.yaml").write_text(
        "data: {test: test.csv}\ntables: {test: {missing: [-99], rename: {Alter: age}}}")
    for arguments in ["test.csv"], ["later.csv", "--dataset=test"]:
        predict("anabranch", [str(scaled), *arguments])
        assert capsys.readouterr().out == (
            "row,prediction,reason\n1,-12.0,\n2,,the column 'age' has no value\n")
    with pytest.raises(AnabranchError, match="pass --dataset test"):
        predict("anabranch", [str(scaled), "new.csv"])


def test_the_export_of_an_unfinished_run_says_that_it_has_no_model(tmp_path):
    runs = anabranch.Runs(state := shutil.copytree(FIXTURES / "runs-1", tmp_path / "state"))
    status = state / "run-store/8/status.json"
    documents.write(status, documents.read(status) | {"state": "RUNNING"})
    with pytest.warns(AnabranchWarning, match="run 8 is running, so the folder has no model"):
        runs.export(8, tmp_path / "early")
    with pytest.raises(AnabranchError, match="exported while run 8 was running.*export it again"):
        anabranch.load_export(tmp_path / "early")


def test_only_the_reviewed_code_is_loaded(scaled):
    code = json.loads((scaled / "run.json").read_text())["code"]
    assert anabranch.load_export(scaled, code=code.upper()).model["w"].tolist() == [2, -1]
    with pytest.raises(AnabranchError, match=f"has the SHA-256 {code}, and not 0"):
        anabranch.load_export(scaled, code="0" * 64)


def test_the_template_scores_rows_without_labels_in_evaluation_mode(tmp_path):
    torch = pytest.importorskip("torch")
    pytest.importorskip("pandas")
    write_app(app := tmp_path / "risk")
    namespace = {}
    exec(source := (app / "app.py").read_text(), namespace)
    model = namespace["make_model"]({"hidden": "5"})
    x, _ = namespace["read_rows"](app / "sites/site-1/test.csv")
    model(3 * x + 1)  # moves the running statistics
    folder = exported(tmp_path, {"app.py": source}, {key: each.numpy() for key,
                                                     each in model.state_dict().items()},
                      settings={"training.extra.hidden": "5"})
    np.savetxt(tmp_path / "new.csv", x[:1], delimiter=",", header="x1,x2,x3,x4", comments="")
    predict("anabranch", [str(folder), str(tmp_path / "new.csv"), "--output", str(tmp_path / "out.csv")])
    (row,) = csv.DictReader((tmp_path / "out.csv").open())
    assert float(row["probability"]) == torch.sigmoid(model.eval()(x[:1])).item()
    with pytest.raises(AnabranchError, match="already exists"):
        predict("anabranch", [str(folder), str(tmp_path / "new.csv"), "--output", str(tmp_path / "out.csv")])


def test_a_run_of_release_0_3_loads_and_says_that_it_cannot_predict(tmp_path):
    anabranch.Runs(shutil.copytree(FIXTURES / "runs-1", tmp_path / "state")).export(8, tmp_path / "old")
    loaded = anabranch.load_export(tmp_path / "old", version="best")
    assert np.array_equal(loaded.model["w"], load_file(tmp_path / "old/best.safetensors")["w"])
    done = subprocess.run([sys.executable, "-m", "anabranch", "predict", tmp_path / "old", __file__],
                          capture_output=True, text=True)
    assert done.returncode == 1 and "defines no predict(model, path, extra)" in done.stderr


def test_the_report_has_the_runs_facts_as_text(tmp_path):
    folder = exported(tmp_path, {"app.py": SCALED}, {"w": np.zeros(2)}, STATISTICS, app="<script>x</script>",
                      origin={"submitter": "alice", "statistics": 3})
    page = (folder / "report.html").read_text("utf-8")
    last = json.loads((folder / "reports.jsonl").read_text().splitlines()[-1])["metrics"]["heldOutScore"]
    assert "<script" not in page and "&lt;script&gt;x" in page and "<polyline" in page
    for fact in "by alice", "statistics of run 3: 90 rows", "no differential privacy", f"<td>{last:.4g}</td>":
        assert fact in page
    assert "Shortened" not in page
    write_report(folder, read_run(folder), [{"round": 2}, {"round": 3, "anabranch.shortened": 1.0}])
    assert "<td>3: the updates were shortened" in (folder / "report.html").read_text("utf-8")


@pytest.mark.filterwarnings("ignore:run 10 is running")
@pytest.mark.parametrize("run", [2, 3, 4, 5, 6, 9, 10])
def test_every_stored_run_gets_a_report_and_an_audit_entry(tmp_path, run):
    runs = anabranch.Runs(shutil.copytree(FIXTURES / "runs-1", tmp_path / "state"))
    runs.export(run, tmp_path / "out")
    assert f"<h1>Run {run}: " in (tmp_path / "out/report.html").read_text("utf-8")
    entry, = [row for row in runs.audit_log() if row["action"] != "downloaded"]
    assert (entry["action"], entry["run"], entry["detail"]) == ("exported", run, "folder")


def test_the_audit_record_calls_an_exported_table_a_result(tmp_path):
    runs = anabranch.Runs(shutil.copytree(FIXTURES / "sums-1", tmp_path / "state"))
    runs.export(1, tmp_path / "table.csv")
    assert [row["detail"] for row in runs.audit_log() if row["action"] == "exported"] == ["result"]


def test_the_audit_record_continues_after_a_line_that_a_crash_has_cut(tmp_path):
    runs = anabranch.Runs(state := shutil.copytree(FIXTURES / "runs-1", tmp_path / "state"))
    (state / "run-store/audit.jsonl").write_bytes('{"format":1,"who":"ü'.encode()[:-1])
    runs.export(8, tmp_path / "model.safetensors", version="best")
    with pytest.warns(AnabranchWarning, match="line 1 of"):
        assert [row["detail"] for row in runs.audit_log()] == ["best.safetensors", "best model"]


def test_a_sites_weights_become_an_equal_safetensors_file(tmp_path):
    torch = pytest.importorskip("torch")
    model = torch.nn.Sequential(torch.nn.Linear(3, 2).half(), torch.nn.BatchNorm1d(2),
                                torch.nn.Linear(2, 2).bfloat16())
    model.register_buffer("mask", torch.tensor([True, False]))
    _save_tensors(model, tmp_path / "model.npz")
    _convert(tmp_path / "model.npz", tmp_path / "model.safetensors")
    converted = load_file(tmp_path / "model.safetensors")
    assert converted.keys() == model.state_dict().keys()
    for name, tensor in model.state_dict().items():
        assert converted[name].tolist() == tensor.tolist()


LORA = """
import os

import peft
import torch

fit = print


def load_data(paths, extra):
    pass


def make_model(extra):
    torch.manual_seed(int(os.environ["BASE_REVISION"]))
    base = torch.nn.Sequential(torch.nn.Linear(3, 5), torch.nn.BatchNorm1d(5), torch.nn.Linear(5, 2))
    torch.seed()
    base[2].reset_parameters()
    return peft.get_peft_model(base, peft.LoraConfig(r=2, target_modules=["0"], modules_to_save=["2"]))
"""


@pytest.mark.filterwarnings("ignore:the adapter in")
@pytest.mark.parametrize("origin", ["site", "server"])
def test_an_export_without_its_base_loads_only_onto_the_base_that_was_trained(tmp_path, monkeypatch, origin):
    pytest.importorskip("peft")
    torch = pytest.importorskip("torch")
    monkeypatch.setenv("BASE_REVISION", "1")
    exec(LORA, app := {})
    model, rows = app["make_model"]({}), torch.randn(7, 3)
    frozen = frozenset(name for name, each in model.named_parameters() if not each.requires_grad)
    optimizer = torch.optim.SGD([each for each in model.parameters() if each.requires_grad], 0.5)
    model(rows).square().sum().backward()
    optimizer.step()
    folder = exported(tmp_path, {"app.py": LORA}, {"w": np.zeros(1, np.float32)})
    if origin == "site":
        (folder / "final.safetensors").unlink()
        digests = published_digests(describe(model_of(model)), model_of(model), frozen)
        _save(anabranch.Result(model, 1, None, None, [], True, base=frozen, _base_digests=digests), folder)
        stored = json.loads((folder / "adapter/base_digests.json").read_text())
        assert stored == {"format": 1, "digests": digests}
    else:
        digests = {name: tensor["digest"] for name, tensor in
                   published_base(describe(model_of(model), base="external")).items()
                   if tensor["digest"] != "*"}
        save_file({name: each.numpy() for name, each in model.state_dict().items() if name not in frozen},
                  folder / "final.safetensors", {"anabranch.base": json.dumps(digests)})

    assert torch.equal(anabranch.load_export(folder).model(rows), model.eval()(rows))
    monkeypatch.setenv("BASE_REVISION", "2")
    with pytest.raises(AnabranchError, match=r"another base model than the run.*0\.base_layer"):
        anabranch.load_export(folder)
