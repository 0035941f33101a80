# SPDX-License-Identifier: Apache-2.0
"""Simulations of a study under the rules of each site's site.yaml, or under the defaults."""

import pytest
from study_sites import MODEL, patients, saved

import anabranch

pytestmark = pytest.mark.slow
TABLES = {name: table.assign(rare=(table.number < 3) * table.age) for name, table in patients().items()}


def test_a_rehearsal_applies_each_site_yaml_and_leaves_no_trace(tmp_path):
    for name in saved(TABLES, tmp_path):
        columns = "died, treated, age" + ", creatinine" * (name != "west")
        (tmp_path / f"{name}.yaml").write_text(
            f"data: {{train: {name}.csv}}\nanalyses: {{train: {{glm: [{columns}]}}}}\n"
            "where: {train: [age]}\n")
    least = min(table.age.min() for table in TABLES.values())
    with pytest.warns(anabranch.AnabranchWarning):
        result = anabranch.simulate_analysis({name: tmp_path / f"{name}.yaml" for name in TABLES}, {
            "analyses": {"main": MODEL, "labs": {"like": "main", "terms": ["creatinine"]},
                         "close": {"like": "main", "where": {"age": {"above": least}}}}})

    assert result["main"].nobs == 920 and result["close"].nobs <= 914
    assert result.errors["labs"].startswith("west: analyses.train.glm in site.yaml lacks creatinine")
    assert not list(tmp_path.rglob("subsets.json"))


def test_plain_tables_warn_of_a_regression_that_default_sites_would_refuse():
    with pytest.warns(anabranch.AnabranchWarning, match="default settings would refuse rare: ") as warned:
        result = anabranch.simulate_analysis(TABLES, {"analyses": {
            "main": MODEL, "rare": MODEL | {"family": "gaussian", "outcome": "days", "terms": ["rare"]}}})

    assert list(result) == ["main", "rare"] and len(warned) == 1
