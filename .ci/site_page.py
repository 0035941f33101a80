# SPDX-License-Identifier: Apache-2.0
"""Tests a site's page in Chromium, with a real server. An argument names a folder for screenshots."""

import pathlib
import shutil
import sys
import tempfile

from any_page import check_layout
from playwright.sync_api import expect, sync_playwright

PYTHON = pathlib.Path(__file__).resolve().parents[1] / "python"
sys.path[:0] = [str(PYTHON / "src"), str(PYTHON / "tests")]
from consortium import REGRESSION, Consortium, table_of, write_app  # noqa: E402

MARKUP = "<img src=x onerror=alert(1)>"
OTHERS = "north", "west"
STEWARD = "Data office"
CONFIG = """  train: rows.csv
analyses.train: {glm: [age, cost], table1: [age, cost]}
analyses_need_approval: true
"""
STUDY = {"analyses": {"baseline": {"kind": "table1", "columns": ["age", "cost"]},
                      "main": {"kind": "glm", "family": "gaussian", "outcome": "cost", "terms": ["age"]}}}


def check(page, study, pictures):
    def picture(name):
        check_layout(page, pictures and pictures / f"site-{name}")

    def card(kind):
        """The page does not move what is shown, so a steward refreshes it for further decisions."""
        def is_shown():
            page.get_by_role("button", name="Refresh").click()
            expect(page.get_by_role("button", name="Refresh")).to_be_enabled()
            return page.locator(f"#pending .{kind}").count()

        study.until(is_shown)
        return page.locator(f"#pending .{kind}")

    def agree(shown, button):
        shown.get_by_role("checkbox").check()
        shown.get_by_role("button", name=button, exact=True).click()
        expect(shown).to_have_count(0)

    def log_in(password):
        page.get_by_label("Your password").fill(password)
        page.get_by_role("button", name="Log in").click()

    page.goto(study.said("east", r"its page is (\S+);")[1])
    log_in("wrong")
    expect(page.get_by_role("status")).to_have_text("This password is not valid.")
    log_in(study.command("east", "site", "steward", STEWARD).split()[-1])
    expect(page.locator("#pending")).to_contain_text("Nothing awaits a decision.")

    run = study.runs.submit_analysis(STUDY)
    expect(page.locator("#pending article").first).to_be_visible()  # without a refresh
    expect(card("run")).to_contain_text("its sites are east, north, west")
    expect(card("run")).to_contain_text("the analysis baseline")
    fingerprint = card("keys").locator("pre").inner_text()
    study.until(lambda: fingerprint in study.command("north", "site", "review"))
    picture("pending")
    agree(card("keys"), "Confirm the keys")
    agree(card("run"), "Approve")
    study.decide(*OTHERS)
    assert study.ended(run).state == "finished"

    run = study.runs.submit(write_app(study.folder / "app"))
    card("code").get_by_role("button", name="Approve the code").click()  # without having read it
    agree(card("code"), "Approve the code")
    study.decide(*OTHERS)
    assert study.ended(run).state == "finished"

    run = study.runs.submit(write_app(study.folder / "app", f"{REGRESSION}# {MARKUP}\n"))
    expect(card("code").locator(".added")).to_have_text([f"+# {MARKUP}"])
    page.get_by_role("button", name="Check site.yaml").click()
    expect(page.locator("#check")).to_contain_text("Found no problem.")
    picture("code")
    page.locator("#pending").get_by_label("Reason").fill(MARKUP)
    page.locator("#pending").get_by_role("button", name=f"Decline run {run.id}").click()
    expect(page.locator("#pending")).to_contain_text("Nothing awaits a decision.")
    study.until(lambda: MARKUP in study.command("operator", "run", "show", run.id))

    with page.expect_download() as download:
        page.get_by_role("button", name="Download the report").click()
    download.value.save_as(report := study.folder / download.value.suggested_filename)
    page.get_by_role("button", name="Log out").click()
    page.reload()
    expect(page.get_by_label("Your password")).to_be_visible()

    page.goto(report.as_uri())
    expect(page.locator("#decisions td:nth-child(2)")).to_have_text([STEWARD] * 4)
    expect(page.locator("#decisions td:nth-child(3)")).to_have_text(
        ["declined", "approved", "approved", "confirmed"])
    expect(page.locator("#decisions")).to_contain_text(MARKUP)
    expect(page.locator("#history tr", has_text="Updates").first).to_contain_text("protection.kind=masked")
    expect(page.locator("#history tr", has_text="Sums").first).to_be_visible()
    picture("report")


def main():
    with (tempfile.TemporaryDirectory() as folder, Consortium(pathlib.Path(folder), by_default=True) as study,
          sync_playwright() as playwright):
        study.serve()
        for site in "east", *OTHERS:
            study.invite(site)
            rows = "".join(f"{row[0]},{row[-1]}\n" for row in table_of(site))
            (study.home(site) / "rows.csv").write_text(f"age,cost\n{rows}")
            study.start_site(site, CONFIG)
        browser = playwright.chromium.launch(executable_path=shutil.which("chromium"))
        page, errors = browser.new_page(viewport={"width": 1200, "height": 900}), []
        page.on("pageerror", lambda error: errors.append(error))
        page.on("dialog", lambda dialog: errors.append(dialog.message))
        expect.set_options(timeout=120_000)
        check(page, study, pathlib.Path(sys.argv[1]) if sys.argv[1:] else None)
        assert not errors, errors
    print("site page: 1 passed, 0 failed")


if __name__ == "__main__":
    main()
