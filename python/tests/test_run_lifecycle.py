# SPDX-License-Identifier: Apache-2.0
"""The lifecycle on real processes, on every commit. The full tier has the further cases."""

import pytest
from consortium import REGRESSION, Consortium, write_app
from test_simulate import built

from anabranch._apps.folder import AppFolder

pytestmark = pytest.mark.slow
SITES = "east", "west"
# A lost checkpoint would lose the momentum, and so change the digest.
SETTINGS = {"aggregation.optimizer": "momentum"}
FRAGILE = REGRESSION + """    if ask.round == 2 and (HOME / "broken").exists():
        raise ZeroDivisionError
"""


@pytest.fixture
def study(tmp_path, monkeypatch):
    if missing := built():
        pytest.skip(missing)
    # The optimizing compiler does not pay off in so short a life.
    monkeypatch.setenv("ANABRANCH_JAVA_OPTS", "-XX:TieredStopAtLevel=1")
    with Consortium(tmp_path) as study:
        study.serve()
        study.app = write_app(tmp_path / "app", FRAGILE)
        for site in SITES:
            study.invite(site)
            study.start_site(site)
            study.command(site, "site", "approve", AppFolder(study.app).archive.sha256)
        yield study


def test_a_run_that_is_suspended_resumed_and_drained_ends_like_an_undisturbed_one(study):
    undisturbed = study.ended(study.runs.submit(study.app, SETTINGS))
    assert (undisturbed.state, undisturbed.version) == ("finished", 4), undisturbed.reason

    (study.home("west") / "broken").touch()
    run = study.ended(study.runs.submit(study.app, {**SETTINGS, "training.extra.hold": 3}))
    assert (run.state, run.version) == ("failed", 1) and run.resumable_until, run.reason
    assert "ZeroDivisionError" in run.reason

    (study.home("west") / "broken").unlink()
    study.command("operator", "run", "resume", run.id)
    study.until(lambda: all((study.home(site) / "holding").exists() for site in SITES))

    study.command("operator", "run", "drain")
    assert study.runs.show(run).state == "queued" and study.running_jobs() == []
    study.command("operator", "run", "drain", "--undo")
    assert [row["action"] for row in study.runs.audit_log() if "drain" in row["action"]] == [
        "drained", "undrained"]
    for site in SITES:
        (study.home(site) / "go").touch()

    ended = study.ended(run)
    assert (ended.state, ended.digest) == ("finished", undisturbed.digest), ended.reason
    assert [report["outcome"] for report in ended.reports()] == ["COMPLETED"] * 4
