# SPDX-License-Identifier: Apache-2.0
"""Cuts the power of `serve` and of its sites at seeded points of one run.

    python tests/power_loss.py [POINTS [SEED [SIZE]]]

Each machine has an ext4 image of its own. A power loss kills its process and shuts the file system down
without flushing it, which drops all data and folder entries that were not synced. It needs root.
From a SIZE of five million values, the updates are dense and travel in batches.
"""
import contextlib
import fcntl
import hashlib
import json
import os
import pathlib
import random
import struct
import subprocess
import sys
import tempfile
import time

import numpy as np
from consortium import free_ports

import anabranch
from anabranch._protocol.transport.topics import Topics
from anabranch._training.client import batches

SHUTDOWN, WITHOUT_FLUSH = 0x8004587D, 2  # EXT4_IOC_SHUTDOWN, EXT4_GOING_FLAGS_NOLOGFLUSH
SIZE = 200_000  # large enough for state files beside a checkpoint's metadata
SITES = "north", "south"
PATIENCE = 300
COMMAND = [sys.executable, "-m", "anabranch"]


def initial(size):
    return {"w": np.zeros(size, np.float32), "head": np.zeros(2, np.float32)}


def digest(array):
    return hashlib.sha256(array.tobytes()).hexdigest()


def site(name, gate, size):
    """Moves toward a target of its own. The gate file holds the last round that may be trained."""
    target = np.random.default_rng(SITES.index(name)).standard_normal(int(size), np.float32)
    batches.SLOW = batches.SLOW_SECONDS = 0  # also on a busy machine, and right after a power loss

    def fit(model, ask):
        while ask.round > int(pathlib.Path(gate).read_text()):
            time.sleep(0.02)
        print(f"trains round {ask.round}.", flush=True)
        model["w"] += np.float32(0.1) * (target - model["w"])
        model["head"] += model["w"][:2]

    model = anabranch.join(f"{name}.invite", initial(int(size)), fit, samples=10, state="state").model
    print(f"ended with {digest(model['w'])} {digest(model['head'])}", flush=True)


class Machine:
    def __init__(self, root, name, command):
        self.image, self.disk, self.log = root / f"{name}.img", root / name, root / f"{name}.log"
        self.folder, self.command, self.process = self.disk / "FL study 100% ü", command, None
        self.environment = {**os.environ, "XDG_STATE_HOME": str(self.disk / "home")}
        self.disk.mkdir()
        subprocess.run(["mkfs.ext4", "-q", self.image, "2G"], check=True, capture_output=True)
        self._mount()
        self.folder.mkdir()

    def _mount(self):
        # Without ext4's own precautions for programs that do not sync.
        subprocess.run(["mount", "-o", "loop,commit=3600,noauto_da_alloc", self.image, self.disk], check=True)

    def sync(self):
        subprocess.run(["sync", "--file-system", self.disk], check=True)

    def run(self, *arguments):
        subprocess.run([*COMMAND, *arguments], cwd=self.folder, env=self.environment, check=True,
                       stdout=subprocess.DEVNULL)

    def start(self):
        with self.log.open("a") as log:
            print("-- start", file=log, flush=True)
            self.process = subprocess.Popen(self.command, cwd=self.folder, env=self.environment, stdout=log,
                                            stderr=subprocess.STDOUT)

    def has_said(self, text, since_start=False):
        said = self.log.read_text()
        return text in (said.rsplit("-- start", 1)[-1] if since_start else said)

    def kill(self):
        if self.process:
            self.process.kill()
            self.process.wait()

    def drop_unsynced_writes(self):
        descriptor = os.open(self.disk, os.O_RDONLY)
        fcntl.ioctl(descriptor, SHUTDOWN, struct.pack("I", WITHOUT_FLUSH))
        os.close(descriptor)
        deadline = time.monotonic() + PATIENCE
        while subprocess.run(["umount", self.disk], capture_output=True).returncode:
            assert time.monotonic() < deadline, f"a process still uses {self.disk}"
            time.sleep(0.1)  # a standing site's run ends a moment after the site
        # A sandbox that is starting has a copy of every mount, which keeps the dead file system in use.
        while subprocess.check_output(["losetup", "--associated", self.image]):
            assert time.monotonic() < deadline, f"another mount namespace still has {self.disk}"
            time.sleep(0.1)
        self._mount()

    def close(self):
        self.kill()
        subprocess.run(["umount", self.disk], check=True)


class Federation:
    def __init__(self, root, rounds, size, stack):
        root.mkdir()
        self.gate, self.rounds = root / "gate", rounds
        self.allow(0)
        address = f"127.0.0.1:{free_ports(1)[0]}"
        self.server = Machine(root, "server", [*COMMAND, "serve", "--port=0", f"--address={address}"])
        stack.callback(self.server.close)
        self.sites = []
        for name in SITES:
            command = [sys.executable, os.path.abspath(__file__), name, self.gate, str(size)]
            self.sites.append(Machine(root, name, command))
            stack.callback(self.sites[-1].close)
        self.machines = [self.server, *self.sites]
        (self.server.folder / "federation.yaml").write_text(
            f"federation: default\nkafka.bootstrap-servers: localhost:{free_ports(1)[0]}\n"
            f"cohort: {{size: 2, min-available: 2}}\nround: {{limit: {rounds}, deadline: 1h}}\n"
            "aggregation.optimizer: momentum(1, 0.5)\n"
            + ("encoding: {preset: top-k(0.2), error-feedback: true}\n" if size < 5_000_000 else ""))
        self.server.sync()
        self.server.start()
        self.wait("the broker", lambda: self.server.has_said("for a model"))
        for name, machine in zip(SITES, self.sites, strict=True):
            self.server.run("invite", name, f"--output={machine.folder / name}.invite")
            machine.sync()
        self.operator = self.server.folder / "runs/default/operator.invite"
        anabranch.publish(initial(size), self.operator, local=["head"])
        for machine in self.sites:
            machine.start()

    def allow(self, last_round):
        self.gate.with_suffix(".new").write_text(str(last_round))
        self.gate.with_suffix(".new").replace(self.gate)

    def wait(self, what, condition):
        deadline = time.monotonic() + PATIENCE
        while not condition():
            failed = any(each.process and each.process.poll() for each in self.machines)
            if failed or time.monotonic() > deadline:
                logs = (f"== {each.log.name}\n{each.log.read_text()[-6000:]}" for each in self.machines
                        if each.log.exists())
                raise AssertionError("\n".join([f"waited in vain for {what}", *logs]))
            time.sleep(0.01)

    def train(self, number):
        self.allow(number)
        self.wait(f"round {number}", lambda: any(s.has_said(f"trains round {number}.") for s in self.sites))

    def cut_power(self, machines):
        for machine in machines:
            machine.kill()
        for machine in machines:
            machine.drop_unsynced_writes()
            machine.start()

    def finish(self):
        self.allow(2**31)
        self.wait("the sites' end", lambda: all(each.process.poll() == 0 for each in self.sites))

    def outcome(self):
        """The exported model, what the sites ended with, and the reports."""
        self.wait("the job", lambda: self.server.has_said("web UI", since_start=True))
        self.server.run("model", "export", "--output=model.npz")
        topics = Topics(anabranch.Invitation.read(self.operator))
        reports = [json.loads(record.value) for record in topics.read("rounds")]
        ends = [each.log.read_text().rsplit("ended with ", 1)[1].split()[:2] for each in self.sites]
        return {"exported": digest(np.load(self.server.folder / "model.npz")["w"]),
                "sites": ends,
                "reports": [(each["round"], each["outcome"], each["modelVersion"]) for each in reports]}


def main(points=32, seed=1, size=SIZE):
    chance = random.Random(seed)
    with tempfile.TemporaryDirectory() as folder:
        with contextlib.ExitStack() as stack:
            calm = Federation(pathlib.Path(folder, "calm"), points, size, stack)
            calm.finish()
            expected = calm.outcome()
        assert expected["reports"] == [(each, "COMPLETED", each) for each in range(1, points + 1)]
        assert [each[0] for each in expected["sites"]] == [expected["exported"]] * len(SITES)
        with contextlib.ExitStack() as stack:
            run = Federation(pathlib.Path(folder, "interrupted"), points, size, stack)
            run.cut_power([run.server])  # right after the model was acknowledged
            for number in range(1, points + 1):
                run.train(number)
                time.sleep(2 ** chance.uniform(-7, 1))
                victims = chance.choice(
                    [[run.server], run.machines, *([each] for each in run.sites), run.sites])
                print(f"round {number}: {', '.join(each.disk.name for each in victims)}", flush=True)
                run.cut_power(victims)
                if chance.random() < 0.15:
                    time.sleep(chance.uniform(0, 15 if run.server in victims else 2))
                    print("and again while starting", flush=True)
                    run.cut_power(victims)
            run.finish()
            run.cut_power([run.server])
            found = run.outcome()
    assert found == expected, f"expected {expected}\nfound {found}"
    print(f"same model and all {points} reports: {found['exported']}")


if __name__ == "__main__":
    if sys.argv[1:] and sys.argv[1] in SITES:
        site(*sys.argv[1:])
    else:
        main(*map(int, sys.argv[1:]))
