# SPDX-License-Identifier: Apache-2.0
"""`site status` and `site decline` beside a running site."""

import contextlib
import json
import sys

import pytest
from site_service import Service, has_ended, until

from anabranch._commands.site_command import site as site_command
from anabranch._site import downloads

pytestmark = [pytest.mark.slow,
              pytest.mark.skipif(sys.platform != "linux", reason="reads /proc")]


@pytest.fixture
def site(tmp_path):
    with contextlib.closing(Service(tmp_path)) as site:
        yield site


@pytest.fixture
def command(site, capsys):
    def run(*arguments):
        site_command("anabranch", [*arguments, "--config", str(site.home / "site.yaml")])
        return capsys.readouterr().out

    return run


def status_of(command):
    status = json.loads(command("status", "--format", "json"))
    return status["connection"]["state"], [run["state"] for run in status["runs"]]


def test_a_site_declines_one_run_of_approved_code(site, command):
    site.offer()
    site.start()
    pid = until(lambda: site.starts)[0][0]
    site.offer(state="waiting")
    until(lambda: status_of(command) == ("connected", ["running", "ready"]))

    command("decline", "1", "--reason", "No ethics vote yet")
    site.reports("refused: the site has declined this run: No ethics vote yet")
    assert has_ended(pid) and site.status(2) == "ready: "
    assert "the site has declined this run" in command("review")
    command("decline", "1", "--undo")
    until(lambda: len(site.starts) == 2)

    del site.runs[1]
    site.publish()
    until(lambda: status_of(command) == ("connected", ["running", "ended"]))
    site.process.kill()
    site.process.wait()
    assert status_of(command) == ("stopped", ["interrupted", "ended"])


def test_a_site_reports_what_a_run_has_downloaded_across_restarts(site):
    site.offer(state="waiting")
    site.start()
    site.reports("ready")
    (folder := site.folder.run(site.folder.offers()[0])).mkdir()
    for size in 400, 0, 20:
        downloads.add(folder, size)
    until(lambda: json.loads((site.home / "report").read_text())["downloadedBytes"] == {f"{1:016x}": 420})
