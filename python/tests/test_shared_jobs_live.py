# SPDX-License-Identifier: Apache-2.0
"""Questions that share a job on a real server: what they cost, who sees them, and what kills leave."""

import pathlib
import time

import numpy as np
import pytest
from analysis_sites import pd
from consortium import Consortium
from table_study import confirm_keys, enroll
from test_researchers import may_read, records
from test_run_manager import AS_ADMIN, jaas, start_flink, start_kafka, start_manager

import anabranch
from anabranch import AnabranchError
from anabranch._base import documents
from anabranch._protocol.transport.shared_job import Connection
from anabranch.errors import Away

sm = pytest.importorskip("statsmodels.api")
pytestmark = [pytest.mark.slow, pytest.mark.filterwarnings("ignore::anabranch.AnabranchWarning")]
ROWS = {"east": 900, "north": 150, "west": 400}
GLM = {"kind": "glm", "family": "binomial", "outcome": "died", "terms": ["age", "dose"]}
TREES = {"kind": "boosting", "outcome": "died", "terms": ["age", "dose"], "objective": "binary:logistic",
         "max_depth": 2, "max_bin": 8, "num_boost_round": 12}


def table(site):
    random = np.random.default_rng(list(site.encode()))
    age, dose = random.normal(60 + len(site), 9, ROWS[site]), random.gamma(4, 1, ROWS[site])
    died = random.random(ROWS[site]) < 1 / (1 + np.exp(3 - 0.06 * age + 0.3 * dose))
    return pd.DataFrame({"age": age.round(1), "dose": dose.round(2), "died": died.astype(int)})


class Study(Consortium):
    by_default = True

    def invitation(self, name):
        return anabranch.Invitation.read(self.home(name) / "own.invite")

    def job_topics(self):
        return [topic for topic in self.topics() if "-runs.sums-" in topic]

    def workers(self, site):
        pid = self.processes[site].pid
        children = pathlib.Path(f"/proc/{pid}/task/{pid}/children").read_text().split()
        return [child for child in children
                if b"anabranch._site.worker" in pathlib.Path(f"/proc/{child}/cmdline").read_bytes()]

    def await_more_sums(self, run):
        def size():
            return (file := run.folder / "sums.bin").exists() and file.stat().st_size

        before, deadline = size(), time.monotonic() + 300
        while size() < before + 2000:  # the pauses of `until` would miss a short run
            assert time.monotonic() < deadline and not self.runs.show(run).ended_at, self.runs.show(run)
            time.sleep(0.002)


@pytest.fixture(scope="module")
def study(tmp_path_factory):
    with Study(tmp_path_factory.mktemp("shared-jobs")) as study:
        study.serve()
        enroll(study, {site: table(site) for site in ROWS})
        first = study.runs.submit_analysis(GLM)
        confirm_keys(study, ROWS)
        study.runs.analysis(first)
        yield study


def test_a_further_question_needs_no_new_job_topic_or_process(study):
    def resources():
        study.until(lambda: all(site["state"] == "finished" for site in study.runs.list()[-1].sites.values()))
        return study.topics(), study.running_jobs(), [study.workers(site) for site in ROWS]

    before = resources()
    result = study.runs.analysis(study.runs.submit_analysis(GLM))
    summary = study.runs.statistics(study.runs.submit_statistics("train", ["age"]))

    pooled = pd.concat(map(table, ROWS))
    expected = sm.Logit(pooled["died"], sm.add_constant(pooled[["age", "dose"]])).fit(disp=0, tol=1e-12)
    np.testing.assert_allclose(result.params, expected.params, rtol=1e-7)
    assert summary.loc["age", "mean"] == pytest.approx(pooled["age"].mean())
    assert resources() == before
    assert [len(each) for each in (study.job_topics(), before[1], *before[2])] == [2, 1, 1, 1, 1]


def test_only_the_runs_sites_can_read_the_shared_job(study):
    study.invite("alice", "--role=researcher")
    study.invite("bob", "--role=researcher", "--sites=east")
    alice, bob = (anabranch.Runs(invitation=study.invitation(name)) for name in ("alice", "bob"))
    run = alice.submit_analysis(GLM)
    assert alice.analysis(run).table.equals(study.runs.analysis(1).table)

    answers, totals = study.job_topics()
    assert may_read(study.invitation("east"), totals) and not may_read(study.invitation("east"), answers)
    assert not any(may_read(study.invitation(name), topic)
                   for name in ("alice", "bob") for topic in (answers, totals))
    assert bob.list() == []
    with pytest.raises(AnabranchError, match="there is no run"):
        bob.analysis(run.id)
    assert ("alice", "submitted") in [(row["who"], row["action"]) for row in study.runs.audit_log()
                                      if row["run"] == run.id]

    alice.delete(run)
    operator = anabranch.Invitation.read(study.home("operator") / "runs/default/operator.invite")
    study.until(lambda: not records(operator, answers) and not records(operator, totals))
    assert study.runs.show(1).state == "finished" and study.job_topics() == [answers, totals]


def test_kills_of_a_site_and_of_the_server_change_no_result(study, tmp_path):
    study.runs.analysis(study.runs.submit_analysis(TREES)).save_model(tmp_path / "expected.json")
    run, topics = study.runs.submit_analysis(TREES), study.job_topics()

    study.await_more_sums(run)
    study.kill("north")
    study.start("north", "site", "own.invite")
    study.said("north", "running")
    study.await_more_sums(run)
    study.kill("operator")
    # As a power loss may, this takes sums that were never synced.
    study.kill("west")
    at_site, = study.home("west").glob(f"site-state/runs/{run.id}-*/state/sums.bin")
    for file, lost in (run.folder / "sums.bin", 1000), (at_site, 1500):
        file.write_bytes(file.read_bytes()[:-lost])
    study.serve()
    study.start("west", "site", "own.invite")

    study.runs.analysis(run).save_model(tmp_path / "found.json")
    assert (tmp_path / "found.json").read_text() == (tmp_path / "expected.json").read_text()
    assert len(study.job_topics()) == 2 and not set(topics) & set(study.job_topics())


@pytest.mark.full
def test_sites_that_have_finished_repeat_the_sums_that_the_server_has_lost(study, monkeypatch):
    run = study.runs.submit_analysis(GLM)
    expected = study.runs.analysis(run).table
    study.until(lambda: '"released":true' in (run.folder / "status.json").read_text())
    study.kill("operator")
    # The state of a server that was killed just as the job published the last sum.
    for site in ROWS:
        study.kill(site)
        for file in study.home(site).glob(f"site-state/runs/{run.id}-*/closed"):
            file.unlink()
    for name in "ending.json", "result.json":
        (run.folder / name).unlink()
    status = documents.read(run.folder / "status.json")
    documents.write(run.folder / "status.json", status | {
        "state": "RUNNING", "phase": "running", "outcome": None, "result": None, "released": False,
        "endedAt": None, "reasonCode": None})
    monkeypatch.setenv("JAVA_TOOL_OPTIONS", "-Danabranch.shared-job.idle-seconds=3")
    study.serve()
    for site in ROWS:
        study.until(lambda site=site: study.runs.show(run).sites[site]["state"] == "finished")
        study.start(site, "site", "own.invite")

    assert study.runs.analysis(run).table.equals(expected)


def test_a_job_that_has_ended_is_not_blamed_on_the_invitation(study):
    with pytest.raises(Away, match="^the question's job has ended, or is not ready yet$"):
        Connection(study.invitation("east"), "default-runs.sums-0123456789abcdef")


@pytest.mark.full
def test_an_idle_job_ends_by_itself(study, monkeypatch):
    if "idle-seconds" not in study.output("operator"):
        study.kill("operator")
        monkeypatch.setenv("JAVA_TOOL_OPTIONS", "-Danabranch.shared-job.idle-seconds=3")
        study.serve()
    for _ in range(2):  # the second question meets the connections to a job that is gone
        study.runs.analysis(study.runs.submit_analysis(GLM))
        study.until(lambda: not study.job_topics() and not study.running_jobs())
    study.until(lambda: not list(study.home("operator").glob("runs/default/run-store/shared-jobs/*")))


@pytest.mark.full
def test_a_cluster_keeps_one_job_through_kills_of_flink_and_of_the_manager(tmp_path):
    with Study(tmp_path) as study:
        start_kafka(study, ROWS)
        start_flink(study, **{"heartbeat.interval": "1s", "heartbeat.timeout": "15s"})
        study.command("operator", "topics", "create", "--acls", AS_ADMIN)
        study.command("operator", "keys", "new", "--out=job.key")
        for site in ROWS:
            enroll(study, {site: table(site)}, AS_ADMIN, f"--property=sasl.jaas.config={jaas(site)}")
        start_manager(study, openers=())
        first = study.runs.submit_analysis(TREES)
        confirm_keys(study, ROWS)
        expected, before = study.runs.analysis(first)._fit, study.running_jobs()

        run = study.runs.submit_analysis(TREES)
        study.await_more_sums(run)
        assert study.running_jobs() == before
        study.kill("operator")
        start_manager(study, openers=())
        study.until(lambda: study.running_jobs() not in ([], before))
        assert study.runs.analysis(run)._fit == expected and len(study.running_jobs()) == 1

        run, task_manager = study.runs.submit_analysis(TREES), study.processes["taskmanager"].args
        study.await_more_sums(run)
        study.kill("taskmanager")
        study.start("taskmanager", program=task_manager)
        assert study.runs.analysis(run)._fit == expected
        study.runs.drain()
        study.until(lambda: not study.running_jobs())
