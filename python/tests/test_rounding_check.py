# SPDX-License-Identifier: Apache-2.0
"""A site stops a run whose model does not tolerate its compression, and leaves other runs alone."""

import contextlib
import types

import numpy as np
import pytest
from offline_site import OfflineSite, optional
from test_simulate import built

import anabranch
from anabranch._base.shareable import RefusalError
from anabranch._training.client.trial import TRIAL
from anabranch._training.join.rounding_check import ANNOUNCEMENT, RoundingCheck
from anabranch._training.loop.score import auc

torch = optional("torch")
ROWS, LIMITED = 3000, "bounded-error(0.5)"
GRID = {"anabranch.low-rank": f"{4 * ROWS},64", "anabranch.low-rank-layout": "4"}
ENCODINGS = {"shared-grid": ("shared-grid", GRID), "shared-low-rank": ("shared-low-rank(14)", GRID),
             "bounded-error": (LIMITED, {}), "downlink": ("dense-f32", {"anabranch.downlink": LIMITED})}
encodings = pytest.mark.parametrize("encoding", ENCODINGS)


def table(columns, unit, rows=ROWS, seed=0):
    """All columns matter alike, but the sixth is in another unit."""
    random = np.random.default_rng(seed)
    x = random.normal(size=(rows, columns))
    y = x.sum(axis=1) / columns**0.5 + random.normal(size=rows) > 0
    x[:, 5] *= unit
    return x.astype(np.float32), y


def regression(columns):
    return {"spare": np.zeros(400, np.float32), "coef": np.zeros(columns, np.float32)}


def solve(model, ask, x, y):
    """Diagonal least squares, which is as good for any unit."""
    model["coef"][:] = (y - 0.5) @ x / np.square(x).sum(axis=0)
    model["spare"] += 1


def scorer(columns, unit):
    x, y = table(columns, unit, 500, seed=99)
    return lambda model: auc(x @ model["coef"], y)


@pytest.fixture
def train(request):
    """Trains some rounds as one of four sites, and returns what the site has said."""
    def run(encoding, model, fit, data, test, rounds=1, shows_data=True, noise=None):
        site = OfflineSite(types.SimpleNamespace(addCleanup=request.addfinalizer), model,
                           lambda model, ask: fit(model, ask, *data), test=test)
        training, said, (preset, extra) = site.training, [], ENCODINGS[encoding]
        score = test and (lambda assignment: training.score_silently(assignment).value)
        training.extensions.append(RoundingCheck(training.model, score, data * shows_data, said.append))
        for number in range(1, rounds + 1):
            plan = {"planId": number, "round": number, "draw": None, "seed": 1, "cohort": list("abcd"),
                    "maxSamples": ROWS, "training": {**TRIAL, "extra": extra, "noise": noise},
                    "encoding": {"restricted": False, "preset": preset, "errorFeedback": False},
                    "assignment": {"trainBlocks": [0], "lambda": 0, "gamma": 0, "stage": 1}}
            training.narrow(plan, site.manifest)
            trained = training.train({"blocks": [], "manifest": b"m", "sequence": number, "plan": plan},
                                     site.manifest, site.version, types.SimpleNamespace(seed=1))
            site.version = {0: trained.new[0][:]}
        return said

    return run


@encodings
@pytest.mark.parametrize("shows_data", [True, False])
def test_a_wide_regression_on_raw_columns_is_refused_by_name(train, encoding, shows_data):
    setting = "downlink.preset=none" if encoding == "downlink" else "encoding.preset=dense-f32"

    with pytest.raises(RefusalError, match=f"tensor 'coef' .*scales.*standardize .*, or set {setting}"):
        train(encoding, regression(160), solve, table(160, 1e4), scorer(160, 1e4), shows_data=shows_data)


def test_it_is_found_although_any_magnified_error_costs_much(train):
    with pytest.raises(RefusalError, match="tensor 'coef' costs"):
        train("shared-grid", regression(1100), solve, table(1100, 1e4), scorer(1100, 1e4), shows_data=False)


@pytest.mark.parametrize("unit", [1, 1e4])
def test_the_score_may_be_a_negative_loss(train, unit):
    x = table(150, unit, 900)[0]
    y = x @ (1 / x.std(axis=0))

    def fit(model, ask, x, y):
        model["coef"][:] = np.linalg.lstsq(x, y, rcond=None)[0]

    with pytest.raises(RefusalError, match="tensor 'coef'") if unit > 1 else contextlib.nullcontext():
        train("shared-grid", regression(150), fit, (x[:600], y[:600]),
              lambda model: -np.mean((x[600:] @ model["coef"] - y[600:])**2), shows_data=False)


@pytest.mark.parametrize("test", [None, lambda model: 0.0, lambda model: np.nan])
def test_without_a_score_the_columns_decide(train, test):
    train("shared-grid", regression(160), solve, table(160, 3), test)
    with pytest.raises(RefusalError, match="no score .* tensor 'coef'.*give the site test data"):
        train("shared-grid", regression(160), solve, table(160, 50), test)


def test_a_table_may_end_with_its_target(train):
    def with_target(unit):
        x, y = table(160, unit)
        return (np.column_stack([x, 20_000 + y]),)

    def fit(model, ask, rows):
        solve(model, ask, rows[:, :-1], rows[:, -1] - 20_000)

    train("shared-grid", regression(160), fit, with_target(1), None)
    with pytest.raises(RefusalError, match="tensor 'coef'"):
        train("shared-grid", regression(160), fit, with_target(500), None)


@encodings
def test_standardized_columns_pass_with_few_calls_that_leave_no_trace(train, encoding):
    calls, test, model, wanted, data = [], scorer(160, 1), regression(160), regression(160), table(160, 1)
    state = np.random.get_state()[1].copy()

    def fit(model, ask, x, y):
        solve(model, ask, x, y)
        model["coef"] *= ask.round

    def counted(model):
        calls.append(np.random.random())
        return test(model)

    said = train(encoding, model, fit, data, counted, 20)
    fit(wanted, types.SimpleNamespace(round=20), *data)

    assert said == [ANNOUNCEMENT] and len(calls) == 20 + 3 * len([1, 2, 4, 8, 16])
    assert model["coef"].tobytes() == wanted["coef"].tobytes() and (model["spare"] == 20).all()
    assert np.array_equal(np.random.get_state()[1], state)


def test_a_small_regression_and_a_round_with_noise_are_not_checked(train):
    def small(model, ask, x, y):
        solve(model | {"spare": 0}, ask, x, y)

    noise = {"by": "JOB", "multiplier": 1, "clip": 1}
    assert not train("shared-grid", regression(128), small, table(128, 1e4), scorer(128, 1e4))
    assert not train("downlink", regression(160), solve, table(160, 1e4), scorer(160, 1e4), noise=noise)


def test_a_loss_is_tolerated_only_while_training_reduces_it(train):
    def oscillate(model, ask, x, y):
        solve(model, ask, x, y)
        model["coef"] *= 4 if ask.round % 2 else 1

    def accumulate(model, ask, x, y):
        before = model["coef"].copy()
        solve(model, ask, x, y)
        model["coef"] += before

    train("shared-grid", regression(1100), accumulate, table(1100, 1), scorer(1100, 1), 16)
    with pytest.raises(RefusalError, match="tensor 'coef' keeps costing"):
        train("shared-grid", regression(1100), oscillate, table(1100, 1), scorer(1100, 1), 8)


def test_a_score_that_fails_on_a_rounded_model_counts_as_a_loss(train):
    def fit(model, ask, x):
        model["variance"][:] = x.var(axis=0)

    def test(model):
        return -np.linalg.cholesky(np.diag(model["variance"])).trace()

    with pytest.raises(RefusalError, match="tensor 'variance'"):
        train("shared-grid", {"variance": np.ones(130, np.float32)}, fit, table(130, 1e3)[:1], test,
              shows_data=False)


@pytest.mark.skipif(not torch, reason="needs torch")
@encodings
def test_a_network_is_refused_only_if_its_first_layer_gets_raw_columns(train, encoding):
    data, test = (tuple(torch.tensor(each).float() for each in table(20, 3000, rows, seed))
                  for seed, rows in enumerate((1000, 300)))

    def network(*first):
        torch.manual_seed(0)
        return torch.nn.Sequential(*first, torch.nn.Linear(20, 90), torch.nn.ReLU(), torch.nn.Linear(90, 1))

    def fit(model, ask, x, y):
        optimizer = torch.optim.Adam(model.parameters(), 0.003)
        for rows in torch.arange(len(y)).split(100):
            optimizer.zero_grad()
            torch.nn.functional.binary_cross_entropy_with_logits(model(x[rows]).ravel(), y[rows]).backward()
            optimizer.step()

    train(encoding, network(torch.nn.BatchNorm1d(20, momentum=None)), fit, data, test, 4)
    with pytest.raises(RefusalError, match="tensor '0.weight' gets inputs of very different scales"):
        train(encoding, network(), fit, data, test, shows_data=False)


@pytest.mark.full
@pytest.mark.skipif(bool(built()), reason="the jars are not built")
@pytest.mark.parametrize("settings", [
    {"encoding.preset": "shared-grid", "protection.kind": "masked", "protection.scheme": "between-sites"},
    pytest.param({"downlink.preset": "bounded-error"}, marks=pytest.mark.full)], ids=["masked", "downlink"])
def test_a_simulation_stops_and_its_remedy_gives_fedavg(settings, capsys):
    sites = [table(140, 1e3, rows, seed) for seed, rows in enumerate((2000, 600, 300))]
    own = [regression(140) for _ in sites]
    for model, data in zip(own, sites, strict=True):
        solve(model, None, *data)

    def simulate(settings):
        return anabranch.simulate(regression(140), solve, sites, test=scorer(140, 1e3), rounds=2, alone=False,
                                  settings=settings)["site-1"].model

    with pytest.raises(anabranch.AnabranchError, match="tensor 'coef'") as stopped:
        simulate(settings)
    assert ANNOUNCEMENT in "".join(capsys.readouterr())
    remedy = dict(each.split("=") for each in str(stopped.value).rpartition(" set ")[2].split(" and "))

    np.testing.assert_allclose(simulate(settings | remedy)["coef"],
                               np.average([each["coef"] for each in own], 0, [2000, 600, 300]), 0.01, 1e-6)
