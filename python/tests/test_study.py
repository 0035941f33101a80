# SPDX-License-Identifier: Apache-2.0
"""Sites enroll once with a secured `serve`, and then take part in many runs. The tests share the server."""

import dataclasses
import hashlib
import json
import re
import sys

import numpy as np
import pytest
from confluent_kafka.admin import AdminClient
from consortium import REGRESSION, Consortium, table_of, write_app
from manual import example
from safetensors.numpy import load_file, save_file
from test_what_leaves import documented, names

import anabranch
from anabranch._apps.folder import AppFolder
from anabranch._protocol.transport.cluster import Cluster
from anabranch._researcher import submission
from anabranch._simulation.app import simulate_app

pytestmark = pytest.mark.full
pd = pytest.importorskip("pandas")
roc_auc_score = pytest.importorskip("sklearn.metrics").roc_auc_score
SITES = "north", "st.mary", "st_mary"
OPENERS = "law", "maths", "notary"
# The tests compare pooled scores with those of single rows, so the sites set no limits.
UNGROUPED = "\nprivacy: {min_cell: 1, min_pooled_cell: 1}"
TABLE = "  rows: rows.csv\nstatistics: {rows: [dose, ward, absent]}" + UNGROUPED
RATE, MASKED = "training.learning-rate", {"protection.kind": "masked"}
LOGISTIC = """
import numpy as np
import torch

def make_model(extra):
    return torch.nn.Linear(3, 1)

def load_data(paths, extra, statistics):
    table = torch.from_numpy(np.load(paths["table"]))
    table[:, 0] /= statistics["std"]["dose"]
    rows = table[:, :-1], (table[:, -1:] > 0).float()
    return {"data": rows, "test": rows}

def fit(model, ask, x, y):
    model.zero_grad()
    torch.nn.functional.binary_cross_entropy_with_logits(model(x), y).backward()
    torch.optim.SGD(model.parameters(), 1).step()
"""
DISTRIBUTED = """
import os
import numpy as np
import torch._dynamo

def make_model(extra):
    return torch.nn.Sequential(torch.nn.Linear(3, 5), torch.nn.Tanh(), torch.nn.Linear(5, 2))

def publish_options(extra):
    return {"example": torch.zeros(20, 3)}

def load_data(paths, extra):
    if "WORLD_SIZE" in os.environ:
        torch.distributed.init_process_group("gloo")
    table = torch.from_numpy(np.load(paths["table"]))[:20]
    rows = table[:, :-1], (table[:, -1] > 0).long()
    return {"data": rows, "test": rows}

def fit(model, ask, x, y):
    if "WORLD_SIZE" in os.environ:
        model = torch.nn.parallel.DistributedDataParallel(model)
        x, y = (each[torch.distributed.get_rank()::2] for each in (x, y))
    model.zero_grad()
    torch.nn.functional.cross_entropy(model(x), y).backward()
    torch.optim.SGD(model.parameters(), 1).step()
"""


@pytest.fixture(scope="module")
def study(tmp_path_factory):
    with Consortium(tmp_path_factory.mktemp("study")) as study:
        study.serve()
        study.plain = write_app(study.folder / "plain")
        study.ridge = write_app(study.folder / "ridge", REGRESSION + '        model["w"] *= 0.99\n')
        for site in SITES:
            study.invite(site)
            frame_of(site).to_csv(study.home(site) / "rows.csv", sep=";", decimal=",")
            study.start_site(site, TABLE)
            for app in study.plain, study.ridge:
                study.command(site, "site", "approve", AppFolder(app).archive.sha256)
        yield study


def frame_of(site):
    table = table_of(site).astype(float)
    return pd.DataFrame({"dose": 1e9 + table[:, 0], "ward": np.where(table[:, 1] > 0, "Süd", None), "id": 1})


def weights(run, version="final"):
    return load_file(run.model_file(version))["w"]


def topics(study):
    operator = anabranch.Invitation.read(study.home("operator") / "runs/default/operator.invite")
    admin = AdminClient({**operator.kafka, "bootstrap.servers": operator.brokers[0], "log_level": 0})
    return set(admin.list_topics(timeout=60).topics)


def hold(study, app, settings=(), **options):
    """Submits a run, and returns it once its sites are in its second round."""
    for file in [*study.folder.glob("*/go"), *study.folder.glob("*/holding")]:
        file.unlink()
    run = study.runs.submit(app, {"training.extra.hold": 2, **dict(settings)}, **options)
    study.until(lambda: all((study.home(site) / "holding").exists() for site in run.sites))
    return run


def release(study):
    for file in study.folder.glob("*/site.yaml"):
        file.with_name("go").touch()


def read(study, site, topic):
    with Cluster(anabranch.Invitation.read(study.home(site) / "own.invite")).reader(topic) as reader:
        reader.begin()
        return list(reader.there())


def test_a_run_is_fedavg_and_another_continues_from_it(study):
    first = study.ended(study.runs.submit(study.plain))
    assert (first.state, first.version) == ("finished", 4), first.reason
    printed = study.command("operator", "run", "submit", study.plain, "--from", first.id, "--wait",
                            "--set=training.extra.batches=1", f"--set={RATE}=0.2", "--format=json")
    second = study.runs.show(json.loads(printed)["id"])

    # With one batch, the weighted mean of the sites' steps is a step on the pooled rows.
    pooled, versions = np.vstack([table_of(site) for site in SITES]).astype(float), [weights(first)]
    x, y = pooled[:, :-1], pooled[:, -1]
    for _ in range(4):
        versions.append(versions[-1] - 0.2 * x.T @ (x @ versions[-1] - y) / len(x))
    np.testing.assert_allclose(weights(second), versions[4], rtol=1e-5)
    np.testing.assert_allclose(weights(second, "best"), versions[second.best_version], rtol=1e-5)
    assert [report["round"] for report in second.reports()] == [1, 2, 3, 4]

    study.until(lambda: not any(name.startswith(second.federation) for name in topics(study)))
    assert set(study.running_jobs()) <= {"anabranch: default-runs-warm-up"}
    assert "default.roster" in topics(study)
    for site in SITES:
        kept, = study.home(site).glob(f"site-state/runs/{second.id}-*/model.npz")
        np.testing.assert_array_equal(np.load(kept)["w"], weights(second))
    simulated = simulate_app(study.plain, [study.home(site) for site in SITES], {"protection.kind": "plain"})
    np.testing.assert_array_equal(simulated["north"].model["w"], weights(first))


@pytest.mark.parametrize(("options", "message"), [
    ({"settings": {"round.limt": 3}}, "round.limit"),
    ({"settings": {"checkpoint.dir": "/elsewhere"}}, "a setting of the server"),
    ({"settings": {"cohort.size": 9}}, "needs 9 sites"),
    ({"sites": ["south"]}, "'south' is not an enrolled site"),
    ({"start_from": 999}, "there is no run 999"),
])
def test_a_refused_submission_leaves_no_run(study, options, message):
    before = [run.id for run in study.runs.list()]
    with pytest.raises(anabranch.AnabranchError, match=message):
        study.runs.submit(study.plain, **options)
    assert [run.id for run in study.runs.list()] == before


def test_the_manuals_sweep_runs(study, monkeypatch):
    monkeypatch.chdir(write_app(study.home("operator") / "risk").parent)
    exec(example("docs/runs.md", "anabranch.Runs("), defined := {})
    slow, fast = defined["table"]
    assert (slow[RATE], fast[RATE]) == ("0.01", "0.1") and slow["heldOutScore"] < fast["heldOutScore"]


def test_an_excluded_site_reads_nothing_and_a_stopped_run_keeps_its_model(study):
    run = hold(study, study.plain, sites=SITES[:2])
    assert read(study, "north", f"{run.federation}.model")
    denied = [("st_mary", f"{run.federation}.{each}") for each in ("model", "plans", "app", "updates")]
    denied += [("north", name) for name in topics(study) if "outbox" in name or name.endswith(".updates")]
    for site, topic in denied:
        with pytest.raises(anabranch.AnabranchError, match="denies access"):
            read(study, site, topic)
    assert f"run {run.id} " not in study.output("st_mary")

    operator = Cluster(anabranch.Invitation.read(study.home("operator") / "runs/default/operator.invite"))
    with operator.reader(f"default-runs.outbox-{hashlib.sha256(b'north').hexdigest()[:24]}") as reader:
        reader.begin()
        reports = [json.loads(record.value) for record in reader.there()]
    assert set().union(*reports) == {"format", *names(documented("Records")["status"]["Fields"])}
    log = (study.home("north") / "site-state/sent.jsonl").read_text()
    assert all(json.dumps(report["runs"]) in log for report in reports)

    with pytest.raises(anabranch.AnabranchError, match="stop it first"):
        study.runs.delete(run)
    stopped = study.runs.stop(run)
    assert (stopped.state, stopped.version, weights(stopped).shape) == ("stopped", 1, (3,))
    study.runs.delete(run)
    assert not run.folder.exists() and not any(f"{run.federation}." in name for name in topics(study))


def test_statistics_scale_a_run_that_an_evaluator_then_validates(study, monkeypatch):
    runs, pooled = study.runs, pd.concat(map(frame_of, SITES))
    study.invite("external", "--role=evaluator")
    study.start_site("external",
                     "privacy: {min_rows: 10, min_cell: 1, min_pooled_cell: 1, "
                     "metrics: [heldOutAuc, scoreHistogram]}")
    with monkeypatch.context() as without_catalogs:
        without_catalogs.setattr(submission, "require_fit", lambda *_: None)
        private, missing = (runs.submit_statistics("rows", [column]) for column in ("id", "absent"))
    summed = runs.submit_statistics("rows", ["dose"], {"ward": ["Nord", "Süd"]})
    assert re.search(r"(north|mary) \(failed, the column 'absent' is missing\)", study.ended(missing).reason)
    found = runs.statistics(study.ended(summed))
    assert found["std"]["dose"] == pytest.approx((pooled["dose"] - 1e9).std(), rel=1e-9)
    assert found["categories"]["ward"] == {"Nord": 0, "Süd": pooled["ward"].count()}
    assert "statistics.rows in site.yaml lacks id" in study.ended(private).reason
    runs.delete(private)

    app = write_app(study.folder / "logistic", LOGISTIC, "round.limit: 2")
    for site in *SITES, "external":
        study.command(site, "site", "approve", AppFolder(app).archive.sha256)
    with pytest.raises(anabranch.AnabranchError, match="external is an evaluator"):
        runs.submit(app, sites=["external"], statistics=summed)
    trained = study.ended(runs.submit(app, statistics=summed))
    assert (trained.state, tuple(trained.sites)) == ("finished", SITES), trained.reason
    file = study.folder / "own.safetensors"
    save_file({"weight": np.float32([[1, 0, 1]]), "bias": np.float32([-9])}, file)
    rows = json.loads(study.command("operator", "run", "evaluate", trained.id, file, "--app", app,
                                    "--statistics", summed.id, "--sites=north,external", "--format=json"))

    def scored(file, *sites):
        table, model = np.vstack([table_of(site) for site in sites]), load_file(file)
        x = table[:, :-1] / [pooled["dose"].std(), 1, 1]
        return table[:, -1] > 0, x @ model["weight"][0] + model["bias"]

    for row, model in zip(rows, (trained.model_file(), file), strict=True):
        truth, logits = scored(model, "north", "external")
        assert row["pooled AUC"] == pytest.approx(roc_auc_score(truth, logits), abs=1e-3)
        assert row["rows"] == len(truth)
        assert row["pooled accuracy"] == np.mean((logits > 0) == truth)
        assert row["external AUC"] == pytest.approx(roc_auc_score(*scored(model, "external")))
    study.kill("external")


def test_ten_runs_end_as_they_do_alone_although_the_server_and_a_site_are_killed(study):
    marker = study.folder / "ran"
    changed = write_app(study.folder / "changed" / "plain", f"{REGRESSION}    open({str(marker)!r}, 'w')\n")
    unapproved = study.runs.submit(changed)
    for opener in OPENERS:
        study.invite(opener, "--role=opener")
        study.start(opener, "opener", "--invitation=own.invite")
    wanted = [
        (study.plain, {}), (study.ridge, {"aggregation.optimizer": "momentum", "training.extra.hold": 2}),
        (study.plain, MASKED), (study.ridge, {"training.extra.fail": "st.mary"}), (study.plain, {RATE: 0.01}),
        (study.ridge, {"seed": 7}), (study.plain, {"encoding.preset": "top-k(0.5, f16)"}),
        (study.ridge, {"stop.metric": "heldOutScore", "average.decay": 0.5}),
        (study.plain, {"training.extra.batches": 5}), (study.ridge, {"round.limit": 2})]
    runs = [hold(study, *wanted[0]), *(study.runs.submit(*each) for each in wanted[1:])]
    fingerprint, = {study.said(opener, r"fingerprint.*: (\w{32})")[1] for opener in OPENERS}
    for site in SITES:
        study.said(site, "keys await confirmation")
        review = study.command(site, "site", "review")
        assert fingerprint in review and re.findall(r"(?m)^[+-] +(\w+)", review) == ["open"]
        study.command(site, "site", "confirm", fingerprint)
    study.until(runs[1].reports)
    assert study.running_jobs() == sorted(f"anabranch: {run.federation}" for run in runs[:2])

    study.kill("operator")
    study.kill("north")
    assert [study.runs.show(run).state for run in runs] == ["running"] * 2 + ["queued"] * 8
    study.start_site("north", TABLE)
    release(study)
    study.serve()
    ended = [study.ended(run) for run in runs]

    failed, _ = ended.pop(3), wanted.pop(3)
    line = REGRESSION.splitlines().index('        raise ZeroDivisionError("patient 4711")') + 1
    assert failed.state == "failed" and failed.version == 1
    assert f"st.mary (failed, ZeroDivisionError at app.py:{line} in fit)" in failed.reason
    assert "patient" not in str(dataclasses.asdict(failed)) + study.output("operator")
    assert [run.state for run in ended] == ["finished"] * 9
    assert {report["settings"]["protection"].lower() for report in ended[2].reports()} == {"masked"}
    np.testing.assert_allclose(weights(ended[2]), weights(ended[0]), atol=1e-5)
    assert ended[6].model_file("average").exists() and ended[6].best_version
    alone = [study.ended(study.runs.submit(*each)).digest for each in wanted]
    assert [run.digest for run in ended] == alone
    assert len(set(alone[:2] + alone[3:])) == 8  # the masked run can equal the plain one in every bit

    assert "awaits approval" in study.runs.show(unapproved).reason and not marker.exists()
    study.runs.delete(unapproved)
    for opener in OPENERS:
        secret = (study.home(opener) / f"{opener}.state/identity.key").read_bytes().splitlines()[1]
        assert not any(secret in file.read_bytes() for file in study.home("operator").rglob("*.json"))
        study.kill(opener)


def test_runs_that_make_no_progress_give_way_and_resume(study):
    stalled = [hold(study, study.plain, {"aggregation.optimizer": "momentum"}, sites=["north"]),
               hold(study, study.ridge, sites=["st.mary"])]
    study.kill("north")
    assert study.ended(study.runs.submit(study.plain, sites=["st_mary"])).state == "finished"
    assert "north (offline)" in study.runs.show(stalled[0]).reason
    assert [study.runs.show(run).state for run in stalled] == ["queued", "running"]
    release(study)
    study.start_site("north", TABLE)
    assert [study.ended(run).version for run in stalled] == [4, 4]


def test_a_privacy_budget_spans_runs_and_revocation_covers_them(study):
    # At delta = 1e-5 and a multiplier of 2, three rounds cost epsilon = 3.71 and four 4.38.
    noised = {"noise.by": "clients", "noise.multiplier": 2, "round.limit": 2, "round.retry.pause-after": 1}
    key = study.command("north", "clients", "key", "--out=reviewer.pem").strip()
    signed = write_app(study.folder / "signed")
    study.command("north", "sign", signed, "--key=reviewer.pem")
    study.invite("careful")
    study.start_site("careful", f"reviewers: [{key}]\nprivacy: {{noise: clients, epsilon: 4}}\nmax_runs: 1")
    runs = [study.runs.submit(signed, each, sites=["careful"]) for each in (noised, noised, {})]
    first, second = map(study.ended, runs[:2])
    assert [(run.state, run.version) for run in (first, second)] == [("finished", 2), ("failed", 1)]
    assert second.reason.count("beyond its ε of 4") == 1
    assert "requires noise.by=clients" in study.ended(runs[2]).reason

    shared = study.runs.submit(signed, {"round.quorum": 1, "round.limit": 0}, sites=["careful", "north"])
    study.until(shared.reports)
    assert read(study, "careful", f"{shared.federation}.plans")
    site = study.processes.pop("careful")
    study.command("operator", "clients", "revoke", "careful")
    assert site.wait(120) == 1 and "has been revoked" in study.output("careful")
    suspended = study.ended(study.runs.resume(runs[2]))
    assert "careful (revoked)" in suspended.reason and "submit another run" in suspended.remedy
    with pytest.raises(anabranch.AnabranchError, match="denies access"):
        read(study, "careful", f"{shared.federation}.plans")
    assert study.runs.stop(shared).state == "stopped"


def test_sites_with_two_ranks_or_a_memory_budget_train_and_evaluate(study):
    torchrun = [sys.executable, "-m", "torch.distributed.run", "--standalone", "--nproc-per-node=2"]
    sites = {"ranks": f"launch: {json.dumps(torchrun)}", "small": "max_memory: 256mb"}
    app = write_app(study.folder / "distributed", DISTRIBUTED, "round.limit: 2\ntraining.batch-size: 20")
    for site, config in sites.items():
        study.invite(site)
        study.start_site(site, config + UNGROUPED)
        study.command(site, "site", "approve", AppFolder(app).archive.sha256)
    first = study.ended(study.runs.submit(app, sites=list(sites)))
    assert first.state == "finished", first.reason
    second = study.ended(study.runs.submit(app, sites=list(sites), start_from=first))

    exec(DISTRIBUTED, code := {})
    torch, model = code["torch"], code["make_model"]({})
    model.load_state_dict({name: torch.tensor(each) for name, each in load_file(first.model_file()).items()})
    table = torch.from_numpy(np.vstack([table_of(site)[:20] for site in sites]))
    x, y = table[:, :-1], (table[:, -1] > 0).long()
    for _ in range(2):
        code["fit"](model, None, x, y)
    for name, values in load_file(second.model_file()).items():
        np.testing.assert_allclose(values, model.state_dict()[name], atol=1e-5)
    row, = json.loads(study.command("operator", "run", "evaluate", second.id, "--sites=ranks,small",
                                    "--format=json"))
    assert (row["rows"], row["pooled accuracy"]) == (40, int((model(x).argmax(1) == y).sum()) / 40)
