# SPDX-License-Identifier: Apache-2.0
"""Runs the services of a Compose file, each with its own files, host name and network namespace."""
from __future__ import annotations

import contextlib
import dataclasses
import graphlib
import os
import subprocess
import time
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path
from typing import Any

from container import Image, run

PATIENCE = 900
KEYS = {"image", "pull_policy", "build", "command", "environment", "networks", "volumes", "depends_on",
        "healthcheck", "deploy", "ports", "restart", "profiles", "init", "stop_grace_period"}
REPOSITORY = Path(__file__).resolve().parents[2]


@dataclasses.dataclass
class Container:
    service: str
    image: Image
    namespace: str
    addresses: dict[str, str]  # by network
    mounts: dict[str, Path]
    process: subprocess.Popen[bytes] | None = None

    def command(self, arguments: Sequence[str]) -> list[str]:
        return ["ip", "netns", "exec", self.namespace, *self.image.command(arguments, self.mounts)]

    def execute(self, *arguments: str, text: str = "") -> subprocess.CompletedProcess[str]:
        """Like `docker compose run`, it does not see the service's processes. text: its standard input"""
        return subprocess.run(self.command(arguments), input=text, capture_output=True, text=True,
                              timeout=PATIENCE)

    def enter(self, *arguments: str) -> subprocess.CompletedProcess[str]:
        """Like `docker compose exec`."""
        return subprocess.run(self._inside(arguments), capture_output=True, text=True, timeout=PATIENCE)

    def enter_in_background(self, *arguments: str) -> subprocess.Popen[bytes]:
        return subprocess.Popen(self._inside(arguments), stdout=subprocess.DEVNULL)

    def _inside(self, arguments: Sequence[str]) -> list[str]:
        [first] = self.children()
        return ["nsenter", "--target", first, "--mount", "--pid", "--uts", "--net", "--root",
                *self.image.as_user(arguments)]

    def children(self) -> list[str]:
        """The id of its first process, once bubblewrap has started that."""
        if not (self.process and self.is_running()):
            return []
        return Path(f"/proc/{self.process.pid}/task/{self.process.pid}/children").read_text().split()

    def is_running(self) -> bool:
        return self.process is not None and self.process.poll() is None

    def kill(self) -> None:
        if self.process:
            self.process.kill()
            self.process.wait()
        self.process = None


class Project:
    """No network leads to this machine or beyond it. The stack removes the processes and namespaces."""

    def __init__(self, services: Mapping[str, Any], images: Mapping[str, Image], folder: Path, logs: Path,
                 stack: contextlib.ExitStack) -> None:
        self._services, self._folder, self._logs, self._stack = services, folder, logs, stack
        self._switch = self._namespace("switch")
        self._networks: list[str] = []
        self._containers: list[Container] = []
        for name, service in services.items():
            if unknown := set(service) - KEYS:
                raise ValueError(f"service {name}: cannot replay {sorted(unknown)}")
            for _ in range(service.get("deploy", {}).get("replicas", 1)):
                self._create(name, images[service["image"]])
        for each in self._containers:
            hosts = [f"{other.addresses[network]} {other.image.root.name} {other.service}\n"
                     for network in each.addresses for other in self._containers
                     if network in other.addresses]
            each.image.path("/etc/hosts").write_text("".join(["127.0.0.1 localhost\n", *hosts]))
            each.image.path("/etc/nsswitch.conf").write_text("hosts: files\n")

    def containers(self, service: str) -> list[Container]:
        return [each for each in self._containers if each.service == service]

    def up(self, *names: str) -> None:
        """Starts the containers that are not running, each when its dependencies are ready.

        names: services without dependencies. The default is all services
        """
        needs = {name: self._services[name].get("depends_on", {}) for name in names or self._services}
        for name in graphlib.TopologicalSorter(needs).static_order():
            for other, dependency in needs[name].items():
                self.await_service(other, dependency["condition"])
            for each in self.containers(name):
                if not each.is_running():
                    print("starting", name, flush=True)
                    arguments = self._services[name].get("command", each.image.default_command)
                    command = each.command([*each.image.entrypoint, *arguments])
                    with self._log(each).open("ab") as log:
                        each.process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=log,
                                                        stderr=log)

    def wait(self, what: str, condition: Callable[[], object]) -> None:
        deadline = time.monotonic() + PATIENCE
        while True:
            done = condition()
            for each in self._containers:
                if each.process and each.process.poll():
                    raise RuntimeError(f"{each.service} failed: see {self._log(each)}")
            if done:
                return
            if time.monotonic() > deadline:
                raise TimeoutError(f"waited {PATIENCE} s for {what}: see {self._logs}")
            time.sleep(5)

    def await_service(self, name: str, condition: str) -> None:
        def is_healthy(container: Container) -> bool:
            form, *test = self._services[name]["healthcheck"]["test"]
            shell = {"CMD": [], "CMD-SHELL": ["sh", "-c"]}[form]
            return bool(container.children()) and container.enter(*shell, *test).returncode == 0

        def has_ended(container: Container) -> bool:
            return not container.is_running()

        is_ready = {"service_healthy": is_healthy, "service_completed_successfully": has_ended}[condition]
        self.wait(name, lambda: all(map(is_ready, self.containers(name))))

    def _log(self, container: Container) -> Path:
        return self._logs / f"{container.service}-{container.image.root.name}.log"

    def _create(self, name: str, template: Image) -> None:
        service, number = self._services[name], len(self._containers) + 2
        # As with Docker, the host name is not the service's name.
        image = template.copy(self._folder / f"container{number}")
        image.environment = {**image.environment, **service.get("environment", {})}
        mounts = {}
        for volume in service.get("volumes", ()):
            source, inside = volume.split(":", 1)
            is_bound = source.startswith("./")
            mounts[inside] = REPOSITORY / source if is_bound else self._folder / f"volume-{source}"
            if is_bound:  # bubblewrap would create a folder that only root can enter
                image.mkdir(os.path.dirname(inside))
            elif not mounts[inside].exists():
                # A new volume takes its owner and files from the image, or else belongs to root.
                run("cp", "-a", image.mkdir(inside), mounts[inside])
        namespace = self._namespace(image.root.name)
        addresses = {network: self._connect(namespace, number, network)
                     for network in service.get("networks", ["default"])}
        self._containers.append(Container(name, image, namespace, addresses, mounts))
        self._stack.callback(self._containers[-1].kill)

    def _namespace(self, name: str) -> str:
        name = f"anabranch-{os.getpid()}-{name}"
        run("ip", "netns", "add", name)
        self._stack.callback(run, "ip", "netns", "delete", name)
        _ip(name, "link set lo up")
        return name

    def _connect(self, namespace: str, number: int, network: str) -> str:
        if network not in self._networks:
            _ip(self._switch, f"link add br{len(self._networks)} up type bridge")
            self._networks.append(network)
        index = self._networks.index(network)
        port, address = f"port{index}-{number}", f"172.30.{index}.{number}"
        _ip(self._switch, f"link add {port} type veth peer name eth{index} netns {namespace}")
        _ip(self._switch, f"link set {port} master br{index} up")
        _ip(namespace, f"address add {address}/24 dev eth{index}")
        _ip(namespace, f"link set eth{index} up")
        return address


def _ip(namespace: str, command: str) -> None:
    run("ip", "-netns", namespace, *command.split())
