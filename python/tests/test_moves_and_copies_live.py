# SPDX-License-Identifier: Apache-2.0
"""A site that moves to a new machine, a site that runs twice, and a server that is restored from a backup."""

import shutil

import numpy as np
import pytest
from consortium import Consortium, consenting, with_markers, write_app
from safetensors.numpy import load_file

from anabranch._apps.folder import AppFolder
from anabranch._site import review
from anabranch._site.site_folder import SiteFolder

SITES = "east", "north", "south"
MASKED = {"protection.kind": "masked"}
# Each site moves the model toward its own mean. It waits in the rounds for which its home has a file.
APP = """
import pathlib
import time

import numpy as np


def make_model(extra):
    return {"w": np.zeros(2, np.float32)}


def load_data(paths, extra):
    global HOME
    HOME = pathlib.Path(paths["table"]).parent
    return {"data": (np.loadtxt(paths["table"], delimiter=",", skiprows=1),)}


def fit(model, ask, rows):
    while (HOME / f"hold-{ask.round}").exists():
        (HOME / f"holding-{ask.extra['name']}-{ask.round}").touch()
        time.sleep(0.05)
    model["w"] += np.float32(0.1) * (rows.mean(axis=0) - model["w"])
"""


def rows_of(site):
    random = np.random.default_rng(list(site.encode()))
    return random.normal([0.9, -0.6], [0.4, 0.2], (50 * (2 + SITES.index(site)), 2))


class Study(Consortium):
    def set_up(self):
        self.serve()
        self.app = write_app(self.folder / "app", APP, "training.extra: {name: none}\n")
        self.store = self.home("operator") / "runs/default"
        for site in SITES:
            self.invite(site)
            self.write_table(site, rows_of(site))
            self.configure(site, max_runs=2)
            self.start_again(site)
        first = self.summarize("age")
        self.first_keys = self.confirm(SITES)
        assert self.ended(first).state == "finished"

    def configure(self, site, max_runs):
        (self.home(site) / "site.yaml").write_text(with_markers(consenting(
            f"data: {{table: table.csv}}\nstatistics: {{table: [age, bmi]}}\nmax_runs: {max_runs}\n"
        ), self.folder), "utf-8")

    def summarize(self, column):
        return self.runs.submit_statistics("table", [column], settings=MASKED)

    def write_table(self, home, rows):
        np.savetxt(self.home(home) / "table.csv", rows, delimiter=",", header="age,bmi", comments="")

    def start_again(self, site):
        self.start(site, "site", "own.invite")
        self.said(site, "waits for runs")
        self.state(site).decide(AppFolder(self.app).archive.sha256, True)

    def state(self, site):
        return SiteFolder(self.home(site) / "site-state")

    def train(self, name, settings):
        return self.runs.submit(self.app, {"round.limit": 5, "training.extra.name": name, **settings})

    def hold(self, number):
        for site in SITES:
            for file in self.home(site).glob("hold*"):
                file.unlink()
            (self.home(site) / f"hold-{number}").touch()

    def holds(self, number, *names):
        self.until(lambda: all((self.home(site) / f"holding-{name}-{number}").exists()
                               for site in SITES for name in names))

    def fingerprint(self, site):
        return self.until(lambda: review.unconfirmed_groups(self.state(site)))[0].fingerprint

    def confirm(self, sites):
        (fingerprint,) = {self.fingerprint(site) for site in sites}
        for site in sites:
            review.confirm(self.state(site), fingerprint)
        return fingerprint

    def connection_of(self, site):
        return next(row["state"] for row in self.runs.sites() if row["site"] == site)

    def report_of(self, run):
        self.runs.export(run, folder := self.folder / f"export-{run.id}-{len(list(self.folder.iterdir()))}")
        return (folder / "report.html").read_text("utf-8")


@pytest.fixture(scope="module")
def study(tmp_path_factory):
    with Study(tmp_path_factory.mktemp("study")) as study:
        study.set_up()
        yield study


def weights_of(run):
    return load_file(run.folder / "final.safetensors")["w"]


def with_momentum(rounds, momentum):
    target, weights, velocity = np.vstack([rows_of(site) for site in SITES]).mean(axis=0), 0, 0
    for _ in range(rounds):
        velocity = momentum * velocity + 0.1 * (target - weights)
        weights = weights + velocity
    return weights


def gaussian_epsilon(rounds, multiplier, delta=1e-5):
    """Balle and Wang, arXiv 1805.06530, theorem 8."""
    optimize, stats = (pytest.importorskip(f"scipy.{name}") for name in ("optimize", "stats"))
    mu, cdf = np.sqrt(rounds) / multiplier, stats.norm.cdf
    return optimize.brentq(lambda e: cdf(mu / 2 - e / mu) - np.exp(e) * cdf(-mu / 2 - e / mu) - delta, 0, 50)


@pytest.mark.full
def test_a_masked_run_continues_with_its_momentum_after_a_site_has_lost_its_folder(study):
    study.hold(3)
    study.configure("south", max_runs=1)
    run = study.train("moved", {**MASKED, "aggregation.optimizer": "momentum(1, 0.7)"})
    study.holds(3, "moved")
    queued = study.summarize("bmi")
    study.until(lambda: study.runs.show(queued).reason_code == "awaiting-slot")
    study.kill("north")
    shutil.rmtree(study.home("north") / "site-state")
    study.start_again("north")

    assert (after := study.confirm(SITES[:2])) != study.first_keys
    study.hold(0)
    only_south = "waiting for south (waiting, the keys await confirmation)"
    study.until(lambda: study.runs.show(run).reason == only_south)
    assert [each["outcome"] for each in study.runs.show(run).reports()].count("COMPLETED") == 2
    assert study.confirm(SITES[2:]) == after
    study.configure("south", max_runs=2)

    assert study.ended(run).state == study.ended(queued).state == "finished"
    np.testing.assert_allclose(weights_of(run), with_momentum(5, 0.7), 1e-5)


@pytest.mark.full
def test_runs_wait_while_a_site_runs_twice_and_then_use_the_rows_of_the_copy_that_is_left(study):
    pytest.importorskip("pandas")
    study.kill("east")
    study.start("east", "site", "own.invite")
    assert study.ended(study.summarize("bmi")).state == "finished"
    assert "twice" not in study.output("east") + study.output("operator")

    shutil.copytree(study.home("east"), study.home("copy"), symlinks=True, dirs_exist_ok=True)
    study.write_table("copy", rows_of("east")[:30])
    study.start("copy", "site", "own.invite")
    for name in "east", "copy":
        study.said(name, "this site runs twice")
    study.until(lambda: study.connection_of("east") == "runs twice")
    runs = study.summarize("age"), study.train("twice", {})
    study.until(lambda: {study.runs.show(run).reason_code for run in runs} == {"site-runs-twice"})
    assert not any(study.runs.show(run).started_at for run in runs)

    study.kill("copy")
    assert [study.ended(run).state for run in runs] == ["finished"] * 2
    assert study.runs.statistics(runs[0]).loc["age", "count"] == sum(len(rows_of(site)) for site in SITES)
    np.testing.assert_allclose(weights_of(runs[1]), with_momentum(5, 0), 1e-5)
    assert study.connection_of("east") == "online"
    assert "east ran twice" in study.report_of(runs[0])


@pytest.mark.full
def test_a_restored_server_says_so_and_charges_the_lost_rounds(study):
    study.hold(2)
    plain = study.train("plain", {})
    noisy = study.train("noisy", {"noise.by": "job", "noise.multiplier": 3})
    study.holds(2, "plain", "noisy")
    study.kill("operator")
    shutil.copytree(study.store, study.folder / "backup")
    study.serve()
    study.hold(5)
    study.holds(5, "plain", "noisy")
    study.kill("operator")
    shutil.rmtree(study.store)
    (study.folder / "backup").rename(study.store)
    study.serve()
    study.hold(0)

    finished, suspended = study.ended(plain), study.ended(noisy)
    assert finished.state == "finished"
    assert [each["round"] for each in finished.reports() if "restored from a backup" in each["note"]] == [2]
    assert [each["round"] for each in finished.provenance["south"]["restores"]] == [2]
    assert "restored from a backup in round 2" in study.report_of(plain)
    assert (suspended.phase, suspended.reason_code, suspended.version) == ("suspended", "server-restored", 1)
    assert "not known: the server has lost rounds" in study.report_of(noisy)

    study.runs.resume(noisy)
    reports = study.ended(noisy).reports()
    # Rounds 2 to 5 of the lost server come on top of those that this one knows.
    assert reports[-1]["epsilon"] == pytest.approx(gaussian_epsilon(len(reports) + 4, 3), abs=1e-3)
    assert reports[-1]["modelVersion"] == 5
