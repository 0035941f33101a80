# SPDX-License-Identifier: Apache-2.0
"""Large updates in submitted runs of a real `serve`, with TLS and signatures."""

import contextlib
import os
import pathlib
import struct
from unittest import mock

import numpy as np
import pytest
from consortium import Consortium, write_app
from safetensors.numpy import load_file
from tcp_relay import Relay

pytestmark = pytest.mark.full

# The changes are small multiples of a power of two, so that their mean is exact.
APP = """
import pathlib
import time

import numpy as np


def make_model(extra):
    return {"w": np.zeros(int(extra["size"]), np.float32)}


def load_data(paths, extra):
    global HOME
    HOME = pathlib.Path(paths["table"]).parent
    return {"data": (np.zeros((10, 1)),)}


def fit(model, ask, x):
    while ask.round > int((HOME / "allowed").read_text() or 0):
        time.sleep(0.1)
    steps = np.random.default_rng(ask.round).integers(-8, 8, len(model["w"]), np.int8)
    model["w"] += steps * np.float32(3 / 64 if HOME.name == "north" else 1 / 64)
"""
# A site's worker uses batches also on a busy machine, and again right after a fault.
EAGER = """
import sys

if "anabranch._site.worker" in sys.orig_argv:
    from anabranch._training.client import batches

    batches.SLOW, batches.QUICK, batches.SLOW_SECONDS = 0, 3600, 0
"""
BATCH_HEADER = struct.Struct(">qi45xi")  # first offset, length, number of records


class Study(Consortium):
    """The sites reach the server through a relay."""

    def __init__(self, folder):
        super().__init__(folder)
        self.relay = Relay(self.public)
        (self.home("startup") / "sitecustomize.py").write_text(EAGER)

    def _options(self, name):
        options = super()._options(name)
        options["env"]["PYTHONPATH"] += f"{os.pathsep}{self.home('startup')}"
        return options

    def serve(self, cores=2):
        with mock.patch.dict(os.environ, ANABRANCH_JAVA_OPTS=f"-XX:ActiveProcessorCount={cores}"):
            super().serve(advertised=self.relay.port)

    def aggregators(self):
        names = []
        for file in pathlib.Path(f"/proc/{self.processes['operator'].pid}/task").glob("*/comm"):
            with contextlib.suppress(OSError):  # the thread has ended
                names.append(file.read_text())
        return names.count("aggregate block\n")

    def invite(self, name, *more):
        # The running server writes only into its own folder, and saves starting a JVM.
        self.command("operator", "invite", name, *more)
        (self.home("operator") / f"{name}.invite").rename(self.home(name) / "own.invite")

    def submit(self, sites, size, rounds):
        # Compressed, these updates would be too small for a fault or a limit to meet them.
        settings = f"training.extra.size: {size}\nround.limit: {rounds}\nencoding.lossless: never\n"
        app = write_app(self.folder / "app", APP, settings)
        run = self.runs.submit(app, sites=sites)
        for site in sites:
            self.command(site, "site", "approve", run.code)
        return run

    def allow(self, sites, last_round):
        for site in sites:
            (self.home(site) / "allowed").write_text(str(last_round))

    def batches(self, run):
        """The first offset and the number of records of each batch that the broker holds of the updates."""
        found = []
        for file in (self.home("operator") / "runs/default/broker").glob(f"*-run-{run.id}.updates-*/*.log"):
            with contextlib.suppress(FileNotFoundError), file.open("rb") as log:
                while len(header := log.read(BATCH_HEADER.size)) == BATCH_HEADER.size:
                    offset, length, records = BATCH_HEADER.unpack(header)
                    found.append((offset, records))
                    log.seek(12 + length - BATCH_HEADER.size, 1)
        return found

    def weights(self, run):
        assert self.ended(run).state == "finished"
        self.runs.export(run, file := self.folder / f"{run.id}.safetensors")
        return load_file(file)["w"]


@pytest.fixture(scope="module")
def study(tmp_path_factory):
    with Study(tmp_path_factory.mktemp("batches")) as study, contextlib.closing(study.relay):
        study.serve()
        for site, limit in {"north": "10gbit", "south": "10gbit", "limited": "4mbit"}.items():
            study.invite(site, f"--max-upload={limit}")
            study.start_site(site)
        yield study


def expected(size, rounds):
    steps = (np.random.default_rng(each).integers(-8, 8, size, np.int8) for each in range(1, rounds + 1))
    return sum(each * np.float32(2 / 64) for each in steps)


def test_a_cut_or_a_kill_amid_the_batches_changes_no_bit(study):
    def kill_site():
        study.kill("north")
        study.start_site("north")

    def kill_server():
        assert study.aggregators() == 2
        study.kill("operator")
        study.serve(cores=3)
        study.until(lambda: study.aggregators() == 3)

    sites, size, faults = ["north", "south"], 6_000_000, [kill_server, study.relay.cut_all, kill_site]
    study.allow(sites, 0)
    run = study.submit(sites, size, len(faults))
    for number, fault in enumerate(faults, 1):
        study.until(lambda number=number: (study.runs.show(run).open_round or {}).get("number") == number)
        before = max(study.batches(run), default=(-1, 0))
        study.allow(sites, number)
        study.until(lambda before=before: any(each > before and each[1] > 1 for each in study.batches(run)))
        fault()

    np.testing.assert_array_equal(study.weights(run), expected(size, len(faults)))


def test_the_site_and_the_operator_learn_of_an_upload_limit(study):
    sites, size = ["north", "limited"], 2_400_000
    study.allow(sites, 2)
    run = study.submit(sites, size, 2)

    np.testing.assert_array_equal(study.weights(run), expected(size, 2))
    shown = study.command("operator", "run", "show", run.id)
    assert "the upload limit delayed the previous update of limited by" in shown
    log, = (study.home("limited") / "site-state/runs").glob(f"{run.id}-*/log.txt")
    assert log.read_text().count("higher --max-upload") == 1
