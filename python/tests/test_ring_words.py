# SPDX-License-Identifier: Apache-2.0
"""Masks modulo powers of two, against Python's integers and against the weighted mean."""

import base64
import itertools

import numpy as np
import pytest
from test_pair_masks import manifest_of, plan_for, sites_of  # noqa: F401

from anabranch._protocol.privacy import hidden, masks, ring_words
from anabranch._protocol.privacy.keys import KeyStream, derive
from anabranch._protocol.privacy.masked_parameters import RUN, MaskedParameters
from anabranch._protocol.transport.transfer import upload_bytes
from anabranch._training.client import outbox

WEIGHTS = 6, 40, 41, 50_000
SCALE = 1023 * 2.0**28  # the units of a change of 1


def extra_of(code=None, segments=1):
    if code is None:
        return {ring_words.WORDS: "wide"}
    return {ring_words.WORDS: "scaled", ring_words.STEPS: base64.b64encode(bytes([code] * segments)).decode()}


def terms(length, code=None):
    plan = {"planId": 7, "cohort": list("abcd"), "training": {"extra": extra_of(code)},
            "protection": {"kind": "MASKED", "bits": 0, "openers": None, "totalWeight": sum(WEIGHTS)},
            "grids": [{"block": 0, "maxExponent": 64}]}
    return plan, {"index": 0, "block": 0, "role": "PARAMETER", "length": length}


def seeds_of(site):
    return [(bytes if site == pair[0] else masks._Subtracted)(bytes(pair) * 16)
            for pair in itertools.combinations(range(len(WEIGHTS)), 2) if site in pair]


def payloads(encoding, changes, masked=True):
    return [encoding().encode(each, weight, bytes([site]) * 32, seeds_of(site) if masked else [])
            for site, (each, weight) in enumerate(zip(changes, WEIGHTS, strict=True))]


def changes_of(length, scale):
    return (scale * np.random.default_rng(length).normal(size=(len(WEIGHTS), length))).astype(np.float32)


def trailer_of(sent, length):
    return (sum(hidden.unpack(each[2 * length:], 5, 54) for each in sent) % 2**54).tolist()


@pytest.mark.parametrize("length", [4097, RUN - 1, RUN, 2 * RUN + 1])
@pytest.mark.parametrize("scale", [3e-7, 0.02, 4000])
def test_wide_words_have_the_size_and_the_result_of_those_modulo_primes(length, scale):
    changes, found = changes_of(length, scale), []
    changes[:, :2] = 2**15, -2**15
    for kind in ring_words.encoding_of, MaskedParameters:
        sent = payloads(lambda kind=kind: kind(*terms(length)), changes)
        encoding = kind(*terms(length))
        assert {len(each) for each in sent} == {encoding.payload_bytes(length)}
        found.append((len(sent[0]), encoding.mean(sent, {}, length, sum(WEIGHTS)).tobytes()))
    assert found[0] == found[1]


@pytest.mark.parametrize(("code", "label", "bits", "dtype"),
                         [(None, "ring", 54, "<u8"), (80, "scaled", 16, "<u2")])
def test_each_mask_is_one_key_stream(code, label, bits, dtype):
    length = 5 * RUN + 3
    changes = changes_of(length, 0.01)
    masked, bare = (payloads(lambda: ring_words.encoding_of(*terms(length, code)), changes, each)[1]
                    for each in (True, False))
    expected = hidden.unpack(bare, length, bits).astype(object)
    for seed, sign in zip(seeds_of(1), (-1, 1, 1), strict=True):
        expected += sign * KeyStream(derive(seed, label, 7, 0)).take(length, dtype).astype(object)
    assert hidden.unpack(masked, length, bits).tolist() == (expected % 2**bits).tolist()


def test_scaled_words_keep_the_mean_of_a_site_whose_changes_are_below_the_step():
    length, step = 100_000, 2**22 / SCALE
    changes = np.zeros((len(WEIGHTS), length), np.float32)
    changes[0, 10:], changes[3, 5:] = 0.01, changes_of(length, 0.01)[3, 5:]
    sent = payloads(lambda: ring_words.encoding_of(*terms(length, 88)), changes)
    mean = ring_words.encoding_of(*terms(length, 88)).mean(sent, {}, length, sum(WEIGHTS))
    error, share = mean - np.average(changes, 0, WEIGHTS), 0.01 * WEIGHTS[0] / sum(WEIGHTS)
    assert share < step / 10 and abs(error.mean()) < share / 10
    assert np.abs(error).max() < 2 * step and not mean[:5].any()
    check, sites, steps, peak, clamped = trailer_of(sent, length)
    assert (check, sites, steps, clamped) == (0, 4, 4 * 2**22, 0)
    assert peak / SCALE == pytest.approx(np.average(np.abs(changes).max(axis=1), weights=WEIGHTS), rel=2e-3)


def test_changes_beyond_the_scaled_range_are_clamped_and_counted_and_do_not_wrap_around():
    changes = np.zeros((len(WEIGHTS), 5000), np.float32)
    changes[:, :2] = 30_000, -30_000
    sent = payloads(lambda: ring_words.encoding_of(*terms(5000, 40)), changes)
    mean = ring_words.encoding_of(*terms(5000, 40)).mean(sent, {}, 5000, sum(WEIGHTS))
    np.testing.assert_allclose(mean[:3] * SCALE / 2**10, [32_764, -32_764, 0])
    assert trailer_of(sent, 5000)[3:] == [pytest.approx(30_000 * SCALE, rel=2e-3), 8]


def asked(sites, code, segments=1):
    announcement = plan_for(sites, extra=extra_of(code, segments))
    announcement["plan"]["protection"] |= {"bits": 0, "totalWeight": 60 * len(sites)}
    announcement["plan"]["grids"][0]["maxExponent"] = 64
    return announcement


def test_scaled_words_are_masked_again_with_the_same_sum(sites_of):  # noqa: F811
    sites = sites_of(manifest=manifest_of(1, length=5000))
    first = asked(sites, 100)
    before = [site.answer(first)[0]["segments"][0]["values"] for site in sites]
    sites[0].restart()
    second = plan_for(sites, reopens=first)
    after = [site.answer(second)[0]["segments"][0]["values"] for site in sites]
    encoding = ring_words.encoding_of(first["plan"], sites[0].manifest["segments"][0])
    changes = [site.vectors(50 + site.table)[0] - site.vectors(0)[0] for site in sites]
    mean = encoding.mean(after, {}, 5000, 180)
    np.testing.assert_array_equal(mean, encoding.mean(before, {}, 5000, 180))
    np.testing.assert_allclose(mean, np.mean(changes, axis=0), atol=3 * 2**25 / SCALE)
    assert trailer_of(after, 5000) == trailer_of(before, 5000) and not set(before) & set(after)


def test_a_site_learns_that_it_has_clamped(sites_of):  # noqa: F811
    sites = sites_of(manifest=manifest_of(1, length=5000))
    sites[0].answer(asked(sites, 1))
    assert "outgrown the range of protection.words" in str(sites[0].client.listener.say.call_args_list)


def test_a_site_can_refuse_ranges_that_the_job_chooses(sites_of):  # noqa: F811
    sites = sites_of(manifest=manifest_of(1, length=5000), allow_shared_low_rank=False)
    assert sites[0].answer(asked(sites, 120)) is None and "protection.words" in sites[0].skipped
    assert sites[1].answer(asked(sites, None))


@pytest.mark.parametrize(("code", "records"), [(None, 6), (120, 2)])
def test_a_large_update_is_masked_while_its_records_are_written(sites_of, monkeypatch, code, records):  # noqa: F811
    monkeypatch.setattr(outbox, "IN_MEMORY_BYTES", 0)
    monkeypatch.setattr(outbox.Spool, "append", lambda *_: pytest.fail("a segment was spooled"))
    sites = sites_of(manifest=manifest_of(6))
    assert len(sites[0].answer(announcement := asked(sites, code, 6))) == records
    assert upload_bytes(announcement["plan"], sites[0].manifest) == pytest.approx(
        sum(sites[0].state.pending.lengths), rel=0.01)
