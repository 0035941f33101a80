# SPDX-License-Identifier: Apache-2.0
"""The disclosure rule in boosted trees: their leaves, their bins, and what each party sees."""

import dataclasses
import itertools

import numpy as np
import pytest
from analysis_sites import added, defined, fitted, pd, pooled, run, seats
from tiers import size

from anabranch._base.shareable import RefusalError, ShareableError
from anabranch._protocol.privacy import exact_sums
from anabranch._questions.analyses import kinds
from anabranch._questions.disclosure import splits
from anabranch._questions.disclosure.limits import Limits
from anabranch._questions.disclosure.pooled_test import PRIME
from anabranch._questions.totals.program import Request

OPEN = Limits(shows_tree_cells=True)
SIZES = {"a": 25, "b": 60, "c": 110, "d": 205}


def study(seed=0, sizes=SIZES):
    """The skewed costs make single rows the best leaves."""
    random = np.random.default_rng(seed)
    return {name: pd.DataFrame({"site": name, "age": random.normal(50 + 6 * number, 9, rows).round(),
                                "dose": np.where(random.random(rows) < 0.2, np.nan, random.gamma(2, 1, rows)),
                                "cost": random.lognormal(6, 1.5, rows), "died": random.integers(0, 2, rows)})
            for number, (name, rows) in enumerate(sizes.items())}


def trees(**more):
    return {"kind": "boosting", "objective": "reg:squarederror", "outcome": "cost", "terms": ["age", "dose"],
            "num_boost_round": 2, "max_bin": 12, **more}


def labels(**more):
    return trees(objective="binary:logistic", outcome="died", **more)


def greedy(rows, edges, passes, depth=4):
    """An exhaustive search on the rows themselves. Returns the leaves."""
    residuals, places = rows["residual"].to_numpy(), rows["site"].to_numpy()
    best, chosen = residuals.sum() ** 2 / (len(rows) + 1) + 1e-6, ()
    for name, own in zip(["age", "dose"], edges, strict=True) if depth else ():
        values = rows[name].to_numpy(np.float32)
        for missing, edge in itertools.product([False, True], [-np.inf, *own, np.inf]):
            is_left = (values < edge) | np.isnan(values) & missing
            sides = is_left, ~is_left
            gain = sum(residuals[side].sum() ** 2 / (side.sum() + 1) for side in sides)
            if gain > best * (1 + 1e-9) and all(passes(places[side]) for side in sides):
                best, chosen = gain, sides
    return [leaf for side in chosen for leaf in greedy(rows[side], edges, passes, depth - 1)] or [rows]


def rule(rows=5, sites=3, veto=None):
    return lambda places: (len(places) >= rows and len(set(places)) >= sites
                           and not 0 < (places == veto).sum() < 5)


@pytest.mark.parametrize("limits, passes", [
    (Limits(), rule()), (OPEN, rule()), (Limits(shows_own=True), rule(sites=1)),
    (dataclasses.replace(OPEN, shows_own=True), rule(sites=1)),
    (dict.fromkeys(SIZES, Limits()) | {"a": Limits(min_pooled=20)}, rule(rows=20)),
    (dict.fromkeys(SIZES, OPEN) | {"b": Limits(min_cell=5)}, rule(veto="b")),
    (dict.fromkeys(SIZES, Limits()) | {"b": dataclasses.replace(OPEN, min_cell=5)}, rule())])
def test_a_tree_has_the_best_splits_that_pass(limits, passes):
    sites = study()
    found = fitted(sites, trees(num_boost_round=1, eta=1), limits)
    rows = pd.concat(sites.values(), ignore_index=True).eval("residual = cost - cost.mean()")
    leaves = greedy(rows, found.bin_edges, passes)
    expected = pd.concat(0 * leaf["cost"] + leaf["residual"].sum() / (len(leaf) + 1) for leaf in leaves)
    np.testing.assert_allclose(found.predict(rows), rows["cost"].mean() + expected.sort_index(), 1e-5)
    assert len(leaves) > 3 and not all(passes(leaf["site"]) for leaf in greedy(rows, found.bin_edges, len))


@pytest.mark.parametrize("asked", [
    trees(reg_lambda=0, min_child_weight=0), labels(num_boost_round=3), *size([], full=[
        trees(min_child_weight=9, gamma=2e6), labels(reg_lambda=1e30), labels(min_child_weight=1e30),
        trees(terms=["died"], outcome="age"),
        trees(outcome="died", objective="multi:softprob", num_class=3)])])
def test_both_ways_give_the_same_trees(asked):
    assert fitted(study(1), asked)._fit == fitted(study(1), asked, OPEN)._fit


def test_a_level_may_take_several_searches(monkeypatch):
    monkeypatch.setattr("anabranch._questions.analyses.boosting.CANDIDATES_AT_ONCE", 100)
    asked = trees(outcome="died", objective="multi:softprob", num_class=2, num_boost_round=1)
    assert fitted(study(1), asked)._fit == fitted(study(1), asked, OPEN)._fit


@pytest.mark.parametrize("scale", [1e-3, 1, 1e15])
def test_rounding_errors_split_no_pure_node(scale):
    sites = {name: rows.assign(cost=scale * (rows["age"] > 60)) for name, rows in study().items()}
    found = fitted(sites, trees(reg_lambda=0, num_boost_round=1, max_bin=64))
    assert found._fit["trees"][0]["left_children"] == [1, -1, -1]


def started(sites, asked, limits, seed=0):
    analysis = defined(asked)
    return [kinds.start(analysis, kinds.rows_of(sites[name], analysis), limits, None, seat)
            for name, seat in seats(sites, seed).items()]


def exchanged(sites, asked, limits=None, seed=0):
    """Yields the name of each sum, its integers, and those that each site has sent."""
    steps = started(sites, asked, limits or Limits(), seed)
    while request := steps[0].request:
        total = added([each.request for each in steps])
        if request.parts[1:]:  # the first part compares the sites' states
            yield request.about, *(np.concatenate(exact_sums.integers(runs, request.parts)[1:])
                                   for runs in [total, *(added([each.request]) for each in steps)])
        for each in steps:
            each.take(total)


@pytest.mark.parametrize("is_masked", [True, False])
def test_the_search_shows_nothing_but_the_chosen_splits(is_masked):
    """A number that is padded changes with the secrets. Without masks, the server sees each site's too."""
    runs = [list(itertools.dropwhile(lambda each: each[0] != "sums of gradients",
                                     exchanged(study(), labels(), Limits(is_masked=is_masked), seed)))
            for seed in range(2)]
    shown = set()
    for (about, total, *own), (_, other, *others) in zip(*runs, strict=True):
        if (total == other).any():
            shown.add(about)
        elif not is_masked:
            assert all((one != two).all() or not one.any() for one, two in zip(own, others, strict=True))
    assert shown == {"sums of gradients", "the best splits", "the sums of the new leaves"}
    assert sum(len(total) for about, total, *_ in runs[0] if about in shown) <= 2 * (2 + 3 * 15)


def test_no_pad_is_used_twice():
    """The rows of the root and their counters are the same in each tree."""
    sums = [each for about, _, *own in exchanged(study(), labels(max_depth=1, eta=1e-6))
            if about.endswith(("under a pad", "histograms under secret pads", "shuffled splits"))
            for each in own if each.any()]
    values = np.concatenate([each.astype(object) % PRIME for each in sums]).tolist()
    assert len(set(values)) == len(values) > 1000


def search(limits, left):
    """One node of 60 rows, whose candidates have 3, 6, 9 and so on of them on the left."""
    rows = np.arange(1, 20) * np.any(left)
    goal = splits.Goal(np.array([[0, 60 << 40]]), 1 << 40, 1, np.zeros(1))
    return splits.best_hidden(limits, splits.Candidates(
        np.array([[left, rows << 40]]), np.array([[rows, rows[::-1]]])), goal)


def test_the_judge_sees_only_the_shuffled_gains_of_passing_splits(monkeypatch):
    seen, scores = [], splits._scores
    monkeypatch.setattr(splits, "_scores", lambda blinded: scores(seen.append(blinded) or blinded))
    left = np.random.default_rng(0).integers(-1 << 42, 1 << 42, (3, 19))
    for seed in range(2):
        (chosen,), _ = pooled(search, left, seed=seed)

    a = np.arange(1, 20) * 3 + 1.0
    expected = np.where((a > 5) & (a < 57), (left.sum(axis=0) * 62.0) ** 2 / (a * (62 - a)), 0)
    assert chosen == expected.argmax()
    one, other = (scores(each)[0] for each in seen)
    np.testing.assert_allclose([np.sort(one), np.sort(other)], [np.sort(expected)] * 2, splits.TIE / 2)
    # Further digits would show the numbers of rows and the sums behind each gain.
    assert np.median(np.abs(np.sort(one)[2:] / np.sort(expected)[2:] - 1)) > splits.TIE / 20
    assert (np.argsort(one) != np.argsort(other)).mean() > 0.5
    assert not seen[0][:, 0, one == 0].any()
    first, second = (each[:, 0, np.argsort(own)[2:]].astype(float) for each, own in zip(seen, [one, other],
                                                                                        strict=True))
    assert (np.log2(np.abs(first / second)).std(axis=1) > 4).all() and (first[0] * second[0] < 0).any()


@pytest.mark.parametrize("position", range(4))
def test_other_pads_are_detected(position, monkeypatch):
    stream = splits._Search._stream

    def changed(self, key, label, number):
        is_changed = self.seat.position == position and label.startswith(("factors", "shares"))
        return stream(self, key, label, number + is_changed)

    monkeypatch.setattr(splits._Search, "_stream", changed)
    with pytest.raises(ShareableError, match="secrets"):
        fitted(study(), trees(num_boost_round=1))


def test_wrong_flags_of_the_judge_are_detected_and_show_no_failing_split(monkeypatch):
    to_first, chosen = splits._Search._to_first, []
    monkeypatch.setattr(splits._Search, "_to_first",
                        lambda self, flags, *more: to_first(self, flags | True, *more))

    def request(about, parts, state=None):
        chosen.append(state)
        return Request(about, parts, state)

    monkeypatch.setattr(splits, "Request", request)
    with pytest.raises(ShareableError, match="secrets"):
        pooled(search, np.tile(np.arange(1, 20) ** 3 << 30, (3, 1)))
    assert chosen[-1].tolist() == [1]  # the first candidate has three rows


def test_a_restarted_site_sends_the_same_numbers():
    steps = started(study(), trees(num_boost_round=1), Limits())
    sums = run(steps, lambda request: request.about == "blinded gains of shuffled splits")
    for before, again in zip(steps, started(study(), trees(num_boost_round=1), Limits()), strict=True):
        for each in sums:
            again.take(each)
        np.testing.assert_equal(added([again.request]), added([before.request]))


@pytest.mark.parametrize("missing", [0, 2, 40])
@pytest.mark.parametrize("limits", [Limits(), Limits(min_pooled=11), Limits(min_cell=2)])
def test_rows_are_counted_only_in_intervals_that_pass(limits, missing):
    sites = study(2)
    sites["d"].loc[:missing, "age"] = np.nan if missing else 140
    asked = labels(terms=["age"], max_bin=2, num_boost_round=1, max_depth=1)
    (total, *own), = (each for about, *each in exchanged(sites, asked, limits) if "by interval" in about)
    assert total.sum() == sum(SIZES.values()) and total.min() >= limits.pooled
    assert np.count_nonzero(own, axis=0).min() >= 3
    assert min(each[each > 0].min() for each in own) >= limits.own


@pytest.mark.parametrize("limits", [Limits(), OPEN])
def test_a_feature_of_two_sites_is_not_used(limits):
    sites = study(sizes=SIZES | {"e": 30})
    for name, rows in sites.items():
        rows["dose"] = rows["cost"] if name in "cd" else np.nan
    found = fitted(sites, trees(), limits)
    assert not len(found.bin_edges[1]) and "cannot use 'dose'" in found.notes[-1]
    assert not any(any(tree["split_indices"]) for tree in found._fit["trees"])
    assert len(fitted(sites, trees(terms=["dose"]), limits)._fit["trees"][0]["parents"]) == 1


def test_a_rare_category_does_not_follow_from_the_others():
    sites = {name: rows.assign(ward=np.where(rows["died"], "x", np.where(rows.index % 3, "y", "z")))
             for name, rows in study().items()}
    sites["d"].loc[0, "ward"] = "rare"
    found = fitted(sites, trees(terms=["ward"], categories={"ward": ["x", "y", "z", "rare", "absent"]}))
    assert [len(each) for each in found.bin_edges] == [1, 1, 0, 0, 0]


def test_labels_and_held_out_rows_must_pass():
    sites = study()
    for name in "ab":
        sites[name]["died"] = 0
    with pytest.raises(RefusalError, match="a value of 'died' rests on .* fewer than 3 sites"):
        fitted(sites, labels())
    with pytest.raises(RefusalError, match="holds out.* fewer than 3 sites"):
        fitted(study(sizes={"a": 20, "b": 400, "c": 400}), labels(validation_fraction=0.01))


@pytest.mark.parametrize("sizes, asked, cause", [
    ({"a": 50, "b": 70}, trees(), "two sites"), (SIZES, trees(alpha=1), "alpha needs")])
def test_open_histograms_need_the_consent_of_all_sites(sizes, asked, cause):
    sites = study(sizes=sizes)
    with pytest.raises(RefusalError, match=f"{cause}.*allow_small_tree_cells"):
        fitted(sites, asked, dict.fromkeys(sites, OPEN) | {"b": Limits()})
    assert len(fitted(sites, asked, OPEN)._fit["trees"]) == 2
