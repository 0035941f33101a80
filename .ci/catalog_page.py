# SPDX-License-Identifier: Apache-2.0
"""Tests the dashboard's table of the sites' columns in Chromium."""

import pathlib
import shutil
import sys
import tempfile

from any_page import check_layout
from playwright.sync_api import expect, sync_playwright

PYTHON = pathlib.Path(__file__).resolve().parents[1] / "python"
sys.path[:0] = [str(PYTHON / "src"), str(PYTHON / "tests")]
from consortium import Consortium  # noqa: E402
from test_catalog_live import CONFIGS, start  # noqa: E402

MARKUP = "<img src=x onerror=alert(1)>"


def check(study, screenshot=None):
    with sync_playwright() as playwright:
        browser = playwright.chromium.launch(executable_path=shutil.which("chromium"))
        page, errors = browser.new_page(), []
        page.on("pageerror", lambda error: errors.append(error))
        expect.set_options(timeout=120_000)
        page.goto(study.said("operator", r"runs +(http\S+)")[1])
        table = page.get_by_role("region", name="Columns")
        expect(table.locator("th")).to_have_text(["Dataset", "Column", "Mismatch", *CONFIGS])
        expect(table.locator("tr", has_text="hiv").locator(".bad")).to_have_text(["missing"] * 3)
        sex = table.locator("tr", has_text="sex").locator("td")
        expect(sex).to_have_text(["train", "sex", "type", "text: F, M", "number", "text"])

        (study.home("east") / "site.yaml").write_text(CONFIGS["east"].replace("[F, M]", f"[F, '{MARKUP}']"))
        expect(sex.nth(3)).to_have_text(f"text: F, {MARKUP}")
        check_layout(page, screenshot)
        assert page.locator("img").count() == 0 and not errors, errors


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as folder, Consortium(pathlib.Path(folder), True) as consortium:
        start(consortium)
        check(consortium)
    print("catalog page: 1 passed, 0 failed")
