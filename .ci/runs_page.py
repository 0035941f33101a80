# SPDX-License-Identifier: Apache-2.0
"""Tests the dashboard's page of runs in Chromium. With an argument, it saves a screenshot to that file."""

import json
import pathlib
import shutil
import sys
import tempfile

from playwright.sync_api import expect, sync_playwright

PYTHON = pathlib.Path(__file__).resolve().parents[1] / "python"
sys.path[:0] = [str(PYTHON / "src"), str(PYTHON / "tests")]
from consortium import Consortium  # noqa: E402

MARKUP = "<img src=x onerror=alert(1)>"


def check(page, study):
    def select(*ids):
        for run in study.runs.list():
            page.get_by_label(str(run.id), exact=True).set_checked(run.id in ids)

    for path in "", "runs":
        page.goto(f"http://localhost:{study.page}/{path}")
        expect(page.get_by_text("This page needs its access token")).to_be_visible()
    expect(page.locator("#list tbody tr")).to_have_count(0)

    address, requests = study.said("operator", r"page +(\S+)\n")[1], []
    page.on("request", lambda request: requests.append(request))
    page.goto(address)
    page.get_by_text("Submitted runs").click()
    rows = page.locator("#list tbody tr")
    expect(rows).to_have_count(len(study.runs.list()))
    expect(rows.last).to_contain_text("st_mary (failed, the column 'absent' is missing)")

    select(8, 9)
    last = [f"Run {row['run']}: {row['heldOutScore']:.4g}".replace("-", "\N{MINUS SIGN}")
            for row in study.runs.compare([8, 9])]
    expect(page.locator("#legend span")).to_contain_text(last)
    lines = page.locator("#curve path.run").evaluate_all("all => all.map(each => each.getAttribute('d'))")
    assert [line.count("L") + 1 for line in set(lines)] == [4, 4], lines
    expect(page.locator("#differences tr", has_text="optimizer").locator("td")).to_have_text(
        ["aggregation.optimizer", "sgd", "momentum"])
    expect(page.locator("#differences")).not_to_contain_text("round.limit")
    page.get_by_role("button", name=MARKUP).click()
    expect(page.locator("#curve-title")).to_have_text(f"{MARKUP} by round")
    page.get_by_role("button", name="heldOutScore").click()

    select(3, 5, 6, 8, 9)
    for curve in "roc", "calibration":
        expect(page.locator(f"#results path.{curve}")).to_have_count(2)
    expect(page.locator("#results")).to_contain_text("mean of site AUCs")
    dose, _ = json.loads((study.runs.show(3).folder / "result.json").read_text())["columns"]
    expect(page.get_by_role("img", name="dose").locator("rect")).to_have_count(sum(map(bool, dose["counts"])))
    expect(page.locator("figcaption").last).to_have_text(MARKUP)
    assert page.locator("img").count() == 0
    if sys.argv[1:]:
        page.screenshot(path=sys.argv[1], full_page=True)

    assert page.evaluate("fetch('runs/9/delete', {method: 'POST'}).then(answer => answer.status)") == 403
    study.runs.delete(9)
    expect(page.locator("#curve path.run")).to_have_count(1)
    for request in requests:
        assert address.partition("#")[2] not in request.url.partition("#")[0]
        assert not request.headers.get("referer")


def main():
    with tempfile.TemporaryDirectory() as folder, Consortium(pathlib.Path(folder)) as study, \
            sync_playwright() as playwright:
        store = study.home("operator") / "runs/default/run-store"
        # The queued run has no topics here.
        shutil.copytree(PYTHON / "tests/fixtures/runs-1/run-store", store, ignore=lambda *_: ["10"])
        words = {"8/reports.jsonl": "seconds", "4/run.json": "logistic", "3/result.json": "ward"}
        for name, word in words.items():
            (store / name).write_text((store / name).read_text().replace(word, MARKUP))
        study.serve()
        browser = playwright.chromium.launch(executable_path=shutil.which("chromium"))
        page, errors = browser.new_page(viewport={"width": 1200, "height": 900}), []
        page.on("pageerror", lambda error: errors.append(error))
        expect.set_options(timeout=30_000)
        try:
            check(page, study)
        finally:
            assert not errors, errors
    print("runs page: 1 passed, 0 failed")


if __name__ == "__main__":
    main()
