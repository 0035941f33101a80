# SPDX-License-Identifier: Apache-2.0
"""The words of `shared-grid`, against weighted means that NumPy computes."""

import contextlib

import numpy as np
import pytest
from grid_rounds import GridRounds
from test_shared_low_rank import plan

from anabranch import PrivacyFloor
from anabranch._protocol.codec._integer_rotation import IntegerRotation
from anabranch._protocol.codec._lanes import FINE_LEVELS, lanes_of, packed, unpacked
from anabranch._protocol.codec._rotated_grid import RotatedGrid
from anabranch._protocol.codec._shared_low_rank import LAYOUT, LowRankEncoder, Terms, residual_marks
from anabranch._protocol.codec.lookahead import Delayed, looks_ahead
from anabranch._protocol.codec.transform import Rotation
from anabranch._protocol.privacy.masks import prime
from anabranch._protocol.privacy.protector import Protector
from anabranch._protocol.transport.transfer import upload_bytes
from anabranch._training.client.state import State
from anabranch.errors import SitOut

norm = np.linalg.norm
SHAPES = [(77, 130), (77,), (1,), (5000,)]


def grid_plan(**changes):
    made = plan(**{LAYOUT: "4"} | changes)
    return made | {"encoding": made["encoding"] | {"preset": "shared-grid"}}


@pytest.mark.parametrize("length", [1, 2, 129, 1000, 4096, 8191, 131_072])
def test_the_rotation_of_integers_is_that_of_the_protocol(length):
    integers = np.random.default_rng(length).integers(-4096, 4097, length).astype(np.float32)
    quick, plain = IntegerRotation(-length, length), Rotation(-length, length)

    np.testing.assert_allclose(quick.inverse(integers.copy(), 3), 3 * plain.inverse(integers.astype(float)),
                               rtol=2e-7)
    np.testing.assert_allclose(quick.forward(integers.copy(), 1), plain.forward(integers), atol=0.01)


def test_the_sums_of_a_rotation_are_exact_even_if_one_run_has_all_the_energy(monkeypatch):
    forward, sums = IntegerRotation.forward, []

    def measured(rotation, integers, factor):
        sums.append(np.abs(integers.astype(float)).reshape(-1, 4096).sum(1).max())
        return forward(rotation, integers, factor)

    monkeypatch.setattr(IntegerRotation, "forward", measured)
    grid = RotatedGrid(131_072, 4, lanes_of(4, 0), 5)
    values = np.zeros(grid.length, np.float32)
    values[grid.order()[:4096]] = 0.9999 * 32**0.5  # the root mean square is just below a power of two
    grid.encode(values, 0, 1, 64)

    assert 2**23 < sums[0] <= 2**24


def by_site(values):
    return dict(enumerate(values))


def drifting(random, sites, length):
    """Changes with a common part, and a part that is the site's own."""
    return random.normal(size=length) + random.normal(size=(sites, length))


@pytest.mark.parametrize("projection_bits", [0, 1])
def test_no_sum_of_any_cohort_overflows_its_word(projection_bits):
    for sites in range(1, 1001):
        terms = Terms(14 * projection_bits, sites, sites, 64, 0, 3)
        lanes, half = terms.lanes, prime(terms.bits) // 2
        runs = [(lanes.coarse, sites), (lanes.fine, sites * FINE_LEVELS), (lanes.projected, terms.half)]
        for digits, limit in runs[:2 + projection_bits]:
            extremes = np.repeat([limit, -limit], digits)
            words = packed(extremes, digits, limit)

            assert np.abs(words).max() <= half
            assert np.array_equal(unpacked(words, len(extremes), digits, limit), extremes)


@pytest.mark.parametrize("sites, bits", [(3, 2.82), (4, 3.2), (8, 4.15), (20, 5.4), (100, 7.75)])
def test_words_widen_with_the_cohort(sites, bits):
    lanes = lanes_of(sites, 0)

    assert np.log2(2 * sites + 1) < lanes.bits / lanes.coarse <= bits


@pytest.mark.parametrize("size", [1e-12, 1e-4, 3e3])
@pytest.mark.parametrize("weights", [[5], [7] * 4, [1, 10**6, 40], [10, 20, 30, 45], [3] * 20])
def test_the_first_round_is_close_to_the_mean(weights, size):
    rounds = GridRounds(SHAPES)
    changes = size * drifting(np.random.default_rng(1), len(weights), rounds.length)
    mean, wanted = rounds.play(changes, by_site(weights)), np.average(changes, 0, weights)

    assert norm(mean - wanted) < 0.5 * norm(wanted)


def test_a_first_round_of_unlike_sites_moves_no_further_than_their_mean_norm():
    rounds = GridRounds([(9000,)])
    changes = np.random.default_rng(2).normal(size=(4, 9000)) * [[1], [1e-6], [30], [0]]

    assert norm(rounds.play(changes, by_site([1] * 4))) < norm(changes, axis=1).mean()


SCHEDULES = {"constant": [1] * 12, "warm-up": [1e-6, *np.linspace(0.1, 1, 11)], "drop": [1] * 6 + [0.01] * 6,
             "tiny": [1e-25] * 12, "huge": [1e9] * 12}


@pytest.mark.slow
@pytest.mark.parametrize("rates", SCHEDULES.values(), ids=list(SCHEDULES))
@pytest.mark.parametrize("weights", [[7] * 4, [5, 40, 900, 100_000]], ids=["equal", "unequal"])
def test_the_model_stays_within_one_round_of_fedavg(weights, rates):
    rounds, random, behind = GridRounds(SHAPES), np.random.default_rng(3), 0
    for rate in rates:
        changes = rate * drifting(random, 4, rounds.length)
        wanted = np.average(changes, 0, weights)
        behind = behind + wanted - rounds.play(changes, by_site(weights))

    assert norm(behind) < norm(wanted) * (1 if rates[0] <= rates[-1] else 0.1 * rates[0] / rates[-1])


@pytest.mark.slow
def test_sampled_cohorts_and_late_sites_lose_nothing():
    rounds, random, behind = GridRounds(SHAPES), np.random.default_rng(4), 0
    weights = random.integers(10, 300, 12)
    for number in range(40):
        cohort = {site: int(weights[site]) for site in random.permutation(12 if number > 9 else 6)[:5]}
        changes = drifting(random, 12, rounds.length)
        wanted = np.average(changes[list(cohort)], 0, list(cohort.values()))
        behind = behind + wanted - rounds.play(changes, cohort)

    assert norm(behind - sum(rounds.residuals.values())) < 0.2 * norm(wanted)
    assert norm(behind) < 1.5 * norm(wanted)


@pytest.mark.slow
@pytest.mark.parametrize("is_selected", [True, False])
@pytest.mark.parametrize("has_failed", [False, True])
def test_light_sites_do_not_throw_the_model_when_the_heavy_one_is_missing(is_selected, has_failed):
    rounds, weights = GridRounds(SHAPES), by_site([970, 10, 10, 10])
    changes = drifting(np.random.default_rng(5), 4, rounds.length)
    for _ in range(40):
        rounds.play(changes, weights)
    light = {site: weights[site] for site in (1, 2, 3)}
    means, notices = [], []
    for _ in range(10):
        rounds.contents = {} if has_failed and not means else rounds.contents
        means.append(rounds.play(changes, weights if is_selected else light, absent=[0]))
        notices.append(rounds.directions.limited)
    wanted = changes[1:].mean(0)

    assert max(map(norm, means)) < 3 * norm(wanted)
    assert norm(np.mean(means[5:], 0) - wanted) < 0.2 * norm(wanted)
    assert notices[0] == is_selected and not any(notices[3:])


def test_a_dropout_among_equal_sites_gives_the_mean_of_the_others():
    rounds, weights = GridRounds(SHAPES), by_site([1] * 4)
    changes = drifting(np.random.default_rng(6), 4, rounds.length)
    for _ in range(3):
        rounds.play(changes, weights)
    mean, wanted = rounds.play(changes, weights, absent=[0, 1]), changes[2:].mean(0)

    assert mean @ wanted / (wanted @ wanted) == pytest.approx(1, abs=0.1)
    assert not rounds.directions.limited


def test_a_tensor_that_only_a_light_site_trains_arrives():
    rounds, changes = GridRounds([(4000,)]), np.zeros((3, 4000))
    changes[2] = np.random.default_rng(7).normal(size=4000)
    total = sum(rounds.play(changes, by_site([900, 90, 10])) for _ in range(10))

    assert norm(total - changes[2] / 10) < 0.1 * norm(changes[2] / 10)


def test_a_few_rows_of_an_embedding_arrive_like_dense_changes():
    rounds, changes = GridRounds([(2000, 64)]), np.zeros((4, 2000, 64))
    changes[:, :5] = drifting(np.random.default_rng(8), 4, 5 * 64).reshape(4, 5, 64)
    wanted = changes.mean(0).ravel()

    assert norm(rounds.play(changes.reshape(4, -1), by_site([1] * 4)) - wanted) < 0.5 * norm(wanted)


def test_unchanged_tensors_stay_zero_and_start_like_a_first_round():
    rounds, changes = GridRounds([(3000,), (3000,)]), drifting(np.random.default_rng(9), 4, 6000)
    frozen = changes * np.repeat([1, 0], 3000)
    for _ in range(3):
        assert rounds.play(frozen, by_site([1] * 4))[3000:].tobytes() == bytes(8 * 3000)
    mean, wanted = rounds.play(1e-5 * changes, by_site([1] * 4))[3000:], 1e-5 * changes.mean(0)[3000:]

    assert norm(mean - wanted) < 0.5 * norm(wanted)


def test_a_change_beyond_the_largest_step_waits_and_is_reported():
    rounds, change = GridRounds([(4096,)], max_exponent=0), np.random.default_rng(10).normal(size=4096)
    means = [rounds.play([50 * change] * 3, by_site([1] * 3)) for _ in range(4)]

    assert max(map(norm, means)) <= 3 * 1.5 * 64 and rounds.directions.saturated == 3


@pytest.mark.slow
def test_shared_low_rank_projects_only_large_wide_matrices_and_loses_nothing():
    rounds, random = GridRounds([(300, 400), (200, 300), (200,), (10, 200)], 14), np.random.default_rng(11)
    change = random.normal(size=rounds.length)
    change[:120_000] = (random.normal(size=(300, 3)) @ random.normal(size=(3, 400))).ravel()
    total = sum(rounds.play([change * (number == 0)] * 4, by_site([10, 20, 30, 40])) for number in range(25))
    terms = Terms(14, 4, 100, 64, 0, 3)
    ones = {each["index"]: np.ones(each["length"], np.float32) for each in rounds.manifest["segments"]}
    delayed = Delayed(ones, terms, rounds.manifest)

    assert norm(total - change) < 0.03 * norm(change)
    assert sum(each.sum() for each in delayed.values()) == 120_000 + 200


def test_damaged_scales_are_refused_or_give_words_within_the_limits():
    rounds, random, outcomes = GridRounds(SHAPES), np.random.default_rng(12), set()
    rounds.play(random.normal(size=(3, rounds.length)), by_site([1] * 3))
    terms, segment = Terms(0, 3, 3, 64, 5, 3), rounds.manifest["segments"][0]
    values = random.normal(size=segment["length"]).astype(np.float32)
    for _ in range(200):
        data = bytearray(rounds.contents[0])
        for at in random.integers(0, len(data), random.integers(1, 4)):
            data[at] = random.choice([0, 1, 128, 255, random.integers(256)])
        content = bytes(data[:random.choice([len(data), random.integers(len(data))], p=[0.8, 0.2])])
        outcomes.add("refused")
        with contextlib.suppress(SitOut):
            words, sent = LowRankEncoder(terms, rounds.manifest, {0: content}.get).encode(segment, values)
            assert 3 * np.abs(words).max() <= prime(terms.bits) // 2 and np.isfinite(sent).all()
            outcomes.add("encoded")
    assert outcomes == {"refused", "encoded"}


def test_a_site_refuses_noise_on_the_update_and_can_exclude_the_preset(tmp_path):
    protector, noise = Protector(PrivacyFloor(), tmp_path), {"honest": 1, "clip": 1, "multiplier": 1}
    protector.admit(grid_plan(noise=noise | {"by": "TRAINING"}), 9)
    for by in "JOB", "CLIENTS":
        with pytest.raises(SitOut, match="shared-grid carries changes over"):
            protector.admit(grid_plan(noise=noise | {"by": by}), 9)
    with pytest.raises(SitOut, match="is shared-grid.*allow_shared_low_rank"):
        PrivacyFloor(allow_shared_low_rank=False).require(grid_plan())
    with pytest.raises(SitOut, match="layout of shared-grid"):
        Terms.of(grid_plan(**{LAYOUT: "2"}))
    assert not looks_ahead(grid_plan())


@pytest.mark.parametrize("stored, other", [(grid_plan(), plan()), (plan(), grid_plan())])
def test_a_weighted_residual_is_never_mixed_with_an_unweighted_one(tmp_path, stored, other):
    def announcement(asked):
        return {"plan": asked | {"planId": 1, "round": 1, "draw": None}, "manifest": b"m", "sequence": 1,
                "blocks": [{"block": 0, "version": 0}]}

    segments = [{"index": 0, "block": 0, "role": "PARAMETER", "offset": 0, "length": 3}]
    with contextlib.closing(State(tmp_path, "f", "a")) as state:
        state.prepare(announcement(stored), 1, {}, [b""], {0: np.ones(3, np.float32)}, residual_marks(stored))
        state.settle(True)

        assert state.residual(announcement(stored), segments)[0].tolist() == [1, 1, 1]
        assert not state.residual(announcement(other), segments)
        assert state.has_other_residual(other) and not state.has_other_residual(stored)


def test_the_estimate_of_an_upload_is_its_size():
    rounds, asked = GridRounds(SHAPES), grid_plan()
    rounds.play(np.ones((3, rounds.length)), by_site([1] * 3))

    assert upload_bytes(asked, rounds.manifest) == pytest.approx(rounds.bits * rounds.length / 8, abs=1)
