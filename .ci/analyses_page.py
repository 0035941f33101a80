# SPDX-License-Identifier: Apache-2.0
"""Tests the dashboard's analyses in Chromium, in each role. With an argument, it saves screenshots there."""

import pathlib
import re
import shutil
import sys
import tempfile
from xml.etree import ElementTree

import numpy as np
import pandas as pd
from any_page import check_layout
from playwright.sync_api import expect, sync_playwright

PYTHON = pathlib.Path(__file__).resolve().parents[1] / "python"
sys.path[:0] = [str(PYTHON / "src"), str(PYTHON / "tests")]
from analysis_sites import statistics_of, sums_of  # noqa: E402
from consortium import Consortium  # noqa: E402

from anabranch._base import documents  # noqa: E402
from anabranch._questions.analyses import forest_plot  # noqa: E402
from anabranch._questions.analyses.definition import Analysis  # noqa: E402
from anabranch._questions.analyses.reports import report  # noqa: E402
from anabranch._questions.analyses.results import result_from  # noqa: E402
from anabranch._questions.disclosure.limits import NO_LIMITS, Limits  # noqa: E402

MARKUP = "<img src=x onerror=alert(1)>"
FORMULA = "=cost, in euros, of the stays in the twelve months before the admission"
COHORT = {"where": {"age": {"min": 18}, "ward": {"in": ["icu", MARKUP]}},
          "derive": {"band": {"cut": "age", "at": [50, 70]}}}
DESCRIPTION = COHORT | {"kind": "table1", "group": "treated", "columns": ["age", "band", "ward"],
                        "categories": {"treated": [0, 1], "ward": ["icu", MARKUP, "day care"]}}
PRODUCTS = {"kind": "cox", "time": "days", "event": "died", "categories": {"frail": [0, 1]},
            "terms": ["treated", "age", "frail", "treated:age", "frail:treated", "treated:@site"]}
(BY_SITE, TABLE_ONE, VETOED, COX, PRODUCT, OLDER_PRODUCT, CURVES, LINEAR, TREES, DIVERGING,
 SUSPENDED, STATISTICS) = range(5, 17)
ANALYSES = {
    BY_SITE: COHORT | {"kind": "glm", "family": "binomial", "outcome": "died",
                       "terms": ["treated", "band", "@site", "treated:@site"]},
    TABLE_ONE: DESCRIPTION,
    VETOED: DESCRIPTION,
    COX: {"kind": "cox", "time": "days", "event": "died", "terms": ["treated", "age", "frail"]},
    PRODUCT: PRODUCTS,
    OLDER_PRODUCT: PRODUCTS,
    CURVES: {"kind": "kaplan-meier", "time": "days", "event": "died", "group": "frail",
             "categories": {"frail": [0, 1]}, "times": {"every": 1, "until": 400}},
    LINEAR: {"kind": "glm", "family": "gaussian", "outcome": "pressure",
             "terms": ["treated", "frail", FORMULA]},
    TREES: {"kind": "boosting", "objective": "binary:logistic", "outcome": "died", "terms": ["age", "frail"],
            "num_boost_round": 3, "max_depth": 2, "early_stopping_rounds": 2},
    DIVERGING: {"kind": "glm", "family": "binomial", "outcome": "died", "terms": ["age", "buried"]}}
TRAINING_WORDS = re.compile(r"float32|Upload|Disk|Blocks|Rounds|compression|stop\.target|learning-rate")


def tables():
    random, found = np.random.default_rng(3), {}
    for number, site in enumerate(["north", "south", "west"]):
        rows = 1500 + 500 * number
        age, (treated, frail) = random.integers(10, 95, rows), random.integers(0, 2, (2, rows))
        lifetime = random.exponential(500 / np.exp(0.02 * (age - 60) - 0.3 * number * treated + 3 * frail))
        died, cost = (lifetime < 365).astype(int), random.normal(0, 1, rows)
        found[site] = pd.DataFrame({
            "age": age, "treated": treated, "frail": frail, "died": died, FORMULA: cost,
            "buried": died * random.integers(0, 2, rows), "days": np.ceil(np.minimum(lifetime, 365)),
            "ward": random.choice(["icu", MARKUP, "day care"], rows),
            "pressure": 120 - 25 * treated + 12 * frail + cost + random.normal(0, 5, rows)})
    return found


def add_run(store, run, asked, changes, result=None):
    draft = store / "draft"
    shutil.copytree(store / "1", draft, ignore=shutil.ignore_patterns("result.json"))
    fixed, status = (documents.read(draft / name) for name in ("run.json", "status.json"))
    sites = ["north", "south", "west"]
    documents.write(draft / "run.json", fixed | {"id": run, "app": asked["kind"], "sites": sites,
                                                 "origin": {"submitter": "alice"}})
    finished = {site: {"state": "finished", "detail": ""} for site in sites}
    documents.write(draft / "status.json", status | {"sites": finished} | changes)
    documents.write(draft / "input.json", Analysis.of(asked).run_input())
    if result:
        documents.write(draft / "result.json", result)
    draft.rename(store / str(run))


def fill(store):
    shutil.copytree(PYTHON / "tests/fixtures/sums-1/run-store", store)
    for file in store.glob("*/result.json"):
        file.write_text(file.read_text().replace("surgical", MARKUP))
    (store / "4/result.json").unlink()  # the server has the sums replayed by itself
    flow = [{"criterion": "age >= 18", "excluded": 43, "remaining": 657}]
    documents.write(store / "2/result.json", documents.read(store / "2/result.json") | {"flow": flow})
    sites = tables()
    for run, asked in ANALYSES.items():
        # Only one count is below 120: the treated rows of the middle band at the smallest site.
        limits = Limits(120) if run == VETOED else NO_LIMITS
        result = report(Analysis.of(asked), sums_of(sites, asked, limits)[0], list(sites))
        if run == OLDER_PRODUCT:  # as release 0.5 has stored it
            result["version"] = 4
            for row in *result["table"], *result["site_effects"]:
                del row["condition"]
        add_run(store, run, asked, {"reason": "version 0 has reached stop.target"}, result)
    add_statistics(store, sites)


def add_statistics(store, sites):
    for name, rows in sites.items():
        rows["local"], rows["visits"] = rows["age"] if name == "north" else np.nan, rows["days"] // 100
        rows["unit"] = rows["ward"] if name == "north" else None
        rows["ward"] = np.where(rows.index < 1, "rare", np.where(rows.index % 3, "icu", MARKUP))
    result = statistics_of(sites, ["pressure", "visits", "local"],
                           dict.fromkeys(["ward", "unit"], ["icu", MARKUP, "rare"]))
    del result["sums"]
    pressure = result["columns"][0]  # merged bins are drawn as a density
    del pressure["edges"][3]
    pressure["counts"][2:4] = [sum(pressure["counts"][2:4])]
    shutil.copytree(PYTHON / "tests/fixtures/totals-4/run-store/1", draft := store / "draft")
    documents.write(draft / "run.json", documents.read(draft / "run.json") | {"id": STATISTICS})
    documents.write(draft / "result.json", result)
    draft.rename(store / str(STATISTICS))


def add_suspended(store):
    """Call this once the server runs, because the run has no topics."""
    add_run(store, SUSPENDED, ANALYSES[COX], {
        "state": "FAILED", "outcome": "FAILED", "phase": "suspended", "reasonCode": "sites-lost",
        "reason": "it cannot continue without west (failed, the table has changed)",
        "resumableUntil": "2099-06-15T12:00:00Z",
        "sites": {"west": {"state": "failed", "detail": "the table has changed"}}})


class Reader:
    def __init__(self, page, role, address, store):
        self.page, self.role, self.address, self.store = page, role, address, store

    def result(self, run):
        return documents.read(self.store / str(run) / "result.json")

    def open(self, run, *panels):
        self.page.goto(self.address.replace("#", f"run/{run}/#"))
        expect(self.page.locator("main h2:visible")).to_have_text([*panels, "Sites", "Summary"])
        expect(self.page.locator("main")).not_to_contain_text(TRAINING_WORDS, use_inner_text=True)
        expect(self.page.locator("img")).to_have_count(0)
        self.look(f"run-{run}")

    def open_result(self, run):
        self.open(run, "Question", re.compile("^Result: "))
        expect(self.page.locator("#reason, nav button:visible")).to_have_text([""])
        return self.result(run)

    def look(self, name):
        check_layout(self.page, f"{sys.argv[1]}/{self.role}-{name}" if sys.argv[1:] else None)

    def terms(self, where):
        texts = self.page.locator(f"{where} :is(dt, dd)").all_text_contents()
        return dict(zip(texts[::2], texts[1::2], strict=True))

    def table(self, title):
        rows = self.page.get_by_role("region", name=title, exact=True).locator("tr").evaluate_all(
            "rows => rows.map(row => [...row.cells].map(cell => cell.textContent))")
        return pd.DataFrame(rows[1:], columns=rows[0])

    def download(self, button):
        with self.page.expect_download() as download:
            self.page.get_by_role("button", name=f"Download {button}").click()
        if sys.argv[1:]:
            download.value.save_as(f"{sys.argv[1]}/{download.value.suggested_filename}")
        return download.value.path()

    def has_the_exported_csv(self, run, button="the main table"):
        result_from(self.result(run)).to_csv(exported := self.store.parent / "exported.csv")
        pd.testing.assert_frame_equal(pd.read_csv(self.download(f"CSV: {button}")), pd.read_csv(exported),
                                      check_dtype=False, rtol=1e-15, atol=0)


def texts_of(svg):
    return [each.text for each in ElementTree.fromstring(svg).findall(".//{*}text")]


def has_tests(table, tests):
    assert list(table.iloc[:, 0]) == [next(iter(row.values())) for row in tests]
    assert list(table["p"]) == [forest_plot.p_text(row["pvalue"]) for row in tests]
    assert np.allclose([float(each.replace(",", "")) for each in table["statistic"]],
                       [row["statistic"] for row in tests], 1e-3)


def check_omissions(page):
    def legend(first, sites, metrics):
        scores = {"loss": 1, **{f"metric {index}": 1 for index in range(metrics - 1)}}
        own = [{"clientId": f"site-{index}", "metrics": scores} for index in range(sites)]
        report = {"round": first, "modelVersion": first, "metrics": scores, "contributions": own}
        return page.evaluate("""rounds => {
          const own = view;
          view = { ...own, rounds };
          try { return learning().legend; } finally { view = own; }
        }""", [report])

    assert legend(1, 20, 100).endswith("individual sites.")
    assert legend(2001, 21, 101).endswith("Rounds before 2,001 are not shown. Only 20 of 21 sites have a "
                                          "line. Only 100 of 101 metrics are listed.")


def older_results(reader):
    page, table = reader.page, reader.open_result(1)["table"][1:]
    expect(page.locator(".forest .term title")).to_have_text(
        ["age at sex = F", "sex[T.M] at age = 0", *(row["term"] for row in table[2:])])
    places = [float(each.get_attribute("cx")) for each in page.locator(".forest circle").all()]
    assert np.corrcoef(places, np.log([row["odds ratio"] for row in table]))[0, 1] > 1 - 1e-9
    expect(page.locator("#results .note")).to_contain_text(["Release 0.4 stored this result"])

    reader.open_result(2)
    assert reader.table("Flow of rows").values.tolist() == [["age >= 18", "43", "657"]]

    reader.open_result(4)
    expect(page.locator("#results path.survival")).to_have_count(2)
    expect(page.locator("#results .note")).to_contain_text(["Warning: the grid of times is coarse"])
    check_omissions(page)


def effects_by_site(reader):
    result, question = reader.open_result(BY_SITE), reader.terms("#question")
    assert question["inclusion criteria"] == f"age is at least 18\nward is one of icu, {MARKUP}"
    assert (question["outcome"], question["terms"]) == ("died", "treated, band, @site, treated:@site")
    rows = pd.concat(tables().values())
    adults = rows[rows["age"] >= 18]
    assert list(reader.table("Flow of rows")["remaining"]) == [
        f"{len(each):,}" for each in (rows, adults, *[adults[adults["ward"] != "day care"]] * 2)]
    assert list(reader.table("Effects by site")["site"]) == [row["site"] for row in result["site_effects"]]
    has_tests(reader.table("Tests of heterogeneity between the sites"), result["heterogeneity"])
    has_tests(reader.table("Tests of terms"),
              result_from(result).wald_test_terms().reset_index().to_dict("records"))

    def estimates(svg):
        return [text for text in texts_of(svg) if not re.fullmatch(r"[\d.]+", text)][1:]

    assert estimates(reader.download("SVG: Forest plot").read_text()) == estimates(forest_plot.svg(result))
    assert list(pd.read_csv(reader.download("CSV: Flow of rows"))["remaining"]) == [
        row["remaining"] for row in result["flow"]]
    assert documents.read(reader.download("JSON")) == result
    reader.has_the_exported_csv(BY_SITE)
    assert "'@site" not in reader.download("CSV: the main table").read_text()

    reader.page.set_viewport_size({"width": 360, "height": 800})
    for title, name in ("Coefficients", "term"), ("Effects by site", "site"):
        headings = reader.page.get_by_role("region", name=title, exact=True).get_by_role("columnheader")
        box = headings.get_by_text("odds ratio").bounding_box()
        assert headings.first.inner_text() == name and box["x"] + box["width"] < 360


def table_one(reader):
    assert reader.open_result(TABLE_ONE)["table"] == reader.table("Table 1").to_dict("records")
    assert len(reader.table("Flow of rows")) == 4
    reader.has_the_exported_csv(TABLE_ONE)
    assert "approximate" not in reader.table("Table 1")
    expect(reader.page.locator("#results")).not_to_contain_text("biased")


def merged_categories(reader):
    reader.open_result(VETOED)
    expect(reader.page.get_by_text("categories of 'band' are merged")).to_be_visible()
    table = reader.table("Table 1").set_index("variable")
    assert table["p"]["band, n (%)"] == "" and any(" or " in name for name in table.index)
    reader.has_the_exported_csv(VETOED)


def statistics(reader):
    page = reader.page
    page.goto(reader.address.replace("#", f"run/{STATISTICS}/#"))
    expect(page.locator("#results svg")).to_have_count(3)
    assert list(reader.table("Columns")["mean"] == "suppressed") == [False, False, True, False, False]
    expect(page.locator("#results svg").first).to_contain_text("rows per unit")
    counts = pd.read_csv(reader.download("CSV: Categories"))
    assert list(counts["category"]) == list(reader.table("Categories")["category"]) == [
        "icu", f"{MARKUP} or rare"]
    assert counts["rows"].sum() == sum(map(len, tables().values()))
    expect(page.locator("#results")).to_contain_text(f"merged: {MARKUP} or rare")
    expect(page.locator("img")).to_have_count(0)
    reader.look("statistics")


def cox(reader):
    result = reader.open_result(COX)
    has_tests(reader.table("Tests of proportional hazards"), result["proportional_hazards"])
    assert abs(float(reader.terms("#results")["concordance within sites"]) - result["concordance"]) < 1e-4
    assert result["table"][-1]["P>|z|"] == 0 and list(reader.table("Coefficients")["P>|z|"])[-1] == "<0.001"
    assert pd.read_csv(reader.download("CSV: the main table"))["P>|z|"].min() > 0


def products(reader):
    for run in PRODUCT, OLDER_PRODUCT:
        current = result_from(reader.open_result(run))._document
        labels = reader.page.locator(".forest :is(.term, .effect) title").all_text_contents()
        assert labels[:2] == ["age at treated = 0", "frail[T.1] at treated = 0"]
        assert labels[4].startswith("treated at age = 0, frail = 0 (heterogeneity")
        assert labels[:4] == [text for text in texts_of(forest_plot.svg(current)) if text in labels[:4]]
        assert "age at treated = 0" in texts_of(reader.download("SVG: Forest plot").read_text())
        assert list(reader.table("Coefficients")["condition"]) == [
            row["condition"] for row in current["table"]]
        assert set(reader.table("Effects by site")["condition"]) == {"age = 0, frail = 0"}
        reader.has_the_exported_csv(run)
        assert documents.read(reader.download("JSON")) == current
        expect(reader.page.get_by_role("region", name="Tests of proportional hazards")).to_have_count(
            int(run == PRODUCT))
    assert reader.page.evaluate("estimateText([1.02, 1.004, 1.036], true)") == "1.020 (1.004 to 1.036)"


def survival(reader):
    assert reader.open_result(CURVES)["logrank"]["pvalue"] == 0
    assert reader.terms("#results")["log-rank test"].endswith("with 1 df, p < 0.001")
    svg = reader.download("SVG").read_text()
    assert {"days", "probability of survival", "frail = 0", "frail = 1"} <= set(texts_of(svg))
    assert svg.count('class="survival"') == 2 and "var(" not in svg
    reader.has_the_exported_csv(CURVES, "the curves")
    medians, rows = pd.read_csv(reader.download("CSV: Medians")), pd.concat(tables().values())
    assert list(medians["rows"]) == [row["rows"] for row in reader.result(CURVES)["overview"]]
    assert medians["median"][0].startswith("not reached")
    at_risk = (rows["days"] >= 200)[rows["frail"] == 0].sum()
    assert {"At risk: frail = 0", f"{at_risk:,}"} <= set(texts_of(svg))
    expect(reader.page.locator("#clients")).not_to_contain_text("of the weight")


def plain_axes(reader):
    reader.open_result(LINEAR)
    assert {"\N{MINUS SIGN}20", "\N{MINUS SIGN}10", "0", "10"} <= set(
        reader.page.locator(".x-tick").all_text_contents())
    assert set(reader.table("Coefficients")["P>|t|"]) == {"<0.001"}
    assert reader.page.evaluate("estimateText([1.0002, 1.0001, 1.0003])") == "1.0002 (1.0001 to 1.0003)"
    reader.has_the_exported_csv(LINEAR)
    reader.open_result(TREES)
    expect(reader.page.locator(".x-tick")).to_have_text(["1", "2", "3"])


def failures(reader):
    reader.open(DIVERGING, "This run has no result", "Question")
    expect(reader.page.locator("#state")).to_have_text("failed")
    assert "does not converge" in reader.terms("#notice")["Cause"]

    reader.open(SUSPENDED, "This run is suspended", "Question")
    notice, is_viewer = reader.terms("#notice"), reader.role == "viewer"
    assert list(notice) == ["Cause", "What to do"] and "the table has changed" in notice["Cause"]
    who = "alice or the operator" if is_viewer else "you"
    assert f"{who} can resume the run." in notice["What to do"]
    expect(reader.page.locator("nav button:visible")).to_have_text([] if is_viewer else ["Resume", "Stop"])


def run_list(reader):
    page = reader.page
    page.goto(reader.address)
    rows = page.locator("#list tbody tr")
    expect(rows).to_have_count(STATISTICS)
    expect(page.locator("#list")).not_to_contain_text(re.compile("last-round|stop.target"))
    expect(rows.nth(STATISTICS - DIVERGING)).to_contain_text(re.compile("no result.*does not converge"))
    expect(rows.nth(STATISTICS - COX)).to_contain_text("Cox regression of died by days")
    for run in 1, 2, 3, 4, DIVERGING:
        page.get_by_label(str(run), exact=True).check()
    expect(page.locator("#results h2")).to_have_count(4)
    page.get_by_role("button", name="Go to comparison").click()
    expect(page.get_by_text(f"Run {DIVERGING} has no result")).to_be_in_viewport()
    expect(page.locator("img")).to_have_count(0)
    reader.look("list")


STEPS = (older_results, effects_by_site, table_one, merged_categories, statistics, cox, products, survival,
         plain_axes, failures, run_list)


def check(addresses, store):
    with sync_playwright() as playwright:
        browser = playwright.chromium.launch(executable_path=shutil.which("chromium"))
        page, errors = browser.new_page(locale="en-US"), []
        page.on("pageerror", lambda error: errors.append(error))
        expect.set_options(timeout=120_000)
        try:
            for role, address in addresses.items():
                for step in STEPS if role == "operator" else (effects_by_site, failures, run_list):
                    step(Reader(page, role, address, store))
        finally:
            assert not errors, errors


def main():
    with tempfile.TemporaryDirectory() as folder, Consortium(pathlib.Path(folder)) as study:
        fill(store := study.home("operator") / "runs/default/run-store")
        study.serve()
        add_suspended(store)
        addresses = {"operator": study.said("operator", r"page +(\S+)\n")[1]}
        for name, role in ("alice", "researcher"), ("victor", "viewer"):
            study.invite(name, f"--role={role}")
            study.start(name, "run", "dashboard", "--invitation=own.invite")
            addresses[role] = study.said(name, r"(http://\S+/#\w+)\s")[1]
        check(addresses, store)
    print(f"analyses page: {len(STEPS)} passed, 0 failed")


if __name__ == "__main__":
    main()
