# SPDX-License-Identifier: Apache-2.0
"""Tests the dashboard's stored runs in Chromium. With an argument, it saves a screenshot to that file."""

import json
import pathlib
import re
import shutil
import sys
import tempfile

from any_page import check_layout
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
        expect(page.get_by_text("This page needs its access token")).to_contain_text("run dashboard")
    expect(page.locator("#list tbody tr")).to_have_count(0)

    address, requests = study.said("operator", r"page +(\S+)\n")[1], []
    page.on("request", lambda request: requests.append(request))
    page.goto(address)
    rows = page.locator("#list tbody tr")
    expect(rows).to_have_count(len(study.runs.list()))
    expect(rows.last).to_contain_text("st_mary (failed, the column 'absent' is missing)")

    check_selection(page)
    select(8, 9)
    last = [f"Run {row['run']}: {row['heldOutScore']:.4g}".replace("-", "\N{MINUS SIGN}")
            for row in study.runs.compare([8, 9])]
    expect(page.locator("#legend span")).to_have_text(
        [f"● {last[0]} (includes partial networks)", f"● {last[1]}"])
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
    roc = page.get_by_role("img", name="Pooled ROC curve")
    expect(roc.locator(".legend")).to_contain_text([re.compile(r"AUC 0\.\d{3}")] * 2)
    box = roc.locator("path.roc").first.evaluate("path => [path.getBBox().width, path.getBBox().height]")
    assert abs(box[0] - box[1]) < 1, box
    expect(page.locator("#results")).to_contain_text("mean of site AUCs")
    expect(page.get_by_role("img", name="dose")).to_be_visible()
    dose, _ = json.loads((study.runs.show(3).folder / "result.json").read_text())["columns"]
    expect(page.get_by_role("img", name="dose").locator("rect")).to_have_count(sum(map(bool, dose["counts"])))
    expect(page.locator("figcaption").last).to_have_text(MARKUP)
    assert page.locator("img").count() == 0
    if sys.argv[1:]:
        page.screenshot(path=sys.argv[1], full_page=True)
    check_layout(page)

    check_list(page, study)
    check_phases(page, address, study)
    check_run_pages(page, address, study)
    check_rollbacks(page, address, study)
    page.goto(address)
    select(8, 9)
    expect(page.locator("#curve path.run")).to_have_count(2)
    assert page.evaluate("fetch('runs/9/delete', {method: 'POST'}).then(answer => answer.status)") == 403
    study.runs.delete(9)
    expect(page.locator("#curve path.run")).to_have_count(1)
    for request in requests:
        assert address.partition("#")[2] not in request.url.partition("#")[0]
        assert not request.headers.get("referer")


def check_selection(page):
    """The newest runs are shown until the first tick, and only ticked runs afterwards."""
    expect(page.locator("#curve path.run")).to_have_count(2)
    expect(page.locator("#list input:checked")).to_have_count(0)
    page.get_by_label("Search runs").fill("statistics of")
    expect(page.locator("#curves")).to_be_hidden()
    page.get_by_label("3", exact=True).check()
    page.reload()
    expect(page.locator("#run-counts")).to_contain_text("Selected for comparison: 3.")
    expect(page.locator("#results h2")).to_have_text([re.compile("^Run 3: statistics")])
    expect(page.locator("#curves")).to_be_hidden()


def listed(page):
    return [int(text) for text in page.locator("#list tbody label").all_text_contents()]


def check_list(page, study):
    """Searches, sorts and selects with the keyboard, among a thousand runs."""
    store, rows = study.runs.show(8).folder.parent, page.locator("#list tbody tr")
    fixed, status = (json.loads((store / "8" / name).read_text()) for name in ("run.json", "status.json"))
    reports, scores = study.runs.show(8).reports(), {}
    for run in range(1000, 2000):
        scores[run] = [(run * 7 + 331 * i) % 1009 / 1009 for i in range(len(reports))]
        (draft := store / "draft").mkdir()
        (draft / "run.json").write_text(json.dumps({**fixed, "id": run}))
        score = {"metric": "heldOutScore", "lowerIsBetter": False,
                 "best": {"value": max(scores[run]), "version": 0},
                 "last": {"value": scores[run][-1], "version": 3}}
        tags = {"fold": str(run % 4), MARKUP: ""}
        reason = {"reason": "a very long story " * 200} if run == 1998 else {}
        (draft / "status.json").write_text(json.dumps(
            {**status, "name": f"{MARKUP} {run}", "tags": tags, "score": score, **reason}))
        (draft / "reports.jsonl").write_text("".join(
            json.dumps({**report, "plan": None, "metrics": {"heldOutScore": score}}) + "\n"
            for report, score in zip(reports, scores[run], strict=True)))
        draft.rename(store / str(run))
    expect(page.locator("#run-counts")).to_contain_text("Showing 50 of 1007 runs")
    assert listed(page) == list(range(1999, 1949, -1))
    # The page scrolls, not a box, and no text stretches its row.
    expect(rows.nth(7)).to_be_in_viewport()
    assert rows.last.bounding_box()["y"] < page.locator("#site-list").bounding_box()["y"]
    assert rows.nth(1).bounding_box()["height"] <= rows.first.bounding_box()["height"]
    expect(rows.first.get_by_role("link")).to_have_text(f"{MARKUP} 1999")

    page.get_by_label("Search runs").focus()
    page.keyboard.type("FOLD=3 finished")
    expect(page.locator("#run-counts")).to_contain_text("50 of 250 matching runs")
    fold = [run for run in scores if run % 4 == 3]
    for key in "Tab", "Enter":  # clears the selection
        page.keyboard.press(key)
    for column, score in ("Best", max), ("Last", lambda each: each[-1]):
        page.get_by_role("button", name=re.compile(f"^{column}")).press("Enter")
        assert listed(page) == sorted(fold, key=lambda run: (-score(scores[run]), -run))[:50]
    page.keyboard.press("Enter")
    worst = min(fold, key=lambda run: scores[run][-1])
    expect(rows.first.locator("td").nth(4)).to_have_text(f"{scores[worst][-1]:.4g}heldOutScore, version 3")
    box = rows.first.get_by_role("checkbox")
    box.press("Space")
    expect(page.locator("#legend span")).to_contain_text([f"Run {worst}"])
    with page.expect_response("**/overview"), page.expect_response("**/state/*"):
        pass
    expect(box).to_be_focused()
    page.get_by_role("button", name="Show more").press("Enter")
    expect(rows).to_have_count(100)
    check_layout(page)
    assert page.locator("img").count() == 0
    for run in scores:
        shutil.rmtree(store / str(run))


def check_phases(page, address, study):
    """Suspended and refused runs need a person. A score of the sites' models has no version."""
    store, cause, remedy = study.runs.show(8).folder.parent, "a ward has too few rows", f"merge {MARKUP}"
    fixed, status = (json.loads((store / "8" / name).read_text()) for name in ("run.json", "status.json"))
    kept = {"state": "FAILED", "outcome": "FAILED", "resumableUntil": "2099-01-01T00:00:00Z"}
    value = {"value": 0.625, "version": None}
    changes = {
        20: {**kept, "phase": "refused", "reasonCode": "refused", "reason": f"north ({cause})",
             "remedy": remedy, "sites": {"north": {"state": "refused", "detail": f"{cause}: {remedy}"}}},
        21: {**kept, "phase": "suspended", "reasonCode": "sites-lost", "reason": "only north (KeyError)",
             "sites": {"north": {"state": "failed", "detail": "KeyError"}}},
        22: {"score": {"metric": "f1", "lowerIsBetter": False, "best": value, "last": value}}}
    for run, change in changes.items():
        draft = shutil.copytree(store / "8", store / "draft")
        (draft / "run.json").write_text(json.dumps({**fixed, "id": run}))
        (draft / "status.json").write_text(json.dumps(status | change))
        draft.rename(store / str(run))
    page.goto(address.replace("#", "runs#"))
    scored, _, refused = (page.locator("#list tbody tr").nth(index).locator("td") for index in range(3))
    expect(scored.nth(4)).to_have_text("0.625f1")
    expect(refused.nth(2)).to_have_text("refused")
    expect(refused.last).to_have_text(f"{remedy}; cause: north ({cause})")
    expect(page.locator("#waiting li > *")).to_have_text(
        [re.compile("^Run 21: "), "suspended: it cannot continue without these sites",
         "northfailed, KeyError", re.compile("^The submitter should check"),
         re.compile("^Run 20: "), f"north ({cause})", "", f"Merge {MARKUP}."])
    if sys.argv[1:]:
        page.screenshot(path=pathlib.Path(sys.argv[1]).with_stem("phases"), full_page=True)
    page.goto(address.replace("#", "run/20/#"))
    expect(page.locator("#state")).to_have_text("refused")
    expect(page.locator("main > :visible").first.locator("dt, dd")).to_have_text(
        ["Cause", f"north ({cause})", "What to do", re.compile(f"^{re.escape(remedy)}", re.I)])
    for button in "Resume", "Stop":
        expect(page.get_by_role("button", name=button)).to_be_enabled()
    assert page.locator("img").count() == 0
    if sys.argv[1:]:
        page.screenshot(path=pathlib.Path(sys.argv[1]).with_stem("refused"), full_page=True)
    check_layout(page)
    for run in changes:
        shutil.rmtree(store / str(run))


def check_run_pages(page, address, study):
    page.goto(address.replace("#", "run/8/#"))
    expect(page.locator("#state")).to_have_text("finished")
    expect(page.locator("#rounds summary")).to_have_count(4)
    expect(page.locator("#legend")).to_contain_text("Points of stage 1 describe a partial network")
    expect(page.locator("#clients b")).to_have_text(list(study.runs.show(8).sites))
    expect(page.locator("nav button:visible")).to_have_text(["Download model", "Download best"])
    expect(page.locator("#disk")).to_be_hidden()
    times = page.evaluate("[0, 1].map(days => clockTime(Date.now() + days * 86400000))")
    assert [bool(re.search(r"\d{4}", text)) for text in times] == [False, True], times
    for button, version in ("Download model", "final"), ("Download best", "best"):
        with page.expect_download() as download:
            page.get_by_role("button", name=button).click()
        assert download.value.path().read_bytes() == study.runs.show(8).model_file(version).read_bytes()
    check_layout(page)

    page.goto(address.replace("#", "run/5/#"))
    expect(page.locator("#results path.roc")).to_have_count(1)
    expect(page.get_by_role("button", name="Download model")).to_be_hidden()
    check_layout(page)
    page.goto(address.replace("#", "run/77/#"))
    expect(page.locator("#reason")).to_contain_text("there is no run 77")


def check_rollbacks(page, address, study):
    """Run 9 has scored the versions 0 to 3, and has produced version 4."""
    source, store = study.runs.show(9), study.runs.show(9).folder.parent
    fixed, status = (json.loads((source.folder / name).read_text()) for name in ("run.json", "status.json"))
    own = [f"{report['metrics']['heldOutScore']:.3f}".replace("-", "\N{MINUS SIGN}")
           for report in source.reports()]
    cases = {30: ("FINISHED", [1], own[1], 5), 31: ("STOPPED", [1, 2], own[2], 6),
             32: ("STOPPED", [1, 4], own[3], 3), 33: ("FINISHED", [None], "–", None)}
    for run, (state, restored, score, scored) in cases.items():
        rollbacks = [{"version": 5 + index, "restored": each} for index, each in enumerate(restored)]
        version = rollbacks[-1]["version"]
        draft = shutil.copytree(source.folder, store / "draft")
        (draft / "run.json").write_text(json.dumps({**fixed, "id": run}))
        (draft / "status.json").write_text(json.dumps(status | {
            "state": state, "outcome": state, "phase": state.lower(), "rollbacks": rollbacks,
            "result": status["result"] | {"version": version}}))
        draft.rename(store / str(run))
        names = ["a file" if each is None else f"version {each}" for each in restored]

        page.goto(address.replace("#", f"run/{run}/#"))
        tiles = page.locator("#figures > div")
        expect(tiles.nth(1).locator("b, small")).to_have_text(
            [str(version), f"version, restored from {names[-1]}"])
        expect(tiles.first.locator("b, small")).to_have_text(
            [score, re.compile(f" of version {scored}$" if scored else r"^\D+$")])
        expect(page.locator("#curve .mark")).to_have_text([f"rollback to {name}" for name in names])
        if sys.argv[1:] and run == 31:
            page.screenshot(path=pathlib.Path(sys.argv[1]).with_stem("rollback"), full_page=True)
        check_layout(page)
        page.goto(address.replace("#", "runs#"))
        expect(page.locator("#list tbody tr").first).to_contain_text(f"{version}restored from {names[-1]}")
    for run in cases:
        shutil.rmtree(store / str(run))


def main():
    with tempfile.TemporaryDirectory() as folder, Consortium(pathlib.Path(folder)) as study, \
            sync_playwright() as playwright:
        store = study.home("operator") / "runs/default/run-store"
        # The queued run has no topics here.
        shutil.copytree(PYTHON / "tests/fixtures/runs-1/run-store", store, ignore=lambda *_: ["10"])
        words = {"8/reports.jsonl": "seconds", "4/run.json": "logistic", "3/input.json": "ward"}
        for name, word in words.items():
            (store / name).write_text((store / name).read_text().replace(word, MARKUP))
        reports = store / "8/reports.jsonl"
        reports.write_text(reports.read_text().replace('"plan":{', '"plan":{"partialNetwork":true,', 1))
        (store / "3/result.json").unlink()  # the server has the totals decoded by itself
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
