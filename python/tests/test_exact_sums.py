# SPDX-License-Identifier: Apache-2.0
"""Exact sums: their words, their file, and their way through the job."""

import hashlib
import types

import numpy as np
import pytest
from analysis_sites import CATEGORIES, added, fitted, tables
from manual import example, run

import anabranch
from anabranch import AnabranchError
from anabranch._protocol.privacy import exact_sums
from anabranch._protocol.privacy.exact_sums import Part
from anabranch._questions.totals.sum_log import START, SumLog, as_model


@pytest.mark.parametrize("seed", range(5))
def test_sums_are_exact_up_to_the_ends_of_every_width(seed):
    random = np.random.default_rng(seed)
    widths = [1, 29, 30, 60, 61, 91, 92, 570]
    totals = [[2**bits, -2**bits, 0, int.from_bytes(random.bytes(80), "big") % 2**bits] for bits in widths]
    others = [[int.from_bytes(random.bytes(90), "big", signed=True) for _ in each] for each in totals]
    sites = [[Part(np.array(values, object), bits) for values, bits in zip(own, widths, strict=True)]
             for own in (others, np.array(totals, object) - np.array(others, object))]
    runs = added([types.SimpleNamespace(parts=parts) for parts in sites])
    received = exact_sums.runs_of(exact_sums.payload(runs, (), 0, 0))
    assert [each.tolist() for each in exact_sums.integers(received, sites[0])] == totals


def records(count):
    previous = START
    for number in range(count):
        runs = exact_sums.residues([Part(np.arange(number + 1), 40)])
        record = previous + exact_sums.payload(runs, (), 0, 0)
        previous = hashlib.sha256(record).digest()
        yield record, previous


def test_a_log_that_is_cut_or_zeroed_anywhere_keeps_its_complete_sums(tmp_path):
    (*first, (last, digest)), file = list(records(3)), tmp_path / "sums.bin"
    log = SumLog(file)
    for record, _ in first:
        log.add(record)
    before = file.stat().st_size
    log.add(last)
    whole = file.read_bytes()
    for end in range(before, len(whole) - 1, 7):
        for rest in b"", bytes(len(whole) - end):
            file.write_bytes(whole[:end] + rest)
            assert list((log := SumLog(file)).entries) == [each for _, each in first]
            with pytest.raises(AnabranchError, match="lacks a sum of the run"):
                log.leading_to(as_model(digest))
            log.add(last)
            assert file.read_bytes() == whole
    assert [len(runs[0]) for runs in SumLog(file).leading_to(as_model(digest))] == [2, 3, 4]


def test_a_log_of_a_later_format_is_left_alone(tmp_path):
    (tmp_path / "sums.bin").write_bytes(b"anabranch sums 2\n")
    with pytest.raises(AnabranchError, match="written by a newer release"):
        SumLog(tmp_path / "sums.bin")


@pytest.mark.slow
def test_the_manuals_masked_analysis_gives_the_bits_of_the_sums_in_memory():
    names = {"anabranch": anabranch, "tables": tables(2)}
    run(example("docs/analyses.md", "simulate_analysis("), names)
    assert names["result"]._fit == fitted(tables(2), names["analysis"])._fit


@pytest.mark.full
def test_so_does_one_without_masks():
    sites, analysis = tables(0), {"kind": "glm", "family": "binomial", "outcome": "died", "errors": "robust",
                                  "terms": ["age", "sex", "tiny"], "categories": {"sex": CATEGORIES["sex"]}}
    assert anabranch.simulate_analysis(sites, analysis)._fit == fitted(sites, analysis)._fit


@pytest.mark.full
def test_an_error_of_the_fit_or_of_a_site_ends_the_simulation():
    sites = {site: rows.assign(twice=2 * rows["age"]) for site, rows in tables(1).items()}
    analysis = {"kind": "cox", "time": "days", "event": "relapse", "terms": ["age", "twice"]}
    with pytest.raises(AnabranchError, match="twice is collinear with age"):
        anabranch.simulate_analysis(sites, analysis, masked=True)
    with pytest.raises(AnabranchError, match="2 complete rows are too few for 3 coefficients"):
        anabranch.simulate_analysis([sites["county"].dropna()[:2]], analysis)
    with pytest.raises(AnabranchError, match="county: the column 'twice' is missing"):
        anabranch.simulate_analysis(sites | {"county": tables(1)["county"]}, analysis)
