# SPDX-License-Identifier: Apache-2.0
"""`where` and "@site" at standing sites that are old, restart or have a full disk.

The tests share a server, and need the Git history and /dev/full.
"""

import json
import subprocess
import sys

import pytest
from analysis_sites import fitted, pd, tables
from consortium import Consortium
from manual import ROOT
from table_study import MASKED, confirm_keys, permissions

from anabranch import AnabranchError
from anabranch._questions.disclosure.limits import Limits

pytestmark = pytest.mark.full
SITES = tables(41, {"north": 300, "south": 500, "west": 800})
COLUMNS, WHERE = ["age", "cost", "tiny", "died"], {"age": {"min": 52}}
OPT_INS = permissions(COLUMNS) + "where: {train: [age]}\nprivacy: {allow_site_totals: true}\n"
GLM = {"kind": "glm", "family": "binomial", "outcome": "died", "terms": ["tiny"], "where": WHERE}
# A launch command whose process stops once, after this many sums.
HOLDS = """
import pathlib, runpy, sys, time
from anabranch._questions.site import QuestionSite

count, marker, answer = int(sys.argv[1]), pathlib.Path(__file__).with_name("holding"), QuestionSite.answer

def hold(self, plan, sums, received):
    if len(sums) == count and not marker.exists():
        marker.touch()
        time.sleep(600)
    return answer(self, plan, sums, received)

QuestionSite.answer, sys.argv = hold, sys.argv[3:]
runpy.run_module(sys.argv[0], run_name="__main__")
"""


@pytest.fixture(scope="module")
def study(tmp_path_factory):
    with Consortium(tmp_path_factory.mktemp("cohorts")) as study:
        study.serve()
        for site, rows in SITES.items():
            study.invite(site)
            rows.to_csv(study.home(site) / "rows.csv", index=False)
            study.start_site(site, OPT_INS)
        run = study.runs.submit_analysis(GLM, settings=MASKED)
        confirm_keys(study, SITES)
        study.model = study.ended(run)
        yield study


def sent_in(study, site, run):
    """The lines of the site's log that stand for numbers."""
    files = study.home(site).glob(f"site-state/runs/{run.id}-*/state/sent.jsonl")
    return [line for file in files for line in file.read_text().splitlines()
            if '"totals"' in line or '"update"' in line]


def test_an_evaluation_reports_the_rows_that_the_criteria_exclude(study):
    run = study.runs.submit_evaluation(study.model, dataset="train", sites=["south", "west"],
                                       settings={"protection.kind": "plain"})
    rows = pd.concat([SITES["south"], SITES["west"]])
    flow, = study.runs.evaluation(run).attrs["flow"]
    assert [each["remaining"] for each in flow] == [len(rows), *[(rows.age >= 52).sum()] * 2]
    assert "age >= 52" in study.command("operator", "run", "show", run.id)
    log, = study.home("west").glob(f"site-state/runs/{run.id}-*/log.txt")
    assert "sums" in log.read_text() and "update" not in log.read_text()


def test_a_restart_changes_no_bit_of_the_effects_by_site(study):
    analysis = GLM | {"family": "gamma", "outcome": "cost", "terms": ["age", "@site", "age:@site"]}
    expected = fitted({site: study.home(site) / "rows.csv" for site in SITES}, analysis,
                      Limits(shows_own=True))
    (script := study.home("south") / "holds.py").write_text(HOLDS)
    launch = json.dumps([sys.executable, str(script), str(len(expected.sums) - 5)])
    study.kill("south")
    study.start_site("south", f"{OPT_INS}launch: {launch}\n")

    run = study.runs.submit_analysis(analysis, settings=MASKED, sites=SITES)
    study.until((study.home("south") / "holding").exists)
    for site in "south", "west":
        study.kill(site)
        study.start_site(site, OPT_INS)

    found = study.runs.analysis(study.ended(run))
    assert found._fit == expected._fit and found.site_effects.equals(expected.site_effects)
    own = study.until(lambda: [*study.home("south").glob(f"site-state/runs/{run.id}-*/result.json")])
    assert json.loads(own[0].read_text())["fit"] == expected._fit


@pytest.mark.parametrize("protection", ["plain", "masked"])
def test_no_site_is_left_out_in_the_middle_of_a_round_of_sums(study, protection):
    (script := study.home("south") / "holds.py").write_text(HOLDS)
    (marker := study.home("south") / "holding").unlink(missing_ok=True)
    study.kill("south")
    study.start_site("south", f"{OPT_INS}launch: {json.dumps([sys.executable, str(script), '3'])}\n")
    run = study.runs.submit_analysis(GLM, settings={"protection.kind": protection}, sites=SITES)
    study.until(marker.exists)
    study.command("operator", "run", "drain")

    try:
        with pytest.raises(AnabranchError, match="has sums of all its sites"):
            study.runs.resume(run, without=["south"])
    finally:
        study.kill("south")
        study.start_site("south", OPT_INS)
        study.command("operator", "run", "drain", "--undo")
    assert study.runs.analysis(study.ended(run))._fit == study.runs.analysis(study.model)._fit


def test_a_site_answers_a_subset_only_once_its_disk_has_room_for_it(study):
    memory, where = study.home("west") / "site-state/subsets.json", {"age": {"min": 70}}
    before = json.loads(memory.read_text())["answers"]
    memory.with_name("subsets.json.unfinished").symlink_to("/dev/full")  # the failed write removes it
    run = study.runs.submit_statistics("train", ["cost"], where=where, sites=["west"])

    study.said("west", "cannot record its answer in subsets.json, so it does not answer yet: No space left")
    assert study.runs.statistics(run)["count"]["cost"] == (SITES["west"].age >= 70).sum()
    after = json.loads(memory.read_text())["answers"]
    assert before and after[:-1] == before
    assert json.dumps({"where": {"age": {"min": 70.0}}}) in after[-1]["conditions"]


def test_a_site_of_release_0_4_is_named_and_never_ignores_where(study, tmp_path):
    archive = subprocess.check_output(["git", "archive", "fd2abbff", "python", "protocol"], cwd=ROOT)
    subprocess.run(["tar", "x"], input=archive, cwd=tmp_path, check=True)
    study.invite("old")
    SITES["west"].to_csv(study.home("old") / "rows.csv", index=False)
    (study.home("old") / "site.yaml").write_text(f"data:\n{permissions(COLUMNS)}")
    options = {"sites": ["west", "old"], "settings": {"protection.kind": "plain"}}
    submissions = [lambda: study.runs.submit_analysis(GLM, **options),
                   lambda: study.runs.submit_statistics("train", ["cost"], where=WHERE, **options),
                   lambda: study.runs.submit_evaluation(study.model, dataset="train", **options)]

    # Its release is unknown until it has connected, so these runs are offered to it.
    analysis, statistics, evaluation = (submit() for submit in submissions)
    study.start("old", "site", "own.invite",
                program=("env", f"PYTHONPATH={tmp_path / 'python/src'}", sys.executable, "-m", "anabranch"))
    for run in analysis, statistics, evaluation:
        study.until(lambda run=run: "the release of old is too old" in study.runs.show(run).reason)

    for submit in submissions:
        with pytest.raises(AnabranchError, match="the release of old is too old"):
            submit()
    assert not any(sent_in(study, "old", run) for run in (analysis, statistics, evaluation))
