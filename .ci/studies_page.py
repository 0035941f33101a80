# SPDX-License-Identifier: Apache-2.0
"""Tests the dashboard's view of a study's file in Chromium. With an argument, it saves screenshots there."""

import pathlib
import re
import shutil
import tempfile

import pandas as pd
from analyses_page import PYTHON, Consortium, Reader, documents
from playwright.sync_api import expect, sync_playwright

STUDY = PYTHON / "tests/fixtures/study-1"
RUN = 5


def fill(store):
    shutil.copytree(PYTHON / "tests/fixtures/sums-1/run-store", store)
    shutil.copytree(store / "1", folder := store / str(RUN))
    for name in "input.json", "result.json":
        shutil.copy(STUDY / name, folder)
    fixed = documents.read(folder / "run.json") | {"id": RUN, "app": "study"}
    documents.write(folder / "run.json", fixed)
    documents.write(store / "sites.json", {"sites": [
        {"name": "west", "state": "offline", "runs": [], "awaitingApproval": [],
         "outdated": [f"{RUN}-{fixed['uid'][:8]}"]}]})


def check(reader):
    page, entries = reader.page, {each["name"]: each["result"] for each in reader.result(RUN)["analyses"]}
    reader.open(RUN, "Question", re.compile("^Result: Study of 7 analyses, 1 without a result"),
                *(re.compile(f"^{name}: ") for name in entries))
    expect(page.locator("#reason")).to_contain_text("the table of west has changed since")
    question = reader.terms("#question")
    assert list(question) == list(entries) and "age is at least 65" in question["older"]
    for name, plots in ("main", 1), ("curves", 1), ("summary", 2), ("check", 2):
        expect(page.get_by_role("region", name=name, exact=True).locator("svg")).to_have_count(plots)
    expect(page.get_by_role("region", name="absent")).to_contain_text("the column '<img src=x>' is missing")

    page.get_by_role("button", name="older", exact=True).click()
    expect(older := page.get_by_role("region", name="older")).to_be_in_viewport()
    with page.expect_download() as download:
        older.get_by_role("button", name="Download CSV: the main table").click()
    assert download.value.suggested_filename == f"run-{RUN}-older-result.csv"
    assert list(pd.read_csv(download.value.path(), dtype=str)["coef"].map(float)) == [
        row["coef"] for row in entries["older"]["table"]]

    page.goto(reader.address)
    expect(page.locator("#list tbody tr").first).to_contain_text("Study of 7 analyses")
    page.get_by_label(str(RUN), exact=True).check()
    expect(page.locator("#results h2")).to_have_count(1 + len(entries))


def main():
    with (tempfile.TemporaryDirectory() as folder, Consortium(pathlib.Path(folder)) as study,
          sync_playwright() as playwright):
        fill(store := study.home("operator") / "runs/default/run-store")
        study.serve()
        page = playwright.chromium.launch(executable_path=shutil.which("chromium")).new_page(locale="en-US")
        errors = []
        page.on("pageerror", lambda error: errors.append(error))
        expect.set_options(timeout=120_000)
        try:
            check(Reader(page, "operator", study.said("operator", r"page +(\S+)\n")[1], store))
        finally:
            assert not errors, errors
    print("studies page: 1 passed, 0 failed")


if __name__ == "__main__":
    main()
