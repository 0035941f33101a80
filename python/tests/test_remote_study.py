# SPDX-License-Identifier: Apache-2.0
"""A whole study by a researcher who has no Java, and whose network reaches only an HTTPS proxy."""

import contextlib
import csv
import io
import json
import os
import socket
import subprocess
import sys
import threading

import numpy as np
import pytest
from connect_proxy import ConnectProxy
from consortium import PATIENCE, Consortium, write_app

import anabranch
from anabranch._apps.folder import AppFolder

pytestmark = pytest.mark.full
pytest.importorskip("torch")
pd = pytest.importorskip("pandas")
load_breast_cancer = pytest.importorskip("sklearn.datasets").load_breast_cancer
roc_auc_score = pytest.importorskip("sklearn.metrics").roc_auc_score
SITES = "north", "south", "west"
COLUMNS = "mean_area", "mean_smoothness", "worst_texture", "worst_concavity"
HOST = socket.gethostname().lower()  # a proxy is never used for the name localhost
GATEWAY = "198.18.77.1"  # in the range that is reserved for tests
APP = f"""
import numpy as np
import torch

import anabranch

COLUMNS = {list(COLUMNS)}


def make_model(extra):
    width = int(extra["width"])
    return torch.nn.Sequential(torch.nn.Linear(4, width), torch.nn.Tanh(), torch.nn.Dropout(0.1),
                               torch.nn.Linear(width, 1), torch.nn.Flatten(0))


def inputs(path, statistics):
    scaled = (anabranch.read_table(path, COLUMNS) - statistics["mean"]) / statistics["std"]
    return torch.tensor(scaled[COLUMNS].to_numpy(np.float32))


def load_data(paths, extra, statistics):
    def rows(path):
        labels = anabranch.read_table(path, ["benign"])["benign"]
        return inputs(path, statistics), torch.tensor(labels.to_numpy(np.float32))

    return {{"data": rows(paths["train"]), "test": rows(paths["test"])}}


def fit(model, ask, x, y):
    optimizer = torch.optim.SGD(model.train().parameters(), 0.2)
    for rows in torch.randperm(len(x)).split(16):
        optimizer.zero_grad()
        torch.nn.functional.binary_cross_entropy_with_logits(model(x[rows]), y[rows]).backward()
        optimizer.step()


def predict(model, path, extra, statistics):
    return torch.sigmoid(model(inputs(path, statistics)))
"""


@contextlib.contextmanager
def namespace():
    """Its only link leads to this machine, and it has no route to the server's name."""
    name = f"study-{os.getpid()}"
    if subprocess.run(["ip", "netns", "add", name]).returncode:
        pytest.skip("needs the right to create a network namespace")
    try:
        for command in (f"link add {name} type veth peer name eth0 netns {name}",
                        f"address add {GATEWAY}/30 dev {name}", f"link set {name} up",
                        f"-netns {name} address add 198.18.77.2/30 dev eth0",
                        f"-netns {name} link set eth0 up", f"-netns {name} link set lo up"):
            subprocess.run(["ip", *command.split()], check=True)
        yield name
    finally:
        subprocess.run(["ip", "link", "delete", name])
        subprocess.run(["ip", "netns", "delete", name], check=True)


class Study(Consortium):
    def researcher(self, *arguments):
        options = self._options("alice")
        options["env"] |= {"JAVA_HOME": "nowhere", "ANABRANCH_INVITATION": "own.invite", "NO_PROXY": "",
                           "no_proxy": "", "HTTPS_PROXY": self.proxy, "https_proxy": self.proxy}
        done = subprocess.run(["ip", "netns", "exec", self.namespace, sys.executable, "-m", "anabranch",
                               *map(str, arguments)], capture_output=True, text=True, timeout=PATIENCE,
                              **options)
        assert done.returncode == 0, done.stdout + done.stderr
        return done.stdout


@pytest.fixture(scope="module")
def study(tmp_path_factory):
    data = load_breast_cancer(as_frame=True)
    table = data.data.rename(columns=lambda name: name.replace(" ", "_")).assign(benign=data.target)
    table = table[[*COLUMNS, "benign"]].sample(frac=1, random_state=1)
    with Study(tmp_path_factory.mktemp("remote")) as study, namespace() as study.namespace, \
            contextlib.closing(ConnectProxy({f"{HOST}:{study.public}": study.public},
                                            host=GATEWAY)) as proxy:
        study.proxy, study.tunnels, study.table = f"http://{proxy.address}", proxy.tunnels, table
        study.start("operator", "serve", f"--address={HOST}:{study.public}", f"--port={study.page}",
                    f"--bind=0.0.0.0:{study.public}", f"--web-port={study.web}",
                    f"--set=kafka.bootstrap-servers=localhost:{study.local}")
        study.said("operator", "for a model")
        study.app = write_app(study.home("alice") / "tumor", APP,
                              "round.limit: 4\ntraining.extra: {width: 4}")
        for site, rows in zip(SITES, (table[:60], table[60:200], table[200:]), strict=True):
            study.invite(site)
            rows[::2].to_csv(study.home(site) / "train.csv")
            rows[1::2].to_csv(study.home(site) / "test.csv")
            (study.home(site) / "site.yaml").write_text(json.dumps({
                "data": {"train": "train.csv", "test": "test.csv"}, "statistics": {"train": COLUMNS},
                "analyses": {"train": {"glm": [*COLUMNS, "benign"]}},
                "privacy": {"min_cell": 1, "provenance": site != "west"}}))
            study.start(site, "site", "own.invite")
            study.command(site, "site", "approve", AppFolder(study.app).archive.sha256)
        study.invite("notary", "--role=opener")
        study.start("notary", "opener", "--invitation=own.invite")
        study.invite("alice", "--role=researcher")
        table.drop(columns="benign")[1::2].to_csv(study.home("alice") / "new.csv", sep=";", decimal=",")
        yield study


def confirm_keys(study):
    for site in SITES:
        study.said(site, "keys await confirmation")
        study.command(site, "site", "confirm", study.said("notary", r"fingerprint.*: (\w{32})")[1])


def column(text):
    return np.array([float(row["prediction"]) for row in csv.DictReader(io.StringIO(text))])


def test_statistics_two_experiments_an_evaluation_and_predictions(study):
    confirming = threading.Thread(target=confirm_keys, args=(study,), daemon=True)
    confirming.start()
    masked = "--set=protection.kind=masked"
    found = json.loads(study.researcher("run", "statistics", "train", "--numeric", *COLUMNS, masked,
                                        "--format=json"))
    confirming.join()
    assert [each["mean"]
            for each in found["columns"]] == pytest.approx(study.table[::2][list(COLUMNS)].mean())
    study.researcher("run", "submit", "tumor", "--statistics=1", "--wait")
    study.researcher("run", "submit", "tumor", "--statistics=1", "--set=training.extra.width=9", masked,
                     "--wait")
    assert [row["training.extra.width"]
            for row in json.loads(study.researcher("run", "compare", "--format=json"))] == ["4", "9"]
    (scores,) = json.loads(study.researcher("run", "evaluate", "3", "--format=json"))

    study.researcher("run", "export", "3", "--output=result")
    predicted = column(study.researcher("predict", "result", "new.csv"))
    assert roc_auc_score(study.table["benign"][1::2], predicted) == pytest.approx(scores["pooled AUC"],
                                                                                  abs=2e-3)
    assert scores["pooled AUC"] > 0.95 and study.tunnels
    study.command("north", "site", "export", "3", "--output=result")
    assert np.array_equal(predicted, column(study.command("north", "predict", "result", "../alice/new.csv")))

    exported = anabranch.load_export(study.home("alice") / "result").run
    assert (exported.submitter, exported.statistics) == ("alice", 1)
    assert [(own["rows"], bool(own["data"])) for own in exported.provenance.values()] == [
        (30, True), (70, True), (None, False)]
    assert all(own["packages"]["torch"] for own in exported.provenance.values())
    # Secure aggregation hides how many rows each site has added to the totals.
    assert [own["rows"] for own in study.runs.show(1).provenance.values()] == [None] * 3
    for home in "alice", "north":
        assert "masked: secure aggregation" in (study.home(home) / "result/report.html").read_text("utf-8")


def test_an_analysis_predicts_at_the_researcher_and_at_a_site(study):
    formula = "benign ~ mean_area + worst_texture"
    (study.home("alice") / "fit.yaml").write_text(
        "kind: glm\nfamily: binomial\ndataset: train\noutcome: benign\nterms: [mean_area, worst_texture]\n")
    study.researcher("run", "analyze", "fit.yaml")
    run = study.runs.list()[-1].id
    study.researcher("run", "export", run, "--output=fit")
    study.until(lambda: study.runs.show(run).sites["south"]["state"] == "finished")
    study.command("south", "site", "export", run, "--output=fit")
    predicted = column(study.researcher("predict", "fit", "new.csv"))
    assert np.array_equal(predicted, column(study.command("south", "predict", "fit", "../alice/new.csv")))

    import statsmodels.formula.api as models

    pooled = pd.concat(pd.read_csv(study.home(site) / "train.csv") for site in SITES)
    assert predicted == pytest.approx(models.logit(formula, pooled).fit().predict(study.table[1::2]),
                                      abs=1e-6)
