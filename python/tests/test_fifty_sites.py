# SPDX-License-Identifier: Apache-2.0
"""Fifty standing sites on a Flink cluster with two TaskManagers. With -s, it prints the CPU per round."""

import concurrent.futures
import sys

import numpy as np
import pytest
from analysis_sites import CATEGORIES, tables
from consortium import Consortium, get_json, write_app
from safetensors.numpy import load_file
from table_study import MASKED, confirm_keys, cpu_seconds, start_with_table
from test_run_manager import AS_ADMIN, jaas, start_flink, start_kafka, start_manager

from anabranch._apps.folder import AppFolder

pytestmark = [pytest.mark.full, pytest.mark.skipif(sys.platform != "linux", reason="reads /proc")]
pd, formulas = pytest.importorskip("pandas"), pytest.importorskip("statsmodels.formula.api")
SITES = [f"site-{number:02}" for number in range(50)]
TABLES = tables(8, {site: 60 + 11 * number for number, site in enumerate(SITES)})
# The mean age rises from site to site, and the last site's costs are over a thousand times the first's.
REGRESSION = {"kind": "glm", "family": "gaussian", "outcome": "cost", "terms": ["exposure", "sex"],
              "categories": {"sex": CATEGORIES["sex"]}, "differs_by_site": ["cost"]}
SERVER = "kafka", "jobmanager", "taskmanager", "second-taskmanager", "operator"
WARM, ROUNDS = 3, 12


def for_all(step):
    with concurrent.futures.ThreadPoolExecutor(3) as pool:
        list(pool.map(step, SITES))


@pytest.fixture(scope="module")
def study(tmp_path_factory):
    with Consortium(tmp_path_factory.mktemp("fifty")) as study:
        start_kafka(study, SITES)
        start_flink(study, **{"taskmanager.numberOfTaskSlots": 1, "parallelism.default": 2})
        study.start("second-taskmanager", program=study.processes["taskmanager"].args)
        study.command("operator", "topics", "create", "--acls", AS_ADMIN)
        study.command("operator", "keys", "new", "--out=job.key")
        for_all(lambda site: study.invite(site, AS_ADMIN, f"--property=sasl.jaas.config={jaas(site)}"))
        start_manager(study, "--max-runs=1", openers=())  # a job takes both slots
        for site, rows in TABLES.items():
            start_with_table(study, site, rows)
        study.until(lambda: len(study.runs.sites()) == len(SITES))
        yield study


def test_a_masked_regression_equals_the_pooled_one(study):
    run = study.runs.submit_analysis(REGRESSION, settings=MASKED)
    confirm_keys(study, SITES)
    run = study.ended(run)
    assert run.state == "finished", run.reason
    pooled = formulas.ols("cost ~ exposure + sex", pd.concat(TABLES.values())).fit()
    assert sorted(study.runs.analysis(run).table["coef"]) == pytest.approx(sorted(pooled.params), rel=1e-8)


def rounds_of(run):
    assert run.state != "failed", run.reason
    return len(run.reports())


def server_cpu_per_round(study, app, sites):
    run = study.runs.submit(app, {**MASKED, "round.limit": ROUNDS}, sites=sites)
    used = []
    for rounds in WARM, ROUNDS - 1:
        study.until(lambda rounds=rounds: rounds_of(study.runs.show(run)) >= rounds)
        used.append((rounds_of(run), sum(cpu_seconds(study.processes[each]) for each in SERVER)))
        if rounds == WARM:
            managers = get_json(f"http://localhost:{study.web}/taskmanagers")["taskmanagers"]
            assert [each["freeSlots"] for each in managers] == [0, 0]
    run = study.ended(run)
    assert (run.state, run.version) == ("finished", ROUNDS), run.reason
    assert {len(each["contributions"]) for each in run.reports()} == {len(sites)}
    assert np.allclose(load_file(run.model_file())["w"], [0.5, -1, 0.25], atol=0.05)
    return (used[1][1] - used[0][1]) / (used[1][0] - used[0][0])


def test_a_masked_training_run_uses_every_site_and_both_task_managers(study):
    app = write_app(study.folder / "app", settings="training.learning-rate: 0.2\n"
                    "training.extra: {fail: nobody, hold: -1, batches: 3}\n")
    for_all(lambda site: study.command(site, "site", "approve", AppFolder(app).archive.sha256))
    for count in 50, 5:
        print(f"{count} sites: {server_cpu_per_round(study, app, SITES[:count]):.2f} CPU seconds per round")
