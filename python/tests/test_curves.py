# SPDX-License-Identifier: Apache-2.0
"""Survival curves and the log-rank test, against lifelines and statsmodels on the pooled rows."""

import numpy as np
import pytest
from analysis_sites import categories_of, fitted, pd, tables
from tiers import size

from anabranch._questions.disclosure.limits import NO_LIMITS

lifelines = pytest.importorskip("lifelines")
survdiff = pytest.importorskip("statsmodels.duration.survfunc").survdiff


@pytest.mark.parametrize("seed", range(size(1, full=8)))
@pytest.mark.parametrize("group", ["sex", "ward"])
def test_curves_without_limits_are_exact(group, seed):
    sites = tables(seed)
    rows = pd.concat(sites.values()).dropna(subset=group)
    found = fitted(sites, {"kind": "kaplan-meier", "time": "days", "event": "relapse", "group": group,
                           "categories": categories_of(group), "times": {"every": 1, "until": 700}},
                   NO_LIMITS)

    for name, own in rows.groupby(group):
        expected = lifelines.KaplanMeierFitter().fit(own["days"], own["relapse"])
        curve = found.table[found.table["group"] == name]
        assert curve["time"].tolist() == sorted(set(own["days"]))
        both = pd.concat([expected.survival_function_, expected.confidence_interval_], axis=1)
        np.testing.assert_allclose(curve[["survival", "low", "high"]], both.loc[curve["time"]], atol=1e-12)
        assert found.medians[name] == expected.median_survival_time_
        limits = lifelines.utils.median_survival_times(expected.confidence_interval_).iloc[0]
        assert found.median_intervals[name] == tuple(None if np.isinf(each) else each for each in limits)
    test = survdiff(rows["days"], rows["relapse"], rows[group], strata=rows["site"])
    assert (found.logrank["statistic"], found.logrank["pvalue"]) == pytest.approx(test, rel=1e-6)


def test_follow_up_ends_at_the_last_time():
    sites = {"a": pd.DataFrame({"t": [0.3, 0.3, 0.5, 9, 9], "e": ["yes", "no", "yes", "yes", "no"]})}
    found = fitted(sites, {"kind": "kaplan-meier", "time": "t", "event": "e",
                           "categories": {"e": ["no", "yes"]}, "times": {"every": 0.1, "until": 1}},
                   NO_LIMITS)
    assert found.table[["time", "events", "censored"]].to_numpy().tolist() == [
        [0.3, 1, 1], [0.5, 1, 0], [1, 0, 2]]
    assert found.logrank is None and found.medians == {"all": None}
