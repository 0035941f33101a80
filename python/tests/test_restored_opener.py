# SPDX-License-Identifier: Apache-2.0
"""An unmasking server that keeps running answers a server that was restored from a backup."""

import shutil

import pytest
from consortium import Consortium, write_app
from test_study import MASKED, hold, release

from anabranch._apps.folder import AppFolder

SITES = "east", "north", "west"


@pytest.mark.full
def test_an_unmasking_server_reconnects_for_old_and_new_runs(tmp_path):
    with Consortium(tmp_path) as study:
        study.serve()
        app, state = write_app(tmp_path / "app"), study.home("operator") / "runs/default"
        study.invite("notary", "--role=opener")
        study.start("notary", "opener", "--invitation=own.invite")
        for site in SITES:
            study.invite(site)
            study.start_site(site)
            study.command(site, "site", "approve", AppFolder(app).archive.sha256)
        first = study.runs.submit(app, MASKED)
        for site in SITES:
            study.said(site, "keys await confirmation")
            study.command(site, "site", "confirm", study.said("notary", r"fingerprint.*: (\w{32})")[1])
        study.runs.stop(first)
        held = hold(study, app, MASKED)
        for name in "operator", *SITES:
            study.kill(name)
        shutil.copytree(state, tmp_path / "backup")

        # Each start raises the leader epochs, which the unmasking server's consumers remember.
        for _ in range(2):
            study.serve()
            probe = study.runs.submit(app, MASKED)
            study.until(lambda run=probe: "unmasking" not in (why := study.runs.show(run).reason) and why)
            study.kill("operator")
        shutil.rmtree(state)
        shutil.copytree(tmp_path / "backup", state)
        study.serve()
        release(study)
        for site in SITES:
            study.start_site(site)

        new = study.runs.submit(app, MASKED)
        assert study.runs.wait(held, 300).state == study.runs.wait(new, 300).state == "finished"
        assert study.runs.show(held).digest == study.runs.show(new).digest
