# SPDX-License-Identifier: Apache-2.0
"""A server, sites and unmasking servers as processes, each with a folder and a home of its own."""

import contextlib
import itertools
import json
import os
import pathlib
import random
import re
import shutil
import socket
import subprocess
import sys
import time
import urllib.error
import urllib.request

import numpy as np

import anabranch
from anabranch._protocol.transport.cluster import Cluster
from anabranch._researcher.manager import Manager

PATIENCE = 600
_PORTS = itertools.cycle(random.SystemRandom().sample(range(10_000, 32_768), 5000))
THIS = sys.executable, "-m", "anabranch"
# Least squares with shuffled batches. A site waits in round `hold` until its folder has a file `go`.
REGRESSION = """
import pathlib
import time

import numpy as np


def make_model(extra):
    return {"w": np.random.normal(0, 0.1, 3).astype(np.float32)}


def load_data(paths, extra):
    global HOME
    HOME = pathlib.Path(paths["table"]).parent
    table = np.load(paths["table"])
    x, y = table[:, :-1], table[:, -1]
    return {"data": (x, y), "test": lambda model: -float(np.mean((x @ model["w"] - y) ** 2))}


def fit(model, ask, x, y):
    if ask.extra["fail"] == HOME.name and ask.round == 2:
        raise ZeroDivisionError("patient 4711")
    while ask.round == int(ask.extra["hold"]) and not (HOME / "go").exists():
        (HOME / "holding").touch()
        time.sleep(0.1)
    for rows in np.array_split(np.random.permutation(len(x)), int(ask.extra["batches"])):
        model["w"] -= ask.learning_rate * x[rows].T @ (x[rows] @ model["w"] - y[rows]) / len(rows)
"""
# Most tests are about something else than masks and consent, and take less time without them.
CONSENT = {"privacy.protection": "plain", "privacy.allow_site_totals": "true"}
SETTINGS = "round.limit: 4\ntraining.extra: {fail: nobody, hold: -1, batches: 3}\n"


def write_app(folder, code=REGRESSION, settings=SETTINGS):
    folder.mkdir(parents=True, exist_ok=True)
    (folder / "app.py").write_text(code, "utf-8")
    (folder / "settings.yaml").write_text(settings, "utf-8")
    return folder


def table_of(site):
    random = np.random.default_rng(list(site.encode()))
    x = random.normal(random.normal(0, 0.3), 1, (random.integers(20, 200), 3))
    return np.column_stack([x, x @ [0.5, -1, 0.25] + random.normal(0, 0.1, len(x))]).astype(np.float32)


def free_ports(count):
    """They are below the system's own range, from which any process could get them before a server starts."""
    ports = []
    while len(ports) < count:
        port = next(_PORTS)
        with contextlib.suppress(OSError), socket.create_server(("127.0.0.1", port)):
            ports.append(port)
    return ports


def get_json(url, token=None):
    request = urllib.request.Request(url, headers={"Authorization": f"Bearer {token}"} if token else {})
    with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=60) as answer:
        return json.load(answer)


def consenting(text):
    """Adds consent to all runs to the text of a site.yaml, unless it states a protection."""
    if "protection" in text:
        return text
    added = {key: value for key, value in CONSENT.items() if key.removeprefix("privacy.") not in text}
    if text.startswith("{"):
        return json.dumps(json.loads(text) | added)
    return text.rstrip("\n") + "\n" + "".join(f"{key}: {value}\n" for key, value in added.items())


def with_markers(text, folder):
    """Lets a site's apps read and write the files by which a test steers them, although they are confined."""
    if "sandbox" in text:
        return text
    if text.startswith("{"):
        return json.dumps(json.loads(text) | {"sandbox.write": str(folder)})
    return text.rstrip("\n") + f"\nsandbox.write: {json.dumps(str(folder), ensure_ascii=False)}\n"


class Consortium(contextlib.AbstractContextManager):
    """Its processes use the `anabranch` that this one has imported, whether from sources or from wheels.

    by_default: False makes runs plain unless they say otherwise, and has the sites consent to all runs
    """

    by_default = False
    has_markers = True  # see with_markers

    def __init__(self, folder, by_default=None):
        self.folder, self.processes = folder, {}
        self.by_default = self.by_default if by_default is None else by_default
        self.public, self.local, self.page, self.web = free_ports(4)

    def __exit__(self, *problem):
        for name in list(self.processes):
            self.kill(name)

    def home(self, name):
        (self.folder / name).mkdir(parents=True, exist_ok=True)
        return self.folder / name

    def _options(self, name):
        source = pathlib.Path(anabranch.__file__).resolve().parents[1]
        environment = {**os.environ, "PYTHONPATH": str(source), "OMP_NUM_THREADS": "1",
                       "XDG_STATE_HOME": str(self.home(name) / "xdg")}
        if (self.home(name) / "site.yaml").exists():
            environment["JAVA_HOME"] = "nowhere"
        return {"cwd": self.home(name), "env": environment}

    def command(self, name, *arguments, status=0, program=THIS):
        done = subprocess.run([*program, *map(str, arguments)], capture_output=True, text=True,
                              timeout=PATIENCE, **self._options(name))
        assert done.returncode == status, done.stdout + done.stderr
        return done.stderr if status else done.stdout

    def _with_consent(self, name, arguments):
        """Prepares the start of a server or a site as `by_default` says, and returns its arguments."""
        command = arguments[0] if arguments else None
        if command == "site" and (file := self.home(name) / "site.yaml").exists():
            text = file.read_text("utf-8")
            wanted = text if self.by_default else consenting(text)
            wanted = with_markers(wanted, self.folder) if self.has_markers else wanted
            if wanted != text:  # a power loss could undo a write
                file.write_text(wanted, "utf-8")
        if command in ("serve", "run-manager") and not self.by_default:
            return command, "--set=protection.kind=plain", *arguments[1:]
        return arguments

    def start(self, name, *arguments, program=THIS):
        arguments = self._with_consent(name, arguments) if program == THIS else arguments
        with (self.home(name) / "output.txt").open("w") as log:
            self.processes[name] = subprocess.Popen(
                [*program, *map(str, arguments)], stdout=log, stderr=log, **self._options(name))

    def kill(self, name):
        self.processes[name].kill()
        self.processes.pop(name).wait()

    def output(self, name):
        return (self.home(name) / "output.txt").read_text("utf-8")

    def until(self, condition):
        """Returns the condition's first true value."""
        deadline = time.monotonic() + PATIENCE
        while not (value := condition()):
            ended = [name for name, process in self.processes.items() if process.poll() is not None]
            assert not ended and time.monotonic() < deadline, "\n".join(
                f"== {name}\n{self.output(name)[-3000:]}" for name in ended or self.processes)
            time.sleep(0.1)
        return value

    def said(self, name, pattern):
        return self.until(lambda: re.search(pattern, self.output(name)))

    def serve(self, *more, name="operator", advertised=None):
        """advertised: the port of a relay, through which all members then connect"""
        self.start(name, "serve", f"--address=localhost:{advertised or self.public}",
                   f"--bind=127.0.0.1:{self.public}",
                   f"--set=kafka.bootstrap-servers=localhost:{self.local}", f"--port={self.page}",
                   f"--web-port={self.web}", *more)
        self.said(name, "for a model|not started")

    @property
    def runs(self):
        return anabranch.Runs(self.home("operator") / "runs" / "default")

    def invite(self, name, *more):
        """A running server writes only into its own folder. Any other place would cost a further JVM."""
        written = self.home("operator") / f"new-{name}.invite"
        self.command("operator", "invite", name, "--output", written, *more)
        shutil.move(written, self.home(name) / "own.invite")  # a test may give each party its own disk

    def start_site(self, name, config=""):
        np.save(self.home(name) / "table.npy", table_of(name))
        (self.home(name) / "site.yaml").write_text(f"data:\n  table: table.npy\n{config}", "utf-8")
        self.start(name, "site", "own.invite")

    def decide(self, *sites):
        """Waits until each site is asked, and follows every `approve` and `confirm` of its review."""
        for site in sites:
            asked = self.until(lambda site=site: re.findall(r" site (approve|confirm) (\S+)$",
                                                            self.command(site, "site", "review"), re.M))
            for decision in asked:
                self.command(site, "site", *decision)

    def ended(self, run):
        self.until(lambda: self.runs.show(run).ended_at)
        return self.runs.show(run)

    def flink(self, path):
        """Reads from Flink's REST API. That of `serve` requires the token in its printed link."""
        try:
            return get_json(f"http://localhost:{self.web}{path}")
        except urllib.error.HTTPError as refusal:
            refusal.close()
            if refusal.code != 403:
                raise
        link = rf"localhost:{self.web}/\?token=(\w+)\n"
        found = self.until(lambda: re.search(link, "".join(map(self.output, self.processes))))
        return get_json(f"http://localhost:{self.web}{path}", found[1])

    def topics(self):
        """Those of the broker of `serve`."""
        operator = Manager(self.home("operator") / "runs/default/run-store").invitation("default")
        return sorted(Cluster(operator).producer().list_topics(timeout=PATIENCE).topics)

    def running_jobs(self):
        jobs = self.flink("/jobs/overview")["jobs"]
        return sorted(job["name"] for job in jobs if job["end-time"] < 0)
