# SPDX-License-Identifier: Apache-2.0
"""Compares the searches for small groups with trying every set of rows."""

import itertools

import numpy as np
import pytest
from analysis_sites import checked
from tiers import size

from anabranch._base.shareable import RefusalError
from anabranch._questions.disclosure import residues
from anabranch._questions.disclosure.isolation import column_of, isolated
from anabranch._questions.disclosure.limits import Limits


def search(matrix, least):
    columns = [column_of(str(index), each) for index, each in enumerate(matrix.T)]
    return isolated(columns, np.arange(len(matrix)), least)


def has_group(matrix, least):
    """Whether the rank falls without some rows."""
    design = np.column_stack([np.ones(len(matrix)), matrix])
    others = np.array(list(itertools.combinations(range(len(matrix)), len(matrix) - least + 1)))
    return bool((np.linalg.matrix_rank(design[others]) < np.linalg.matrix_rank(design)).any())


def test_the_search_agrees_with_brute_force():
    outcomes = []
    for seed in range(size(120, full=4000)):
        random = np.random.default_rng(seed)
        rows, least = random.integers(8, 19), random.integers(2, 6)
        matrix = np.column_stack([
            random.integers(0, random.choice([2, 2, 3, 9]), rows) for _ in range(random.integers(1, 6))])
        # Mixing hides the sparse combinations, and adding a column makes the others collinear.
        mixed = matrix @ random.integers(-2, 3, (matrix.shape[1], matrix.shape[1] + random.integers(2)))
        found = search(mixed * 10.0 ** random.integers(-6, 7, mixed.shape[1]), least)
        outcomes.append(has_group(mixed, least))
        assert bool(found) == outcomes[-1], seed
    assert min(outcomes.count(True), outcomes.count(False)) >= 20


@pytest.mark.parametrize("rows, columns, least", [(45, 14, 5), (90, 29, 10), (300, 40, 20), (40_000, 6, 10)])
def test_a_group_that_only_all_columns_together_show_is_found_at_the_limit(rows, columns, least):
    random = np.random.default_rng(rows)
    for group in least - 1, least:
        matrix, chosen = random.normal(size=(rows, columns)), random.choice(rows, group, replace=False)
        matrix[:, 0] = 0
        matrix[chosen, 0] = random.uniform(1, 2, group)
        found = search(matrix @ random.normal(size=(columns, columns)), least)
        assert (found and set(found.rows)) == (set(chosen) if group < least else None)


def test_rows_that_are_too_few_to_rule_out_a_group_count_as_one():
    found = search(np.random.default_rng(0).normal(size=(100, 40)), 50)
    assert len(found.rows) == 100 and not found.names


def test_residues_keep_the_relations_of_decimals():
    values = np.array([[0.1, 0.2, 0.1 + 0.2], [-7.25, 1e9, 1e9 - 7.25], [3e-12, 0, 3e-12]])
    assert residues.null_space(residues.of(values)).T.tolist() == [[residues.PRIME - 1] * 2 + [1]]
    left, right = residues.secret(3, 9000), residues.secret(9000, 2)
    exact = left.astype(object) @ right.astype(object) % residues.PRIME
    assert residues.product(left, right).tolist() == exact.tolist()


def has_code_of_sites(sites):
    """Whether a column other than a 0/1 indicator is constant at one site, and nearly so at the others."""
    columns = [[site[name] for site in sites] for name in "abc"]
    return any(any(np.ptp(own) == 0 and own[0] > 1 for own in column)
               and 0 < sum(len(own) - np.bincount(own.astype(int)).max() for own in column) < 5
               for column in columns)


def test_the_search_of_several_sites_agrees_with_brute_force_on_their_pooled_rows():
    """Every site has so few rows that it has small groups of its own."""
    outcomes = []
    for seed in range(size(12, full=600)):
        random = np.random.default_rng([1, seed])
        matrix = (random.random((22, 3)) < random.uniform(0.2, 0.5, 3)) * random.choice([1, 10], 3)
        matrix = np.column_stack([matrix + random.integers(2, size=3), random.normal(size=22)])
        sites = [dict(zip("abcy", rows.T, strict=True)) for rows in np.split(matrix, [12, 18])]
        try:
            is_refused = not checked(sites, {"kind": "glm", "family": "gaussian", "outcome": "y",
                                             "terms": list("abc")}, Limits(shows_own=True))
        except RefusalError:
            is_refused = True
        outcomes.append((has_group(matrix, 5) or has_code_of_sites(sites), is_refused))
    assert set(outcomes) == {(False, False), (True, True)}
