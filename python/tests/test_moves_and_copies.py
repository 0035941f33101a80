# SPDX-License-Identifier: Apache-2.0
"""A site's side of a move, of a copy of its folder, and of a server that is restored from a backup."""

import dataclasses
import json
import pathlib
import shutil
from unittest import mock

import pytest
from site_service import Service, has_ended, is_alive, until
from test_standing_site import site as site

from anabranch._base import documents
from anabranch._base.shareable import RefusalError
from anabranch._protocol.transport.cluster import Follower, Record
from anabranch._protocol.transport.topics import Announcements
from anabranch._protocol.wire.records import Records
from anabranch._site import copies, provenance, restores, review
from anabranch._site.gate import OTHER_KEY, UNCONFIRMED
from anabranch._site.offers import Standing, standing_in
from anabranch._site.site_folder import SiteFolder
from anabranch._site.worker_config import WorkerConfig
from anabranch._training.client.sent_log import SentLog
from anabranch.errors import AnabranchError

ELSEWHERE = "e" * 16


@pytest.fixture
def service(tmp_path):
    service = Service(tmp_path)
    yield service
    service.close()


def report_of(service):
    return json.loads((service.home / "report").read_text())


def test_a_site_with_a_new_key_waits_for_new_keys_and_for_their_confirmation(site):
    def members(own):
        return {"members": f"job {'a' * 64}\nsite me {own}\nsite you {'b' * 64}", "openers": None}

    site.groups = {"group": members("c" * 64)}
    site.offer(approved=True, protection="masked", group="group", scheme="between-sites")
    assert site.statuses() == [OTHER_KEY] and OTHER_KEY.state == "waiting"
    with pytest.raises(AnabranchError, match="no keys await"):
        review.confirm(site.folder, site.folder.offers()[0].group.fingerprint)

    site.folder.keep_inbox({"runs": site.runs, "groups": {"group": members(site.folder.public_key)}})
    assert site.statuses() == [UNCONFIRMED] and site.has_run_nothing()


def test_a_copy_of_a_folder_has_another_place(site, tmp_path):
    (site.folder.path / "lock").touch()
    shutil.copytree(site.folder.path, tmp_path / "copy")
    places = [copies.place_of(SiteFolder(path)) for path in (site.folder.path, tmp_path / "copy") * 2]
    assert places[0] == places[2] != places[1] == places[3]


def test_a_site_works_only_while_it_is_admitted_and_alone(service):
    def publish(admitted, runs_twice):
        census = {"admitted": admitted, "runsTwice": runs_twice, "heard": {"1" * 16: ELSEWHERE}}
        service.publish(processes=census)
        return census

    service.offer()
    publish(ELSEWHERE, False)
    service.start()
    service.reports("making sure that this site has stopped")
    assert not list((service.folder.path / "runs").iterdir())

    own = report_of(service)["process"]
    publish(own["place"], False)
    ((pid,),) = until(lambda: service.starts)
    census = publish(own["place"], True)
    service.reports("this site runs twice")
    assert has_ended(pid) and report_of(service)["process"] == {**own, "seen": census}

    publish(own["place"], False)
    until(lambda: len(service.starts) == 2)


def test_an_invalid_list_of_processes_is_not_repeated():
    with pytest.raises(AnabranchError, match="list of runs is invalid"):
        standing_in({"processes": {"admitted": ELSEWHERE, "runsTwice": False, "heard": {"../x": ELSEWHERE}}})


def test_a_question_that_has_begun_in_another_folder_is_refused(site):
    site.offer(approved=True, state="waiting", task="evaluation")
    (offer,), begun = site.folder.offers(), Standing(begun=[site.runs[0]["uid"]])
    assert site.supervisor.update([offer], site.config, standing=begun) == {offer.uid: copies.BEGUN_ELSEWHERE}

    site.folder.run(offer).mkdir()
    provenance.note_inputs(site.folder.run(offer), ["table"], 0)
    assert site.supervisor.update([offer], site.config, standing=begun) != {offer.uid: copies.BEGUN_ELSEWHERE}


def test_a_copy_continues_a_question_only_with_the_same_data(site):
    run, table = site.folder.path / "runs" / "1-0", site.home / "table.csv"
    run.mkdir()
    table.write_text("dose\n1\n2\n3\n")
    task = WorkerConfig(task="statistics", place="here", key=str(site.folder.key_file),
                        data={"table": str(table), "unused": "missing"}, floor={"min_rows": 1})
    task.write(run)
    copies.require_same_data(run, task)
    provenance.note_inputs(run, ["table"], 0)
    watch = provenance.ProvenanceWatch(site.folder, print)
    watch.follow({"uid": ("1", run)})
    until(lambda: provenance.stored(run).get("data"))
    watch.close()

    moved = dataclasses.replace(task, place="there",
                                data={"table": str(shutil.copy(table, site.home / "moved.csv"))})
    copies.require_same_data(run, moved)
    (site.home / "moved.csv").write_text("dose\n1\n2\n4\n")
    with pytest.raises(RefusalError, match="with other data"):
        copies.require_same_data(run, moved)


def answer(run, rounds):
    (run / "state").mkdir(parents=True, exist_ok=True)
    for number in rounds:
        SentLog(run / "state")("update", round=number, metrics={})


def test_each_restore_is_noted_once_with_the_rounds_that_it_has_lost(tmp_path):
    answer(tmp_path, range(1, 12))
    for _ in range(2):
        restores.note(tmp_path, {"plan": {"round": 8}})
    answer(tmp_path, range(8, 14))
    restores.note(tmp_path, {"plan": None, "receipts": {"round": 7}})
    assert [(each["round"], each["lostRounds"]) for each in restores.of_run(tmp_path)] == [(8, 4), (8, 6)]


def test_the_stored_files_of_the_first_format_open(tmp_path):
    run = shutil.copytree(pathlib.Path(__file__).parent / "fixtures/site-restores-1", tmp_path / "run")
    assert [(each["round"], each["lostRounds"]) for each in restores.of_run(run)] == [(4, 4)]
    documents.write(run / provenance.FILE, {"data": "0" * 32})
    # In the same place, it reads no data.
    copies.require_same_data(run, WorkerConfig(task="statistics", place="5f0c1e9a7b3d2468"))


def test_a_site_finds_a_restore_although_its_reader_stays_silent(monkeypatch):
    def announce(sequence):
        tail.there.return_value = [Record("plans", 0, 0, b"", bytes([sequence]), 0, {})]

    tail, follower, topics = mock.MagicMock(), mock.MagicMock(Follower), mock.Mock()
    tail.__enter__.return_value, tail.end.return_value = tail, 1
    follower.poll.return_value, follower.renewal = [], mock.Mock(outages=0)
    topics.cluster.reader = lambda name, follows=False, parks=False: follower if follows else tail
    topics.records.decode = lambda value: {"sequence": value[0]}
    monkeypatch.setattr(Records, "is_marked", bool)
    announce(9)
    plans = Announcements(topics, 1)
    assert plans.poll(0) == [{"sequence": 9}]

    follower.renewal.outages = 1
    assert plans.poll(0) == []
    announce(4)
    assert plans.poll(0) == []  # it asks only once for each outage
    follower.renewal.outages = 2
    assert plans.poll(0) == [{"sequence": 4}]


def test_after_a_restore_a_site_answers_only_once_the_server_has_taken_note(service):
    service.offer()
    service.start()
    ((pid,),) = until(lambda: service.starts)
    (run,) = (service.folder.path / "runs").iterdir()
    answer(run, range(1, 7))
    restores.note(run, {"plan": {"round": 4}})

    service.reports("the server was restored from a backup")
    (noted,) = report_of(service)["provenance"][service.runs[0]["uid"]]["restores"]
    assert (noted["round"], noted["lostRounds"]) == (4, 3)
    until(lambda: not is_alive(pid))

    service.publish(restores=[noted["at"]])
    until(lambda: len(service.starts) == 2)
