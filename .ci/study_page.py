# SPDX-License-Identifier: Apache-2.0
"""Follows a study on the dashboard in Chromium. With an argument, it saves screenshots in that folder."""

import pathlib
import re
import shutil
import signal
import sys
import tempfile

from any_page import check_layout
from playwright.sync_api import expect, sync_playwright
from safetensors.numpy import load_file

PYTHON = pathlib.Path(__file__).resolve().parents[1] / "python"
sys.path[:0] = [str(PYTHON / "src"), str(PYTHON / "tests")]
from consortium import REGRESSION, Consortium, write_app  # noqa: E402

import anabranch  # noqa: E402
from anabranch._apps.folder import AppFolder  # noqa: E402

SITES = "east", "north", "south"
# A site fails while its folder has the file `broken`.
APP = REGRESSION.replace('ask.extra["fail"] == HOME.name', '(HOME / "broken").exists()')


class Operator:
    """Watches the home page, which is never reloaded, and opens runs in a second tab."""

    def __init__(self, context, study):
        self.study, self.app = study, write_app(study.folder / "risk", APP, "round.limit: 8\n"
                                                "training.extra: {hold: -1, batches: 3}\n")
        self.code = AppFolder(self.app).archive.sha256
        self.home, self.page = context.new_page(), context.new_page()
        self.page.on("dialog", lambda dialog: dialog.accept())
        self.home.goto(study.said("operator", r"page +(\S+)\n")[1])

    def submit(self, name, **settings):
        return self.study.runs.submit(self.app, settings=settings, sites=SITES, name=name,
                                      tags={"study": "sepsis"}).id

    def site(self, name):
        return self.home.locator("#sites tbody tr", has=self.home.get_by_role("rowheader", name=name))

    def held_up(self, run):
        return self.home.locator("#waiting li", has_text=f"Run {run}:")

    def state(self, run):
        row = self.home.locator("#list tbody tr", has=self.home.get_by_label(str(run), exact=True))
        return row.locator(".dot")

    def open(self, run):
        self.page.goto(self.held_up(run).get_by_role("link").evaluate("link => link.href"))

    def click(self, button):
        self.page.get_by_role("button", name=button, exact=True).click()

    def look(self, page, name):
        check_layout(page, f"{sys.argv[1]}/{name}" if sys.argv[1:] else None)


def enrolment(operator, study):
    expect(operator.home.locator("#reason")).to_have_text("The federation has no model yet.")
    for site in *SITES, "west":
        study.invite(site)
    for site in SITES:
        study.start_site(site)
    expect(operator.home.locator("#site-counts")).to_have_text("3 online · 1 never connected")
    expect(operator.site("north")).to_contain_text(anabranch.__version__[:5])


def approval_and_hanging_site(operator, study):
    for site in "north", "south":
        study.command(site, "site", "approve", operator.code)
        (study.home(site) / "go").touch()
    run = operator.submit("baseline", **{"training.extra.hold": 4})
    expect(operator.held_up(run).locator("dt, dd")).to_have_text(["east", "the code awaits approval"])
    expect(operator.site("east")).to_contain_text(f"risk, {operator.code[:12]}")
    operator.look(operator.home, "approval")

    study.command("east", "site", "approve", operator.code)
    expect(operator.held_up(run)).to_contain_text(re.compile(r"round 4 has been open for \d+ s, and 2 of 3"))
    expect(operator.held_up(run).locator("dt")).to_have_text(["east"])
    expect(operator.site("east")).to_contain_text("awaited in round 4")
    expect(operator.site("east")).not_to_contain_text(operator.code[:12])
    operator.open(run)
    expect(operator.page.locator("#reason")).to_contain_text(re.compile(r"round 4 has waited \d+ s for east"))
    expect(operator.page.locator("#open")).to_contain_text("Round 4 is open: 2 of 3 delivered")
    with operator.page.expect_download() as download:
        operator.click("Download model")
    assert download.value.suggested_filename == f"default-run-{run}-3.safetensors"
    assert load_file(download.value.path())["w"].shape == (3,)
    study.said("operator", r"round 4 waits for east")
    operator.look(operator.home, "hanging")
    operator.look(operator.page, "run")

    operator.click("Pause")
    expect(operator.page.locator("#reason")).to_contain_text("it pauses after this round")
    (study.home("east") / "go").touch()
    expect(operator.state(run)).to_have_text("paused")
    expect(operator.page.locator("#open")).to_be_hidden()
    expect(operator.page.locator("#rounds summary")).to_have_count(4)
    operator.click("Resume")
    expect(operator.page.locator("#state")).to_have_text("finished")
    expect(operator.page.locator("#rounds summary")).to_have_count(8)
    expect(operator.home.locator("#waiting")).to_be_hidden()
    operator.look(operator.page, "finished")


def failed_site_and_resume(operator, study):
    (study.home("south") / "broken").touch()
    run = operator.submit("faster", **{"training.learning-rate": 0.1})
    expect(operator.state(run)).to_have_text("suspended")
    expect(operator.held_up(run).locator("dt, dd")).to_have_text(["south", re.compile("ZeroDivisionError")])
    expect(operator.site("south")).to_contain_text("ZeroDivisionError")
    assert "patient 4711" not in operator.home.content()
    operator.look(operator.home, "failed")

    (study.home("south") / "broken").unlink()
    operator.open(run)
    operator.click("Resume")
    expect(operator.state(run)).to_have_text("finished")
    expect(operator.site("south")).not_to_contain_text("ZeroDivisionError")
    expect(operator.page.locator("#rounds summary", has_text="completed")).to_have_count(8)


def silent_site(operator, study):
    (study.home("east") / "go").unlink()
    (study.home("east") / "holding").unlink()
    run = operator.submit("cut off", **{"training.extra.hold": 2})
    study.until((study.home("east") / "holding").exists)
    expect(operator.held_up(run).locator("dt, dd")).to_have_text(["east", "still working"])
    operator.open(run)
    expect(operator.page.get_by_role("heading", name="Disk")).to_be_visible()
    viewer = operator.home.context.new_page()
    viewer.goto(study.said("victor", r"http://\S+")[0].replace("#", f"run/{run}/#"))
    expect(viewer.locator("#open")).to_contain_text("Round 2 is open")
    expect(viewer.get_by_role("heading", name="Disk")).to_be_hidden()
    expect(viewer.locator("nav button:visible")).to_have_text(["Download model"])
    operator.look(viewer, "run-viewer")
    study.processes["east"].send_signal(signal.SIGSTOP)  # it sends nothing, as behind a cut link
    expect(operator.held_up(run).locator("dd")).to_have_text("its heartbeat is overdue")
    expect(operator.page.locator("#open")).to_contain_text("east: its heartbeat is overdue")
    expect(operator.page.locator("body")).not_to_contain_text("working")
    study.processes["east"].send_signal(signal.SIGCONT)
    expect(operator.held_up(run).locator("dd")).to_have_text("still working")
    operator.click("Stop")
    expect(operator.page.locator("#state")).to_have_text("stopped")


def stop(operator, study):
    run = study.runs.submit(operator.app, sites=["west"], name="at west").id
    expect(operator.held_up(run).locator("dt")).to_have_text(["west"])
    operator.open(run)
    operator.click("Stop")
    assert study.ended(run).state == "stopped"


def analysis_of_a_researcher(operator, study):
    """It waits for its approval, and then ends without a result. Nobody has the commands decode it."""
    pages = {"operator": operator.page}
    for name, role in ("alice", "researcher"), ("victor", "viewer"):
        study.invite(name, f"--role={role}")
        study.start(name, "run", "dashboard", "--invitation=own.invite")
        pages[role] = operator.home.context.new_page()
        pages[role].on("dialog", lambda dialog: dialog.accept())
        pages[role].goto(study.said(name, r"(http://\S+/#\w+)\s")[1])
    rows = "".join(f"{dose},{int(dose > 30)}\n" for dose in range(60))
    (study.home("west") / "rows.csv").write_text("dose,died\n" + rows)
    study.start_site("west", "  train: rows.csv\nanalyses: {train: {glm: [dose, died]}}\n"
                     "analyses_need_approval: true\n")
    runs = anabranch.Runs(invitation=study.home("alice") / "own.invite")
    asked = {"kind": "glm", "family": "binomial", "outcome": "died", "terms": ["dose"]}
    run, spare = (runs.submit_analysis(asked, sites=["west"], name=name).id for name in ("doses", "spare"))
    expect(operator.site("west").locator("[data-label='To approve'] div")).to_have_text(
        [f"Run {run} glm", f"Run {spare} glm"])
    operator.open(run)
    for role, page in pages.items():
        if role != "operator":
            page.locator("#list").get_by_role("link", name="doses").click()
        expect(page.locator("main h2:visible")).to_have_text(
            ["What this run waits for", "Question", "Sites", "Summary"])
        expect(page.locator("#notice :is(dt, dd)")).to_have_text(
            ["west", "the run awaits the site's approval", "What to do", re.compile("approve the run")])
        expect(page.locator("nav button:visible")).to_have_text(["Stop"] * (role != "viewer"))
        operator.look(page, f"queued-{role}")

    own = pages["researcher"]
    address = own.url
    own.goto(address.replace(f"/run/{run}/", "/run/77"))
    expect(own.locator("body")).to_have_text(re.compile("^there is no run 77"))
    own.goto(address)
    own.goto(own.url.replace(f"/run/{run}/", f"/run/{spare}/"))
    own.get_by_role("button", name="Stop").click()
    expect(own.locator("#reason")).to_have_text("stopped by alice")
    operator.page.goto("about:blank")
    address = pages["viewer"].url
    pages["viewer"].goto("about:blank")
    study.command("west", "site", "approve",
                  re.search(rf"site approve ({run}-\w+)", study.command("west", "site", "review"))[1])
    expect(operator.home.locator("#list")).to_contain_text(re.compile("no result.*does not converge"))
    pages["viewer"].goto(address)
    expect(pages["viewer"].locator("#notice")).to_contain_text("does not converge")
    for role in "researcher", "viewer":
        pages[role].close()


def comparison(operator, study):
    home = operator.home
    expect(home.locator("#curve path.run")).to_have_count(2)
    expect(home.locator("#differences tr", has_text="learning-rate").locator("td")).to_have_text(
        ["training.learning-rate", "0.05", "0.1"])
    best = {run: max(each["metrics"].get("heldOutScore", -1e9) for each in study.runs.show(run).reports())
            for run in (1, 2)}
    home.get_by_role("button", name="Best").click()
    expect(home.locator("#list tbody td:nth-child(4) span")).to_have_text(
        [*(f"{score:.4g}".replace("-", "\N{MINUS SIGN}") for score in sorted(best.values())[::-1]), ""])
    operator.look(home, "comparison")


def main():
    steps = enrolment, approval_and_hanging_site, failed_site_and_resume, stop, comparison
    steps += analysis_of_a_researcher, silent_site
    with tempfile.TemporaryDirectory() as folder, Consortium(pathlib.Path(folder)) as study, \
            sync_playwright() as playwright:
        study.serve()
        browser = playwright.chromium.launch(executable_path=shutil.which("chromium"))
        context, errors = browser.new_context(), []
        context.on("weberror", lambda error: errors.append(error.error))
        context.set_default_timeout(120_000)
        expect.set_options(timeout=120_000)
        operator = Operator(context, study)
        try:
            for step in steps:
                step(operator, study)
        except Exception:
            print(study.output("operator"), *(page.inner_text("body") for page in context.pages))
            raise
        finally:
            assert not errors, errors
    print(f"study page: {len(steps)} passed, 0 failed")


if __name__ == "__main__":
    main()
