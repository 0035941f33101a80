# SPDX-License-Identifier: Apache-2.0
"""A site answers only the current version of a question, because older ones lack some of its checks."""

import dataclasses

import numpy as np
import pytest
from analysis_sites import pd

from anabranch._base.shareable import RefusalError
from anabranch._questions.analyses import kinds
from anabranch._questions.analyses.definition import VERSION, Analysis
from anabranch._questions.analyses.prediction import FittedModel
from anabranch._questions.disclosure.limits import Limits
from anabranch._site.policy.site_config import SiteConfig
from anabranch._site.policy.site_rules import objection

COST = {"kind": "glm", "family": "gaussian", "outcome": "cost", "terms": ["diabetic", "insulin"]}
ASKED = [COST, {"kind": "cox", "time": "cost", "event": "diabetic", "terms": ["insulin"]},
         {"kind": "kaplan-meier", "time": "cost", "event": "diabetic", "times": [1, 2]},
         {"kind": "boosting", "objective": "reg:squarederror", "outcome": "cost", "terms": ["insulin"]},
         {"kind": "table1", "columns": ["cost"]}]
OLDER = [{}, *({"version": version} for version in range(1, VERSION))]  # release 0.4 writes no version


@pytest.fixture
def config(tmp_path):
    kinds = ", ".join(f"{kind}: [cost, diabetic, insulin]"
                      for kind in [*(each["kind"] for each in ASKED), "evaluation"])
    (tmp_path / "rows.csv").write_text("cost,diabetic,insulin\n1,0,0\n")
    (tmp_path / "site.yaml").write_text(f"data: {{train: rows.csv}}\nanalyses: {{train: {{{kinds}}}}}\n"
                                        "statistics: {train: [cost]}\n")
    return SiteConfig.read(tmp_path / "site.yaml")


@pytest.mark.parametrize("asked", ASKED, ids=lambda each: each["kind"])
def test_a_site_refuses_an_older_analysis_and_names_the_upgrade(config, asked):
    assert objection(config, "analysis", Analysis.of(asked).run_input(), "alice", "masked") is None
    for older in OLDER:
        refusal = objection(config, "analysis", asked | older, "alice", "masked")
        assert f"answers only version {VERSION}" in refusal.cause
        assert "upgrade the anabranch package" in refusal.remedy and refusal.code == "outdated"


def test_other_refusals_have_other_codes(config):
    asked = Analysis.of(COST).run_input()
    strict = dataclasses.replace(config, protection="masked")

    assert objection(config, "analysis", asked | {"terms": ["age"]}, "alice", "masked").code == "permission"
    assert objection(strict, "analysis", asked, "alice", "plain").code == "floor"


@pytest.mark.parametrize("older", OLDER)
def test_no_sum_of_an_older_version_is_computed_from_rows(older):
    """Versions 1 and 2 would give the cost of the only diabetic patient without insulin."""
    diabetic = np.arange(90) % 2
    rows = pd.DataFrame({"diabetic": diabetic, "insulin": diabetic * (np.arange(90) > 1),
                         "cost": np.random.default_rng(5).gamma(2, 900, 90)})
    analysis = Analysis.read(COST | older)
    with pytest.raises(RefusalError, match=f"answers only version {VERSION}"):
        kinds.start(analysis, kinds.rows_of(rows, analysis), Limits(is_masked=True))


def test_a_model_of_any_version_is_evaluated_but_only_on_a_current_request(config):
    model = FittedModel.of(Analysis.read(COST), {"params": [1.0, 2.0, 3.0]}).fields() | {"dataset": "train"}
    assert objection(config, "evaluation", model | {"version": VERSION}, "alice", "masked") is None
    assert "answers only version" in objection(config, "evaluation", model, "alice", "masked").cause
