# SPDX-License-Identifier: Apache-2.0
"""What the `run` commands print of stored runs. test_run_commands_live.py has a server."""

import csv
import dataclasses
import datetime
import io
import json
import os
import pathlib
import re
import shutil
import sys
import time

import pytest

import anabranch
from anabranch import AnabranchWarning, audit
from anabranch._base import documents
from anabranch._commands import run_progress
from anabranch._commands.run_command import run as run_command
from anabranch._commands.run_notes import epoch_seconds, waiting
from anabranch._researcher import comparison, scores

FIXTURES = pathlib.Path(__file__).parent / "fixtures"
# What release 0.3 prints for the same store.
LIST_COLUMNS = "run,task,app,code,state,rounds,metric,value,submitted,note"
COMPARE_COLUMNS = "run,app,state,code,aggregation.optimizer,rounds,heldOutScore,best_version,uploaded_bytes"


class Store:
    def __init__(self, path, capsys):
        self.state, self._capsys = shutil.copytree(FIXTURES / "runs-1", path / "state"), capsys
        self.folder, self.runs = self.state / "run-store", anabranch.Runs(self.state)

    def command(self, *arguments):
        try:
            run_command("anabranch", [*map(str, arguments), "--state", str(self.state)])
        except SystemExit as end:
            assert end.code == 0
        self.output, self.errors = self._capsys.readouterr()
        return self.output

    def rows(self, *arguments):
        rows = csv.DictReader(io.StringIO(self.command(*arguments, "--format=csv")))
        return {row["run"]: row for row in rows}

    def change(self, file, **fields):
        documents.write(self.folder / file, documents.read(self.folder / file) | fields)

    def write_reports(self, run, reports):
        (self.folder / f"{run}/reports.jsonl").write_text("\n".join([*map(json.dumps, reports), ""]))

    def open_round(self, waiting_for, waiting=None, seconds=125):
        self.change("10/status.json", round={
            "number": 3, "openedAt": iso(time.time() - seconds), "deadline": None, "selected": 3,
            "delivered": 1, "waiting": waiting or len(waiting_for), "waitingFor": waiting_for})


def iso(seconds):
    return datetime.datetime.fromtimestamp(seconds, datetime.UTC).strftime("%Y-%m-%dT%H:%M:%S.%fZ")


@pytest.fixture
def store(tmp_path, capsys):
    return Store(tmp_path, capsys)


def test_the_columns_of_release_0_3_keep_their_places(store):
    assert store.command("list", "--format=csv").startswith(f"{LIST_COLUMNS},")
    assert store.command("compare", 8, 9, "--format=csv").startswith(f"{COMPARE_COLUMNS},downloaded_bytes,")


def test_a_score_is_labelled_as_a_mean_and_has_its_version(store):
    header, plain, _ = store.command("compare", 8, 9).splitlines()
    assert "  mean of site heldOutScore  " in header and "  -0.4796 (version 3)  " in plain
    assert "run evaluate" in store.errors
    assert store.runs.show(8).version == 4 and store.runs.compare([8])[0]["heldOutScore_version"] == 3
    assert "-0.4796 (version 3)" in store.command("list") and "mean of sites" in store.output
    assert re.search(r"(?m)^4 +COMPLETED +4 +-0.4796 \(version 3\)$", store.command("show", 8))


@pytest.mark.parametrize(("scored", "is_noted"), [(3, True), (None, True), (4, False)])
def test_show_says_how_to_score_a_final_model_that_has_no_score(store, scored, is_noted):
    value = {"value": 0.5, "version": scored}
    store.change("8/status.json", completedRounds=4,
                 score={"metric": "loss", "lowerIsBetter": True, "best": value, "last": value})
    note = r"No round has scored the final version, 4\. .* weighted by .* 'anabranch run evaluate 8'"
    assert bool(re.search(note, store.command("show", 8))) == is_noted


def test_each_score_has_the_version_of_its_own_last_round(store):
    *_, last = reports = store.runs.show(8).reports()
    reports[1]["metrics"]["heldOutAuc"] = 0.7
    last["metrics"] |= {"heldOutAuc": "NaN", "loss": 0.2, "personalScore": 0.9, "version": 7}
    evaluation = last | {"round": 5, "outcome": "EVALUATED", "metrics": {"heldOutScore": -0.3, "dice": 0.6}}
    failed = last | {"round": 6, "outcome": "QUORUM_MISSED", "metrics": {}, "contributions": []}
    store.write_reports(8, [*reports, evaluation, failed])
    expected = {"heldOutAuc": (0.7, 1), "heldOutScore": (-0.3, 4), "dice": (0.6, 4), "loss": (0.2, None),
                "personalScore": (0.9, None), "metrics.version": (7, None)}
    row, = store.runs.compare([8], [*expected, "version"])
    assert {name: (row[name], row[f"{name}_version"]) for name in expected} == expected
    assert row["version"] == 4 and "version_version" not in row
    assert scores.overview(store.runs.show(8)) == (4, ("heldOutAuc", 0.7, 1))


@pytest.mark.parametrize(("ages", "version"), [((2, 2, 2), 1), ((0, 1, 0), None)])
def test_stale_updates_have_scored_earlier_versions(store, ages, version):
    last = store.runs.show(8).reports()[-1]
    for contribution, age in zip(last["contributions"], ages, strict=True):
        contribution["staleness"] = age
    assert scores.version_scored(last, "heldOutScore") == version


def test_the_score_of_a_partial_network_is_labelled_and_is_not_the_runs(store):
    *_, whole, partial = reports = store.runs.show(8).reports()
    whole["metrics"], partial["metrics"] = {"heldOutAccuracy": 0.17}, {"heldOutAccuracy": 0.04}
    partial |= {"stage": 2, "plan": partial["plan"] | {"partialNetwork": True}}
    store.write_reports(8, reports)
    shown = store.command("show", 8)
    assert "0.17 (version 2)" in shown and "0.04 (partial network of stage 2)" in shown
    assert "partial network of stage 2" in run_progress._round_line(partial)
    assert [row.get("partial_network") for row in comparison.rounds(store.runs.show(8))[-2:]] == [None, 1]
    assert store.runs.compare([8])[0]["heldOutAccuracy"] == float(store.rows("list")["8"]["value"]) == 0.17


def test_show_counts_the_failed_rounds_that_it_does_not_list(store):
    last = store.runs.show(8).reports()[-1]
    store.write_reports(8, [last | {"round": number, "outcome": "ABANDONED" if number == 2 else "COMPLETED"}
                            for number in range(1, 14)])
    assert "earlier rounds: 3, of which 1 failed" in store.command("show", 8)


def test_a_rounds_note_is_shown_as_text(store):
    reports = store.runs.show(8).reports()
    reports[-1]["note"] = "west: update shortened\x1b[2J"
    store.write_reports(8, reports)
    assert "\nround 4: west: update shortened" in store.command("show", 8) and "\x1b" not in store.output


def test_a_setting_is_not_taken_for_the_version_of_a_score(store):
    for run in 8, 9:
        own = {"training.extra.data": f"set{run}", "training.extra.data_version": f"v{run}"}
        store.change(f"{run}/run.json", settings=store.runs.show(run).settings | own)
    assert re.search(r" set8 +v8 ", store.command("compare", 8, 9))


def test_the_list_agrees_with_the_whole_history(store):
    for run in store.runs.list():
        rounds = comparison.rounds(run)
        last = comparison.newest(rounds) if run.task == "training" else {}
        completed, score = scores.overview(run)
        assert completed == sum(row["outcome"] == "COMPLETED" for row in rounds)
        assert (score and score.value) == next((last[name] for name in scores.SCORES if name in last), None)


def test_downloads_are_known_only_if_every_site_has_counted_them(store):
    store.change("8/status.json", downloadedBytes={"north": 60, "st.mary": 60, "st_mary": 48})
    store.change("9/status.json", downloadedBytes={"north": 60})
    assert [row["downloaded_bytes"] for row in store.runs.compare([4, 8, 9])] == [None, 168, None]


def test_list_and_show_say_whom_a_round_waits_for(store):
    store.open_round({"north": "still working", "st.mary": "offline", "st_mary": "still working"})
    waits = r"round 3, open for 2 min \d+ s, waits for north, st_mary \(still working\), st.mary \(offline\)"
    assert re.search(waits, store.command("list")) and "server is not running" in store.errors
    assert re.search(f"running: {waits}", store.command("show", 10))
    assert "server is not running" in store.errors
    assert store.rows("list")["10"]["waiting_for"] == "north, st.mary, st_mary"
    store.open_round({f"site-{index}": "no update yet" for index in range(20)}, waiting=300)
    assert "site-4 (no update yet) and 295 more\n" in store.command("list")
    store.change("10/status.json", state="STOPPED")
    assert "waits for" not in store.command("list") and store.errors == ""


@pytest.mark.parametrize("protection", ["masked", "plain"])
def test_a_masked_round_with_all_its_updates_waits_for_the_unmasking_servers(store, protection):
    store.open_round({})
    run = store.runs.show(10)
    run.effective_settings["protection.kind"] = protection
    assert waiting(run).endswith("waits for the unmasking servers") == (protection == "masked")


def test_the_operator_sees_why_a_site_stays_out_of_a_run_that_continues(store):
    refusal = {"state": "refused", "detail": "the site has declined this run: no consent"}
    store.change("10/status.json", sites={"north": refusal}, paused=True,
                 reason="by an operator, until './anabranch resume'")
    assert ("paused: by an operator, until 'anabranch run resume 10'; north refused: the site has declined "
            "this run: no consent\n") in store.command("show", 10)


def test_names_and_tags_stay_text(store):
    assert "tags" not in store.command("list")
    store.change("8/status.json", name="=cmd() ü", tags={"@study": "a,b", "baseline": ""})
    for command in "list", "compare":
        row = store.rows(command)["8"]
        assert (row["name"], row["tags"]) == ("'=cmd() ü", "'@study=a,b, baseline")
        assert re.search(r"(?m)^8 +=cmd\(\) ü +@study=a,b, baseline ", store.command(command))
    assert json.loads(store.command("show", 8, "--format=json"))["tags"] == {"@study": "a,b", "baseline": ""}


def test_a_store_of_release_0_3_names_the_sites_of_its_runs(store):
    with pytest.warns(AnabranchWarning, match="keeps no list of sites"):
        sites = {site["site"]: site for site in store.runs.sites()}
    assert sites["north"]["runs"] == {10: "running"} and sites["north"]["state"] == "unknown"
    assert sites["st.mary"]["last_error"]["message"] == "the column 'absent' is missing"


def test_no_site_is_online_for_a_stopped_server(store):
    documents.write(store.folder / "sites.json", {"sites": [
        {"name": "north", "state": "online", "lastSeen": "2030-01-02T03:04:05.678Z", "release": "0.4.0",
         "runs": [{"id": 4, "state": "waiting", "detail": ""}], "awaitingApproval": [{"run": 4}],
         "lastError": {"run": 2, "at": None, "message": "KeyError"}}, {"name": "west", "state": "revoked"}]})
    with pytest.warns(AnabranchWarning, match="not running"):
        assert [site["state"] for site in store.runs.sites()] == ["unknown", "revoked"]
    documents.write(store.folder / "manager.json", {"pid": os.getpid()})
    assert re.search(r"north +online +2030-01-02T03:04:05Z +0.4.0 +4 \(waiting\) +4 +run 2: KeyError\n",
                     store.command("sites"))


def test_a_sites_last_error_has_its_time(store):
    documents.write(store.folder / "manager.json", {"pid": os.getpid()})
    error = {"run": 2, "at": "2030-01-02T03:04:05.678Z", "message": "KeyError"}
    documents.write(store.folder / "sites.json", {
        "sites": [{"name": "north", "state": "online", "lastError": error}]})
    assert "run 2 at 2030-01-02T03:04:05Z: KeyError\n" in store.command("sites")


@pytest.mark.parametrize(("ends", "settings", "now", "expected"), [
    ([], {}, 5, "[----------------] 0/8 rounds, estimating the time left"),
    ([100], {}, 100, "[##--------------] 1/8 rounds, about 11 min 40 s left"),
    ([100, 110, 120, 130], {}, 134, "[########--------] 4/8 rounds, about 36 s left"),
    ([100, 110, 5000, 5010], {}, 5025, "[########--------] 4/8 rounds, about 30 s left"),
    ([100, 110], {"stop.patience": "3"}, 110, "[####------------] 2/8 rounds, up to 1 min 0 s left"),
    ([100, 110], {}, 7400, "[####------------] 2/8 rounds, no round for 2 h 1 min"),
    ([100, 110], {"round.limit": "0"}, 110, "2 rounds"),
    ([100, 110], {"round.limit": "1"}, 110, "2 rounds"),
    ([100, 110], {"round.limit": "0", "stop.after": "3min"}, 110, "2 rounds, about 1 min 10 s left")])
def test_the_time_left_follows_the_pace_of_the_rounds(store, ends, settings, now, expected):
    run, start = store.runs.show(10), epoch_seconds("2030-01-01T00:00:00Z")
    settings = run.effective_settings | {"round.limit": "8"} | settings
    run = dataclasses.replace(run, effective_settings=settings)
    reports = [{"outcome": "COMPLETED", "timing": {"openedAt": iso(start), "closedAt": iso(start + end)}}
               for end in ends]
    assert run_progress.progress(run, reports, start + now) == expected


def finishes_after_one_look(store, monkeypatch):
    store.write_reports(10, store.runs.show(8).reports()[:2])
    store.open_round({"north": "still working"})
    monkeypatch.setattr(time, "sleep", lambda _: store.change("10/status.json", state="FINISHED"))


def test_a_pipe_gets_lines_and_no_bar(store, monkeypatch):
    finishes_after_one_look(store, monkeypatch)
    json.loads(store.command("show", 10, "--wait", "--format=json"))
    assert store.errors.count("waits for north") == 1 and not set("\r\x1b#") & set(store.errors)


@pytest.mark.skipif(sys.platform == "win32", reason="needs a pseudo-terminal")
def test_a_terminal_gets_a_bar_that_fits_and_is_erased(store, monkeypatch):
    import fcntl
    import struct
    import termios

    finishes_after_one_look(store, monkeypatch)
    screen, device = os.openpty()
    fcntl.ioctl(device, termios.TIOCSWINSZ, struct.pack("4H", 24, 31, 0, 0))
    monkeypatch.setenv("TERM", "xterm")
    with open(device, "w") as terminal, open(screen, "rb", 0) as shown, monkeypatch.context() as patch:
        patch.setattr(sys, "stderr", terminal)
        store.command("show", 10, "--wait")
        text = b""
        while b"run 10 finished" not in text:
            text += shown.read(4096)
    assert b"\r[########--------] 2/4 rounds,\x1b[K\r\x1b[Krun 10 finished" in text


@pytest.mark.parametrize(("run", "status", "message"), [
    (99, {}, "there is no run 99"), (8, {}, r"run 8 has ended \(finished\)"),
    (10, {"state": "QUEUED", "startedAt": None}, "run 10 has not started"),
    (10, {}, "--set kafka.keep-updates=true")])
def test_the_auditor_says_why_it_cannot_check_a_run(store, monkeypatch, capsys, run, status, message):
    store.change("10/status.json", **status)
    monkeypatch.setattr(sys, "argv", ["audit", "--run", str(run), "--state", str(store.state)])
    with pytest.raises(SystemExit, match="^2$"):
        audit.main()
    assert re.search(message, capsys.readouterr().err)
