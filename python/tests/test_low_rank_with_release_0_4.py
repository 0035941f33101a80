# SPDX-License-Identifier: Apache-2.0
"""A masked `shared-low-rank` run has the layout of release 0.4 while a member needs it, and names it."""

import json
import warnings

import pytest
from consortium import write_app
from release_0_4 import MixedConsortium, built_release

import anabranch
from anabranch._apps.folder import AppFolder

pytestmark = pytest.mark.full
SITES, OPENER, CLASSES = ("north", "south", "west"), "notary", 77
APP = """
import numpy as np


def make_model(extra):
    return {"head": np.zeros((int(extra["classes"]), 384), np.float32)}


def load_data(paths, extra):
    return {"data": (np.load(paths["table"]),)}


def fit(model, ask, table):
    model["head"] += 0.01 * np.random.default_rng(len(table)).normal(size=model["head"].shape)
"""
SETTINGS = f"""round.limit: 2
encoding.preset: shared-low-rank
protection.kind: masked
training.extra: {{classes: {CLASSES}}}
"""


@pytest.fixture(scope="module")
def older(tmp_path_factory):
    return built_release(tmp_path_factory)


class Mixed(MixedConsortium):
    def __init__(self, folder, **programs):
        super().__init__(folder, **programs)
        self.app = write_app(folder / "app", APP, SETTINGS)

    def set_up(self):
        self.serve()
        self.invite(OPENER, "--role=opener")
        self.start(OPENER, "opener", "--invitation=own.invite")
        for site in SITES:
            self.invite(site)
            self.start_site(site)
            self.command(site, "site", "approve", AppFolder(self.app).archive.sha256)
        file = self.home("operator") / "runs/default/run-store/sites.json"
        self.until(lambda: file.exists() and [each["state"] for each in json.loads(file.read_text())["sites"]]
                   == ["online"] * len(SITES))

    def submit(self, classes=CLASSES):
        """Returns the run, and the warnings about its layout."""
        with warnings.catch_warnings(record=True) as warned:
            warnings.simplefilter("always", anabranch.AnabranchWarning)
            run = self.runs.submit(self.app, {"training.extra.classes": classes})
        return run, [str(each.message) for each in warned if "layout" in str(each.message)]

    def confirm_keys(self):
        for site in SITES:
            self.said(site, "keys await confirmation")
            self.command(site, "site", "confirm", self.said(OPENER, r"fingerprint.*: (\w{32})")[1])

    def rounds(self, run):
        """Each round's outcome with the layout that its uploads show, and the notes."""
        assert self.ended(run).state == "finished"
        reports = self.runs.show(run).reports()
        rounds = [(each["outcome"], {3 if own["payloadBytes"] > CLASSES * 384 / 4 else 1
                                     for own in each["contributions"]}) for each in reports]
        return rounds, [each["note"] for each in reports]


def test_an_older_site_and_an_older_unmasking_server_are_named(tmp_path, older):
    with Mixed(tmp_path, west=older, notary=older) as study:
        study.set_up()
        first, warned = study.submit()
        study.confirm_keys()
        rounds, notes = study.rounds(first)
        assert len(warned) == 1 and warned[0].endswith("upgrade west, notary")
        assert rounds == [("COMPLETED", {1})] * 2 and "upgrade west and unmasking servers [1]" in notes[1]

        run, warned = study.submit(classes=10)  # no layout projects this model
        assert not warned and "has no grid for small tensors: upgrade west" in study.rounds(run)[1][-1]
        with pytest.raises(anabranch.AnabranchError, match="0.5 or later at west, notary: upgrade"):
            study.runs.submit(study.app, {"encoding.preset": "shared-grid"})

        study.kill("west")
        run, _ = study.submit()
        del study.programs["west"]
        study.start_site("west")
        rounds, notes = study.rounds(run)
        assert [outcome for outcome, _ in rounds] == ["NOT_OPENED", "COMPLETED", "COMPLETED"]
        assert rounds[-1][1] == {1} and notes[-1].endswith("upgrade unmasking servers [1]")

        study.kill(OPENER)
        del study.programs[OPENER]
        study.start(OPENER, "opener", "--invitation=own.invite")
        rounds, notes = study.rounds(study.submit()[0])
        assert rounds == [("COMPLETED", {3})] * 2 and not any("layout" in note for note in notes)


def test_an_older_server_is_named(tmp_path, older):
    with Mixed(tmp_path, operator=older) as study:
        study.set_up()
        run, warned = study.submit()
        study.confirm_keys()

        assert len(warned) == 1 and warned[0].endswith("upgrade the server")
        assert study.rounds(run)[0] == [("COMPLETED", {1})] * 2
        assert any("uses the layout of release 0.4" in file.read_text("utf-8")
                   for pattern in ("*.txt", "*.log") for file in study.home("north").rglob(pattern))
