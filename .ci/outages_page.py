# SPDX-License-Identifier: Apache-2.0
"""Follows runs on the dashboard in Chromium while a site and the server go away and come back.

With an argument, it saves screenshots in that folder.
"""

import pathlib
import re
import shutil
import sys
import tempfile

import numpy as np
import pandas as pd
from analyses_page import Consortium, Reader
from any_page import check_layout
from playwright.sync_api import expect, sync_playwright
from study_page import APP, write_app

from anabranch._apps.folder import AppFolder

SITES = "east", "north"
RULES = """  train: rows.csv
analyses: {train: {glm: [age, dose, cost], evaluation: [age, dose, cost]}}
where: {train: [age]}
"""
OLDER = {"kind": "glm", "family": "gaussian", "outcome": "cost", "terms": ["dose"],
         "where": {"age": {"min": 60}}}


def rows_of(site):
    random = np.random.default_rng(list(site.encode()))
    age, dose = random.integers(30, 90, 300), random.normal(5, 1, 300)
    return pd.DataFrame({"age": age, "dose": dose, "cost": dose * age / 20 + random.normal(0, 1, 300)})


class Operator:
    """Has the home page in one tab, and a run's page in another."""

    def __init__(self, context, study):
        self.study, self.home, self.page = study, context.new_page(), context.new_page()
        self.page.on("dialog", lambda dialog: dialog.accept())
        self.open_home()

    def open_home(self):
        self.address = self.study.said("operator", r"page +(\S+)\n")[1]
        self.home.goto("about:blank")  # a change of the token alone would not load the page again
        self.home.goto(self.address)

    def open(self, run):
        self.page.goto("about:blank")
        self.page.goto(self.address.replace("#", f"run/{run}#"))  # as typed, without the last slash

    def listed(self, run):
        return self.home.locator("#waiting li", has_text=f"Run {run}:")

    def button(self, name):
        return self.page.get_by_role("button", name=name, exact=True)

    def look(self, page, name):
        check_layout(page, f"{sys.argv[1]}/{name}" if sys.argv[1:] else None)


def absent_site(operator, study):
    for site in SITES:
        study.invite(site)
        rows_of(site).to_csv(study.home(site) / "rows.csv", index=False)
    study.start_site("north", RULES)
    operator.analysis = run = study.runs.submit_analysis(OLDER, sites=SITES).id
    expect(operator.listed(run).locator("dt, dd")).to_have_text(["east", re.compile("it has not connected")])
    expect(operator.listed(run)).to_contain_text("Ask east to start 'anabranch site'")
    operator.open(run)
    expect(operator.page.locator("#notice")).to_contain_text(f"run resume {run} --without east")
    operator.look(operator.page, "absent")
    study.start_site("east", RULES)
    expect(operator.page.locator("#notice")).to_be_hidden()


def result_with_where(operator, study):
    rows = pd.concat(map(rows_of, SITES))
    older = rows[rows["age"] >= 60]
    reader = Reader(operator.page, "operator", operator.address, None)
    expect(operator.page.get_by_role("region", name="Flow of rows")).to_be_visible()
    assert reader.terms("#question")["inclusion criteria"] == "age is at least 60"
    assert list(reader.table("Flow of rows")["remaining"])[:2] == [str(len(rows)), str(len(older))]
    slope = float(reader.table("Coefficients").set_index("term")["coef"]["dose"])
    assert abs(slope / np.polyfit(older["dose"], older["cost"], 1)[0] - 1) < 1e-3

    operator.open(scored := study.runs.submit_evaluation(operator.analysis, dataset="train").id)
    expect(operator.page.locator("h1")).to_have_text(f"Run {scored}: evaluation of run {operator.analysis}")
    expect(operator.page.get_by_role("region", name="Scores")).to_be_visible()
    scores = dict(reader.table("Scores").values)
    assert scores["dataset"] == "train" and "mean of site R²" in scores, scores


def offline_site(operator, study):
    app = write_app(study.folder / "risk", APP, "round.limit: 30\ntraining.extra: {hold: 3, batches: 3}\n")
    for site in SITES:
        study.command(site, "site", "approve", AppFolder(app).archive.sha256)
    (study.home("north") / "go").touch()
    operator.training = run = study.runs.submit(app, sites=SITES).id
    operator.open(run)
    study.until((study.home("east") / "holding").exists)
    operator.button("Pause").click()
    expect(operator.page.locator("#reason")).to_contain_text("it pauses after this round")
    study.kill("east")
    east = operator.home.locator("#sites tbody tr", has_text="east")
    expect(east).to_contain_text(re.compile("offline, last seen"))
    expect(operator.listed(run)).to_contain_text(re.compile("east.*offline.*Ask east to start"))
    expect(operator.page.locator("#notice")).to_contain_text(f"run resume {run} --without east")
    operator.look(operator.home, "offline")

    (study.home("east") / "go").touch()
    study.start_site("east", RULES)
    expect(operator.page.locator("#state")).to_have_text("paused")
    expect(operator.page.locator("#notice")).to_be_hidden()
    expect(east).not_to_contain_text("offline")


def server_restart(operator, study):
    operator.home.get_by_label(str(operator.analysis), exact=True).check()
    study.kill("operator")
    expect(operator.home.locator("#note")).to_contain_text("The server does not answer")
    expect(operator.page.locator("#state")).to_have_text("unreachable")
    study.serve()
    expect(operator.home.locator("#note")).to_contain_text("needs its access token")
    expect(operator.page.locator("#reason")).to_contain_text("needs its access token")
    expect(operator.page.locator("#state")).to_have_text("error")

    operator.open_home()
    expect(operator.home.locator("#list input:checked")).to_have_count(1)
    expect(operator.home.locator("#results h2")).to_contain_text([f"Run {operator.analysis}: "])
    expect(operator.home.locator("#note")).to_be_hidden()
    operator.open(operator.training)
    expect(operator.page.locator("#state")).to_have_text("paused")
    expect(operator.page.locator("#rounds summary", has_text="completed")).to_have_count(3)


def rollback(operator, study):
    page, run = operator.page, operator.training
    refusal = page.evaluate("post('rollback/999').catch(problem => problem.message)")
    assert re.fullmatch(r"the topics do not hold version 999, only [\w, ]+", refusal), refusal
    operator.button("Roll back").click()
    expect(page.get_by_role("option")).to_have_text(["3", "2", "1", "0", "best"])
    page.get_by_label("Version to restore").select_option("1")
    operator.look(page, "versions")
    operator.button("Restore").click()
    expect(page.locator("#figures")).to_contain_text("4version, restored from version 1")
    expect(page.locator("#answer")).to_be_hidden()

    study.command("operator", "limit", 6, "--run", run)
    operator.button("Resume").dblclick()
    expect(page.locator("#state")).to_have_text("finished")
    expect(page.locator("#answer")).to_be_hidden()
    expect(page.locator("body")).not_to_contain_text(re.compile("so far|resume: "), use_inner_text=True)
    expect(operator.home.locator("#waiting")).to_be_hidden()
    actions = [(each["action"], each["detail"]) for each in study.runs.audit_log()
               if each["run"] == run and each["action"] not in ("submitted", "downloaded")]
    assert ("refused", f"POST /run/{run}/rollback/999: {refusal}") in actions, actions
    # How often the page was refused with its old token depends on the timing of the restart.
    assert [each for each in actions if each[0] != "refused"] == [
        ("paused", ""), ("paused", "for a rollback"), ("rolled back", "to version 1"),
        ("limited", "round.limit=6"), ("resumed", "")], actions


def main():
    steps = absent_site, result_with_where, offline_site, server_restart, rollback
    with (tempfile.TemporaryDirectory() as folder, Consortium(pathlib.Path(folder)) as study,
          sync_playwright() as playwright):
        study.serve()
        context = playwright.chromium.launch(executable_path=shutil.which("chromium")).new_context()
        errors = []
        context.on("weberror", lambda error: errors.append(error.error))
        context.set_default_timeout(180_000)
        expect.set_options(timeout=180_000)
        operator = Operator(context, study)
        try:
            for step in steps:
                print(step.__name__, flush=True)
                step(operator, study)
        except Exception:
            print(study.output("operator"), *(page.inner_text("body") for page in context.pages))
            raise
        finally:
            assert not errors, errors
    print(f"outages page: {len(steps)} passed, 0 failed")


if __name__ == "__main__":
    main()
