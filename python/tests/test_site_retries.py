# SPDX-License-Identifier: Apache-2.0
"""A site outlives disk and network errors, and keeps what a suspended run needs."""

import contextlib
import contextvars
import dataclasses
import errno
import os
import pathlib
import sys
from unittest import mock

import pytest
from site_service import Service, until
from test_standing_site import site as site

from anabranch import AnabranchError, Invitation, read_table
from anabranch._base import documents, held_files
from anabranch._base._durable import writing_to
from anabranch._site import failure, run_process
from anabranch._site.gate import FINISHED, RUNNING
from anabranch._site.offers import offers_of, suspended_in
from anabranch._site.supervisor import Supervisor
from anabranch._training.client import client
from anabranch._training.client.state import State

READS = """
import pathlib, time
make_model = fit = print

def load_data(paths, extra):
    pathlib.Path(extra["file"]).read_text()
    pathlib.Path("loaded").touch()
    time.sleep(600)
"""


def raised(action):
    with pytest.raises(Exception) as caught:
        action()
    return caught.value


def throw(problem, cause=None, context=None):
    problem.__context__ = context
    if cause:
        raise problem from cause
    raise problem


def failed_write():
    with writing_to(pathlib.Path("state")):
        raise OSError(errno.EDQUOT, "Disk quota exceeded")


@pytest.mark.parametrize("action, is_temporary", [
    (lambda: throw(OSError(errno.ESTALE, "Stale file handle")), True),
    (lambda: throw(ConnectionResetError()), True),
    (lambda: throw(TimeoutError()), True),
    (failed_write, True),
    (lambda: throw(RuntimeError("cannot load"), cause=FileNotFoundError(errno.ENOENT, "")), True),
    (lambda: throw(RuntimeError("cannot save"), context=OSError(errno.EIO, "")), True),
    (lambda: throw(RuntimeError("PytorchStreamWriter failed writing file data/0: file write failed")), True),
    (lambda: throw(RuntimeError("I/O error: No space left on device (os error 28)")), True),
    (lambda: throw(KeyError("age"), context=FileNotFoundError(errno.ENOENT, "no cache")), False),
    (lambda: throw(AnabranchError("the data is invalid"), context=OSError("Not a gzipped file")), False),
    (lambda: 1 / 0, False)])
def test_disk_and_network_errors_are_temporary_however_they_are_wrapped(action, is_temporary):
    assert failure.is_temporary(raised(action)) == is_temporary


def test_a_table_on_a_share_that_is_gone_is_read_again(tmp_path):
    pytest.importorskip("pandas")
    assert failure.is_temporary(raised(lambda: read_table(tmp_path / "absent.csv", ["age"])))


@pytest.mark.slow
def test_a_missing_file_stays_visible_and_the_run_continues_when_it_is_back(site, monkeypatch):
    monkeypatch.setattr(run_process, "RETRY_SECONDS", 0.05)
    site.offer(READS, approved=True, extra={"file": str(site.home / "share.csv")})
    seen = [RUNNING]

    def look():
        if (status := site.statuses()[0]) != seen[-1]:
            seen.append(status)
        return status.state == "failed" or len(seen) > 2 * run_process.MAX_CRASHES + 1

    until(look)
    assert {status.state for status in seen} == {"running", "waiting"}
    assert all(status.detail.endswith("FileNotFoundError at app.py:6 in load_data: No such file or directory")
               for status in seen[1:])
    (site.home / "share.csv").touch()
    until(lambda: site.statuses() and list(site.home.rglob("loaded")))
    state = next(site.home.rglob("work")).with_name("state")
    documents.write(state / "state.json", {"rounds": 1})
    assert site.statuses() == [RUNNING]


def test_the_pauses_grow_and_a_queued_run_becomes_ready_again(site, monkeypatch):
    now = [0.0]
    monkeypatch.setattr(run_process, "monotonic", lambda: now[0])
    site.configure(f"launch: [sh, -c, 'exit {os.EX_TEMPFAIL}']\nsandbox: false")
    site.offer(approved=True)
    pauses = []
    for _ in range(5):
        until(lambda: site.statuses()[0].state != "running")
        began = now[0]
        while site.statuses()[0].state == "waiting":
            now[0] += 1
        pauses.append(now[0] - began)
    assert pauses == [5, 10, 20, 30, 30]
    until(lambda: site.statuses()[0].state == "waiting")
    site.runs[0]["state"] = "waiting"
    site.folder.keep_inbox({"runs": site.runs, "groups": {}})
    now[0] += 30
    assert site.statuses()[0].state == "ready"


def test_neither_a_crash_nor_a_start_on_a_full_disk_fails_the_run(site, monkeypatch):
    def opener(path, flags):
        if is_full and flags & os.O_CREAT:
            raise OSError(errno.ENOSPC, "No space left on device")
        return os.open(path, flags, 0o666)

    monkeypatch.setattr(run_process, "RETRY_SECONDS", 0)
    is_full = False
    monkeypatch.setattr(held_files, "opener", opener)
    site.configure("launch: [sh, -c, 'sleep 0.1; exit 1']\nsandbox: false")
    site.offer(approved=True)
    for _ in range(run_process.MAX_CRASHES + 1):
        is_full = False
        assert site.statuses()[0].state == "running"
        is_full = True
        status = until(lambda: (each := site.statuses()[0]).state != "running" and each)
        assert status.state == "waiting" and "No space left on device" in status.detail
    monkeypatch.setattr(run_process, "RETRY_SECONDS", 600)
    queued = [dataclasses.replace(offer, state="waiting") for offer in site.folder.offers()]
    assert [status.state for status in site.supervisor.update(queued, site.config).values()] == ["waiting"]


@pytest.mark.skipif(sys.platform != "linux", reason="needs /dev/full")
def test_the_service_outlives_a_full_log_and_files_that_it_cannot_write(tmp_path):
    with contextlib.closing(Service(tmp_path)) as service:
        for name in "inbox.json", "approved.json":
            (service.folder.path / f"{name}.unfinished").mkdir()
        service.offer()
        service.start(output="/dev/full")
        service.reports("running")
        until(lambda: service.starts)
        (service.folder.path / "inbox.json.unfinished").rmdir()
        until(service.folder.offers)


def leave(site, suspended=()):
    site.supervisor.update([], site.config, suspended=suspended)


def test_a_suspended_run_keeps_its_state_until_it_is_discarded(site):
    site.offer("import time; time.sleep(600)", approved=True)
    assert site.statuses() == [RUNNING]
    offer, = site.folder.offers()
    residual = site.folder.run(offer) / "state" / "residual-1"
    residual.touch()
    leave(site, [offer.uid])
    assert residual.exists() and not site.supervisor._processes[offer.uid].is_running
    assert site.statuses() == [RUNNING] and residual.exists()

    site.supervisor.close()
    site.supervisor = Supervisor(site.home / "invite", "f", site.folder, None, print)
    leave(site, [offer.uid])
    assert residual.exists()
    leave(site)
    assert not residual.exists()


@pytest.mark.parametrize("has_seen_the_suspension", [True, False])
def test_a_resumed_run_is_tried_again(site, has_seen_the_suspension):
    site.offer(approved=True)
    site.failure()
    if has_seen_the_suspension:
        leave(site, [site.runs[0]["uid"]])
    else:
        site.folder.keep_inbox({"runs": [{**site.runs[0], "attempt": 1}], "groups": {}})
    assert site.statuses() == [RUNNING]
    site.failure()
    assert site.statuses()[0].state == "failed"


def test_the_new_fields_of_an_inbox_are_optional_and_checked(site):
    site.offer(attempt=None)
    assert site.folder.offers()[0].attempt == 0 and suspended_in({"runs": []}) == []
    assert suspended_in({"suspended": None}) == []
    for invalid in lambda: suspended_in({"suspended": ["../*"]}), lambda: offers_of(
            {"runs": [{**site.runs[0], "attempt": "x"}], "groups": {}}):
        with pytest.raises(AnabranchError, match="list of runs is invalid"):
            invalid()


def test_a_reused_id_gets_a_name_and_a_folder_of_its_own(site, capsys):
    site.offer(approved=True, uid="a" * 16)
    site.failure()
    site.runs.clear()
    site.offer(approved=True, uid="b" * 16)
    assert "Run 1-bbbbbbbb" in site.review()
    output = capsys.readouterr().out.partition("run 1 has ended")[2]
    assert "run 1-bbbbbbbb (risk): running" in output and "restored from a backup" in output
    assert sorted(os.listdir(site.folder.path / "runs")) == ["1-aaaaaaaa", "1-bbbbbbbb"]


def test_a_finished_run_does_not_start_over_after_a_restore(site):
    site.offer(approved=True)
    folder = site.folder.run(site.folder.offers()[0])
    folder.mkdir()
    documents.write(folder / "finished.json", {"result": "AUC 0.9"})
    assert site.statuses() == [FINISHED]  # the server may not have noticed the end yet
    site.folder.keep_inbox({"runs": [{**site.runs[0], "state": "finished"}], "groups": {}})
    assert site.statuses() == [FINISHED]
    site.folder.keep_inbox({"runs": site.runs, "groups": {}})
    status, = site.statuses()
    assert status.state == "refused" and "restored from a backup" in status.detail


@pytest.mark.parametrize("problem, leaves", [(OSError(errno.ESTALE, ""), False), (ZeroDivisionError(), True)])
def test_a_site_leaves_its_round_only_if_it_will_not_retry(tmp_path, monkeypatch, problem, leaves):
    monkeypatch.setattr(client, "Uplink", mock.Mock())
    topics = mock.MagicMock()
    topics.announcements.return_value.__enter__.return_value.poll.side_effect = problem
    topics.announcements.return_value.__exit__.return_value = False
    with contextlib.closing(State(tmp_path, "f", "me")) as state:
        own = client.Client(Invitation("f", client="me"), topics, state, mock.Mock(), mock.Mock())
        context = contextvars.copy_context()
        context.run(client.restarted_after.set, failure.is_temporary)
        with pytest.raises(type(problem)):
            context.run(own.take_part)
        own.check_in("LEAVING")
    assert [call.args[0]["status"] for call in own.uplink.leave.call_args_list] == ["LEAVING"] * leaves
