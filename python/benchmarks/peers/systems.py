# SPDX-License-Identifier: Apache-2.0
"""Anabranch, NVIDIA FLARE and Flower, with TLS. The first two keep their server and sites between runs."""

from __future__ import annotations

import abc
import contextlib
import json
import os
import pathlib
import shutil
import signal
import site
import socket
import subprocess
import sys
import sysconfig
import time
import zlib
from collections.abc import Iterator, Sequence
from importlib import metadata

from cases import SETTINGS
from consortium import Consortium, consenting, free_ports
from links import SiteLinks
from packaging.version import Version
from process_tree import family
from submitted_runs import Peer, start_flare
from table_study import confirm_keys
from workload import Task

from anabranch._apps.folder import AppFolder

HERE = pathlib.Path(__file__).resolve().parent
USUAL_ROUNDS = 10
DESCRIBING_KEYS = "encoding.preset", "downlink.preset", "protection.kind", "protection.words"
SHARED_PACKAGES = "numpy", "safetensors", "torch"
FLARE_PYTHON = "python3.14"  # it refuses to start on 3.15
REQUIREMENTS = {"flare": ("nvflare==2.9.0", "bitsandbytes==0.51.0"), "flower": ("flwr==1.47.0",)}


def environment(peer: str) -> pathlib.Path:
    """Installs a peer, unless it is there. All systems train with the same releases of NumPy and PyTorch."""
    shared = [f"{name}=={Version(metadata.version(name)).public}" for name in SHARED_PACKAGES]
    python, requirements = FLARE_PYTHON if peer == "flare" else sys.executable, [*REQUIREMENTS[peer], *shared]
    cache = pathlib.Path(os.environ.get("XDG_CACHE_HOME") or pathlib.Path.home() / ".cache")
    venv = cache / "anabranch/peers" / f"{peer}-{zlib.crc32(repr((python, requirements)).encode()):08x}"
    if (venv / "installed").exists():
        return venv
    if not shutil.which(python):
        sys.exit(f"FLARE needs {python} on the PATH: install it, or pass --systems anabranch,flower")
    print(f"installing {', '.join(requirements)} into {venv}", flush=True)
    subprocess.run([python, "-m", "venv", "--clear", venv], check=True)
    if python == sys.executable:  # which saves gigabytes of PyTorch
        packages = pathlib.Path(sysconfig.get_path("purelib", "venv", {"base": str(venv)}))
        (packages / "inherited.pth").write_text("\n".join(site.getsitepackages()))
    subprocess.run([venv / "bin/python", "-m", "pip", "install", "--quiet", "--disable-pip-version-check",
                    "--no-compile", "--no-warn-conflicts", *requirements], check=True)
    (venv / "installed").touch()
    return venv


class System(contextlib.ExitStack, abc.ABC):
    """shared: the folder of workload.py
    links: the relay through which the sites connect, unless they are on loopback
    processes: the server, and then the sites
    """

    # A system that does not measure its links gets the first version at full speed, which is not timed.
    measures_links = False

    def __init__(self, folder: pathlib.Path, sites: Sequence[str], relayed: bool) -> None:
        super().__init__()
        folder.mkdir()
        self.folder, self.shared, self.sites = folder, folder / "shared", sites
        self.port, = free_ports(1)
        self.links = self.enter_context(SiteLinks(self.port)) if relayed else None
        self.sites_port = self.links.port if self.links else self.port
        self.processes: list[subprocess.Popen[bytes]] = []

    def _add_site(self, process: subprocess.Popen[bytes]) -> None:
        self.processes.append(process)
        if self.links:
            self.links.sites.append(process.pid)

    def _kill(self) -> None:
        for pid in [int(each.name) for process in self.processes for each in family(process.pid)]:
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, signal.SIGKILL)
        while self.processes:
            self.processes.pop().wait()

    def start(self) -> None:
        """Starts what outlasts a run."""
        self.callback(self._kill)

    def check(self) -> None:
        """Raises if the run cannot finish."""
        if any(process.poll() is not None for process in self.processes):
            raise RuntimeError(f"a process has ended: see the logs in {self.folder}")

    @abc.abstractmethod
    def running(self, row: str, settings: Sequence[str]) -> contextlib.AbstractContextManager[dict[str, str]]:
        """Starts a run of the task in the shared folder, yields what describes it, and stops it."""


class Anabranch(System):
    measures_links = True

    def start(self) -> None:
        self._study = study = self.enter_context(Consortium(self.folder, by_default=True))
        super().start()
        study.public, self._app, self._run = self.port, self.folder / "app", None
        study.command("operator", "new", self.folder / "template")
        shutil.copytree(HERE / "app", self._app, ignore=shutil.ignore_patterns("__pycache__"))
        shutil.copy(self.folder / "template/settings.yaml", self._app)
        (self._app / "folder.txt").write_text(str(self.shared), "utf-8")
        study.serve(advertised=self.sites_port)
        self.processes.append(study.processes["operator"])
        for name in self.sites:
            self._start_site(name)
        self._has_confirmed = False

    def _start_site(self, name: str) -> None:
        study = self._study
        study.command("operator", "invite", name)  # with --output, it would start a JVM
        (study.home("operator") / f"{name}.invite").rename(study.home(name) / "own.invite")
        config = f"data:\n  images: {json.dumps(str(self.shared / f'{name}.npz'), ensure_ascii=False)}\n"
        (study.home(name) / "site.yaml").write_text(consenting(config), "utf-8")
        study.start(name, "site", "own.invite")
        self._add_site(study.processes[name])
        study.command(name, "site", "approve", AppFolder(self._app).archive.sha256)

    def check(self) -> None:
        super().check()
        if self._run and (run := self._study.runs.show(self._run)).state == "failed":
            raise RuntimeError(f"the run has failed: {run.reason}")

    @contextlib.contextmanager
    def running(self, row: str, settings: Sequence[str]) -> Iterator[dict[str, str]]:
        study, task = self._study, Task.read(self.shared)
        # The run is stopped early. `auto` would compress less in one that is meant to be this short.
        given = {"round.limit": max(task.rounds + 1, USUAL_ROUNDS), "seed": task.seed, **SETTINGS[row]}
        study.command("operator", "run", "submit", self._app,
                      *(f"--set={key}={value}" for key, value in given.items()),
                      *(f"--set={each}" for each in settings))
        self._run = max(study.runs.list(), key=lambda run: run.id)
        effective = self._run.effective_settings
        protection = effective["protection.kind"]
        if protection != given.get("protection.kind", "masked"):
            raise RuntimeError(f"the row {row} must not have protection.kind={protection}")
        if protection == "masked" and not self._has_confirmed:
            confirm_keys(study, self.sites)
            self._has_confirmed = True
        try:
            yield {key: value for key, value in effective.items() if key in DESCRIBING_KEYS}
        finally:
            study.ended(study.runs.stop(self._run))


class _PeerSystem(System):
    def _peer(self, name: str) -> Peer:
        peer = Peer(self.folder, environment(name), PYTHONPATH=f"{HERE}:{HERE / 'app'}")
        return self.enter_context(peer)


class Flare(_PeerSystem):
    def check(self) -> None:
        super().check()
        if "FATAL_SYSTEM_ERROR" in (self.folder / "log.txt").read_text()[self._logged:]:
            raise RuntimeError(f"the job has failed: see the logs in {self.folder}")

    def start(self) -> None:
        self._programs = peer = self._peer("flare")
        super().start()
        self._admin = start_flare(peer, self.folder, self.port, self.sites_port, self.sites)
        server, *sites = peer.started[-1 - len(self.sites):]
        self.processes.append(server)
        for process in sites:
            self._add_site(process)

    @contextlib.contextmanager
    def running(self, row: str, settings: Sequence[str]) -> Iterator[dict[str, str]]:
        self._logged = len((self.folder / "log.txt").read_text())
        # Inline arrays save a round trip per 2 MiB, but take more time on loopback.
        job, inline = ("python", HERE / "flare_job.py", self._admin), self.links is not None
        self._programs.run(*job, "submit", self.shared, row.partition("-")[2], inline, *self.sites)
        try:
            yield {"release": REQUIREMENTS["flare"][0]}
        finally:
            self._programs.run(*job, "abort")


class Flower(_PeerSystem):
    def start(self) -> None:
        self._programs = self._peer("flower")
        super().start()
        self._programs.run("openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-keyout", "key.pem",
                           "-subj", "/CN=localhost", "-addext", "subjectAltName=IP:127.0.0.1",
                           "-out", "cert.pem")

    @contextlib.contextmanager
    def running(self, row: str, settings: Sequence[str]) -> Iterator[dict[str, str]]:
        party = "python", HERE / "flower_party.py", self.shared, row.partition("-")[2] or "float32"
        try:
            self.processes.append(self._programs.start(*party, self.port, "server", len(self.sites)))
            self._await_server()
            for name in self.sites:
                self._add_site(self._programs.start(*party, self.sites_port, "site", name))
            yield {"release": REQUIREMENTS["flower"][0]}
        finally:
            self._kill()
            if self.links:
                self.links.sites.clear()

    def _await_server(self) -> None:
        address = "127.0.0.1", self.port
        while True:
            with contextlib.suppress(ConnectionRefusedError), socket.create_connection(address):
                return
            self.check()
            time.sleep(0.1)


SYSTEMS: dict[str, type[System]] = {"anabranch": Anabranch, "flare": Flare, "flower": Flower}
