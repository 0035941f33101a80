# SPDX-License-Identifier: Apache-2.0
"""Masked runs of `run-manager` on three brokers with replicated topics, of which a leader is killed."""

import json

import pytest
from broker_cluster import NODES, PROTOCOL, BrokerCluster, jaas
from consortium import write_app
from table_study import confirm_keys, enroll
from test_run_manager import start_flink, start_manager
from test_shared_jobs_live import ROWS, TREES, Study, table
from test_study import hold, release

from anabranch._apps.folder import AppFolder

pytestmark = [pytest.mark.full, pytest.mark.filterwarnings("ignore::anabranch.AnabranchWarning")]
AS_ADMIN = f"--set=kafka.properties.sasl.jaas.config={jaas('operator')}"


@pytest.fixture(scope="module")
def study(tmp_path_factory):
    with Study(tmp_path_factory.mktemp("replicated")) as study:
        study.brokers = BrokerCluster(study, ["job", *ROWS])
        (study.home("operator") / "admin.properties").write_text(f"sasl.jaas.config={jaas('operator')}")
        (study.home("operator") / "federation.yaml").write_text(json.dumps({
            "federation": "default", "auth": "signed", "checkpoint.dir": f"file:{study.home('checkpoints')}",
            "kafka": {"bootstrap-servers": study.brokers.servers, "replication-factor": len(NODES),
                      "users": {"job": "User:job", "clients": [f"User:{site}" for site in ROWS]},
                      "properties": {**PROTOCOL, "sasl.jaas.config": jaas("job")}}}))
        start_flink(study)
        study.command("operator", "topics", "create", "--acls", AS_ADMIN)
        study.command("operator", "keys", "new", "--out=job.key")
        study.app = write_app(study.folder / "app")
        for site in ROWS:
            enroll(study, {site: table(site)}, AS_ADMIN, f"--property=sasl.jaas.config={jaas(site)}")
            study.command(site, "site", "approve", AppFolder(study.app).archive.sha256)
        start_manager(study, openers=())
        first = study.runs.submit_analysis(TREES)
        confirm_keys(study, ROWS)
        study.trees = study.runs.analysis(study.ended(first))._fit
        yield study


def kill_leader(study, is_topic):
    """Returns the broker that has led the first such topic."""
    study.brokers.await_replicas()
    partitions = study.brokers.partitions()
    assert {len(each.replicas) for each in partitions.values()} == {len(NODES)}
    leader = partitions[min(filter(is_topic, partitions))].leader
    study.brokers.kill(leader)
    return leader


def test_training_outlasts_the_leader_of_its_updates_and_another_run_starts_without_it(study):
    run = hold(study, study.app)
    lost = kill_leader(study, lambda topic: topic == f"{run.federation}.updates")
    release(study)
    disturbed, later = study.ended(run), study.ended(study.runs.submit(study.app))
    study.brokers.start(lost)

    assert (disturbed.state, later.state) == ("finished", "finished"), (disturbed.reason, later.reason)
    assert disturbed.digest == later.digest
    for each in disturbed, later:
        assert [report["outcome"] for report in each.reports()] == ["COMPLETED"] * 4


@pytest.mark.parametrize("topic", ["answers", "totals"])
def test_an_analysis_outlasts_the_leader_of_its_sums(study, topic):
    study.brokers.await_replicas()
    run = study.runs.submit_analysis(TREES)
    study.await_more_sums(run)
    lost = kill_leader(study, lambda name: "-runs.sums-" in name and name.endswith(topic))
    assert not study.runs.show(run).ended_at
    ended = study.ended(run)
    study.brokers.start(lost)

    assert ended.state == "finished", ended.reason
    assert study.runs.analysis(ended)._fit == study.trees
