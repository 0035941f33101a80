# SPDX-License-Identifier: Apache-2.0
"""Every kind of submitted run with masks, on a server that has no unmasking server."""

import re
import subprocess
import sys

import pytest
from analysis_sites import CATEGORIES, fitted, tables
from consortium import Consortium, write_app
from manual import ROOT
from test_study import hold, release

from anabranch import AnabranchError
from anabranch._apps.folder import AppFolder

pytestmark = pytest.mark.full
SITES = tables(31, {"east": 90, "north": 140, "south": 700, "west": 260})
MASKED, COLUMNS = {"protection.kind": "masked"}, "[age, sex, died]"
GLM = {
    "kind": "glm",
    "family": "binomial",
    "outcome": "died",
    "terms": ["age", "sex"],
    "categories": {"sex": CATEGORIES["sex"]},
}


def start_site(study, site):
    study.start_site(
        site,
        f"  train: rows.csv\n  test: rows.csv\nstatistics: {{train: {COLUMNS}}}\n"
        f"analyses: {{train: {{glm: {COLUMNS}}}, test: {{evaluation: {COLUMNS}}}}}\n"
        "privacy: {protection: masked, scheme: between-sites}\n",
    )


@pytest.fixture(scope="module")
def study(tmp_path_factory):
    with Consortium(tmp_path_factory.mktemp("masked")) as study:
        study.serve()
        study.app = write_app(study.folder / "app")
        for site, rows in SITES.items():
            study.invite(site)
            rows.to_csv(study.home(site) / "rows.csv", index=False)
            start_site(study, site)
            study.command(site, "site", "approve", AppFolder(study.app).archive.sha256)
        run = study.runs.submit(study.app, MASKED)
        fingerprints = set()
        for site in SITES:
            study.said(site, "keys await confirmation")
            fingerprints.add(re.search(r"fingerprint (\w{32})", study.command(site, "site", "review"))[1])
            study.command(site, "site", "confirm", *fingerprints)
        study.trained = study.ended(run)
        yield study


def test_one_confirmation_serves_every_kind_of_run(study):
    assert (study.trained.state, study.trained.version) == ("finished", 4)
    fit = study.ended(study.runs.submit_analysis(GLM, settings=MASKED))
    files = {site: study.home(site) / "rows.csv" for site in SITES}
    assert study.runs.analysis(fit)._fit == fitted(files, GLM)._fit
    some = list(SITES)[1:]
    fewer = study.runs.submit_statistics("train", ["age"], sites=some, settings=MASKED)
    study.decide(*some)  # they consent for the site that is missing, and confirm no keys
    ages = study.runs.statistics(fewer)
    assert ages.loc["age", "count"] == sum(SITES[site]["age"].count() for site in some)
    scored = study.ended(study.runs.submit_evaluation(fit))
    assert (scored.state, scored.effective_settings["protection.scheme"]) == ("finished", "between-sites")


def test_a_plain_run_has_no_scheme(study):
    assert "protection.scheme" not in study.runs.submit(study.app).effective_settings


def test_the_export_and_the_site_name_the_scheme(study, tmp_path):
    study.runs.export(study.trained, tmp_path / "operator")
    study.said("east", r"run 1 \(app\): finished")
    study.command("east", "site", "export", 1, "--output", tmp_path / "site")
    for folder in "operator", "site":
        assert "secure aggregation with masks between sites" in (tmp_path / folder / "report.html").read_text(
            "utf-8"
        )
    (log,) = study.home("east").glob("site-state/runs/1-*/log.txt")
    assert "updates are masked (secure aggregation) between the sites" in log.read_text("utf-8")


def test_a_missing_site_costs_no_round_and_the_auditor_agrees(study):
    run = hold(study, study.app, MASKED | {"kafka.keep-updates": True})
    audit = subprocess.run(
        [sys.executable, "-m", "anabranch.audit", f"--run={run.id}", "--key=runs/default/run-store/job.key"],
        capture_output=True,
        text=True,
        **study._options("operator"),
    )
    assert "1 of 1 checked rounds are as announced" in audit.stdout, audit.stdout + audit.stderr
    study.kill("west")
    release(study)
    study.until(lambda: (found := study.runs.show(run).open_round) and list(found["waiting_for"]) == ["west"])
    start_site(study, "west")
    assert study.ended(run).digest == study.trained.digest
    assert [each["outcome"] for each in study.runs.show(run).reports()] == ["COMPLETED"] * 4


@pytest.mark.parametrize(
    ("settings", "remedy"),
    [
        ({"round.quorum": 3}, "Set round.quorum to cohort.size, or use unmasking servers"),
        (
            {"protection.scheme": "unmasking-servers"},
            "invite NAME --role opener.* Or set protection.scheme=between-sites",
        ),
    ],
)
def test_a_run_that_neither_scheme_can_serve_is_refused(study, settings, remedy):
    with pytest.raises(AnabranchError, match=remedy):
        study.runs.submit(study.app, MASKED | settings)


def test_a_site_of_release_0_4_is_named(study, tmp_path):
    archive = subprocess.check_output(
        ["git", "archive", "fd2abbff", "python/src", "protocol/src/main/avro"], cwd=ROOT
    )
    subprocess.run(["tar", "x"], input=archive, cwd=tmp_path, check=True)
    study.invite("old")
    early = study.runs.submit(study.app, MASKED)
    (study.home("old") / "site.yaml").write_text("data: {}\n")
    study.start(
        "old",
        "site",
        "own.invite",
        program=("env", f"PYTHONPATH={tmp_path / 'python/src'}", sys.executable, "-m", "anabranch"),
    )
    study.until(lambda: any(site["site"] == "old" and site["release"] for site in study.runs.sites()))
    study.until(lambda: "the release of old is too old" in study.runs.show(early).reason)
    with pytest.raises(AnabranchError, match="the release of old is too old for this run: upgrade"):
        study.runs.submit(study.app, MASKED)
