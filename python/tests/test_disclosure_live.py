# SPDX-License-Identifier: Apache-2.0
"""The pooled test at standing sites without any privacy setting, through kills of each party."""

import json
import sys

import pytest
from analysis_sites import fitted, pd, tables
from consortium import Consortium

from anabranch._questions.disclosure.answered_rows import FILE, AnsweredRows

pytestmark = [pytest.mark.slow, pytest.mark.filterwarnings("ignore::anabranch.AnabranchWarning")]
SITES = tables(7, {"first": 120, "second": 200, "third": 300})
OPT_INS = "  train: rows.csv\nanalyses: {train: {table1: [sex, ward, cost]}}\nwhere: {train: [cost]}\n"
TABLE = {"kind": "table1", "group": "sex", "columns": ["ward"],
         "categories": {"sex": ["F", "M"], "ward": ["medical", "surgical", "burns"]},
         "where": {"cost": {"below": pd.concat(SITES.values())["cost"].max()}}}
# A launch command whose process stops once, before it sends a certain step after so many sums.
HOLDS = """
import pathlib, runpy, sys, time
from anabranch._questions.site import QuestionSite

step, least, marker = sys.argv[1], int(sys.argv[2]), pathlib.Path(__file__).with_name("holding")
answer = QuestionSite.answer

def hold(self, plan, sums, received):
    found = answer(self, plan, sums, received)
    if step in self._replay.request.about and len(sums) >= least and not marker.exists():
        marker.touch()
        time.sleep(600)
    return found

QuestionSite.answer, sys.argv = hold, sys.argv[4:]
runpy.run_module(sys.argv[0], run_name="__main__")
"""
# The first two have sent their pads and have yet to use them, and the judge has yet to remove its own.
STEPS = {"first": ("hidden differences", 0), "second": ("hidden differences", 12),
         "third": ("which cells", 17)}


@pytest.mark.full
def test_kills_of_the_sites_and_the_server_during_tests_keep_the_result(tmp_path):
    with Consortium(tmp_path, by_default=True) as study:
        study.serve()
        for site, rows in SITES.items():
            study.invite(site)
            rows.to_csv(study.home(site) / "rows.csv", index=False)
            (script := study.home(site) / "holds.py").write_text(HOLDS)
            launch = json.dumps([sys.executable, str(script), *map(str, STEPS[site])])
            study.start_site(site, f"{OPT_INS}launch: {launch}\n")
        run = study.runs.submit_analysis(TABLE)
        study.decide(*SITES)

        for site in SITES:
            study.until((study.home(site) / "holding").exists)
            study.kill(site)
            if site == "second":
                study.kill("operator")
                study.serve()
            study.start_site(site, OPT_INS)

        found = study.runs.analysis(study.ended(run))
        files = {site: study.home(site) / "rows.csv" for site in SITES}
        expected = fitted(files, TABLE, memories={
            site: AnsweredRows(file, "train", file.parent / "site-state" / FILE, is_rehearsal=True)
            for site, file in files.items()})
        assert found._fit == expected._fit and found.summary() == expected.summary()
        assert "ward: surgical or burns" in found.summary() or "ward: medical or burns" in found.summary()


def test_standing_sites_keep_the_counts_of_two_runs_apart_after_a_restart(tmp_path):
    opt_ins = "  train: rows.csv\nanalyses: {train: {kaplan-meier: [days, relapse]}}\n"
    with Consortium(tmp_path, by_default=True) as study:
        study.serve()
        for site, rows in tables(7, {"none": 9, "first": 120, "second": 200, "third": 300}).items():
            if site in SITES:
                study.invite(site)
                rows.to_csv(study.home(site) / "rows.csv", index=False)
                study.start_site(site, opt_ins)
        counted = []
        for until in 700, 450:
            run = study.runs.submit_analysis({"kind": "kaplan-meier", "time": "days", "event": "relapse",
                                              "times": {"every": 1, "until": until}})
            if not counted:
                study.decide(*SITES)
            counted.append(study.runs.analysis(study.ended(run)).table["events"].dropna().cumsum())
            for site in SITES:
                study.kill(site)
                study.start_site(site, opt_ins)
    assert min(map(len, counted)) > 5 and pd.concat(counted).drop_duplicates().sort_values().diff().min() >= 5


@pytest.mark.full
def test_sites_with_a_memory_budget_keep_the_curves_of_a_cohort_and_its_arms_apart(tmp_path):
    from test_group_cuts import DAILY, assert_no_few_rows, counted, curve, studies

    sites = studies.Study().sites(3)
    with Consortium(tmp_path, by_default=True) as study:
        study.serve()
        for site, rows in sites.items():
            study.invite(site)
            rows.to_csv(study.home(site) / "rows.csv", index=False)
            study.start_site(site, "  train: rows.csv\nanalyses: {train: {kaplan-meier: [days, died, arm]}}\n"
                                   "max_memory: 200mb\n")
        found = {}
        for column in "all", "arm":
            run = study.runs.submit_analysis(curve(column, DAILY))
            if not found:
                study.decide(*sites)
            found[column] = study.runs.analysis(study.ended(run))
    for status in "events", "censored":
        answers = [counted(result, column, status) for column, result in found.items()]
        assert min(len(each) for answer in answers for each in answer) > 10
        assert_no_few_rows(answers)
    for arm, rows in pd.concat(sites.values()).groupby("arm"):
        assert studies.compared(found["arm"], arm, rows)["error"].max() < 0.02
