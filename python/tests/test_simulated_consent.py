# SPDX-License-Identifier: Apache-2.0
"""`anabranch simulate` has the protection of a real run, and needs the same consent."""

import numpy as np
import pytest
from consortium import consenting, table_of, write_app

from anabranch import AnabranchError, AnabranchWarning
from anabranch._simulation import app as simulation

SITES = "east", "north", "west"


def sites_of(folder, consenting_sites=()):
    for site in SITES:
        (folder / site).mkdir(exist_ok=True)
        np.save(folder / site / "table.npy", table_of(site))
        text = "data: {table: table.npy}\n"
        (folder / site / "site.yaml").write_text(consenting(text) if site in consenting_sites else text)
    return [folder / site for site in SITES]


@pytest.mark.filterwarnings("error")
@pytest.mark.parametrize("count, settings, kind, why", [
    (3, {}, "masked", None), (3, {"privacy.preset": "safer"}, None, None),
    (2, {}, None, "has fewer than three sites"), (3, {"protection.kind": "plain"}, "plain", "is not masked"),
    (3, {"privacy.preset": "esmfl"}, None, "is not masked")])
def test_only_a_masked_simulation_needs_no_consent(tmp_path, monkeypatch, count, settings, kind, why):
    monkeypatch.setattr(simulation, "simulate", lambda *_, settings, **more: settings)
    app, sites = write_app(tmp_path / "app"), sites_of(tmp_path, ["east"])[:count]
    if why:
        with pytest.warns(AnabranchWarning, match=f"would wait until north.* approved it, because it {why}"):
            simulation.simulate_app(app, sites, settings)
        (sites[0] / "site.yaml").write_text("data: {table: table.npy}\nprivacy: {protection: masked}\n")
        with pytest.raises(AnabranchError, match="east: the site requires protection.kind=masked"):
            simulation.simulate_app(app, sites, settings)
        sites_of(tmp_path, SITES)
    assert simulation.simulate_app(app, sites, settings).get("protection.kind") == kind


@pytest.mark.full
def test_settings_that_masks_exclude_need_consent(tmp_path):
    app, robust = write_app(tmp_path / "app"), {"aggregation.rule": "median", "round.limit": 1}
    with pytest.warns(AnabranchWarning, match="until north, west approved it.*aggregation.rule"):
        results = simulation.simulate_app(app, sites_of(tmp_path, ["east"]), robust)

    assert results["east"].counted == 1
