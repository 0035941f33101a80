# SPDX-License-Identifier: Apache-2.0
"""Follows docs/your-own-model.md and docs/tutorial.md from the wheels, in empty environments.

Two sites train over TLS, one of them through a CONNECT proxy. Run it with a Python that has PyTorch, which
the environments borrow instead of downloading 3 GB.
"""
from __future__ import annotations

import contextlib
import importlib.util
import json
import os
import pathlib
import re
import shutil
import signal
import socket
import socketserver
import subprocess
import sys
import tempfile
import threading
import time
import unittest
import zipfile
from collections.abc import Sequence
from typing import Any

ROOT = pathlib.Path(__file__).resolve().parents[1]
sys.path.append(str(ROOT / "python/tests"))
from certificates import self_signed  # noqa: E402
from connect_proxy import ConnectProxy, copy_both_ways  # noqa: E402
from consortium import free_ports  # noqa: E402

PAGE = (ROOT / "docs/your-own-model.md").read_text(encoding="utf-8")
INSTALL, TABLES, SERVE, INVITE, SITE_INSTALL, JOIN, EXPORT, BACK, SIMULATE = re.findall(
    r"```sh\n(.*?)```", PAGE, re.S)
SCRIPTS = dict(re.findall(r"`(\w+\.py)`(?:(?!```|\.py`).)*```python\n(.*?)```", PAGE, re.S))
(DEMO, SERVE_RUNS, INVITE_SITES, START_SITE, ANALYZE, CONFIRM, SUBMIT, APPROVE, FOLLOW, COMPARE,
 NEW_APP) = re.findall(r"```sh\n(.*?)```", (ROOT / "docs/tutorial.md").read_text(encoding="utf-8"), re.S)
HOST = socket.gethostname().lower()  # a proxy is never used for the name localhost
PATIENCE = 900  # seconds
ROUNDS = 20
PYPI_LIMIT_BYTES = 100_000_000

# The operator's port is on localhost. This sends it through the proxy too, for what only an operator may do.
WITHOUT_EXEMPTIONS = "import anabranch._protocol.proxy.tunnel as t; t.is_exempt = lambda *_: False; "


class Machine:
    """A folder with its own home directory and virtual environment."""

    def __init__(self, case: unittest.TestCase, folder: pathlib.Path) -> None:
        self.case, self.folder = case, folder
        folder.mkdir()
        inherited = {name: value for name, value in os.environ.items() if name != "PYTHONPATH"}
        # Installing needs the caller's pip and Maven settings. Everything else must work without them.
        self.installer = {**inherited, "PATH": f"{pathlib.Path(sys.executable).parent}:{os.environ['PATH']}"}
        self.environment = {
            **{name: value for name, value in inherited.items() if not re.search("(?i)_proxy$|^XDG_", name)},
            "HOME": str(folder), "PATH": f"{folder}/venv/bin:{os.environ['PATH']}", "OMP_NUM_THREADS": "1",
            "PYTHONUNBUFFERED": "1"}
        for name, script in SCRIPTS.items():
            (folder / name).write_text(script, encoding="utf-8")

    def install(self, commands: str) -> None:
        subprocess.run(["bash", "-ec", commands.replace("pip install torch", "pip install --quiet")],
                       cwd=self.folder, env=self.installer, check=True, timeout=2 * PATIENCE)
        self.run("python -m pip check; python -c 'import anabranch'")
        torch = importlib.util.find_spec("torch")
        assert torch and torch.origin, "run this test with a Python that has PyTorch"
        packages, = self.folder.glob("venv/lib/python*/site-packages")
        (packages / "pytorch.pth").write_text(str(pathlib.Path(torch.origin).parents[1]))

    def start(self, commands: str, **variables: str) -> Process:
        return Process(self, commands, {**self.environment, **variables})

    def run(self, commands: str, status: int = 0, **variables: str) -> str:
        return self.start(commands, **variables).finish(status)


class Process:
    """Shell commands in the background. They are killed when the test ends."""

    def __init__(self, machine: Machine, commands: str, environment: dict[str, str]) -> None:
        self._case, self._commands = machine.case, commands
        with tempfile.NamedTemporaryFile(dir=machine.folder, suffix=".log", delete=False) as log:
            self._log = pathlib.Path(log.name)
            self.process = subprocess.Popen(["bash", "-ec", commands], cwd=machine.folder, env=environment,
                                            stdout=log, stderr=log, start_new_session=True)
        machine.case.addCleanup(self._kill)

    def _kill(self) -> None:
        if self.process.poll() is None:
            os.killpg(self.process.pid, signal.SIGKILL)
            self.process.wait()

    @property
    def output(self) -> str:
        return self._log.read_text(encoding="utf-8", errors="replace")

    def await_output(self, pattern: str) -> None:
        deadline = time.monotonic() + PATIENCE
        while self.process.poll() is None and time.monotonic() < deadline:
            if re.search(pattern, self.output):
                return
            time.sleep(0.2)
        self._case.assertRegex(self.output, pattern, self._commands)

    def finish(self, status: int = 0) -> str:
        with contextlib.suppress(subprocess.TimeoutExpired):
            self.process.wait(PATIENCE)
        print(f"$ {self._commands.strip()}\n{self.output}", flush=True)
        self._case.assertEqual(self.process.returncode, status, self._commands)
        return self.output


class Firewall(socketserver.ThreadingTCPServer):
    """Forwards the advertised port to the broker's. While it is closed, only the proxy leads there."""

    daemon_threads = allow_reuse_address = True

    def __init__(self, advertised: int, broker: int) -> None:
        super().__init__((HOST, advertised), socketserver.BaseRequestHandler)
        self._broker = broker
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def finish_request(self, request: Any, client_address: Any) -> None:
        with contextlib.suppress(OSError), socket.create_connection(("127.0.0.1", self._broker)) as broker:
            copy_both_ways(request, broker)

    def server_close(self) -> None:
        self.shutdown()
        super().server_close()


class InstallationTest(unittest.TestCase):
    def setUp(self) -> None:
        self.folder = pathlib.Path(tempfile.mkdtemp(prefix="FL study 100% ü #"))
        self.addCleanup(shutil.rmtree, self.folder)
        (self.folder / "anabranch").symlink_to(ROOT)
        self.operator = Machine(self, self.folder / "operator")
        self.operator.install(INSTALL)
        (self.folder / "anabranch").unlink()
        self.operator.run(TABLES)
        self.direct, self.proxied = self.site("hospital-1"), self.site("hospital-2")
        self.advertised, self.bound, self.local = free_ports(3)
        routes = {f"{HOST}:{self.advertised}": self.bound, f"localhost:{self.local}": self.local}
        self.proxy = ConnectProxy(routes, "hospital:p@ss")
        self.addCleanup(self.proxy.close)
        self.proxied.environment["HTTPS_PROXY"] = f"http://hospital:p%40ss@{self.proxy.address}"

    def site(self, name: str) -> Machine:
        site = Machine(self, self.folder / name)
        shutil.copytree(self.operator.folder / "wheels", site.folder / "wheels")
        site.install(f"python3 -m venv venv; . venv/bin/activate; {SITE_INSTALL}")
        self.send(site, *[f"{name}.csv"] * (self.operator.folder / f"{name}.csv").exists(), "test.csv")
        return site

    def send(self, site: Machine, *files: str) -> None:
        for file in files:
            shutil.copy(self.operator.folder / file, site.folder)

    def test_tutorial(self) -> None:
        self.check_packages()
        serve = self.operator.start(
            "exec " + SERVE.strip().replace("fl.example.org", f"{HOST}:{self.advertised}")
            + f" --bind 127.0.0.1:{self.bound} --set kafka.bootstrap-servers=localhost:{self.local} --port 0")
        serve.await_output("for a model from 'anabranch model init'")
        self.train()
        for check in self.check_runs, self.check_other_clients_of_the_proxy, self.check_refusals:
            with self.subTest(check.__name__):
                check()
        serve.process.send_signal(signal.SIGTERM)
        serve.finish(128 + signal.SIGTERM)
        self.assertEqual(len(re.findall(r"(?m)^hospital-\d +\d+ +0\.\d+ ", self.operator.run(SIMULATE))), 6)

    def check_packages(self) -> None:
        operator = self.operator
        for wheel in operator.folder.glob("wheels/*.whl"):
            self.assertLess(wheel.stat().st_size, PYPI_LIMIT_BYTES, wheel.name)
            with zipfile.ZipFile(wheel) as archive:
                for name in ("LICENSE", "NOTICE"):
                    entry, = (each for each in archive.namelist() if each.endswith(f"info/licenses/{name}"))
                    self.assertEqual(archive.read(entry), (ROOT / name).read_bytes())
                self.assertNotRegex(" ".join(archive.namelist()), r"kafka-clients\S*\.jar")
        commit = subprocess.check_output(["git", "rev-parse", "HEAD"], cwd=ROOT, text=True)[:8]
        self.assertRegex(operator.run("anabranch --version"), rf"anabranch \d\S+ \(commit {commit}\)")
        operator.run("anabranch jar")
        job = ROOT / "job/target/anabranch-job.jar"
        self.assertTrue((operator.folder / "anabranch-job.jar").read_bytes() == job.read_bytes())
        self.assertIn("See 'python -m anabranch jar --help'", operator.run("python -m anabranch jar", 2))
        self.assertIn("in a source checkout", operator.run("anabranch quickstart", 1))
        self.assertIn("install JDK 25", operator.run("anabranch serve", 1, JAVA_HOME="nowhere"))
        self.assertIn("pip install ./python/simulate", self.direct.run("anabranch serve", 1))
        similarity = "mkdir other; cd other; anabranch serve --set report.similarity=true"
        self.assertIn("ANABRANCH_CLASSPATH", operator.run(
            f"{similarity} --set kafka.bootstrap-servers=localhost:{self.local} --port 0", 1))

    def train(self) -> None:
        *invite, publish = INVITE.splitlines()
        self.operator.run("\n".join(invite))
        self.send(self.direct, "hospital-1.invite")
        self.send(self.proxied, "hospital-2.invite")
        sites = [self.proxied.start(JOIN.replace("hospital-1", "hospital-2"))]
        sites[0].await_output("no model yet; waiting")
        tunnels = set(self.proxy.tunnels)
        seeded = publish.replace('-c "', '-c "import torch; torch.manual_seed(0); ')
        self.operator.run(seeded, HTTPS_PROXY=self.proxied.environment["HTTPS_PROXY"])
        self.assertEqual(set(self.proxy.tunnels), tunnels, "localhost is reached directly")
        with Firewall(self.advertised, self.bound):
            sites.append(self.direct.start(JOIN, HTTPS_PROXY=self.proxy.address, NO_PROXY=HOST))
            for site in sites:
                self.assertRegex(site.finish(), r"hospital-\d: AUC 0\.[6-9]\d+ together")
        self.assertRegex(self.operator.run(EXPORT), f"{ROUNDS} +COMPLETED +{ROUNDS} ")
        self.assertIn("<All keys matched successfully>", self.operator.run(BACK))
        self.operator.run("""python -c '
import numpy, torch
exported = numpy.load("model.npz")
for site in "hospital-1", "hospital-2":
    saved = torch.load(f"../{site}/{site}.pt")
    assert exported.files and all((saved[name].numpy() == exported[name]).all() for name in exported)'""")

    def check_runs(self) -> None:
        """The server and the invitations of the first tutorial also serve the second."""
        *invited, third = INVITE_SITES.splitlines()
        self.assertTrue(SERVE.startswith(SERVE_RUNS.strip()) and "\n".join(invited) in INVITE)
        self.operator.run(third)
        machines = self.direct, self.proxied, self.site("hospital-3")
        self.send(machines[2], "hospital-3.invite")
        demo = self.operator.start(f"exec {DEMO}")
        demo.await_output("in a second terminal")
        demo.process.terminate()
        demo.finish()
        with Firewall(self.advertised, self.bound):
            sites = [self.start_site(machine) for machine in machines]
            study = self.operator.start(ANALYZE)
            self.decide(machines, sites, "keys await confirmation", CONFIRM)
            self.assertIn(study.finish().partition("==== ")[2], demo.output)
            self.assertIn("==== older", study.output)
            self.operator.run(SUBMIT)
            self.decide(machines, sites, "awaits approval", APPROVE)
            self.assertRegex(self.operator.run(FOLLOW), "final version +5")
            compared = self.operator.run(COMPARE)
            self.assertRegex(compared, r"\n2 +risk +finished +0\.05 +5 .*\n3 +risk +finished +0\.2 +5 ")
            self.assertRegex(compared, r"\nrow,probability\n1,0\.\d+\n2,")
            for site in sites:
                site.await_output(r"run 3 \(risk\): finished")
                site.process.terminate()
                site.finish()
        self.operator.run("""python -c '
import glob, numpy, safetensors.numpy
exported = safetensors.numpy.load_file("result/final.safetensors")
one, other = map(numpy.load, glob.glob("../hospital-[12]/study/site-state/runs/3-*/model.npz"))
assert exported and all((kept[name] == exported[name]).all() for name in exported
                        for kept in (one, other))'""")
        self.assertEqual(len(re.findall(r"(?m)^site-\d +\d+ +0\.[7-9]", self.operator.run(NEW_APP))), 3)

    def start_site(self, machine: Machine) -> Process:
        name = machine.folder.name
        (machine.folder / "study").mkdir()
        for file in "site.yaml", "train.csv", "test.csv":
            shutil.copy(self.operator.folder / "demo/sites" / name / file, machine.folder / "study")
        return machine.start("cd study; exec " + START_SITE.replace("hospital-1", f"../{name}"))

    def decide(self, machines: Sequence[Machine], sites: list[Process], awaited: str, commands: str) -> None:
        """Runs the review at each site, and the command that it prints."""
        review, decision = commands.splitlines()
        for machine, site in zip(machines, sites, strict=True):
            site.await_output(awaited)
            command, = re.findall(re.sub(r"\w+$", r"\\w+", decision), machine.run(f"cd study; {review}"))
            machine.run(f"cd study; {command}")

    def check_other_clients_of_the_proxy(self) -> None:
        follow = ("python -c 'import anabranch, readmission as r; "
                  'print([v.number for v in anabranch.follow("hospital-2.invite", r.Readmission())])\'')
        self.assertIn(f"[{ROUNDS}]", self.proxied.run(follow))
        proxy = self.proxied.environment["HTTPS_PROXY"]
        publish = INVITE.splitlines()[-1].replace('-c "', f'-c "{WITHOUT_EXEMPTIONS}')
        audit = (f'python -c "{WITHOUT_EXEMPTIONS}import anabranch.audit as a; a.main()" '
                 "--invitation runs/default/operator.invite || [ $? = 2 ]")  # 2: the updates are deleted
        for command, status, expected in [(publish, 1, "has a model already"), (audit, 0, "checked rounds")]:
            self.proxy.tunnels.clear()
            self.assertIn(expected, self.operator.run(command, status, https_proxy=proxy))
            self.assertIn(f"localhost:{self.local}", self.proxy.tunnels)

    def check_refusals(self) -> None:
        messages = {"ssl.ca.pem": "not signed by the CA in the invitation",
                    "sasl.password": "rejected the user name or password", "": "has been revoked"}
        with Firewall(self.advertised, self.bound):
            for site in self.direct, self.proxied:
                name = site.folder.name
                for key, wrong in ("ssl.ca.pem", self_signed(HOST)[0]), ("sasl.password", "guess"), ("", ""):
                    invitation = json.loads((self.operator.folder / f"{name}.invite").read_text())
                    if key:
                        invitation["kafka"][key] = wrong
                    else:
                        self.operator.run(f"anabranch clients revoke {name}")
                    (site.folder / f"{name}.invite").write_text(json.dumps(invitation))
                    output = site.run(JOIN.replace("hospital-1", name), 1)
                    self.assertEqual([each for each in messages.values() if each in output], [messages[key]])
                    self.assertNotIn("Traceback", output)


if __name__ == "__main__":
    unittest.main()
