# SPDX-License-Identifier: Apache-2.0
"""The files of `anabranch demo`: a study, an app, the server's settings and three sites."""

from __future__ import annotations

import contextlib
import pathlib
import random
import socket

import numpy as np

from anabranch._base._durable import replacing
from anabranch._commands.scaffold import TEMPLATE
from anabranch.errors import AnabranchError

FEDERATION, STUDY, APP = "demo", "study.yaml", "risk"
SITES = {"hospital-1": 400, "hospital-2": 900, "hospital-3": 1700}  # with their numbers of training rows
TEST_ROWS = 500
ODDS_RATIO = 0.6
# Below the ports of outgoing connections, so that it is likely to be free again at the next start.
PORTS = range(20_000, 32_000)


def site_folder(folder: pathlib.Path, site: str) -> pathlib.Path:
    return folder / "sites" / site


def lock_file(folder: pathlib.Path) -> pathlib.Path:
    """Creates it in a new or empty folder. The demo approves code, so it must not adopt real sites."""
    file = folder / "demo.lock"
    if folder.exists() and not file.exists() and (not folder.is_dir() or any(folder.iterdir())):
        raise AnabranchError(f"{folder} already exists and is not a demo's folder: name a new folder")
    folder.mkdir(parents=True, exist_ok=True)
    file.touch()
    return file


def write_missing(folder: pathlib.Path) -> None:
    """Keeps what the user has edited."""
    template = TEMPLATE / "demo"
    files = {folder / STUDY: (template / STUDY).read_bytes(),
             folder / APP / "app.py": (template / "app.py.txt").read_bytes(),
             folder / APP / "settings.yaml": (template / "settings.yaml").read_bytes(),
             folder / "federation.yaml": (f"federation: {FEDERATION}\nauth: signed\n"
                                          f"kafka.bootstrap-servers: localhost:{_free_port()}\n").encode()}
    for number, (site, rows) in enumerate(SITES.items()):
        own, generator = site_folder(folder, site), np.random.default_rng(number)
        files[own / "site.yaml"] = (template / "site.yaml").read_bytes()
        files[own / "train.csv"] = _patients(generator, rows, mean_age=56 + 4 * number)
        files[own / "test.csv"] = _patients(generator, TEST_ROWS, mean_age=56 + 4 * number)
    for file, content in files.items():
        if not file.exists():
            file.parent.mkdir(parents=True, exist_ok=True)
            with replacing(file) as stream:
                stream.write(content)


def _patients(generator: np.random.Generator, rows: int, mean_age: float) -> bytes:
    """Older patients are treated more often, so the treatment's effect needs an adjusted model."""
    age = generator.normal(mean_age, 19, rows).clip(12, 95).round()
    is_male = generator.random(rows) < 0.5
    creatinine = generator.lognormal(0.004 * (age - 60) + 0.15 * is_male, 0.35).round(2)
    treated = generator.logistic(0.03 * (age - 60)) > 0
    log_odds = -1 + 0.05 * (age - 60) + 0.3 * is_male + 1.2 * np.log(creatinine)
    died = generator.logistic(log_odds + np.log(ODDS_RATIO) * treated) > 0
    days = np.where(died, generator.integers(1, 365, rows), 365)
    columns = zip(age.astype(int), np.where(is_male, "M", "F"), creatinine, treated.astype(int), days,
                  died.astype(int), strict=True)
    lines = ["age,sex,creatinine,treated,days,died", *(",".join(map(str, row)) for row in columns)]
    return "".join(f"{line}\n" for line in lines).encode()


def _free_port() -> int:
    for port in random.sample(PORTS, 100):
        with contextlib.suppress(OSError), socket.create_server(("127.0.0.1", port)):
            return port
    raise AnabranchError(f"cannot listen on a port of localhost between {PORTS.start} and {PORTS.stop}")
