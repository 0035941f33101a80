# SPDX-License-Identifier: Apache-2.0
"""A consortium on small disks, whose processes are restarted as a service manager would do it."""

from __future__ import annotations

import collections
import contextlib
import pathlib
import shutil
import subprocess
import time
from collections.abc import Callable
from typing import Any

import test_run_manager as cluster
from consortium import Consortium

import anabranch
from anabranch._apps.folder import AppFolder

SITES = cluster.SITES
OPENER = "notary"
PATIENCE = 900
RESTART_SECONDS = 3
# Flink's defaults take up to a minute to notice a killed process.
HEARTBEATS = {"heartbeat.interval": "2s", "heartbeat.timeout": "20s"}


class Study(Consortium):
    """is_separate: whether Flink and Kafka are processes of their own, or part of `serve`
    watched: the runs that the operator resumes when they are suspended
    """

    def __init__(self, folder: pathlib.Path, is_separate: bool) -> None:
        super().__init__(folder)
        self.is_separate = is_separate
        self.watched: list[anabranch.Run] = []
        self.disks: dict[str, pathlib.Path] = {}
        self.down: set[str] = set()
        self.resumes: collections.Counter[str] = collections.Counter()
        self._commands: dict[str, tuple[tuple[Any, ...], dict[str, Any]]] = {}
        self._started_at: dict[str, float] = {}
        self._mounts = contextlib.ExitStack()

    def __exit__(self, *problem: object) -> None:
        super().__exit__(*problem)
        self._mounts.close()

    def set_up(self) -> None:
        self.app = self.home("app")
        shutil.copy(pathlib.Path(__file__).with_name("app.py"), self.app)
        (self.app / "settings.yaml").write_text("training.extra: {name: none}\n")
        for site in SITES:
            self._mount(site, self.home(f"{site}/site-state"), "32m")
        self._mount("operator", self.home("operator/runs"), "1g")
        if self.is_separate:
            self._start_cluster()
        else:
            self.serve()
        for name in *SITES, OPENER:
            login = [cluster.AS_ADMIN, f"--property=sasl.jaas.config={cluster.jaas(name)}"]
            self.invite(name, *(["--role=opener"] * (name == OPENER)), *(login * self.is_separate))
        self.start(OPENER, "opener", "--invitation=own.invite")
        for site in SITES:
            self.start_site(site, "max_runs: 2\n")
            self.command(site, "site", "approve", AppFolder(self.app).archive.sha256)

    def _start_cluster(self) -> None:
        self._mount("kafka", self.home("kafka/runs"), "1g")
        self._mount("checkpoints", self.home("checkpoints"), "256m")
        cluster.start_kafka(self)
        cluster.start_flink(self, **HEARTBEATS)
        self.command("operator", "topics", "create", "--acls", cluster.AS_ADMIN)
        self.command("operator", "keys", "new", "--out=job.key")
        cluster.start_manager(self)

    def _mount(self, name: str, folder: pathlib.Path, size: str) -> None:
        self.disks[name] = self._mounts.enter_context(mounted(folder, f"size={size}"))

    def start(self, name: str, *arguments: Any, **options: Any) -> None:
        if (log := self.home(name) / "output.txt").exists():
            with (self.home(name) / "earlier.txt").open("a") as earlier:
                earlier.write(f"{log.read_text()}== restarted at {time.strftime('%X')}\n")
        self._commands[name], self._started_at[name] = (arguments, options), time.monotonic()
        super().start(name, *arguments, **options)

    def until(self, condition: Callable[[], Any]) -> Any:
        deadline = time.monotonic() + PATIENCE
        while not (value := condition()):
            assert time.monotonic() < deadline, [self.runs.show(run) for run in self.watched]
            self._restart_processes()
            self._resume_runs()
            time.sleep(0.25)
        return value

    def wait(self, seconds: float) -> None:
        end = time.monotonic() + seconds
        self.until(lambda: time.monotonic() >= end)

    def _restart_processes(self) -> None:
        for name, process in self.processes.items():
            is_due = time.monotonic() > self._started_at[name] + RESTART_SECONDS
            if process.poll() is not None and name not in self.down and is_due:
                assert name not in SITES or process.returncode == -9, f"{name} has ended: {self.output(name)}"
                arguments, options = self._commands[name]
                self.start(name, *arguments, **options)

    def _resume_runs(self) -> None:
        for run in [self.runs.show(each) for each in self.watched]:
            assert run.state not in ("failed", "stopped") or run.resumable_until, run
            if run.state == "failed" and not self.down:
                with contextlib.suppress(anabranch.AnabranchError):  # the server may be starting
                    self.runs.resume(run)
                    self.resumes[run.reason.partition(":")[0]] += 1
                    print(f"{time.strftime('%X')}   resumed run {run.id}: {run.reason}", flush=True)


@contextlib.contextmanager
def mounted(folder: pathlib.Path, options: str) -> Any:
    subprocess.run(["mount", "-t", "tmpfs", "-o", options, "tmpfs", folder], check=True)
    try:
        yield folder
    finally:
        subprocess.run(["umount", "--lazy", folder], check=True)
