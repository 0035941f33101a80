# SPDX-License-Identifier: Apache-2.0
"""The catalogs of three unlike sites at a real server, for the operator and for a remote researcher."""

import csv
import io
import warnings

import numpy as np
import pytest
from analysis_sites import pd
from consortium import Consortium
from table_study import confirm_keys
from test_catalog import permission

import anabranch
from anabranch import AnabranchError, AnabranchWarning

pytestmark = pytest.mark.full
sm = pytest.importorskip("statsmodels.formula.api")
LISTED = "[age, sex, creatinine, died]"
GLM = {"kind": "glm", "family": "binomial", "outcome": "died", "terms": ["age", "creatinine"]}
OPEN = f"analyses: {{train: {{glm: {LISTED}}}}}\nstatistics: {{train: {LISTED}}}\n"
CONFIGS = {
    "east": "data: {train: rows.csv}\ntables: {train: {columns: {creatinine: {unit: mg/dL}, "
            "sex: {categories: [F, M]}}}}\n" + OPEN,
    "north": "data: {train: rows.xlsx, test: rows.xlsx}\ntables: {test: {sheet: later}, train: {sheet: first,"
             " columns: {creatinine: {unit: µmol/l}}}}\n" + OPEN,
    "west": "data: {train: rows.parquet}\npermissions:\n"
            f"  one: {permission('alice, operator', LISTED, 'glm, statistics')}\n"
            f"  two: {permission('bob', '[hiv]')}\n"}


def table(site):
    random = np.random.default_rng(list(site.encode()))
    rows = 60 * len(site)
    return pd.DataFrame({"age": random.integers(30, 90, rows), "sex": random.choice(["F", "M"], rows),
                         "creatinine": random.uniform(0.5, 2, rows).round(1), "hiv": 0,
                         "died": random.integers(0, 2, rows)})


def start(study):
    study.serve()
    table("east").to_csv(study.home("east") / "rows.csv", index=False)
    table("west").to_parquet(study.home("west") / "rows.parquet")
    with pd.ExcelWriter(study.home("north") / "rows.xlsx") as book:
        table("later").to_excel(book, sheet_name="later", index=False)
        own = table("north")
        own.assign(creatinine=own["creatinine"] * 88.4, sex=own["sex"].map({"F": 2, "M": 1})).to_excel(
            book, sheet_name="first", index=False)
    for site, config in CONFIGS.items():
        (study.home(site) / "site.yaml").write_text(config, "utf-8")
        study.invite(site)
        study.start(site, "site", "own.invite")
    study.invite("alice", "--role=researcher", "--sites=east,west")
    study.alice = anabranch.Runs(invitation=study.home("alice") / "own.invite")
    await_catalogs(study)


@pytest.fixture(scope="module")
def study(tmp_path_factory):
    with Consortium(tmp_path_factory.mktemp("catalog"), by_default=True) as study:
        start(study)
        yield study


def await_catalogs(study):
    with warnings.catch_warnings(action="ignore"):
        study.until(lambda: any(len(row["sites"]) == 3 for row in study.runs.columns()))


def test_the_operator_sees_all_columns_side_by_side(study):
    printed = study.command("operator", "run", "sites", "--columns", "--format=csv")
    assert list(csv.reader(io.StringIO(printed))) == [
        ["dataset", "column", "mismatch", "east", "north", "west"],
        ["train", "age", "", "number", "number", "number"],
        ["train", "sex", "type", "text: F, M", "number", "text"],
        ["train", "creatinine", "unit", "number in mg/dL", "number in µmol/l", "number"],
        ["train", "died", "", "number", "number", "number"],
        ["train", "hiv", "missing", "missing", "missing", "number"]]


def test_a_researcher_sees_only_their_own(study):
    assert [(row["column"], list(row["sites"]), row["mismatches"]) for row in study.alice.columns()] == [
        (name, ["east", "west"], []) for name in ("age", "sex", "creatinine", "died")]
    with pytest.raises(AnabranchError, match="east, west offer you no column 'hiv2' in train") as refusal:
        study.alice.submit_analysis(GLM | {"terms": ["hiv2"]})
    assert "'hiv'" not in str(refusal.value)


def test_a_mistyped_name_or_another_unit_leaves_no_run(study):
    with pytest.raises(AnabranchError, match="'Creatinin' in train. The nearest name is 'creatinine'"):
        study.runs.submit_statistics("train", ["log"], derive={"log": {"log": "Creatinin"}})
    with pytest.raises(AnabranchError, match="offers you no dataset 'trian'. The nearest name is 'train'"):
        study.runs.submit_analysis({"analyses": {"main": GLM | {"dataset": "trian"}}}, sites=["east"])
    with pytest.raises(AnabranchError, match="different units: number in mg/dL at east; number in µmol/l at"):
        study.runs.submit_analysis(GLM)
    assert study.runs.list() == []


def test_a_question_passes_as_soon_as_the_site_has_converted_its_column(study):
    (study.home("north") / "site.yaml").write_text(
        CONFIGS["north"].replace("unit: µmol/l", "multiply: 1/88.4, unit: mg/dl"))
    run = study.runs.submit_analysis(GLM)
    confirm_keys(study, CONFIGS)
    pooled = sm.logit("died ~ age + creatinine", pd.concat(map(table, CONFIGS))).fit(disp=0, tol=1e-12)
    np.testing.assert_allclose(study.runs.analysis(study.ended(run)).params, pooled.params, rtol=1e-7)

    await_catalogs(study)
    with pytest.warns(AnabranchWarning, match="'sex' differs.*text: F, M at east; number at north"):
        study.runs.stop(study.runs.submit_statistics("train", categories={"sex": ["F", "M"]}))


def test_a_restarted_server_has_the_catalogs_again(study):
    study.kill("operator")
    study.serve()
    await_catalogs(study)
    assert [row["mismatches"] for row in study.runs.columns()] == [[], ["type"], [], [], ["missing"]]
