# SPDX-License-Identifier: Apache-2.0
"""Builds and runs docker-compose.yml without a container engine: replay.py LOG_FOLDER [PART...]

The parts are `default` for the services without a profile, the profile `study`, and `unit` for the systemd
unit. It needs Debian or Ubuntu with JDK 25 and 17, Maven, bubblewrap, iproute2, systemd and wget. Root is
needed to create namespaces and change users; the services run as ordinary users. deploy/README.md says what
this leaves untested.
"""
from __future__ import annotations

import contextlib
import dataclasses
import json
import os
import re
import signal
import sys
import tempfile
from pathlib import Path
from typing import Any

import study
import unit
import yaml
from base_images import pull
from container import Image
from dockerfile import build, build_context
from services import REPOSITORY, Project

MONITORING = "prometheus", "grafana"
PARTS = "unit", "study", "default"


def images_of(services: dict[str, Any], folder: Path) -> dict[str, Image]:
    builds = {service["image"]: service["build"] for service in services.values() if "build" in service}
    [(context, dockerfile)] = {(REPOSITORY / each["context"], each["dockerfile"]) for each in builds.values()}
    public = sorted({service["image"] for service in services.values()} - set(builds))
    images = {name: pull(name, folder / f"public{number}") for number, name in enumerate(public)}
    cache = REPOSITORY / "target" / "compose-cache"
    cache.mkdir(parents=True, exist_ok=True)
    targets = [each["target"] for each in builds.values()]
    stages = build(context / dockerfile, targets, build_context(context, folder / "context"), folder, cache)
    return images | {name: stages[each["target"]] for name, each in builds.items()}


def check(project: Project) -> None:
    [broker], [topics], [jobmanager], [client] = map(project.containers,
                                                     ("broker", "topics", "jobmanager", "client-1"))
    # The broker's loopback stands for the published port. The launcher must work from any folder.
    operator = dataclasses.replace(topics, namespace=broker.namespace,
                                   image=dataclasses.replace(topics.image, workdir="/tmp"))

    def versions() -> list[int]:
        output = operator.execute("/anabranch/anabranch", "rounds", "--last", "100",
                                  "--config", "/anabranch/deploy/federation.yaml")
        assert output.returncode == 0, output.stderr
        return [int(version) for version in re.findall(r"(?m)^ *\d+ +COMPLETED +(\d+)", output.stdout)]

    overview = "wget", "-qO-", "--tries=1", f"http://{jobmanager.addresses['default']}:8081/jobs"
    project.up()
    project.wait("the first round", lambda: bool(versions()))
    [job] = json.loads(topics.execute(*overview).stdout)["jobs"]
    assert client.execute(*overview).returncode != 0, "a client can reach Flink"

    print("killing the JobManager and a client, and running 'up' again", flush=True)
    jobmanager.kill()
    client.kill()
    before = len(versions())
    project.up()
    # The kill may have left one round to be committed.
    project.wait("further rounds", lambda: len(versions()) > before + 1)
    assert [each["id"] for each in json.loads(topics.execute(*overview).stdout)["jobs"]] == [job["id"]]
    completed = versions()
    assert completed == list(range(1, len(completed) + 1)), completed
    print(f"{len(completed)} rounds completed")


def replay(profile: str, logs: Path) -> None:
    services = yaml.safe_load((REPOSITORY / "docker-compose.yml").read_text())["services"]
    services = {name: service for name, service in services.items()
                if name not in MONITORING and profile in service.get("profiles", ["default"])}
    with contextlib.ExitStack() as stack:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="compose-")))
        project = Project(services, images_of(services, folder), folder, logs, stack)
        {"default": check, "study": study.check}[profile](project)


def main() -> None:
    if len(sys.argv) < 2 or not set(sys.argv[2:]) <= set(PARTS) or os.geteuid() != 0:
        raise SystemExit(__doc__)
    os.umask(0o022)
    signal.signal(signal.SIGTERM, signal.default_int_handler)  # so that the namespaces are removed
    for part in sys.argv[2:] or PARTS:
        if part == "unit":
            unit.check()
        else:
            replay(part, Path(sys.argv[1]))


if __name__ == "__main__":
    main()
