# SPDX-License-Identifier: Apache-2.0
"""A site that applies its permissions, asks for approvals and keeps its answers. No run's process starts."""

import dataclasses
import hashlib
import json
import pathlib
import re
import shutil
import tarfile

import pytest
from test_site_rules import glm, permission, query
from test_standing_site import site as supervised  # noqa: F401

from anabranch import AnabranchError
from anabranch._base import documents
from anabranch._base.file_lock import locked
from anabranch._commands import scaffold
from anabranch._commands.site_command import site as site_command
from anabranch._questions.analyses.definition import KINDS, VERSION, Analysis
from anabranch._questions.totals.query import Column, Query
from anabranch._site import pruning, question_text, run_process
from anabranch._site.gate import RUNNING, UNAPPROVED, UNAPPROVED_RUN
from anabranch._site.policy import permissions
from anabranch._site.policy.site_config import SiteConfig
from anabranch._site.question_text import words_of
from anabranch._site.status_file import StatusFile
from anabranch._site.supervisor import Supervisor
from anabranch._tables import table_format

FIXTURES = pathlib.Path(__file__).parent / "fixtures"
FITTED = {"analysis": glm("age"), "fit": {"params": [0.25, -1.5]}, "dataset": "train", "version": VERSION}
TRAINS = {"columns": "all", "kinds": "[training]"}
LISTS = "statistics.train: [age, sex]\nanalyses.train: {glm: [age, sex, died], evaluation: [age, died]}\n"


class Hospital:
    def __init__(self, site, capsys, monkeypatch):
        self.site, self._capsys, self.started, self.stopped = site, capsys, [], []
        self.statuses, hospital = site.statuses, self
        for name in "train", "labs":
            (site.home / f"{name}.csv").write_text("age,sex,died\n" + "50,F,1\n60,M,0\n" * 5)

        class Process:
            def __init__(self, command, **_):
                self.pid, self.task = 0, documents.read(pathlib.Path(command[-2], "task.json"))
                hospital.started.append(self.task)

            def poll(self):
                return None

            def stop(self, _):
                hospital.stopped.append(self.task)

        monkeypatch.setattr(run_process, "ProcessTree", Process)
        monkeypatch.setattr(run_process.watchdog, "watch", lambda *_: None)

    def configure(self, *named, more=""):
        self.site.configure(f"data: {{train: train.csv, labs: labs.csv}}\nmax_runs: 9\n{more}\n"
                            + "permissions:\n" * bool(named) + "".join(named))

    def sent(self, given):
        content = documents.encode(given)
        self.site.served[digest := hashlib.sha256(content).hexdigest()] = content
        return digest

    def ask(self, task, given, source=b"", **fields):
        return self.site.offer(source, task=task, input=self.sent(given), **{"submitter": "alice"} | fields)

    def change(self, **fields):
        self.site.runs[0].update(fields)
        self.site.folder.keep_inbox({"runs": self.site.runs, "groups": {}})

    def restart(self):
        site = self.site
        site.supervisor.close()
        site.supervisor = Supervisor(site.home / "invite", "f", site.folder, lambda _, key: site.served[key],
                                     print)

    def command(self, *arguments):
        self._capsys.readouterr()
        site_command("anabranch", [*arguments, "--config", str(self.site.config.file)])
        return self._capsys.readouterr().out

    def review(self):
        self.statuses()
        return self.command("review")

    def approval(self):
        return re.search(r"approve (\d+-\w+)", self.review())[1]

    def status(self):
        return json.loads(self.command("status", "--format", "json"))

    def logged(self):
        return list(map(json.loads, (self.site.folder.path / "sent.jsonl").read_text().splitlines()))


@pytest.fixture
def hospital(supervised, capsys, monkeypatch):  # noqa: F811
    return Hospital(supervised, capsys, monkeypatch)


@pytest.mark.parametrize("task", ["training", "analysis"])
@pytest.mark.parametrize("how", ["ends", "is removed", "is removed with its section", "loses the researcher"])
def test_a_run_stops_with_its_permission(hospital, monkeypatch, task, how):
    terms = {"columns": "all", "kinds": "[training, glm]", "until": "2400-01-01"}
    own, other = permission(**terms), permission("renal", researchers="[bob]", **TRAINS)
    hospital.configure(own, other, more=LISTS)
    if task == "training":
        hospital.site.offer(approved=True, submitter="alice")
    else:
        hospital.ask(task, glm("age"))
    assert hospital.statuses() == [RUNNING]
    with monkeypatch.context() as patch:
        if how == "ends":
            patch.setattr(permissions, "time", lambda: 1.4e10)
        else:
            hospital.configure(*{"is removed": [other], "is removed with its section": []}.get(
                how, [permission(**terms, researchers="[cy]")]), more=LISTS)
        status, = hospital.statuses()
        assert status.state == "refused" and status.remedy.startswith("ask the site") and hospital.stopped
        assert "renal" not in str(status) and "bob" not in str(status)
        hospital.restart()
        assert hospital.statuses() == [status] and len(hospital.started) == 1
    hospital.configure(own, other, more=LISTS)
    assert hospital.statuses() == [RUNNING]


def test_an_app_gets_the_datasets_of_one_permission_and_keeps_to_it(hospital):
    first, second = permission(**TRAINS), permission("renal", datasets="[labs]", **TRAINS)
    hospital.configure(first, second, more="tables.labs.decimal: comma")
    hospital.site.offer("load_data = lambda paths, extra: paths['labs']", approved=True, submitter="alice")
    hospital.site.offer(approved=True, submitter="alice")
    assert hospital.statuses() == [RUNNING, RUNNING]
    assert [list(task["data"]) for task in hospital.started] == [["labs"], ["train"]]
    assert "labs.csv" not in json.dumps(hospital.started[1])
    assert "data.train" not in hospital.review().split("Run 2")[0]

    hospital.configure(first, permission("renal-2", datasets="[labs]", **TRAINS))
    assert hospital.statuses() == [RUNNING, RUNNING]
    assert [each["permission"] for each in hospital.status()["runs"][0]["answers"]] == ["renal", "renal-2"]
    hospital.configure(first)
    assert [status.state for status in hospital.statuses()] == ["refused", "running"]


@pytest.mark.parametrize("given, described, file", [
    ("inside", "folder", "export/rows.csv"), ("folder", "inside", "export/rows.csv"),
    ("link", "inside", "link.csv"), ("link", "folder", "link.csv")])
def test_a_run_gets_the_formats_that_apply_to_its_dataset(hospital, given, described, file):
    (folder := hospital.site.home / "export").mkdir()
    (folder / "rows.csv").write_text("age\n50\n999\n")
    (hospital.site.home / "link.csv").symlink_to(folder / "rows.csv")
    hospital.site.configure(
        "data: {folder: export, inside: export/rows.csv, link: link.csv, labs: labs.csv}\n"
        f"tables: {{{described}: {{missing: [999]}}, labs: {{decimal: comma}}}}\n"
        f"permissions:\n{permission(datasets=f'[{given}]', **TRAINS)}")
    hospital.site.offer(approved=True, submitter="alice")
    assert hospital.statuses() == [RUNNING]

    with table_format.declared(hospital.started[0]["tables"]):
        assert table_format.format_of(hospital.site.home / file).missing
    assert given == "folder" or "labs.csv" not in json.dumps(hospital.started[0])


@pytest.mark.parametrize("empty", ["", "{}", "[]"])
def test_an_empty_list_of_columns_permits_none(hospital, empty):
    hospital.configure(permission(kinds="[statistics, glm]"), more=f"statistics: {empty}\nanalyses: {empty}")
    hospital.ask("statistics", query("age"))
    hospital.ask("analysis", glm("age"))
    assert [status.state for status in hospital.statuses()] == ["refused"] * 2


def test_a_baseline_needs_one_permission_for_training_and_evaluation(hospital):
    apart = permission(**TRAINS), permission("renal", datasets="[labs]", columns="all", kinds="[evaluation]")
    hospital.configure(*apart)
    hospital.site.offer(approved=True, submitter="alice", task="evaluation",
                        extra={"anabranch.baseline": "1-3"})
    status, = hospital.statuses()
    assert status.state == "refused" and "both training and evaluation" in str(status)
    hospital.configure(*apart, permission("both", columns="all", kinds="[training, evaluation]"))
    assert hospital.statuses() == [RUNNING] and list(hospital.started[0]["data"]) == ["train"]


def test_a_permission_does_not_replace_the_approval_of_code(hospital):
    hospital.configure(permission(**TRAINS), more="analyses_need_approval: true")
    code = hospital.site.offer(submitter="alice")
    hospital.site.offer("x = 1", submitter="bob")
    assert hospital.statuses()[0] == UNAPPROVED and hospital.review().count(" approve ") == 1
    hospital.command("approve", code)
    assert [status.state for status in hospital.statuses()] == ["running", "refused"]


@pytest.mark.parametrize("task, given", [
    ("analysis", glm("age")), ("statistics", query("age")), ("evaluation", FITTED)])
def test_a_question_waits_for_its_own_approval(hospital, task, given):
    hospital.configure(more=f"{LISTS}analyses_need_approval: true")
    for _ in range(2):
        hospital.ask(task, given)
    assert hospital.statuses() == [UNAPPROVED_RUN] * 2 and not hospital.started
    assert "Nothing awaits" not in hospital.review() and not hospital.status()["runs"][0]["answers"]
    assert re.search("awaiting you +run 1-.*, run 2-", hospital.command("status"))
    assert hospital.command("approve", approval := hospital.approval()) == "approved run 1\n"
    hospital.restart()
    assert hospital.statuses() == [RUNNING, UNAPPROVED_RUN]
    assert [each["decision"] for each in hospital.status()["approvals"]] == ["approved", "pending"]
    assert hospital.logged()[0]["approval"] == approval
    for run in "12":
        hospital.command("decline", run)
    assert [status.state for status in hospital.statuses()] == ["refused"] * 2 and hospital.stopped
    assert "Nothing awaits" in hospital.review()


@pytest.mark.parametrize("change", [
    {"uid": "00000000ffffffff"}, {"submitter": "bob"}, {"protection": "sealed"}, {"input": glm("sex")},
    {"noise": "job"}, {"extra": {"text": "other"}}])
def test_an_approval_holds_only_for_what_was_reviewed(hospital, change):
    hospital.configure(more=f"{LISTS}analyses_need_approval: true")
    hospital.ask("analysis", glm("age"))
    hospital.command("approve", approval := hospital.approval())
    hospital.change(readers=["newcomer"], attempt=2)
    assert hospital.statuses() == [RUNNING]
    hospital.change(**{key: hospital.sent(each) if key == "input" else each for key, each in change.items()})
    assert hospital.statuses() == [UNAPPROVED_RUN] and len(hospital.stopped) == 1
    with pytest.raises(AnabranchError, match="does not name the question that run 1 asks now"):
        hospital.command("approve", approval)


def test_an_apps_analysis_needs_both_approvals(hospital):
    hospital.configure(permission(kinds="[app]", datasets="[train, labs]"),
                       more="analyses_need_approval: yes")
    code = hospital.ask("analysis", {"kind": "app", "columns": ["age"], "version": VERSION},
                        "analyze = print")
    assert "columns that the app gets: age" in hospital.review() and f"approve {code}" in hospital.review()
    hospital.command("approve", code)
    assert hospital.statuses() == [UNAPPROVED_RUN]
    hospital.command("approve", hospital.approval())
    assert hospital.statuses() == [RUNNING] and list(hospital.started[0]["data"]) == ["train"]


@pytest.mark.parametrize("arguments, message", [
    (["approve", "1"], "copy the command"), (["approve", "1-../x"], "copy the command"),
    (["approve", "9"], "does not offer a run 9"), (["approve", "2"], "cannot let run 2 start: .* lacks crp"),
    (["approve", "3"], "needs no approval of its own"), (["reject", "1-ab"], "decline 1'")])
def test_a_wrong_approval_changes_nothing(hospital, arguments, message):
    hospital.configure(more=f"{LISTS}analyses_need_approval: true")
    hospital.ask("analysis", glm("age"))
    hospital.ask("analysis", glm("crp"))
    hospital.site.offer()
    before = hospital.statuses()
    with pytest.raises(AnabranchError, match=message):
        hospital.command(*arguments)
    assert hospital.statuses() == before and not hospital.started


SURVIVAL = {"time": "days", "event": "relapse", "times": [0.5, 100.0000001, 700]}
ANALYSES = [
    {"kind": "glm", "family": "poisson", "outcome": "falls", "terms": ["age:sex", "ward"], "offset": "stay",
     "cluster": "family_id", "errors": "clustered", "categories": {"sex": ["Fem", "Mal"]}, "dataset": "labs",
     "weights": "ipw"},
    {"kind": "cox", **SURVIVAL, "terms": ["age"], "baseline": "shared", "min_events": 17},
    {"kind": "kaplan-meier", **SURVIVAL, "group": "arm", "categories": {"arm": ["drug", "placebo"]}},
    {"kind": "boosting", "outcome": "stage", "terms": ["age"], "objective": "multi:softprob", "num_class": 13,
     "num_boost_round": 71, "max_depth": 9, "max_bin": 37, "eta": 0.125, "min_child_weight": 2.5,
     "lambda": 3.5, "alpha": 0.0, "gamma": 4.5, "early_stopping_rounds": 19, "validation_fraction": 0.375},
    {"kind": "table1", "columns": ["age", "crp"], "group": "arm", "categories": {"arm": ["drug", "placebo"]}},
    {"kind": "app", "columns": ["age", "crp"]}]


def leaves(value):
    if isinstance(value, dict):
        return leaves(list(value.values()))
    if isinstance(value, list):
        return [leaf for each in value for leaf in leaves(each)]
    return [] if value is None else [str(value).removesuffix(".0")]


@pytest.mark.parametrize("kind", KINDS)
def test_every_field_of_an_analysis_is_shown_in_words(kind):
    given = Analysis.of(next(each for each in ANALYSES if each["kind"] == kind)).run_input()
    lines = words_of("analysis", given)
    assert None not in given.values(), "set the new key in ANALYSES"
    for key, value in given.items():
        words = question_text.WORDS | (question_text.TABLE_WORDS if kind == "table1" else {})
        label = "categories" if key == "categories" else f"{words[key]}: "
        assert all(any(line.startswith(label) and leaf in line for line in lines) for leaf in leaves(value))


def test_a_field_without_words_is_shown_too(monkeypatch):
    known = Analysis.of(ANALYSES[0])
    monkeypatch.setattr(Analysis, "read", lambda _: dataclasses.replace(known, options={"frailty": "w"}))
    assert "frailty: w" in words_of("analysis", {})
    later = dataclasses.make_dataclass("Later", [("by", str, "ward")], bases=(Column,), frozen=True)
    monkeypatch.setattr(Query, "read", lambda _: Query("train", [later("age")]))
    assert "by: ward" in "\n".join(words_of("statistics", {}))


@pytest.mark.parametrize("times, text", [
    ({"every": 0.1, "until": 36.55}, "0 to 36.5 in steps of 0.1, 36.55"),
    ([0, 30, 60, 90, 90.001, 120], "0 to 90 in steps of 30, 90.001, 120"), ([5], "5")])
def test_only_equal_steps_of_time_are_shortened(times, text):
    lines = words_of("analysis", ANALYSES[2] | {"times": times})
    assert any(line.endswith(f"times: {text}") for line in lines)


def test_the_review_shows_the_question_the_people_and_the_protection(hospital):
    hospital.configure(permission(columns="all", kinds="[statistics, evaluation, training]"))
    odd = "x\n  permitted\x1b[2J\u202e"
    asked = Query.of("train", {"age": (18, 90.5, 29), odd: None}, {"sex": ["F, M", "D"]})
    hospital.ask("statistics", dataclasses.asdict(asked), readers=["alice", f"board{odd}"])
    hospital.ask("evaluation", FITTED, readers=[])
    hospital.site.offer(approved=True, submitter="alice", protection="sealed",
                        encoding={"encoding.preset": f"top-k(0.1){odd}"})
    statistics, evaluation, training = hospital.review().split("Run ")[1:]
    for text in ("29 bins over 18 to 90.5", 'sex ("F, M", D)', "submitted by alice", "by alice, board",
                 "fits the permission sepsis", "protection.kind=plain"):
        assert text in statistics
    assert "coefficients: 0.25, -1.5" in evaluation and "by no researcher or viewer" in evaluation
    assert "protection.kind=sealed" in training and "encoding.preset=top-k(0.1)" in training
    for printed in statistics + training, hospital.command("status"):
        assert printed.replace("\n", "").isprintable() and "x\\n  permitted\\x1b[2J\\u202e" in printed


def test_the_review_does_not_promise_only_a_sum_if_the_analysis_has_the_site(hospital):
    hospital.configure(permission(columns="all"), more="privacy.allow_site_totals: true")
    for terms in ["age", "@site"], ["age", "@site", "age:@site"]:
        asked = Analysis.of({"kind": "glm", "family": "binomial", "outcome": "died", "terms": terms})
        hospital.ask("analysis", asked.run_input(), protection="masked")
    pooled, by_site = hospital.review().split("Run ")[1:]
    assert "only the sum" in pooled and "own totals" not in pooled
    assert "only the sum" not in by_site and "own totals" in by_site


@pytest.mark.parametrize("members", [
    {}, {"readers": None, "encoding": None}, {"readers": "alice", "encoding": ["a"]},
    {"readers": ["alice", {"name": "bob"}], "encoding": {"encoding.preset": {}}}])
def test_the_review_says_what_the_server_does_not_state(hospital, members):
    hospital.site.offer(approved=True, **members)
    assert hospital.review().count("the server does not state") == 2 and hospital.statuses() == [RUNNING]


def test_an_answer_outlasts_the_run_a_restart_pruning_and_its_permission(hospital):
    hospital.configure(permission())
    hospital.ask("analysis", asked := glm("age", "age:sex"), readers=["alice", "board"])
    hospital.ask("analysis", glm("crp"))
    for _ in range(2):
        hospital.statuses()
        hospital.restart()
    hospital.site.runs.clear()
    hospital.site.folder.keep_inbox({"runs": [], "groups": {}})
    hospital.configure()
    assert "pruned run 1" in hospital.command("prune", "--older-than", "0")
    shutil.rmtree(hospital.site.folder.path / "runs")

    (answer,), (line,) = hospital.status()["runs"][0]["answers"], hospital.logged()
    for entry in answer, line:
        assert [entry[key] for key in ("question", "submitter", "permission", "readers")] == [
            asked, "alice", "sepsis", ["alice", "board"]]
    printed = hospital.command("status")
    for text in "asked by alice", "explained by: age, age:sex", "permission sepsis: alice may run glm":
        assert text in printed
    assert "crp" not in printed


def test_a_question_that_cannot_be_recorded_is_not_answered(hospital):
    hospital.configure(permission())
    hospital.ask("analysis", glm("age"))
    (hospital.site.folder.path / "sent.jsonl").mkdir()
    assert hospital.statuses()[0].state == "waiting" and not hospital.started


def test_a_changed_pooled_limit_restarts_every_run(hospital):
    hospital.ask("analysis", glm("age"))
    hospital.ask("statistics", query("age"))
    hospital.site.offer(approved=True)
    for limit in 8, 20:
        hospital.configure(more=f"{LISTS}privacy.min_pooled_cell: {limit}")
        assert hospital.statuses() == [RUNNING] * 3
    assert [(task["task"], task["min_cell"], task["min_pooled_cell"]) for task in hospital.started[3:]] == [
        ("analysis", None, 20), ("statistics", None, 20), ("training", None, 20)]


def test_check_shows_the_permissions_and_their_faults(hospital):
    named = [permission(), permission("old", until="2020-02-02", columns="[gone]"),
             permission("narrow", columns="[age]"), permission("ml\\x1b", researchers="[bob]", **TRAINS)]
    hospital.configure(*named, more="researchers: [alice]\nprivacy.min_pooled_cell: 9")
    printed = hospital.command("check")
    for text in ("sepsis: alice may run glm, statistics on age, sex, died of data.train until the end of",
                 "warning: the permission old has ended", "narrow limits nothing while sepsis lasts",
                 "does not apply to bob", "No current permission covers cox,", "at least 9 pooled rows"):
        assert text in printed
    hospital.configure(permission(columns="[age, sxe]", datasets="[train, labs]"))
    with pytest.raises(AnabranchError, match="found 1 problem"):
        hospital.command("check")


def test_the_comments_of_the_template_are_valid_settings(tmp_path):
    template = (scaffold.TEMPLATE / "site.yaml").read_text()
    (tmp_path / "site.yaml").write_text(re.sub("^# (?!To )", "", template, flags=re.MULTILINE))
    config = SiteConfig.read(tmp_path / "site.yaml")
    assert config.analyses_need_approval and [each.name for each in config.permissions] == ["pilot"]


def test_the_questions_and_approvals_of_format_1_open(hospital):
    shutil.copytree(FIXTURES / "site-questions-1/site-state", hospital.site.folder.path, dirs_exist_ok=True)
    hospital.configure(permission(), permission("other", datasets="[labs]", **TRAINS),
                       more="analyses_need_approval: true")
    printed = hospital.command("status")
    for text in "categories of sex: F, M", "then: alice, board", "permission sepsis", "permission pilot":
        assert text in printed
    approved, trained = hospital.command("review").split("Run ")[1:]
    assert "answers only version" in approved and "no longer covers it" in trained
    assert [each["decision"] for each in hospital.status()["approvals"] if each["kind"] == "run"] == [
        "approved"]


@pytest.mark.parametrize("release, questions", [("ce4a6585", []), ("fd2abbff", ["boosting"])])
def test_the_status_of_an_earlier_release_has_its_questions(hospital, release, questions):
    with tarfile.open(FIXTURES / release / "study.tar.xz") as archive:
        for member in archive:
            if member.isfile() and (name := member.name.partition("north/site-state/")[2]):
                (file := hospital.site.folder.path / name).parent.mkdir(parents=True, exist_ok=True)
                file.write_bytes(archive.extractfile(member).read())
    answers = [each for run in hospital.status()["runs"] for each in run["answers"]]
    assert [each["question"]["kind"] for each in answers] == questions
    assert hospital.command("status").count("without a named permission") == len(questions)
    assert "Run 2" in hospital.command("review")


def started_run(hospital):
    hospital.site.offer(approved=True)
    assert hospital.statuses() == [RUNNING]
    state = hospital.site.folder.run(hospital.site.folder.offers()[0]) / "state"
    for name in "local.npz", "update-1.records", "sent.jsonl":
        (state / name).write_text("{}")
    return state


@pytest.mark.parametrize("is_suspended", [False, True])
def test_a_declined_run_can_be_pruned_and_then_never_continues(hospital, is_suspended):
    state, folder = started_run(hospital), hospital.site.folder
    with pytest.raises(AnabranchError, match="cannot be pruned.*'anabranch site decline 1'"):
        hospital.command("prune", "1")
    hospital.command("decline", "1")
    with pytest.raises(AnabranchError, match="a process is still using it"):  # it has not locked its state
        hospital.command("prune", "1")
    hospital.statuses()
    if is_suspended:
        folder.keep_inbox({"runs": [], "groups": {}, "suspended": [hospital.site.runs[0]["uid"]]})
    assert "kept run 1" in hospital.command("prune", "--older-than", "0")
    assert "would prune run 1" in hospital.command("prune", "1", "--dry-run")
    hospital.command("decline", "1", "--undo")
    hospital.command("decline", "1")

    assert "pruned run 1" in hospital.command("prune", "1")
    assert [each.name for each in state.iterdir()] == ["sent.jsonl"] and folder.journal.exists()
    hospital.command("decline", "1", "--reason", "another one")
    with pytest.raises(AnabranchError, match="run 1 has been pruned"):
        hospital.command("decline", "1", "--undo")
    hospital.change(attempt=1)
    hospital.restart()
    assert hospital.statuses()[0].state == "refused" and len(hospital.started) == 1


def test_a_partly_pruned_run_stays_declined(hospital, monkeypatch):
    state, remove = started_run(hospital), pruning.held_files.remove
    hospital.command("decline", "1")
    hospital.statuses()
    monkeypatch.setattr(pruning.held_files, "remove",
                        lambda path: path.rmdir() if path.suffix == ".records" else remove(path))
    with pytest.raises(AnabranchError, match="only partly pruned"):
        hospital.command("prune", "1")
    assert not (state / "local.npz").exists()
    with pytest.raises(AnabranchError, match="run 1 has been pruned"):
        hospital.command("decline", "1", "--undo")


def test_a_running_site_must_have_seen_the_decline_before_the_run_is_pruned(hospital):
    started_run(hospital)
    hospital.restart()
    folder = hospital.site.folder
    offer, = folder.offers()
    with open(folder.path / "lock", "a") as lock, StatusFile(folder) as status:
        assert locked(lock)
        status.update(None, [offer], {offer.uid: {"state": "ready"}})
        hospital.command("decline", "1")
        with pytest.raises(AnabranchError, match="has not stopped it yet"):
            hospital.command("prune", "1")
        status.update(None, [offer], {offer.uid: {"state": "refused"}})
        assert "pruned run 1" in hospital.command("prune", "1")


def test_the_review_says_what_masks_hide_in_a_training(hospital):
    hospital.site.offer(task="training", protection="masked")
    printed = hospital.review()
    assert "only the sum over the sites" not in printed
    assert "masks hide this site's row count" in printed and "do not hide its timings" in printed


def test_the_status_does_not_show_the_dataset_of_statistics_as_an_app(hospital):
    hospital.configure(more=f"{LISTS}analyses_need_approval: true")
    hospital.ask("statistics", query("age"), app="train")
    hospital.command("approve", hospital.approval())
    printed = hospital.command("status")
    assert "train" not in printed.split() and printed.count("none (statistics)") == 2
    assert [hospital.status()[key][0]["app"] for key in ("runs", "approvals")] == ["train"] * 2
