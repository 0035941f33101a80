# SPDX-License-Identifier: Apache-2.0
"""Runs the Python of docs/comparing-treatments.md. Its R is run by .ci/test_r.py."""

import numpy as np
import pytest
from analysis_sites import pd
from manual import example, needs_manual, run

formulas = pytest.importorskip("statsmodels.formula.api")
pytestmark = [pytest.mark.full, pytest.mark.manual]


def written_risks():
    """Writes the page's files. Returns both risks by the augmented estimator on the pooled rows."""
    run(example("docs/comparing-treatments.md", "default_rng("), {})
    rows = pd.concat(pd.read_csv(f"{site}.csv") for site in ("north", "south", "west")).reset_index()
    rows = rows.assign(treated=1 * (rows["drug"] == "yes"), died=1 * rows["death"].notna())
    crude = rows.groupby("treated")["died"].mean()
    assert crude[1] > crude[0]
    scores = formulas.logit("treated ~ age + np.log(lactate)", rows).fit(disp=0).predict()
    fit = formulas.glm("died ~ treated + age + np.log(lactate)", rows,
                       family=pytest.importorskip("statsmodels.api").families.Binomial(),
                       var_weights=1 / np.where(rows["treated"], scores, 1 - scores)).fit()
    return [fit.predict(rows.assign(treated=each)).mean() for each in (0, 1)]


@needs_manual
def test_the_page_gives_the_balance_the_curves_and_the_pooled_effect(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    risks = written_risks()

    run(example("docs/comparing-treatments.md", "simulate_analysis("), names := {})

    effect, curves = names["results"]["effect"], names["results"]["curves"]
    assert effect.marginal_effects["estimate"][:2].tolist() == pytest.approx(risks, rel=1e-6)
    assert risks[1] < risks[0] and (tmp_path / "plots/curves.svg").exists()
    assert (effect.balance["SMD"] > 0.3).all() and (effect.balance["weighted SMD"].abs() < 0.1).all()
    assert (1 - curves.table.groupby("group")["survival"].last()).tolist() == pytest.approx(risks, abs=0.01)
