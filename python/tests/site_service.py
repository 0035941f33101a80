# SPDX-License-Identifier: Apache-2.0
"""Runs `anabranch site` as a process whose server is a folder. Its apps must not need a broker."""

import json
import os
import pathlib
import subprocess
import sys
import time

from consortium import consenting

import anabranch
from anabranch._apps.archive import Archive
from anabranch._protocol.wire.signing_key import generate_signing_key
from anabranch._site import service
from anabranch._site.site_folder import SiteFolder
from anabranch.launcher import main

SOURCE = pathlib.Path(anabranch.__file__).resolve().parents[1]
# Notes each start in the site's home, and then waits.
WAITS = """
import os, pathlib, time
make_model = fit = print

def load_data(paths, extra):
    with open(os.environ["STARTS"], "a") as starts:
        print(os.getpid(), *sorted(paths), file=starts)
    time.sleep(600)
"""


def until(condition):
    deadline = time.monotonic() + 120
    while not (value := condition()):
        assert time.monotonic() < deadline
        time.sleep(0.05)
    return value


def is_alive(pid):
    try:
        return pathlib.Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[0] != "Z"
    except (FileNotFoundError, ProcessLookupError):
        return False


def has_ended(pid):
    """A site kills an app's process, but is not its parent and so does not wait for it."""
    return until(lambda: not is_alive(pid))


def replace(file, text):
    file.with_suffix(".new").write_text(text)
    file.with_suffix(".new").replace(file)


class Service:
    def __init__(self, home):
        self.home, self.runs, self.process = home, [], None
        (home / "invite").write_text(json.dumps(
            {"anabranch": 1, "federation": "f", "client": "me", "brokers": [], "kafka": {}}))
        generate_signing_key(home / "key")
        self.folder = SiteFolder(home / "site-state")
        self.configure("max_runs: 2")
        self.publish()

    def configure(self, text):
        """Without a sandbox by default, because the apps note their process ids beside the site."""
        replace(self.home / "site.yaml", consenting(text) + "sandbox: false\n" * ("sandbox" not in text))

    def publish(self, **more):
        replace(self.home / "inbox", json.dumps({"runs": self.runs, "groups": {}, **more}))

    def offer(self, source=WAITS, approved=True, **fields):
        archive, number = Archive.of({"app.py": source}), len(self.runs) + 1
        (self.home / archive.sha256).write_bytes(archive.content)
        self.runs.append({"id": number, "uid": f"{number:016x}", "state": "running", "app": "risk",
                          "code": archive.sha256, "signatures": [], "extra": {}, "protection": "plain",
                          "noise": "none", "seed": 1, "group": None, "sites": ["me", "x", "y"], **fields})
        if approved:
            self.folder.decide(archive.sha256, True)
        self.publish()

    def start(self, output=None, **environment):
        (self.home / "report").unlink(missing_ok=True)
        with open(output or self.home / "output", "a") as log:
            self.process = subprocess.Popen(
                [sys.executable, __file__, "site", "invite", "--key", "key"], cwd=self.home, stdout=log,
                stderr=log, env={**os.environ, "PYTHONPATH": str(SOURCE), "STARTS": str(self.home / "starts"),
                                 "XDG_STATE_HOME": str(self.home / "xdg"), **environment})

    def close(self):
        if self.process:
            self.process.terminate()
            self.process.wait()

    @property
    def output(self):
        return (self.home / "output").read_text()

    @property
    def starts(self):
        file = self.home / "starts"
        return [line.split() for line in file.read_text().splitlines()] if file.exists() else []

    def status(self, run=1):
        assert self.process.poll() is None
        file = self.home / "report"
        found = json.loads(file.read_text())["runs"].get(f"{run:016x}") if file.exists() else None
        return f"{found['state']}: {found['detail']}" if found else ""

    def reports(self, text, run=1):
        until(lambda: text in self.status(run))


class FolderMailbox:
    def __init__(self, *_):
        self._inbox = None

    def poll(self, seconds):
        time.sleep(seconds)
        before, self._inbox = self._inbox, json.loads(pathlib.Path("inbox").read_text())
        return self._inbox if self._inbox != before else None

    def report(self, fields):
        replace(pathlib.Path("report"), json.dumps(fields))

    def download(self, offer, sha256):
        return pathlib.Path(sha256).read_bytes()

    def close(self):
        pass


if __name__ == "__main__":
    service.Mailbox = FolderMailbox
    main()
