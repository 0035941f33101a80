# SPDX-License-Identifier: Apache-2.0
"""`anabranch simulate --compare-encoding`."""

import re

import numpy as np
import pytest
from consortium import consenting, write_app
from test_simulate import built

from anabranch import AnabranchError
from anabranch._commands import app_commands
from anabranch._simulation.app import simulate_app
from anabranch._simulation.comparison import compare_encoding

VALUES, ROUNDS = 40_000, 3
CODE = f"""
import numpy as np


def make_model(extra):
    return {{"w": np.zeros({VALUES}, np.float32)}}


def load_data(paths, extra):
    target = np.load(paths["target"])
    rows = np.tile(target, (3, 1))
    return {{"data": (rows,), "test": lambda model: -float(np.mean((model["w"] - target)**2))}}


def fit(model, ask, rows):
    model["w"] += 0.5 * (rows[0] - model["w"]) + np.random.normal(0, 0.3, {VALUES}).astype(np.float32)
"""


@pytest.fixture
def app(tmp_path):
    folder = write_app(tmp_path / "app", CODE, f"round.limit: {ROUNDS}\nseed: 7\n")
    for number, site in enumerate(("east", "north", "west")):
        (home := folder / "sites" / site).mkdir(parents=True)
        np.save(home / "target.npy", np.random.default_rng(number).normal(1, 0.1, VALUES).astype(np.float32))
        (home / "site.yaml").write_text(consenting("data: {target: target.npy}\n"), "utf-8")
    return folder


@pytest.mark.full
@pytest.mark.skipif(bool(built()), reason="the jars are not built")
def test_it_prints_the_bytes_and_the_difference_of_separate_simulations(app, capsys):
    def score(seed, settings):
        results = simulate_app(app, (), {"seed": seed, "protection.kind": "plain"} | settings)
        return np.mean([each.together.value for each in results.values()])

    app_commands.simulate("anabranch", [str(app), "--set", "encoding.preset=shared-grid",
                                        "--compare-encoding", "2"])
    text = capsys.readouterr().out
    gaps = [score(seed, {"encoding.preset": "shared-grid"}) - score(seed, {}) for seed in (7, 8)]
    dense, encoded = ([float(size) for size in re.findall(r"([\d.]+) kB", line)]
                      for line in text.splitlines() if line.startswith("with"))

    assert f"{np.mean(gaps):+.2g} with a standard deviation of {np.std(gaps, ddof=1):.2g}" in text
    assert dense[0] == pytest.approx(4e-3 * VALUES * ROUNDS, rel=0.02)
    assert encoded[0] == pytest.approx(dense[0] * 2.82 / 32, rel=0.05)
    assert dense[1] == pytest.approx(4e-3 * VALUES * (ROUNDS + 1), rel=0.02)
    assert 4e-3 * VALUES < encoded[1] < 0.4 * dense[1]


@pytest.mark.parametrize("settings, seeds, message", [
    ({}, 3, "no encoding to compare"),
    ({"privacy.preset": "masked-top-k"}, 3, "cannot be compared apart"),
    ({"encoding.preset": "shared-grid"}, 1, "2 to 100 seeds")])
def test_a_comparison_that_would_say_nothing_is_refused_before_it_starts(app, settings, seeds, message):
    with pytest.raises(AnabranchError, match=message):
        compare_encoding(app, (), settings, None, seeds, print)
