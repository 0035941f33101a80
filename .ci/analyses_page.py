# SPDX-License-Identifier: Apache-2.0
"""Tests the dashboard's analyses in Chromium. With an argument, it saves a screenshot to that file."""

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


def check_omissions(page):
    def legend(first, sites, metrics):
        scores = {"loss": 1, **{f"metric {index}": 1 for index in range(metrics - 1)}}
        own = [{"clientId": f"site-{index}", "metrics": scores} for index in range(sites)]
        report = {"round": first, "modelVersion": first, "metrics": scores, "contributions": own}
        return page.evaluate("rounds => { view = { ...view, rounds }; return learning().legend; }", [report])

    assert legend(1, 20, 100).endswith("individual clients.")
    assert legend(2001, 21, 101).endswith("Rounds before 2,001 are not shown. Only 20 of 21 sites have a "
                                          "line. Only 100 of 101 metrics are listed.")


def check(page, study, store):
    address = study.said("operator", r"page +(\S+)\n")[1]
    page.goto(address.replace("#", "run/1/#"))
    table = json.loads((store / "1/result.json").read_text())["table"][1:]
    expect(page.locator(".forest .term title")).to_have_text([row["term"] for row in table])
    places = [float(each.get_attribute("cx")) for each in page.locator(".forest circle").all()]
    assert sorted(zip(places, table, strict=True), key=lambda each: each[0]) == sorted(
        zip(places, table, strict=True), key=lambda each: each[1]["odds ratio"])

    expect(page.locator("#results .note")).to_contain_text(["Release 0.4 stored this result"])

    page.goto(address.replace("#", "run/4/#"))
    expect(page.locator("#results path.survival")).to_have_count(2)
    expect(page.locator("#results")).to_contain_text("log-rank test")
    expect(page.locator("#results .note")).to_contain_text(["Warning: the grid of times is coarse"])
    check_omissions(page)
    page.goto(address)
    expect(page.locator("#list tbody tr")).to_have_count(4)
    expect(page.locator("#list")).not_to_contain_text("last-round")
    for run in range(1, 5):
        page.get_by_label(str(run), exact=True).set_checked(True)
    expect(page.locator("#results h2")).to_have_count(4)
    expect(page.locator("#results img")).to_have_count(0)
    if sys.argv[1:]:
        page.screenshot(path=sys.argv[1], full_page=True)


def main():
    with tempfile.TemporaryDirectory() as folder, Consortium(pathlib.Path(folder)) as study, \
            sync_playwright() as playwright:
        store = study.home("operator") / "runs/default/run-store"
        shutil.copytree(PYTHON / "tests/fixtures/sums-1/run-store", store)
        for file in store.glob("*/result.json"):
            file.write_text(file.read_text().replace("surgical", MARKUP))
        (store / "4/result.json").unlink()  # the server has the sums replayed by itself
        study.serve()
        browser = playwright.chromium.launch(executable_path=shutil.which("chromium"))
        page, errors = browser.new_page(viewport={"width": 1200, "height": 900}), []
        page.on("pageerror", lambda error: errors.append(error))
        expect.set_options(timeout=30_000)
        try:
            check(page, study, store)
        finally:
            assert not errors, errors
    print("analyses page: 1 passed, 0 failed")


if __name__ == "__main__":
    main()
