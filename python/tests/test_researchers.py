# SPDX-License-Identifier: Apache-2.0
"""Researchers and viewers on a real server: what each role can do, and what a crash leaves."""

import contextlib
import csv
import hashlib
import io
import json
import secrets
import time
import urllib.error
import urllib.request

import numpy as np
import pytest
from confluent_kafka import Consumer, KafkaError, Producer, TopicPartition
from confluent_kafka.admin import AdminClient
from consortium import PATIENCE, REGRESSION, Consortium, write_app
from safetensors.numpy import load_file
from test_what_leaves import documented, names

import anabranch
from anabranch import AnabranchError
from anabranch._apps.folder import AppFolder
from anabranch._base import documents
from anabranch._protocol.transport.cluster import Cluster
from anabranch._protocol.wire.features import PROTOCOL
from anabranch._protocol.wire.signature import Signer
from anabranch._researcher.channel import Channel, Request

pytestmark = pytest.mark.slow
SITES = "east", "west"
PEOPLE = {"alice": ["--role=researcher"], "victor": ["--role=viewer"],
          "bob": ["--role=researcher", "--sites=east", "--max-queued=2", "--max-submission=1mb"]}
# `padding` values make the upload as large as a test needs.
APP = REGRESSION.replace('astype(np.float32)}', 'astype(np.float32), "padding": np.arange(\n'
                         '        1 + int(extra["padding"]), dtype=np.float32)}')
SETTINGS = "round.limit: 2\ntraining.extra: {fail: nobody, hold: -1, batches: 3, padding: 0}\n"


class Study(Consortium):
    def invitation(self, name):
        return anabranch.Invitation.read(self.home(name) / "own.invite")

    def of(self, name, **more):
        return anabranch.Runs(invitation=self.home(name) / "own.invite", **more)

    def unapproved(self):
        """An app whose runs stay queued."""
        return write_app(self.folder / "unapproved", APP + "# unread\n", SETTINGS)

    def actions(self, run):
        return [(row["who"], row["action"]) for row in self.runs.audit_log() if row["run"] == run.id]

    def changes(self, run):
        return [each for each in self.actions(run) if each[1] not in ("downloaded", "refused")]


@pytest.fixture(scope="module")
def study(tmp_path_factory):
    with Study(tmp_path_factory.mktemp("researchers")) as study:
        study.serve()
        study.app = write_app(study.folder / "app", APP, SETTINGS)
        for site in SITES:
            study.invite(site)
            study.start_site(site, "researchers: [alice, operator]\n" * (site == "west"))
            study.command(site, "site", "approve", AppFolder(study.app).archive.sha256)
        for name, options in PEOPLE.items():
            study.invite(name, *options)
        study.both = study.of("alice").submit(study.app, {"training.extra.padding": 300_000})
        study.bobs = study.of("bob").submit(study.app)
        for run in study.both, study.bobs:
            assert study.of("alice").wait(run, PATIENCE).state == "finished"
        yield study


@pytest.mark.full
def test_a_researchers_run_equals_the_operators(study, tmp_path):
    own = study.ended(study.runs.submit(study.app, {"training.extra.padding": 300_000}))
    remote = study.of("victor").show(study.both)
    assert (remote.digest, remote.submitter, own.submitter) == (own.digest, "alice", "operator")
    assert remote.reports() == study.runs.show(remote).reports()
    study.of("victor").export(remote, tmp_path / "folder")
    exported = load_file(tmp_path / "folder/final.safetensors")
    assert np.array_equal(exported["padding"], np.arange(300_001))
    stored = study.runs.show(remote).model_file()
    assert (tmp_path / "folder/final.safetensors").read_bytes() == stored.read_bytes()
    assert {("victor", "downloaded"), ("victor", "exported")} < set(study.actions(remote))


def status_of(channel, method, path, **fields):
    return [part.status for part in channel.parts([Request(method, path, documents.encode(fields))])][-1]


SUBMISSION = {"protocol": PROTOCOL,
              "task": "training", "app": "a", "archive": "", "signatures": [], "sites": ["east"],
              "settings": {}}
# The statuses of alice, who owns the run; bob, who is limited to one of its sites; and a viewer.
# A 400 is also what a run that does not exist gets.
READ, OWNER, SUBMITTER, NOBODY = (200, 400, 200), (200, 400, 403), (200, 200, 403), (403, 403, 403)
ROUTES = [
    *(("GET", path, (200, 200, 200)) for path in (
        "/", "/runs", "/runs/overview", "/runs/columns", "/runs/index", "/state/0")),
    *(("GET", path, READ) for path in (
        "/runs/{}/index", "/runs/{}/metrics", "/runs/{}/result", "/runs/{}/summary", "/run/{}/",
        "/run/{}/state/0", "/run/{}/state/0?site=e%20", "/runs/{}/file/app.tar/0/10",
        "/runs/{}/file/final.safetensors/0/10")),
    *(("POST", path, READ) for path in ("/run/{}/model", "/run/{}/model/final", "/runs/{}/exported")),
    *(("GET", f"/runs/{{}}/file/{name}/0/10", (400, 400, 400)) for name in ("checkpoints", "..", "lock")),
    *(("POST", path, SUBMITTER) for path in ("/runs/members", "/runs/preview",
                                             f"/runs/upload/{'0' * 32}/0")),
    ("POST", "/runs/submit", (400, 400, 403)),  # without an upload
    *(("POST", path, OWNER) for path in ("/runs/{}/stop", "/run/{}/stop")),
    *(("POST", path, (400, 400, 403)) for path in ("/runs/{}/resume", "/run/{}/resume")),  # it has finished
    *((method, path, NOBODY) for method in ("GET", "POST") for path in (
        "/runs/login", "/runs/list", "/runs/drain", "/runs/undrain", "/runs/{}/enqueue", "/federation",
        "/model", "/pause", "/resume", "/finish", "/rollback/1", "/run/{}/pause", "/run/{}/finish",
        "/run/{}/rollback/best", "/runs/{}/file/../manager.json/0/99", "/run/{}/../../model", "")),
    ("GET", "/runs/{}/delete", NOBODY)]


def test_every_route_with_every_role(study):
    with contextlib.ExitStack() as stack:
        channels = [stack.enter_context(contextlib.closing(Channel(study.invitation(name))))
                    for name in ("alice", "bob", "victor")]
        found = [(method, path, tuple(status_of(channel, method, path.format(study.both.id), what="folder",
                                                **SUBMISSION) for channel in channels))
                 for method, path, _ in ROUTES]
        assert found == ROUTES
        for command in "stop", "resume", "delete":  # of a run that all three see
            assert [status_of(channels[index], "POST", f"/runs/{study.bobs.id}/{command}")
                    for index in (0, 2)] == [403, 403]


def access(invitation, topics):
    """Returns the topics that a login can read, and those that it can write."""
    settings = {**invitation.kafka, "bootstrap.servers": invitation.brokers[0], "log_level": 0,
                "topic.metadata.propagation.max.ms": 100}
    refusals = (KafkaError.TOPIC_AUTHORIZATION_FAILED, KafkaError.UNKNOWN_TOPIC_OR_PART,
                KafkaError._UNKNOWN_TOPIC)
    producer, written = Producer({**settings, "message.timeout.ms": 60_000}), {}
    for topic in topics:
        producer.produce(topic, b"x", b"x", partition=0,
                         on_delivery=lambda error, _, topic=topic: written.update({topic: error}))
    producer.flush()
    assert all(error is None or error.code() in refusals for error in written.values()), written
    with contextlib.closing(Consumer({**settings, "group.id": "none", "enable.partition.eof": True,
                                      "enable.auto.commit": False})) as consumer:
        visible, read = set(consumer.list_topics(timeout=60).topics), {}
        consumer.assign([TopicPartition(topic, 0, -1) for topic in visible])
        while read.keys() < visible:
            message = consumer.poll(60)
            code = message.error() and message.error().code()
            if code != KafkaError.GROUP_AUTHORIZATION_FAILED:
                read[message.topic()] = code in (None, KafkaError._PARTITION_EOF)
    return ({topic for topic in read if read[topic]}, {topic for topic in written if not written[topic]})


def mailbox(box, site):
    return f"default-runs.{box}-{hashlib.sha256(site.encode()).hexdigest()[:24]}"


def records(invitation, topic):
    with Cluster(invitation).reader(topic) as reader:
        reader.begin()
        return list(reader.there())


def may_read(invitation, topic):
    try:
        records(invitation, topic)
    except AnabranchError as refusal:
        assert "denies access" in str(refusal)
        return False
    return True


def test_every_topic_with_every_role_and_after_revocation(study):
    study.invite("carol", "--role=researcher")
    waiting, operator = study.of("carol").submit(study.unapproved(), sites=["east"]), study.runs
    root = anabranch.Invitation.read(study.home("operator") / "runs/default/operator.invite")
    admin = AdminClient({**root.kafka, "bootstrap.servers": root.brokers[0]})
    topics = [name for name in admin.list_topics(timeout=60).topics if not name.startswith("__")]
    assert {f"{waiting.federation}.updates", "default.roster", "default-runs.researchers"} < set(topics)
    own = set()
    for name in "carol", "bob", "victor":
        (read,), (written,) = access(study.invitation(name), topics)
        assert (read.replace("responses", "requests"), written[:22]) == (written, "default-runs.requests-")
        own.add(written)
    assert len(own) == 3
    assert not any("-runs.re" in topic for each in access(study.invitation("east"), [*own]) for topic in each)

    connected = study.of("carol")
    assert connected.show(waiting).state == "queued"
    study.command("operator", "clients", "revoke", "carol")
    for _ in range(2):  # on the open connection, and on a new one
        with pytest.raises(AnabranchError, match="revoked"):
            connected.stop(waiting)
    assert access(study.invitation("carol"), topics) == (set(), set())
    assert operator.show(waiting).state == "queued"
    operator.delete(waiting)
    study.until(lambda: [row["action"] for row in operator.audit_log() if row["member"] == "carol"]
                == ["invited", "revoked"])


def test_a_site_has_no_access_to_the_runs_and_mailboxes_of_others(study):
    run = study.runs.submit(study.unapproved(), sites=["east"])
    study.until(lambda: "approval" in str(study.runs.show(run).sites["east"]))
    topics = [f"{run.federation}.{each}" for each in ("model", "plans", "app", "updates")]
    topics += [mailbox(box, "east") for box in ("inbox", "outbox")]
    assert [may_read(study.invitation("east"), each) for each in topics] == [True] * 3 + [False, True, False]
    assert access(study.invitation("west"), topics)[1] == set()
    assert not any(may_read(study.invitation("west"), each) for each in topics)
    study.runs.delete(run)


def test_the_page_and_the_sites_log_list_its_status_reports(study):
    operator = anabranch.Invitation.read(study.home("operator") / "runs/default/operator.invite")
    reports = [json.loads(record.value) for record in records(operator, mailbox("outbox", "east"))]
    listed = {"format", *names(documented("Records")["status"]["Fields"])}
    assert set().union(*reports) == listed - {"catalog"}  # this site permits no column
    log = (study.home("east") / "site-state/sent.jsonl").read_text()
    assert all(json.dumps(report["runs"]) in log for report in reports)


def test_a_request_needs_the_key_of_the_invitation(study):
    """The holder of a replaced invitation may still have the login, on a cluster."""
    run, alice = study.of("alice").submit(study.unapproved()), study.invitation("alice")
    with contextlib.closing(Channel(alice)) as channel:
        channel.json(Request("GET", "/runs/index"))
        channel._connection._signer = Signer(study.invitation("bob").key)
        with pytest.raises(AnabranchError, match="does not answer"):
            channel.json(Request("POST", f"/runs/{run.id}/delete"), patience=2)
    study.of("alice").delete(run)
    assert study.changes(run) == [("alice", "submitted"), ("alice", "deleted")]


def test_a_sites_invitation_and_a_researchers_are_not_interchangeable(study):
    with pytest.raises(AnabranchError, match="does not know east as a researcher"):
        study.of("east").list()
    (study.home("alice") / "site.yaml").write_text("")
    assert "denies access" in study.command("alice", "site", "own.invite", status=1)


def test_a_limited_researcher_learns_nothing_of_other_sites(study):
    bob = study.of("bob")
    assert list(study.bobs.sites) == ["east"] and [run.id for run in bob.list()] == [study.bobs.id]
    assert [site["site"] for site in bob.sites()] == ["east"]
    with contextlib.closing(Channel(study.invitation("bob"))) as channel:
        answers = channel.call([Request("GET", path) for path in (
            "/runs/overview", "/runs/index", f"/run/{study.bobs.id}/state/0", "/state/0")])
    assert b"west" not in b"".join(answers)
    for attempt in (lambda: bob.submit(study.app, sites=["west"]), lambda: bob.submit(study.app,
                                                                                      sites=["nowhere"])):
        with pytest.raises(AnabranchError, match="not one of your sites, which are east$"):
            attempt()
    with pytest.raises(AnabranchError, match=f"there is no run {study.both.id}:"):
        bob.submit(study.app, start_from=study.both.id)


@pytest.mark.full
def test_a_run_from_the_model_of_other_sites_stays_hidden_once_that_is_deleted(study):
    first = study.runs.submit(study.app, {"training.extra.padding": 300_000}, sites=["east"],
                              start_from=study.both)
    assert study.ended(first).state == "finished"
    second = study.runs.submit(study.app, {"training.extra.padding": 300_000}, sites=["east"],
                               start_from=first)
    study.runs.delete(first)
    assert study.of("alice").wait(second, PATIENCE).state == "finished"
    assert second.id not in [run.id for run in study.of("bob").list()]
    with pytest.raises(AnabranchError, match=f"there is no run {second.id}:"):
        study.of("bob").show(second)
    study.runs.delete(second)


def test_limits_and_the_servers_settings_are_refused_before_a_run_exists(study):
    bob, before = study.of("bob"), study.runs.audit_log()
    with pytest.raises(AnabranchError, match="at least 1.16 MiB, and your limit is 1.00"):
        bob.submit(study.app, {"training.extra.padding": 300_000})
    with pytest.raises(AnabranchError, match="is a setting of the server"):
        bob.submit(study.app, {"kafka.properties.x": "${HOME}"})
    with contextlib.closing(Channel(study.invitation("bob"))) as channel:  # a client that does not check
        name = secrets.token_hex(16)
        with pytest.raises(AnabranchError, match="exceeds your limit of 1 mb"):
            channel.call([Request("POST", f"/runs/upload/{name}/{offset}", bytes(400_000))
                          for offset in (0, 400_000, 800_000)])
    news = [row for row in study.runs.audit_log() if row not in before and row["who"] == "bob"]
    assert "submitted" not in [row["action"] for row in news]
    for reason in "is a setting of the server", "exceeds your limit of 1 mb":
        assert any(row["action"] == "refused" and reason in row["detail"] for row in news)

    queued = [bob.submit(study.unapproved()) for _ in range(2)]
    with pytest.raises(AnabranchError, match="you have 2 unfinished or suspended runs"):
        bob.submit(study.app)
    assert bob.stop(queued[0]).reason == "stopped by bob"
    for run in *queued, bob.submit(study.unapproved()):
        bob.delete(run)


@pytest.mark.full
def test_a_site_accepts_only_the_researchers_that_it_names(study):
    study.invite("dave", "--role=researcher")
    dave = study.of("dave")
    run = dave.wait(dave.submit(study.app), PATIENCE)
    assert run.sites["west"] == {"state": "refused", "detail": "researchers in site.yaml lacks dave: ask the "
                                 "site to accept runs from dave, or leave this site out"}
    assert f"run {run.id} (app, from dave)" in study.output("east")
    assert dave.wait(dave.resume(run, without=["west"]), PATIENCE).state == "finished"
    assert study.changes(run) == [("dave", "submitted"), ("dave", "resumed")]


def test_only_the_operator_can_name_a_savepoint(study):
    """It could be the state of another run."""
    with pytest.raises(AnabranchError, match="only the operator can name a savepoint"):
        study.of("alice").resume(study.both, savepoint=str(study.folder / "savepoint"))


def test_the_code_of_another_researcher_does_not_run_without_consent(study):
    for runs in study.runs, study.of("alice"):
        with pytest.raises(AnabranchError, match="would run the code that bob has submitted"):
            runs.submit_evaluation(study.bobs)


@pytest.mark.full
def test_the_code_of_another_researcher_runs_with_consent(study):
    trusting = study.of("alice", trust_code=True)
    evaluation = trusting.wait(trusting.submit_evaluation(study.bobs), PATIENCE)
    assert (evaluation.state, evaluation.start_from) == ("finished", f"{study.bobs.id}:final")


def test_the_dashboard_on_a_viewers_machine_has_the_viewers_rights(study):
    study.start("victor", "run", "dashboard", "--invitation=own.invite")
    address, token = study.said("victor", r"(http://\S+)/#(\w+)").groups()

    def ask(path, data=None, shown=token):
        request = urllib.request.Request(address + path, data, {"Authorization": f"Bearer {shown}"})
        try:
            with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request) as answer:
                return answer.status, answer.read()
        except urllib.error.HTTPError as refusal:
            return refusal.code, refusal.read()

    assert b"Runs and sites" in ask("/", shown="")[1] and ask("/runs/overview", shown="wrong")[0] == 403
    assert json.loads(ask(f"/runs/{study.both.id}/summary")[1])["isOwn"] is False
    assert b"victor is a viewer" in ask(f"/run/{study.both.id}/stop", b"")[1]
    model = ask(f"/run/{study.both.id}/model", f"token={token}".encode(), shown="")
    assert model == (200, study.runs.show(study.both).model_file().read_bytes())
    study.kill("victor")


def test_the_audit_record_is_the_operators_and_exports_as_csv(study):
    study.runs.export(study.bobs, study.folder / "model.safetensors")
    rows = list(csv.DictReader(io.StringIO(study.command("operator", "run", "audit-log", "--format=csv"))))
    invited = {row["member"]: row["detail"] for row in rows if row["action"] == "invited"}
    assert (invited["east"], invited["victor"]) == ("site", "viewer")
    assert invited["bob"] == "researcher for east, with up to 2 queued runs of 1 mb each"
    assert (rows[-1]["who"], rows[-1]["action"], rows[-1]["run"]) == ("operator", "exported",
                                                                      str(study.bobs.id))
    assert "only the operator" in study.command("alice", "run", "audit-log", "--invitation=own.invite",
                                                status=1)


@pytest.mark.full
def test_runs_record_their_inputs_and_compare_shows_a_changed_file(study):
    def finished(run):
        study.until(lambda: all(own["state"] == "finished" for own in study.ended(run).sites.values()))
        return study.runs.show(run)

    table = np.load(file := study.home("east") / "table.npy")
    first = finished(study.runs.submit(study.app))
    assert first.provenance["east"]["rows"] == len(table) and first.server_releases
    assert first.provenance["east"]["packages"]["numpy"] == np.__version__
    held = study.runs.submit(study.app, {"training.extra.hold": 2})
    study.until(lambda: all((study.home(site) / "holding").exists() for site in SITES))
    np.save(file, table[:15])
    for site in SITES:
        (study.home(site) / "go").touch()
    later = finished(study.runs.submit(study.app))
    assert finished(held).provenance["east"]["data_changed"]
    assert "has changed during run" in study.output("east")
    assert "the data changed during the run at east" in study.command("operator", "run", "show", held.id)
    rows = study.of("victor").compare([first, later])
    assert [row["east.rows"] for row in rows] == [len(table),
                                                  15] and rows[0]["east.data"] != rows[1]["east.data"]
    assert not any(key.startswith("west.") or key == "data_changed" for key in rows[0])
    np.save(file, table)


@pytest.mark.full
@pytest.mark.parametrize("victim", ["alice", "operator"])
@pytest.mark.parametrize("moment", ["uploading", "publishing"])
def test_a_kill_during_a_submission_leaves_one_complete_run_or_none(study, victim, moment):
    store, name = study.home("operator") / "runs/default/run-store", f"{victim} {moment}"
    known, uploads = set(store.iterdir()), set(store.glob("uploads/*"))
    study.start("alice", "run", "submit", study.app, "--invitation=own.invite", f"--name={name}",
                "--set=training.extra.padding=8000000", "--set=round.limit=1")
    deadline = time.monotonic() + 300
    while not (set(store.glob("uploads/*")) - uploads if moment == "uploading"
               else set(store.glob("[0-9]*")) - known):
        assert time.monotonic() < deadline
        time.sleep(0.005)
    study.kill(victim)
    if victim == "operator":
        command = study.processes.pop("alice")
        study.serve()
        assert command.wait(600) == 0, study.output("alice")
    study.until(lambda: all(run.ended_at and run.state != "stopped" for run in study.runs.list()
                            if run.folder not in known))
    new = [run for run in study.runs.list() if run.folder not in known]
    assert [(run.name, run.state)
            for run in new] == [(name, "finished")] * ((victim, moment) != ("alice", "uploading"))
    for run in new:
        assert np.array_equal(load_file(run.model_file())["padding"], np.arange(8_000_001))
    assert ("alice", "submitted") in study.actions(study.both)
