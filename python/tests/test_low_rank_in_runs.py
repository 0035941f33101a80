# SPDX-License-Identifier: Apache-2.0
"""`shared-low-rank` in masked submitted runs. The tests share a server."""

import contextlib

import pytest
from consortium import write_app
from test_site_faults import Study

from anabranch._apps.folder import AppFolder

pytestmark = pytest.mark.full
SITES, OPENER = ("north", "south", "west"), "notary"
# A site waits in each round until the folder above its own has a file with the round's number.
APP = """
import pathlib
import time

import numpy as np


def make_model(extra):
    return {"matrix": np.zeros((200, 700), np.float32), "bias": np.zeros(200, np.float32),
            "head": np.zeros((25, 200), np.float32)}


def load_data(paths, extra):
    global HOME
    HOME = pathlib.Path(paths["table"]).parent
    return {"data": (np.load(paths["table"]),)}


def fit(model, ask, table):
    while ask.extra["gated"] == "yes" and not (HOME.parent / str(ask.round)).exists():
        time.sleep(0.1)
    for values in model.values():
        values -= 0.3 * (values - np.random.default_rng(len(table)).normal(size=values.shape))
"""
SETTINGS = """round.limit: 5
encoding.preset: shared-low-rank
protection.kind: masked
downlink.snapshot-every: 3
training.extra: {gated: 'no'}
"""


@pytest.fixture(scope="module")
def study(tmp_path_factory):
    with Study(tmp_path_factory.mktemp("low-rank")) as study, contextlib.closing(study.relay):
        study.serve()
        study.app = write_app(study.folder / "app", APP, SETTINGS)
        study.invite(OPENER, "--role=opener")
        study.start(OPENER, "opener", "--invitation=own.invite")
        for site in SITES:
            study.invite(site)
            study.start_site(site)
            study.command(site, "site", "approve", AppFolder(study.app).archive.sha256)
        run = study.runs.submit(study.app)
        for site in SITES:
            study.said(site, "keys await confirmation")
            study.command(site, "site", "confirm", study.said(OPENER, r"fingerprint.*: (\w{32})")[1])
        study.undisturbed = study.ended(run)
        yield study


def test_every_round_completes_with_about_a_bit_per_parameter(study):
    reports = study.undisturbed.reports()

    assert [each["outcome"] for each in reports] == ["COMPLETED"] * 5
    assert "is lossy" in reports[0]["note"] and [each["note"] for each in reports[1:]] == [""] * 4
    head = 3 * 25 * 200  # on the grid, in three bits per value
    assert 0.8 * 200 * 701 < 8 * reports[-1]["contributions"][0]["payloadBytes"] - head < 1.2 * 200 * 701


def test_killed_processes_and_lost_directions_change_no_bit(study):
    run = study.runs.submit(study.app, {"training.extra.gated": "yes"})

    def train(number):
        (study.folder / str(number)).touch()
        study.until(lambda: len(study.runs.show(run).reports()) == number)

    train(1)
    study.kill(OPENER)
    (study.folder / "2").touch()
    study.start(OPENER, "opener", "--invitation=own.invite")
    train(2)
    study.kill("operator")
    study.serve()
    train(3)
    # It then loads the snapshot of version 3, and has to find the directions without reading deltas.
    study.kill("west")
    cached = [*study.home("west").rglob("directions-*"), *study.home("west").rglob("block-*")]
    assert any(file.name.startswith("directions-") for file in cached)
    for file in cached:
        file.unlink(missing_ok=True)
    study.start_site("west")
    train(4)
    train(5)

    assert study.ended(run).digest == study.undisturbed.digest


def test_a_slow_link_that_is_cut_in_every_round_changes_no_bit(study):
    study.relay.bytes_per_second = 60_000
    try:
        run = study.runs.submit(study.app)
        for number in range(1, 5):
            study.until(lambda done=number: len(study.runs.show(run).reports()) >= done)
            study.relay.cut_all()
        assert study.ended(run).digest == study.undisturbed.digest
    finally:
        study.relay.bytes_per_second = None


def test_a_site_can_refuse_the_preset(study):
    config = study.home("south") / "site.yaml"
    config.write_text(config.read_text() + "privacy:\n  allow_shared_low_rank: false\n")
    study.said("south", "has changed: privacy")

    run = study.ended(study.runs.submit(study.app))

    assert run.phase == "refused" and "refused by south" in run.reason
    assert "privacy floor excludes" in run.reason
