# SPDX-License-Identifier: Apache-2.0
"""`anabranch demo`: a first study, with the commands that a real server and real sites use."""

from __future__ import annotations

import argparse
import contextlib
import pathlib
import re
import subprocess
import time
from collections.abc import Callable, Sequence

from anabranch._base import documents, shell_words, stop_signals
from anabranch._commands import demo_folder
from anabranch._commands.demo_folder import APP, FEDERATION, SITES, STUDY, site_folder
from anabranch._commands.demo_processes import Processes
from anabranch._commands.output import SHORT_HASH
from anabranch._researcher.client import Runs
from anabranch._researcher.manager import STORE
from anabranch._researcher.run import OPERATOR
from anabranch._site import decisions, review
from anabranch._site.policy.site_config import FILE, SiteConfig
from anabranch._site.site_folder import SiteFolder
from anabranch.errors import AnabranchError

POLL_SECONDS = 0.3


def demo(program: str, arguments: Sequence[str]) -> None:
    parser = argparse.ArgumentParser(
        "anabranch demo", description="Start a server and three sites with synthetic data on this machine, "
                                      "run a study and a training, and keep serving until Ctrl-C.")
    parser.add_argument("folder", metavar="FOLDER", nargs="?", type=pathlib.Path, default="demo",
                        help="a new folder, or that of an earlier demo to run its files again "
                             "(default: %(default)s)")
    folder = parser.parse_args(arguments).folder.expanduser()
    stop_signals.install()
    with Processes(demo_folder.lock_file(folder)) as processes:
        demo_folder.write_missing(folder)
        print(f"The files are in {folder}: {STUDY}, the app {APP}, and three sites with synthetic data.")
        try:
            _Demo(program, folder, processes).run()
        finally:
            print(f"\nStopping the sites and the server. The files and results stay in {folder}.", flush=True)


class _Demo:
    def __init__(self, program: str, folder: pathlib.Path, processes: Processes) -> None:
        self._program, self._folder, self._processes = program, folder, processes
        self._state = folder / "runs" / FEDERATION
        self._sites: list[str] = []  # that have been started
        self._said: set[str] = set()

    def run(self) -> None:
        dashboard = self._start_server()
        self._start_sites()
        print(f"The dashboard is at {dashboard}", flush=True)
        steps = ["run", "analyze", STUDY], ["run", "submit", APP, "--wait"]
        for step in steps:
            print(f"\n$ {self._program} {' '.join(step)}", flush=True)
            self._execute(step)  # after a mistake in an edited file, the user needs the server to try again
        print(f"\nThe dashboard is at {dashboard}\n"
              f"The server and the sites run until Ctrl-C. Edit {STUDY} or {APP}/app.py, and try it in a "
              f"second terminal:\n  cd {shell_words.quote(str(self._folder.absolute()))}",
              *(f"  {self._program} {' '.join(step)}" for step in steps), sep="\n", flush=True)
        self._until(lambda: False)

    def _start_server(self) -> str:
        """Returns the dashboard's link, whose token is only in the server's output."""
        print("Starting the server, which runs Kafka and Flink ...", flush=True)
        log = self._folder / "server.log"
        pid = self._processes.start_service(log, ["serve", "--port=0", f"--state={self._state.absolute()}"])
        # A killed server leaves this file behind.
        endpoint = self._state / STORE / "manager.json"
        self._until(lambda: endpoint.exists() and documents.read(endpoint)["pid"] == pid)
        origin, token = re.findall(r"(http://localhost:\d+)/#(\w+)", log.read_text("utf-8", "replace"))[0]
        return f"{origin}/runs#{token}"

    def _start_sites(self) -> None:
        print(f"Inviting and starting {', '.join(SITES)} ...", flush=True)
        runs = Runs(self._state)
        enrolled = {site["site"] for site in runs.sites()}
        for site in SITES:
            invitation = site_folder(pathlib.Path(), site) / f"{site}.invite"
            if site not in enrolled or not (self._folder / invitation).exists():
                invite = ["invite", site, "--force", f"--output={invitation}"]
                if self._execute(invite, stdout=subprocess.DEVNULL):
                    raise AnabranchError(f"{site} could not be invited")
            log = self._folder / invitation.with_name("site.log")
            self._processes.start_service(log, ["site", invitation.name])
            self._sites.append(site)

    def _execute(self, arguments: Sequence[str], stdout: int | None = None) -> int:
        process = self._processes.start(self._folder, arguments, stdout=stdout)
        self._until(lambda: process.poll() is not None)
        self._processes.forget(process)
        return process.returncode

    def _until(self, condition: Callable[[], bool]) -> None:
        while not condition():
            self._processes.require_services()
            for site in self._sites:
                with contextlib.suppress(AnabranchError, OSError):  # the site reports a broken site.yaml
                    self._decide(site_folder(self._folder, site))
            time.sleep(POLL_SECONDS)

    def _decide(self, site: pathlib.Path) -> None:
        """Stands in for a site's administrator. It gives no consent to a run that shows a site's own sums."""
        config = SiteConfig.read(site / FILE)
        folder = SiteFolder(config.state)
        for offer in review.unapproved(config, folder):
            if offer.submitter == OPERATOR:
                decisions.decide(folder, offer.code, approved=True)
                self._say_once(f"The demo approves the code {offer.code[:SHORT_HASH]} at each site. At a "
                               "real site, a person reads it first.")
        for group in review.unconfirmed_groups(folder):
            review.confirm(folder, group.fingerprint)
            self._say_once("The demo confirms the keys of the masks at each site. Real sites compare their "
                           "fingerprint first.")

    def _say_once(self, text: str) -> None:
        if text not in self._said:
            self._said.add(text)
            print(text, flush=True)
