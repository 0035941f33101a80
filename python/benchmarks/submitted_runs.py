# SPDX-License-Identifier: Apache-2.0
"""Measures how soon a submitted run trains, and whether many runs leave anything in the server.

    python python/benchmarks/submitted_runs.py start --flare VENV --flower VENV
    python python/benchmarks/submitted_runs.py resources
    python python/benchmarks/submitted_runs.py idle

Each VENV is a virtual environment with that peer. See docs/benchmarks/runs.md.
"""

from __future__ import annotations

import argparse
import contextlib
import functools
import json
import os
import pathlib
import random
import re
import signal
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator, Sequence

PYTHON = pathlib.Path(__file__).resolve().parents[1]
sys.path[:0] = [str(PYTHON / "src"), str(PYTHON / "tests")]
from consortium import Consortium, free_ports, write_app  # noqa: E402
from table_study import cpu_seconds  # noqa: E402

from anabranch._apps.folder import AppFolder  # noqa: E402

SITES = "site-1", "site-2", "site-3"
REPEATS = 5  # after one that warms up
RUNS = 5, 50
IDLE_CORES = 0.4
IDLE_SECONDS = 60
Submit = Callable[[], object]  # submits a run of one round, and returns when it has ended

NOTE = """
import time
import numpy as np

def note():
    with open({file!r}, "a") as file:
        file.write(f"{{time.time()}}\\n")
"""
ANABRANCH_APP = """
make_model = lambda extra: {"w": np.zeros(3, np.float32)}
load_data = lambda paths, extra: {"data": (np.ones((9, 3)),)}

def fit(model, ask, x):
    note()
    model["w"] += 1
"""
FLOWER_APP = """
from flwr.app import ArrayRecord, Message, MetricRecord, RecordDict
from flwr.clientapp import ClientApp
from flwr.serverapp import ServerApp
from flwr.serverapp.strategy import FedAvg

client = ClientApp()
server = ServerApp()

@client.train()
def train(message, context):
    note()
    content = {"arrays": message.content["arrays"], "metrics": MetricRecord({"num-examples": 9})}
    return Message(RecordDict(content), reply_to=message)

@server.main()
def main(grid, context):
    strategy = FedAvg(fraction_evaluate=0.0, min_train_nodes=3, min_available_nodes=3)
    strategy.start(grid, ArrayRecord([np.zeros(3, np.float32)]), num_rounds=1)
"""
FLOWER_PROJECT = """
[project]
name = "start"
version = "1.0.0"

[tool.flwr.app]
publisher = "anabranch"
components = {serverapp = "flower_app:server", clientapp = "flower_app:client"}
"""
FLARE_SITE = """
import nvflare.client as flare

flare.init()
while flare.is_running() and (model := flare.receive()):
    note()
    flare.send(flare.FLModel(params=model.params))
"""
FLARE_JOB = """
import os, sys
from nvflare.app_common.np.recipes.fedavg import NumpyFedAvgRecipe
from nvflare.recipe import ProdEnv

recipe = NumpyFedAvgRecipe(name="start", model=[0.0, 0.0, 0.0], min_clients=3, num_rounds=1,
                           train_script=os.path.abspath("train.py"))
recipe.execute(ProdEnv(startup_kit_location=sys.argv[1], username="admin@example.org")).get_result()
"""


@contextlib.contextmanager
def consortium(folder: pathlib.Path, app: pathlib.Path, sites: Sequence[str] = SITES) -> Iterator[Consortium]:
    with Consortium(folder) as study:
        study.serve()
        for site in sites:
            study.invite(site)
            study.start_site(site)
            study.command(site, "site", "approve", AppFolder(app).archive.sha256)
        yield study


@contextlib.contextmanager
def anabranch(folder: pathlib.Path, note: str, _: pathlib.Path) -> Iterator[Submit]:
    app = write_app(folder / "app", note + ANABRANCH_APP, "round.limit: 1")
    with consortium(folder, app) as study:
        yield lambda: study.command("operator", "run", "submit", app, "--wait")


class Peer(contextlib.ExitStack):
    """Runs the programs of a virtual environment."""

    def __init__(self, folder: pathlib.Path, venv: pathlib.Path, **variables: str) -> None:
        super().__init__()
        self._folder, self._log = folder, folder / "log.txt"
        self.started: list[subprocess.Popen[bytes]] = []
        self._environment = {
            **os.environ, "PATH": f"{venv.absolute()}/bin:{os.environ['PATH']}", "OMP_NUM_THREADS": "1",
            "FLWR_HOME": str(folder), "FLWR_TELEMETRY_ENABLED": "0", "FLWR_DISABLE_UPDATE_CHECK": "1",
            **variables}

    def start(self, *command: object) -> subprocess.Popen[bytes]:
        with self._log.open("a") as log:
            process = subprocess.Popen(list(map(str, command)), cwd=self._folder, env=self._environment,
                                       stdout=log, stderr=log, start_new_session=True)
        self.callback(self._kill, process.pid)
        self.started.append(process)
        return process

    @staticmethod
    def _kill(group: int) -> None:
        with contextlib.suppress(ProcessLookupError):
            os.killpg(group, signal.SIGKILL)

    def run(self, *command: object) -> None:
        with contextlib.suppress(subprocess.TimeoutExpired):
            if self.start(*command).wait(120) == 0:
                return
        sys.exit(self._log.read_text()[-5000:])

    def await_sites(self, pattern: str, count: int = len(SITES)) -> None:
        deadline = time.monotonic() + 120
        while len(re.findall(pattern, self._log.read_text())) < count:
            if time.monotonic() > deadline:
                sys.exit(self._log.read_text()[-5000:])
            time.sleep(0.2)


@contextlib.contextmanager
def flower(folder: pathlib.Path, note: str, venv: pathlib.Path) -> Iterator[Submit]:
    link, *nodes = free_ports(1 + len(SITES))
    (folder / "app").mkdir()
    (folder / "app/flower_app.py").write_text(note + FLOWER_APP)
    (folder / "app/pyproject.toml").write_text(FLOWER_PROJECT)
    (folder / "config.toml").write_text(
        f'[superlink]\ndefault = "own"\n[superlink.own]\naddress = "127.0.0.1:{link}"\ninsecure = true\n')
    with Peer(folder, venv) as peer:
        local = "--insecure", "--host", "127.0.0.1", "--port"
        peer.start("flower-superlink", "--disable-runtime-dependency-installation", *local, link)
        for port in nodes:
            peer.start("flower-supernode", "--superlink", f"127.0.0.1:{link}", *local, port)
        peer.await_sites("SuperNode ID")
        yield lambda: peer.run("flwr", "run", "app", "--stream")


def start_flare(peer: Peer, folder: pathlib.Path, port: int, sites_port: int,
                sites: Sequence[str] = SITES) -> pathlib.Path:
    """Provisions and starts a server and its sites, and returns the administrator's startup kit."""
    parties = [{"name": "localhost", "type": "server", "fed_learn_port": port},
               {"name": "admin@example.org", "type": "admin", "role": "project_admin"},
               *({"name": site, "type": "client", "connect_to": {"host": "localhost", "port": sites_port}}
                 for site in sites)]
    builders = ("workspace.WorkspaceBuilder", "static_file.StaticFileBuilder", "cert.CertBuilder",
                "signature.SignatureBuilder")
    (folder / "project.yml").write_text(json.dumps({
        "api_version": 3, "name": "start", "description": "",
        "participants": [{**party, "org": "one"} for party in parties],
        "builders": [{"path": f"nvflare.lighter.impl.{name}"} for name in builders]}))
    peer.run("nvflare", "provision", "-p", "project.yml", "-w", "kits")
    kits = folder / "kits/start/prod_00"
    resources = kits / "localhost/local/resources.json.default"
    resources.write_text(resources.read_text().replace("/tmp/nvflare", str(folder)))
    for name in "localhost", *sites:
        peer.start(kits / name / "startup/sub_start.sh")
    peer.await_sites("Successfully registered client", len(sites))
    return kits / "admin@example.org"


@contextlib.contextmanager
def flare(folder: pathlib.Path, note: str, venv: pathlib.Path) -> Iterator[Submit]:
    (folder / "train.py").write_text(note + FLARE_SITE)
    (folder / "job.py").write_text(FLARE_JOB)
    port, = free_ports(1)
    with Peer(folder, venv) as peer:
        admin = start_flare(peer, folder, port, port)
        yield lambda: peer.run("python", "job.py", admin)


def await_idle_machine(seconds: float = 3) -> bool:
    """Returns whether the machine has been idle for this long within 20 tries."""

    def busy_seconds() -> float:
        user, nice, system = pathlib.Path("/proc/stat").read_text().split()[1:4]
        return (int(user) + int(nice) + int(system)) / os.sysconf("SC_CLK_TCK")

    for _ in range(20):
        before = busy_seconds()
        time.sleep(seconds)
        if busy_seconds() - before < seconds * IDLE_CORES:
            return True
    print("the machine is not idle", flush=True)
    return False


def start(folder: pathlib.Path, peers: argparse.Namespace) -> None:
    """Prints the seconds from starting the submit command to the first call of `fit` at any site."""
    pauses = random.Random(1)
    for system, venv in (flower, peers.flower), (flare, peers.flare), (anabranch, pathlib.Path()):
        if not venv:
            continue
        own, seconds = folder / system.__name__, []
        own.mkdir()
        with system(own, NOTE.format(file=str(own / "fits")), venv) as submit:
            for _ in range(1 + REPEATS):
                await_idle_machine()
                time.sleep(pauses.uniform(1, 4))  # so that no polling interval is always hit or missed
                (own / "fits").write_text("")
                began = time.time()
                submit()
                seconds.append(min(map(float, (own / "fits").read_text().split())) - began)
        first, *later = seconds
        print(f"{system.__name__:10} first run {first:.1f} s, later {statistics.median(later):.1f} s "
              f"({min(later):.1f} to {max(later):.1f})", flush=True)


def resources(folder: pathlib.Path) -> None:
    app, found = write_app(folder / "app", NOTE.format(file=os.devnull) + ANABRANCH_APP, "round.limit: 2"), []
    with consortium(folder, app) as study:
        pid = study.processes["operator"].pid
        for count in RUNS:
            runs = [study.runs.submit(app) for _ in range(count - len(study.runs.list()))]
            if any(study.ended(run).state != "finished" for run in runs):
                sys.exit(study.output("operator"))
            time.sleep(90)  # Kafka closes the files of a deleted topic after a minute
            for step in "GC.run", "GC.run_finalization":  # ended Flink tasks wait for their finalizers
                subprocess.check_output(["jcmd", str(pid), step])
            live = subprocess.check_output(["jcmd", str(pid), "GC.class_histogram"], text=True)
            found.append({"live heap in KiB": int(live.split()[-1]) >> 10,
                          "threads": len(os.listdir(f"/proc/{pid}/task")),
                          "descriptors": len(os.listdir(f"/proc/{pid}/fd"))})
            print(f"after {count} runs: {found[-1]}", flush=True)
    print(", ".join(f"{name} {found[1][name] / early:.2f} times" for name, early in found[0].items()))


def idle(folder: pathlib.Path) -> None:
    """Prints the server's CPU use with ten sites, once a run has ended and its topics are gone."""
    app = write_app(folder / "app", NOTE.format(file=os.devnull) + ANABRANCH_APP, "round.limit: 2")
    with consortium(folder, app, [f"site-{number}" for number in range(1, 11)]) as study:
        study.ended(study.runs.submit(app))
        time.sleep(30)
        before = cpu_seconds(study.processes["operator"])
        time.sleep(IDLE_SECONDS)
        print(f"{(cpu_seconds(study.processes['operator']) - before) / IDLE_SECONDS:.3f} cores")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("measure", choices=["start", "resources", "idle"])
    parser.add_argument("--flare", metavar="VENV", type=pathlib.Path)
    parser.add_argument("--flower", metavar="VENV", type=pathlib.Path)
    given = parser.parse_args()
    with tempfile.TemporaryDirectory(ignore_cleanup_errors=True) as folder:
        # An installed package has its bytecode, as the peers do.
        os.environ.pop("PYTHONDONTWRITEBYTECODE", None)
        measures = {"start": functools.partial(start, peers=given), "resources": resources, "idle": idle}
        measures[given.measure](pathlib.Path(folder))


if __name__ == "__main__":
    main()
