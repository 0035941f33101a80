# SPDX-License-Identifier: Apache-2.0
"""The test for small pooled counts, and the merging that rests on it, against the counts themselves."""

import dataclasses
import functools
import itertools

import numpy as np
import pytest
from analysis_sites import added, pooled, run, seats

from anabranch._base.shareable import ShareableError
from anabranch._protocol.privacy.exact_sums import integers
from anabranch._questions import site
from anabranch._questions.disclosure.limits import NO_LIMITS, Limits
from anabranch._questions.disclosure.pooled_test import PRIME


def sparse(seed, sites, cells):
    random = np.random.default_rng(seed)
    return random.poisson(random.choice([0.05, 0.3, 1, 3, 30], cells), (sites, cells))


def may_show(rows, least=5, sites=3):
    return (rows.sum(axis=0) >= least) & ((rows > 0).sum(axis=0) >= sites)


@pytest.mark.parametrize(("sites", "least"), [(3, 5), (4, 5), (10, 5), (5, 11), (12, 40)])
@pytest.mark.parametrize("if_empty", [True, False])
def test_a_cell_passes_with_enough_rows_from_three_sites(sites, least, if_empty):
    rows = sparse(least, sites, 2000)
    limits = [Limits(min_pooled=least), *[Limits()] * (sites - 1)][::-1]
    found = pooled(lambda agreed, own: agreed.passes(own, if_empty=if_empty), rows, limits)
    assert np.array_equal(found, may_show(rows, least) | if_empty & ~rows.any(axis=0))


@pytest.mark.parametrize("sites", [1, 2, 4])
def test_without_masks_every_site_has_the_veto(sites):
    rows = sparse(1, sites, 2000)
    found = pooled(Limits.passes, rows, Limits(is_masked=False))
    assert np.array_equal(found, ((rows == 0) | (rows >= 5)).all(axis=0))


def test_a_veto_fails_a_cell_and_one_site_cannot_lower_the_rule():
    rows = sparse(2, 4, 2000)
    found = pooled(Limits.passes, rows, [NO_LIMITS, Limits(7), Limits(shows_own=True), Limits(1)])
    assert np.array_equal(found, (may_show(rows) | ~rows.any(axis=0)) & ((rows[1] == 0) | (rows[1] >= 7)))


def test_fewer_than_three_sites_suffice_only_if_all_consent():
    rows = sparse(3, 4, 2000)
    assert np.array_equal(pooled(Limits.passes, rows, Limits(shows_own=True)),
                          may_show(rows, sites=1) | ~rows.any(axis=0))


@pytest.mark.parametrize("sites", [1, 2, 3, 7])
def test_counts_are_compared_with_any_bound(sites):
    random = np.random.default_rng(sites)
    rows = (random.random((sites, 3000)) * 10 ** random.uniform(0, 7, 3000)).astype(int)
    bounds = np.maximum(rows.sum(axis=0) + random.choice([-1000, -2, -1, 0, 1, 2, 10**6], 3000), 0)
    found = pooled(lambda agreed, own: agreed.is_below(own, bounds), rows, Limits(is_masked=sites > 2))
    assert np.array_equal(found, rows.sum(axis=0) < bounds)


def started(rows, limits=None):
    def ask(own, agreed):
        return {"passes": (yield from agreed.passes(own)).tolist()}

    places = list(seats(list("abcd")).values())
    return [site.start(functools.partial(ask, own), limits or Limits(), seat)
            for own, seat in zip(rows, places, strict=True)]


@pytest.mark.parametrize("is_masked", [True, False])
def test_neither_the_sums_nor_a_message_depend_on_a_small_count(is_masked):
    """Every number is about uniform for each of the counts 1 to 4, also in one site's own message."""
    rows = np.repeat(np.triu(np.ones((4, 4), int))[::-1], 1500, axis=1)
    steps = started(rows, Limits(1, is_masked))
    run(steps, lambda request: "secret pads" in request.about)
    for modulus in 1 << 40, PRIME:
        runs = added([each.request for each in steps])
        for values in integers(runs, steps[0].request.parts)[1], steps[1].request.parts[1].values, *(
                [steps[3].request.parts[1].values] * (modulus != PRIME)):
            by_count = (values % modulus / modulus).reshape(-1, 6001)[:, :-1].reshape(-1, 4, 1500)
            assert np.abs(by_count.mean(axis=2) - 0.5).max() < 0.04
        for each in steps:
            each.take(runs)


def test_a_restarted_site_continues_the_test_and_another_secret_is_detected():
    rows = sparse(4, 4, 50)
    sums = run(whole := started(rows))
    for count, restarted in itertools.product(range(1, len(sums)), range(4)):
        again = started(rows)[restarted]
        for runs in sums[:count]:
            again.take(runs)
        others = started(rows)
        for each, runs in itertools.product(others, sums[:count]):
            each.take(runs)
        others[restarted] = again
        run(others)
        assert again.outcome == whole[0].outcome
    with pytest.raises(ShareableError, match="lost or changed its secrets"):
        site.start(Limits.passes, Limits(), seats(list("abcd"), seed=1)["b"]).take(sums[0])


@pytest.mark.parametrize(("role", "before"), [(0, "hidden differences"), (1, "hidden differences"),
                                              (2, "which cells fail")])
def test_a_wrong_pad_or_factor_is_detected(role, before):
    steps = started(sparse(5, 4, 50))
    run(steps, lambda request: before in request.about)
    check, part = steps[role].request.parts
    steps[role].request.parts[1] = part._replace(values=part.values * 2 * (role < 2))
    with pytest.raises(ShareableError, match="lost or changed its secrets"):
        run(steps)


@pytest.mark.parametrize("seed", range(12))
def test_failing_categories_join_the_smallest_others(seed):
    rows = np.random.default_rng(seed).poisson(sparse(seed, 1, 12)[0, :, None] * 1.5, (4, 12, 2))
    parts, passes = pooled(Limits.merged, rows), lambda part: (
        may_show(own := rows[:, part].sum(axis=1)) | ~own.any(axis=0)).all()
    assert sorted(itertools.chain(*parts)) == list(range(12)) and all(map(passes, parts))
    sizes, pools = rows.sum(axis=(0, 2)), [part for part in parts if part[1:]]
    partners = [sizes[each] for part in pools for each in part if passes([each])]
    alone = [sizes[part[0]] for part in parts if not part[1:] and sizes[part[0]]]
    assert len(pools) <= 1 and max(partners, default=0) <= min(alone, default=np.inf)


def test_the_count_of_merged_categories_does_not_give_away_its_parts():
    singles = np.column_stack([np.eye(5, dtype=int), [[9, 30]] * 5])
    assert pooled(Limits.merged, singles) == [[0, 1, 2, 3, 4, 5], [6]]
    assert pooled(Limits.merged, np.array([[1, 2, 9, 30], [0, 2, 9, 30], [0, 1, 9, 30]])) == [[0, 1, 2], [3]]


def test_nobody_can_change_the_limits_that_a_site_has_stated():
    steps = started(sparse(6, 4, 5), Limits(min_pooled=11))
    steps[3].request.parts[1].values[0] -= 10
    with pytest.raises(ShareableError, match="limits are missing from the run's first sum, or have changed"):
        run(steps)


def test_the_ratio_of_two_unmasked_messages_does_not_show_a_count():
    steps = started(np.ones((4, 50), int), Limits(1, False))
    run(steps, lambda request: "hidden differences" in request.about)
    first, second = (each.request.parts[1].values.reshape(4, -1)[:, 0].tolist() for each in steps[:2])
    ratios = [one * pow(other, -1, PRIME) % PRIME for one, other in zip(first, second, strict=True)]
    # Without the two sites' common pad, the ratios of a cell would be evenly spaced.
    assert len({(ratios[index] - ratios[index - 1]) % PRIME for index in range(4)}) == 4


def test_categories_that_fail_together_have_no_part():
    assert pooled(Limits.merged, np.array([[30, 9], [0, 20], [0, 0]])) == []


@pytest.mark.parametrize("veto", [None, 5])
@pytest.mark.parametrize("bins", [1, 37, 5000])
def test_intervals_pass_and_are_narrow(bins, veto):
    rows = np.random.default_rng(bins).poisson(np.array([[900], [400], [200], [30]]) / bins, (4, bins))
    ends = pooled(Limits.intervals, rows, [Limits(), dataclasses.replace(Limits(), min_cell=veto),
                                           Limits(), Limits()])
    counted = np.add.reduceat(rows, [0, *ends[:-1]], axis=1)
    assert ends[-1] == bins and may_show(counted).all()
    assert not veto or ((counted[1] == 0) | (counted[1] >= veto)).all()
    assert len(ends) >= min(bins, 35 if veto else 90)
