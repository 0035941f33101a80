# SPDX-License-Identifier: Apache-2.0
"""A site notices when a study's table has changed, and stored studies stay readable."""

import pathlib
import shutil
import types
from xml.etree import ElementTree

import pytest
from test_consent import asked  # noqa: F401
from test_site_permissions import hospital, supervised  # noqa: F401

from anabranch._base import documents
from anabranch._questions.disclosure.limits import Limits
from anabranch._questions.site import FILE, QuestionSite
from anabranch._questions.studies.definition import Study
from anabranch._questions.studies.results import StudyResult
from anabranch._researcher.analyses import export_beside
from anabranch._site import provenance, study_approvals
from anabranch._site.data_digest import DataDigests
from anabranch._site.gate import RUNNING
from anabranch._site.outdated import OutdatedStudies
from anabranch._site.site_folder import SiteFolder
from anabranch._site.worker_config import WorkerConfig
from anabranch.errors import AnabranchError

STORED = pathlib.Path(__file__).with_name("fixtures") / "study-1"


def test_a_study_is_outdated_while_its_table_or_the_description_of_it_differs(tmp_path):
    folder, table = SiteFolder(tmp_path / "state"), tmp_path / "rows.csv"
    folder.key_file.write_text("key")
    table.write_text("age\n1\n")
    digests, data = DataDigests(b"key", folder.path), {"train": str(table)}
    stamp = digests.stamp(data)
    for name, given in ("1-0123abcd", documents.read(STORED / "input.json")), ("2-0123abcd", {"kind": "glm"}):
        (run := folder.path / "runs" / name).mkdir()
        WorkerConfig(task="analysis", input=given, data=data | {"unread": "other.csv"}).write(run)
        provenance.note_inputs(run, ["train"], 0)
        documents.write(run / provenance.FILE,
                        {"stamp": stamp.text, "data": digests.digest(data, stamp), "isFinal": True})
    (older := folder.path / "runs/3-0123abcd").mkdir()
    documents.write(older / "task.json", {})
    config = types.SimpleNamespace(data={"train": table}, tables={}, shares_provenance=True)
    watch = OutdatedStudies(folder, lambda: config)

    def outdated():
        watch.update()
        return watch.runs

    assert outdated() == []
    table.write_text("age\n2\n")
    assert outdated() == ["1-0123abcd"]
    table.unlink()
    assert outdated() == ["1-0123abcd"]
    table.write_text("age\n1\n")
    assert outdated() == []
    config.tables = {str(table): {"missing": ["1"]}}
    assert outdated() == ["1-0123abcd"]
    config.shares_provenance = False
    assert outdated() == []


def test_a_restarted_site_may_read_other_columns_but_not_other_values(tmp_path):
    documents.write(tmp_path / FILE, {"table": {"train.age": "a", "train.sex": "b"}})

    QuestionSite(None, Limits(), {"train.age": "a", "train.ward": "c"}).open(tmp_path, "me")
    with pytest.raises(AnabranchError, match="the table has changed"):
        QuestionSite(None, Limits(), {"train.age": "a", "train.sex": "c"}).open(tmp_path, "me")


def test_a_stored_study_opens():
    pytest.importorskip("pandas")
    result = StudyResult(documents.read(STORED / "result.json"))

    assert list(Study.read(documents.read(STORED / "input.json")).entries) == [
        "baseline", "main", "older", "absent", "curves", "summary", "check"]
    assert (result["older"].nobs, result["summary"]["count"]["age"], result["check"]["rows"]["main"]) == (
        385, 896, 71)
    assert list(result.errors) == ["absent"] and "==== curves\nKaplan-Meier" in str(result)


def test_the_export_has_a_plot_of_each_column_and_a_chart_for_each_flow(tmp_path):
    export_beside(documents.read(STORED / "result.json"), tmp_path)
    texts = {file.relative_to(tmp_path).as_posix(): list(ElementTree.parse(file).getroot().itertext())
             for file in tmp_path.rglob("*.svg")}

    assert {"rows per unit", "40", "80"} <= set(texts["analyses/summary/column-age.svg"])
    assert {"treated", "0", "1"} <= set(texts["analyses/summary/column-treated.svg"])
    assert "Used in older: 385 rows" in texts["flow.svg"]
    assert texts["flow.svg"].count("In the tables: 920 rows") == 2
    assert "absent,\"east, north" in (tmp_path / "analyses.csv").read_text("utf-8")


def test_a_stored_approval_still_covers_its_study(asked):  # noqa: F811
    asked.configure("analyses_need_approval: true\nwhere.train: [age]\n")
    approval, = (STORED / study_approvals.FOLDER).iterdir()
    shutil.copytree(approval.parent, asked.folder.path / study_approvals.FOLDER)

    assert asked.ask("ab", "analysis", documents.read(approval)["study"]) == RUNNING
