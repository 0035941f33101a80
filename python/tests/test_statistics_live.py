# SPDX-License-Identifier: Apache-2.0
"""Submitted statistics at standing sites, of which only one has a `privacy` section."""

import numpy as np
import pytest
from consortium import Consortium
from table_study import confirm_keys, permissions

from anabranch import AnabranchWarning

pytestmark = pytest.mark.full
pd = pytest.importorskip("pandas")
ROWS = {"east": 400, "north": 250, "west": 90}


def frame_of(site):
    random, rows = np.random.default_rng(list(site.encode())), ROWS[site]
    return pd.DataFrame({
        "age": random.normal(62, 14, rows).round(), "crp": random.lognormal(1.5, 1.3, rows).round(1),
        "troponin": random.lognormal(2, 1, rows) if site == "east" else np.nan,
        "dialysis": (np.arange(rows) < 4) * 1,
        "ward": ["C", *random.choice(["A", "B"], rows - 1, p=[0.7, 0.3])],
        "stage": np.where(np.arange(rows) < (2 if site == "west" else 30), 2, np.arange(rows) % 2)})


def test_each_number_is_exact_or_absent(tmp_path):
    pooled = pd.concat(map(frame_of, ROWS))
    with Consortium(tmp_path, by_default=True) as study:
        study.serve()
        for site in ROWS:
            study.invite(site)
            frame_of(site).to_csv(study.home(site) / "rows.csv", index=False)
            veto = "privacy: {min_cell: 3}\n" * (site == "west")
            study.start_site(site, permissions(pooled.columns) + veto)
        run = study.runs.submit_statistics("train", {"age": (0, 120, 12), "crp": None, "troponin": None},
                                           {"dialysis": [0, 1], "ward": list("ABC"), "stage": range(3)})
        confirm_keys(study, ROWS)
        with pytest.warns(AnabranchWarning) as notes:
            found = study.runs.statistics(run)

    for name in "age", "crp":
        row = found.loc[name]
        assert list(row[["mean", "50%"]]) == pytest.approx(list(pooled[name].agg(["mean", "median"])), 1e-12)
        assert row["counts"] == np.histogram(pooled[name], row["edges"])[0].tolist()
    assert found.loc["troponin", ["count", "mean"]].isna().all()
    assert found["categories"]["dialysis"] == {"0": 728, "1": 12}
    assert found["merged"]["ward"] == {"categories": ["B", "C"], "other": False,
                                       "count": (pooled.ward != "A").sum()}
    assert found["categories"]["stage"]["2"] is None
    assert "the numbers of 'troponin' are suppressed" in " ".join(str(each.message) for each in notes)
