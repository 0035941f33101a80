# SPDX-License-Identifier: Apache-2.0
"""Runs on a Flink session cluster and a Kafka broker with ACLs, which are not the manager's own."""

import contextlib
import glob
import json
import os
import re
import urllib.request

import pytest
from confluent_kafka import Consumer, TopicPartition
from confluent_kafka.admin import (
    AdminClient,
    ScramCredentialInfo,
    ScramMechanism,
    UserScramCredentialUpsertion,
)
from consortium import PATIENCE, Consortium, free_ports, get_json, write_app
from test_study import hold, read, release

import anabranch
from anabranch._apps.folder import AppFolder
from anabranch.launcher import java_command

pytestmark = pytest.mark.full
SITES = "east", "west", "outside"
MOMENTUM = {"aggregation.optimizer": "momentum"}
JOB_MANAGER = "org.apache.flink.runtime.entrypoint.StandaloneSessionClusterEntrypoint"
TASK_MANAGER = "org.apache.flink.runtime.taskexecutor.TaskManagerRunner"
MEMORY = {"task.heap.size": "512m", "task.off-heap.size": "128m", "managed.size": "0m", "network.min": "64m",
          "network.max": "64m", "framework.heap.size": "128m", "framework.off-heap.size": "128m",
          "jvm-metaspace.size": "256m", "jvm-overhead.min": "256m", "jvm-overhead.max": "256m"}


def jaas(user):
    return ("org.apache.kafka.common.security.scram.ScramLoginModule required "
            f'username="{user}" password="secret-{user}";')


AS_ADMIN = f"--set=kafka.properties.sasl.jaas.config={jaas('operator')}"


def serve_kafka(study):
    # The consortium's web port is that of the Flink cluster.
    study.start("kafka", "serve", f"--address=localhost:{study.public}", f"--bind=127.0.0.1:{study.public}",
                f"--set=kafka.bootstrap-servers=localhost:{study.local}", "--port=0", "--web-port=0",
                "--without-job", "--set=federation=other")
    study.said("kafka", "not started")


def start_kafka(study, sites=SITES):
    """The broker of a `serve` without a job, with logins that an administrator has created."""
    serve_kafka(study)
    root = anabranch.Invitation.read(study.home("kafka") / "runs/other/operator.invite")
    admin = AdminClient({**root.kafka, "bootstrap.servers": root.brokers[0]})
    scram = ScramCredentialInfo(ScramMechanism.SCRAM_SHA_512, 4096)
    logins = [UserScramCredentialUpsertion(user, scram, f"secret-{user}".encode())
              for user in ("operator", "job", "notary", "sa-9", *sites)]
    for done in admin.alter_user_scram_credentials(logins).values():
        done.result()
    (study.home("operator") / "admin.properties").write_text(f"sasl.jaas.config={jaas('operator')}")
    (study.home("operator") / "federation.yaml").write_text(json.dumps({
        "federation": "default", "auth": "signed", "checkpoint.dir": f"file:{study.home('checkpoints')}",
        "kafka": {"bootstrap-servers": f"localhost:{study.public}",
                  "users": {"job": "User:job", "clients": [f"User:{each}" for each in ("notary", *sites)]},
                  "properties": {"security.protocol": "SASL_SSL", "sasl.mechanism": "SCRAM-SHA-512",
                                 "sasl.jaas.config": jaas("job"), "ssl.truststore.type": "PEM",
                                 "ssl.truststore.certificates": root.kafka["ssl.ca.pem"]}}}))


def start_flink(study, **more):
    settings = {
        **dict.fromkeys(["jobmanager.rpc.address", "jobmanager.bind-host", "rest.address",
                         "rest.bind-address", "taskmanager.host", "taskmanager.bind-host"], "localhost"),
        "jobmanager.rpc.port": free_ports(1)[0], "rest.port": study.web, "taskmanager.cpu.cores": 2,
        "taskmanager.numberOfTaskSlots": 2, "io.tmp.dirs": ".", "web.tmpdir": str(study.home("flink")),
        **{f"taskmanager.memory.{key}": value for key, value in MEMORY.items()}, **more}
    (study.home("flink") / "config.yaml").write_text(json.dumps(settings))
    *java, class_path, _ = java_command("flink")
    # As on a real cluster, the job and its Kafka connector come only from the uploaded jar.
    jars = [jar for jar in class_path.split(os.pathsep)
            if "SNAPSHOT" not in jar and "kafka" not in os.path.basename(jar)]
    for name, main in ("jobmanager", JOB_MANAGER), ("taskmanager", TASK_MANAGER):
        study.start(name, "-XX:TieredStopAtLevel=1", main, "--configDir", study.home("flink"),
                    program=[*java, os.pathsep.join(jars)])

    def slots():
        with contextlib.suppress(OSError):
            return get_json(f"http://localhost:{study.web}/overview")["slots-total"]

    study.until(slots)


def start_manager(study, *more, openers=("--openers=notary",)):
    study.start("operator", "run-manager", f"--flink=http://localhost:{study.web}", "--port=0",
                "--admin-properties=admin.properties", *openers, "--job-key=job.key", *more)
    study.said("operator", "run submit")


@pytest.fixture(scope="module")
def study(tmp_path_factory):
    with Consortium(tmp_path_factory.mktemp("cluster")) as study:
        start_kafka(study)
        start_flink(study)
        study.app = write_app(study.folder / "app")
        study.command("operator", "topics", "create", "--acls", AS_ADMIN)
        study.command("operator", "keys", "new", "--out=job.key")
        for site in SITES:
            study.invite(site, AS_ADMIN, f"--property=sasl.jaas.config={jaas(site)}")
            study.start_site(site)
            study.command(site, "site", "approve", AppFolder(study.app).archive.sha256)
        start_manager(study)
        yield study


@pytest.fixture(scope="module")
def undisturbed(study):
    return study.ended(study.runs.submit(study.app, MOMENTUM, sites=SITES[:2]))


def flink(study, path, method="GET", **body):
    request = urllib.request.Request(f"http://localhost:{study.web}{path}", method=method,
                                     data=None if method == "GET" else json.dumps(body).encode())
    with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=60) as answer:
        return json.load(answer)


def working_job(study, run, other_than=None):
    """Waits until all tasks of the run's job are running."""
    def found():
        assert not study.runs.show(run).ended_at, study.runs.show(run).reason
        return [job["jid"] for job in flink(study, "/jobs/overview")["jobs"]
                if job["jid"] != other_than
                and 0 < job["tasks"]["running"] == job["tasks"]["total"] - job["tasks"]["finished"]]

    return study.until(found)[0]


def stop_with_savepoint(study, job):
    started = flink(study, f"/jobs/{job}/stop", "POST", targetDirectory=f"file:{study.home('savepoints')}")
    outcome = study.until(
        lambda: flink(study, f"/jobs/{job}/savepoints/{started['request-id']}").get("operation"))
    assert "location" in outcome, outcome
    return outcome["location"]


def restart_flink(study):
    study.kill("jobmanager")
    study.kill("taskmanager")
    start_flink(study)


def first_kept_update(study, run):
    root = anabranch.Invitation.read(study.home("kafka") / "runs/other/operator.invite")
    settings = {**root.kafka, "bootstrap.servers": root.brokers[0], "group.id": "test"}
    with contextlib.closing(Consumer(settings)) as consumer:
        topic = f"{run.federation}.updates"
        return max(consumer.get_watermark_offsets(TopicPartition(topic, each), 60)[0]
                   for each in consumer.list_topics(topic, 60).topics[topic].partitions)


def test_runs_survive_the_manager_and_the_whole_flink_cluster(study):
    app = study.app
    run = hold(study, app, MOMENTUM, sites=SITES[:2])
    with pytest.raises(anabranch.AnabranchError, match="denies access"):
        read(study, "outside", f"{run.federation}.model")
    study.kill("operator")
    start_manager(study)
    undisturbed = study.ended(study.runs.submit(app, MOMENTUM, sites=SITES[:2]))
    assert study.running_jobs() == [f"anabranch: {run.federation}"]
    assert len(get_json(f"http://localhost:{study.web}/jobs")["jobs"]) == 2
    uid = json.loads((run.folder / "run.json").read_text())["uid"]
    assert working_job(study, run).startswith(uid)
    assert (study.home("checkpoints") / f"{run.federation}-{uid}").is_dir()

    restart_flink(study)
    release(study)
    assert (study.ended(run).state, study.ended(run).digest) == ("finished", undisturbed.digest)

    study.invite("notary", "--role=opener", AS_ADMIN, f"--property=sasl.jaas.config={jaas('notary')}")
    study.start("notary", "opener", "--invitation=own.invite")
    masked = study.runs.submit(app, {"protection.kind": "masked"})
    for site in SITES:
        study.said(site, "keys await confirmation")
        study.command(site, "site", "confirm", study.said("notary", r"fingerprint.*: (\w{32})")[1])
    assert (study.ended(masked).state, study.ended(masked).version) == ("finished", 4)
    between = study.runs.submit(app, {"protection.kind": "masked", "protection.scheme": "between-sites"})
    for site in SITES:
        asked = study.until(
            lambda site=site: re.search(r"confirm (\w{32})", study.command(site, "site", "review")))
        study.command(site, "site", "confirm", asked[1])
    assert study.ended(between).digest == study.ended(masked).digest
    study.until(lambda: not any(study.home("checkpoints").iterdir()))
    assert study.running_jobs() == []


def test_maintenance_of_flink_and_kafka_changes_no_result(study, undisturbed):
    run = hold(study, study.app, {**MOMENTUM, "training.extra.hold": 4}, sites=SITES[:2])
    # A job deletes in the background, and one that is cancelled leaves that to a later round.
    study.until(lambda: first_kept_update(study, run) > 0)
    # The cancelled jobs leave checkpoints that are older than the savepoint.
    job = working_job(study, run)
    for _ in range(3):
        flink(study, f"/jobs/{job}?mode=cancel", "PATCH")
        job = working_job(study, run, other_than=job)
    savepoint = stop_with_savepoint(study, job)
    job = working_job(study, run, other_than=job)
    assert flink(study, f"/jobs/{job}/checkpoints")["latest"]["restored"]["external_path"] == savepoint

    study.command("operator", "run", "drain")
    assert study.running_jobs() == [] and study.runs.show(run).state == "queued"
    study.kill("operator")
    start_manager(study)
    study.said("operator", r"run \d+ +queued: the server is drained")
    assert study.running_jobs() == []
    study.command("operator", "run", "drain", "--undo")
    working_job(study, run)

    study.kill("kafka")
    study.until(lambda: study.runs.show(run).reason.endswith("retrying"))
    serve_kafka(study)
    release(study)
    assert (study.ended(run).state, study.ended(run).digest) == ("finished", undisturbed.digest)


def test_a_savepoint_that_the_manager_has_missed_can_be_named(study, undisturbed):
    run = hold(study, study.app, MOMENTUM, sites=SITES[:2])
    study.kill("operator")
    savepoint = stop_with_savepoint(study, working_job(study, run))
    # Flink deletes the job's checkpoints only after it has answered, and the manager would use one.
    study.until(lambda: not glob.glob("*/checkpoints/*/chk-*", root_dir=study.home("checkpoints")))
    restart_flink(study)
    start_manager(study)
    assert "checkpoint is missing" in study.ended(run).reason
    release(study)
    study.command("operator", "run", "resume", run.id, "--savepoint", savepoint, "--wait")
    assert study.runs.show(run).digest == undisturbed.digest


@pytest.fixture
def refused_transactions(study):
    study.kill("operator")
    start_manager(study, "--set=kafka.properties.transaction.timeout.ms=2000000000")
    yield
    study.kill("operator")
    start_manager(study)


def test_a_job_that_restarts_forever_says_why(study, refused_transactions):
    run = study.runs.submit(study.app, sites=SITES[:1])
    study.until(lambda: "Flink is restarting the job" in study.runs.show(run).reason)
    shown = study.command("operator", "run", "show", run.id)
    assert "transaction.max.timeout.ms" in study.runs.show(run).reason
    assert "Flink job" in shown and "\n    at org.apache.kafka." in shown and "secret-job" not in shown
    assert study.runs.show(run).state == "running"
    assert study.runs.stop(run).flink["state"] == "CANCELED"


def test_a_researcher_works_through_the_clusters_brokers_until_revoked(study):
    def invite(name, user, *more, status=0):
        return study.command("operator", "invite", name, "--role=researcher", AS_ADMIN, *more,
                             f"--property=sasl.jaas.config={jaas(user)}", status=status)

    def connected(file):
        with contextlib.suppress(anabranch.AnabranchError):
            runs = anabranch.Runs(invitation=study.home("operator") / file)
            return runs.sites() and runs

    assert "User:east is in kafka.users" in invite("alice", "east", status=2)
    invite("alice", "sa-9", "--sites=east,west")
    first = study.until(lambda: connected("alice.invite"))
    run = first.wait(first.submit(study.app), PATIENCE)
    assert (run.state, list(run.sites), run.submitter) == ("finished", ["east", "west"], "alice")

    invite("alice", "sa-9", "--force", "--output=second.invite")  # with the same login
    second = study.until(lambda: connected("second.invite"))
    with pytest.raises(anabranch.AnabranchError, match="revoked"):
        first.delete(run)
    study.command("operator", "clients", "revoke", "alice", AS_ADMIN)
    with pytest.raises(anabranch.AnabranchError, match="revoked"):
        second.delete(run)
    assert study.runs.show(run).state == "finished"
