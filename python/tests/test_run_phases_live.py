# SPDX-License-Identifier: Apache-2.0
"""The commands and the dashboard of a real server agree on a run. The tests share the server."""

import json
import re
import urllib.request

import pytest
from consortium import REGRESSION, Consortium, write_app

from anabranch._apps.folder import AppFolder

pytestmark = pytest.mark.full
# Its f1 is best in round 2.
MEASURES = REGRESSION + '    return {"loss": 1 / ask.round, "f1": 0.5 - abs(ask.round - 2) / 8}\n'
UNTESTED = re.sub(', "test": .*}', "}", MEASURES)


@pytest.fixture(scope="module")
def study(tmp_path_factory):
    with Consortium(tmp_path_factory.mktemp("phases")) as study:
        study.serve()
        study.invite("north")
        study.start_site("north")
        study.app = write_app(study.folder / "tested", MEASURES)
        study.untested = write_app(study.folder / "untested", UNTESTED)
        for app in study.app, study.untested:
            study.command("north", "site", "approve", AppFolder(app).archive.sha256)
        yield study


def dashboard(study, path, method="GET"):
    token = study.said("operator", r"page +\S+#(\S+)\n")[1]
    request = urllib.request.Request(f"http://localhost:{study.page}/{path}", method=method,
                                     headers={"Authorization": f"Bearer {token}"})
    with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=120) as answer:
        return json.load(answer) if method == "GET" else None


def rows(study, run):
    """The run's row in `run list`, and on the dashboard."""
    listed = json.loads(study.command("operator", "run", "list", "--format=json"))
    return (next(row for row in listed if row["run"] == run.id),
            next(row for row in dashboard(study, "runs/overview")["runs"] if row["id"] == run.id))


def held(study):
    """Submits a run whose second round waits until `release`."""
    for name in "go", "holding":
        (study.home("north") / name).unlink(missing_ok=True)
    run = study.runs.submit(study.app, {"training.extra.hold": 2})
    study.until((study.home("north") / "holding").exists)
    return run


def release(study):
    (study.home("north") / "go").touch()


@pytest.mark.parametrize("app, settings, metric, value", [
    ("app", {"stop.metric": "f1"}, "f1", 0.25), ("untested", {}, "loss", 0.25)])
def test_the_list_and_the_dashboard_have_the_same_score(study, app, settings, metric, value):
    listed, shown = rows(study, study.ended(study.runs.submit(getattr(study, app), settings)))
    assert (listed["metric"], listed["value"], listed["metric_version"]) == (metric, value, None)
    last = shown["score"]["last"]
    assert (shown["score"]["metric"], last["value"], last.get("version")) == (metric, value, None)
    assert (listed["phase"], listed["rounds"]) == (shown["phase"], shown["rounds"]) == ("finished", 4)


@pytest.mark.parametrize("how", ["command", "button"])
def test_resuming_ends_a_pause(study, how):
    run = held(study)
    dashboard(study, f"run/{run.id}/pause", "POST")
    release(study)
    study.until(lambda: f"'anabranch run resume {run.id}'" in study.command("operator", "run", "list"))
    assert [row["phase"] for row in rows(study, run)] == ["paused", "paused"]
    assert study.runs.show(run).state == "running"
    if how == "command":
        study.command("operator", "run", "resume", run.id)
    else:
        dashboard(study, f"run/{run.id}/resume", "POST")
    assert study.ended(run).phase == "finished"


@pytest.mark.parametrize("end", ["stop", "finish"])
def test_no_reader_outlives_the_topics_of_a_run_whose_page_was_open(study, end):
    run = held(study)
    study.until(lambda: {"now", "progress"} <= dashboard(study, f"run/{run.id}/state/0").keys())
    if end == "stop":
        dashboard(study, f"run/{run.id}/stop", "POST")
    release(study)
    study.until(lambda: dashboard(study, f"runs/{run.id}/summary")["released"])
    study.runs.delete(run)
    study.ended(study.runs.submit(study.app))  # meanwhile, a reader would have warned
    assert f"{run.federation}." not in study.output("operator")


def test_a_run_below_a_sites_floor_is_refused_until_the_site_changes_it(study):
    config = study.home("north") / "site.yaml"
    before = config.read_text()
    config.write_text(f"{before}privacy.min_rows: 5000\n")
    study.kill("north")
    study.start("north", "site", "own.invite")
    said = study.command("operator", "run", "submit", study.app, "--wait", status=1)
    run = study.runs.list()[-1]
    assert (run.state, run.phase, run.reason_code) == ("failed", "refused", "refused")
    assert f"run {run.id} refused: leave this site out, or have it lower min_rows; cause: " in said
    assert "fewer than 5000 rows" in run.reason and run.remedy not in run.reason and "resume" not in said
    assert [(row["phase"], row["remedy"]) for row in rows(study, run)] == [("refused", run.remedy)] * 2
    listed = study.command("north", "site", "status").splitlines()
    assert any(" refused " in line and "the training data has fewer" in line for line in listed)
    config.write_text(before)
    study.kill("north")
    study.start("north", "site", "own.invite")
    assert study.ended(study.runs.resume(run)).phase == "finished"
