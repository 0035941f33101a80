# SPDX-License-Identifier: Apache-2.0
"""Runs on a Flink session cluster and a Kafka broker with ACLs, which are not the manager's own."""

import contextlib
import json
import os

import pytest
from confluent_kafka.admin import (
    AdminClient,
    ScramCredentialInfo,
    ScramMechanism,
    UserScramCredentialUpsertion,
)
from consortium import Consortium, free_ports, get_json, write_app
from test_study import hold, read, release

import anabranch
from anabranch._apps.folder import AppFolder
from anabranch.launcher import java_command

SITES = "east", "west", "outside"
JOB_MANAGER = "org.apache.flink.runtime.entrypoint.StandaloneSessionClusterEntrypoint"
TASK_MANAGER = "org.apache.flink.runtime.taskexecutor.TaskManagerRunner"
MEMORY = {"task.heap.size": "512m", "task.off-heap.size": "128m", "managed.size": "0m", "network.min": "64m",
          "network.max": "64m", "framework.heap.size": "128m", "framework.off-heap.size": "128m",
          "jvm-metaspace.size": "256m", "jvm-overhead.min": "256m", "jvm-overhead.max": "256m"}


def jaas(user):
    return ("org.apache.kafka.common.security.scram.ScramLoginModule required "
            f'username="{user}" password="secret-{user}";')


def start_kafka(study):
    """The broker of a `serve` without a job, with logins that an administrator has created."""
    study.serve("--without-job", "--set=federation=other", name="kafka")
    root = anabranch.Invitation.read(study.home("kafka") / "runs/other/operator.invite")
    admin = AdminClient({**root.kafka, "bootstrap.servers": root.brokers[0]})
    scram = ScramCredentialInfo(ScramMechanism.SCRAM_SHA_512, 4096)
    logins = [UserScramCredentialUpsertion(user, scram, f"secret-{user}".encode())
              for user in ("operator", "job", "notary", *SITES)]
    for done in admin.alter_user_scram_credentials(logins).values():
        done.result()
    (study.home("operator") / "admin.properties").write_text(f"sasl.jaas.config={jaas('operator')}")
    (study.home("operator") / "federation.yaml").write_text(json.dumps({
        "federation": "default", "auth": "signed", "checkpoint.dir": f"file:{study.home('checkpoints')}",
        "kafka": {"bootstrap-servers": f"localhost:{study.public}",
                  "users": {"job": "User:job", "clients": [f"User:{each}" for each in ("notary", *SITES)]},
                  "properties": {"security.protocol": "SASL_SSL", "sasl.mechanism": "SCRAM-SHA-512",
                                 "sasl.jaas.config": jaas("job"), "ssl.truststore.type": "PEM",
                                 "ssl.truststore.certificates": root.kafka["ssl.ca.pem"]}}}))


def start_flink(study):
    settings = {
        **dict.fromkeys(["jobmanager.rpc.address", "jobmanager.bind-host", "rest.address",
                         "rest.bind-address", "taskmanager.host", "taskmanager.bind-host"], "localhost"),
        "jobmanager.rpc.port": free_ports(1)[0], "rest.port": study.web, "taskmanager.cpu.cores": 2,
        "taskmanager.numberOfTaskSlots": 2, "io.tmp.dirs": ".", "web.tmpdir": str(study.home("flink")),
        **{f"taskmanager.memory.{key}": value for key, value in MEMORY.items()}}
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


def start_manager(study):
    study.start("operator", "run-manager", f"--flink=http://localhost:{study.web}", "--port=0",
                "--admin-properties=admin.properties", "--openers=notary", "--job-key=job.key")
    study.said("operator", "run submit")


@pytest.mark.full
def test_runs_survive_the_manager_and_the_whole_flink_cluster(tmp_path):
    with Consortium(tmp_path) as study:
        start_kafka(study)
        start_flink(study)
        app = write_app(tmp_path / "app")
        as_admin = f"--set=kafka.properties.sasl.jaas.config={jaas('operator')}"
        study.command("operator", "topics", "create", "--acls", as_admin)
        study.command("operator", "keys", "new", "--out=job.key")
        for site in SITES:
            study.invite(site, as_admin, f"--property=sasl.jaas.config={jaas(site)}")
            study.start_site(site)
            study.command(site, "site", "approve", AppFolder(app).archive.sha256)
        start_manager(study)

        momentum = {"aggregation.optimizer": "momentum"}
        run = hold(study, app, momentum, sites=SITES[:2])
        with pytest.raises(anabranch.AnabranchError, match="denies access"):
            read(study, "outside", f"{run.federation}.model")
        study.kill("operator")
        start_manager(study)
        undisturbed = study.ended(study.runs.submit(app, momentum, sites=SITES[:2]))
        assert study.running_jobs() == [f"anabranch: {run.federation}"]
        assert len(get_json(f"http://localhost:{study.web}/jobs")["jobs"]) == 2

        study.kill("jobmanager")
        study.kill("taskmanager")
        start_flink(study)
        release(study)
        assert (study.ended(run).state, study.ended(run).digest) == ("finished", undisturbed.digest)

        study.invite("notary", "--role=opener", as_admin, f"--property=sasl.jaas.config={jaas('notary')}")
        study.start("notary", "opener", "--invitation=own.invite")
        masked = study.runs.submit(app, {"protection.kind": "masked"})
        for site in SITES:
            study.said(site, "keys await confirmation")
            study.command(site, "site", "confirm", study.said("notary", r"fingerprint.*: (\w{32})")[1])
        assert (study.ended(masked).state, study.ended(masked).version) == ("finished", 4)
        study.until(lambda: not any(study.home("checkpoints").iterdir()))
        assert study.running_jobs() == []
