# SPDX-License-Identifier: Apache-2.0
"""A streamed sum has one value and masks of its own, whatever happens to the site."""

import pathlib
import shutil
import types

import numpy as np
import pytest
from test_pair_masks import SUMS, plan_for, sites_of  # noqa: F401

from anabranch import AnabranchError
from anabranch._protocol.privacy import exact_sums, masks
from anabranch._questions.totals import sums_handler
from anabranch._questions.totals.last_answer import FILE, HEADER, LastAnswer

FIXTURE = pathlib.Path(__file__).parent / "fixtures/last-answer-1"
FIRST, SECOND = bytes([1]) * 32, bytes([2]) * 32
STREAMED = {**SUMS, "settings": {exact_sums.STREAMED: "1"}}


def runs(*values):
    return exact_sums.residues([exact_sums.Part(np.array(values), 20)])


def fixed(folder, previous, *values):
    return LastAnswer(folder).fixed(previous, runs(*values))[0][:-1].tolist()


def test_a_restarted_site_sends_the_integers_that_it_has_sent_before(tmp_path):
    shutil.copy(FIXTURE / FILE, tmp_path)

    assert fixed(tmp_path, FIRST, 9) == [3, 4, 5]
    assert fixed(tmp_path, SECOND, 6) == fixed(tmp_path, SECOND, 7, 8) == [6]


def test_an_answer_that_was_not_stored_whole_is_computed_again(tmp_path):
    whole = (FIXTURE / FILE).read_bytes()
    for end in range(len(HEADER), len(whole) - 8, 5):
        for rest in b"", bytes(len(whole) - end):
            (tmp_path / FILE).write_bytes(whole[:end] + rest)
            assert fixed(tmp_path, FIRST, 9) == [9]


def test_an_answer_of_a_later_format_is_left_alone(tmp_path):
    (tmp_path / FILE).write_bytes(b"anabranch answer 2\n")
    with pytest.raises(AnabranchError, match="written by a newer release"):
        LastAnswer(tmp_path)


def test_every_sum_of_a_round_has_other_masks_that_cancel(sites_of):  # noqa: F811
    sites = sites_of(manifest=STREAMED)
    announcement, seen = plan_for(sites), set()
    for header in exact_sums.header(0, False, FIRST), exact_sums.header(1, False, SECOND), b"":
        seeds = [site.client._writer.pairs.seeds(announcement, header).each for site in sites]
        words = [masks.masked(np.arange(4), each, 31, 1, 0, 1) for each in seeds]
        seen |= {each.tobytes() for each in words}
        assert (sum(words) % masks.prime(31, 1)).tolist() == [0, 3, 6, 9]
    assert len(seen) == 9


def test_a_sum_is_never_masked_twice_under_one_plan(sites_of):  # noqa: F811
    site, *_ = sites = sites_of(manifest=STREAMED)
    asked = plan_for(sites), STREAMED
    site.client._writer.streamed_sum(*asked, runs(1), exact_sums.header(0, False, FIRST))
    with pytest.raises(AnabranchError, match="already masked"):
        site.client._writer.streamed_sum(*asked, runs(2), exact_sums.header(0, False, FIRST))


def test_the_sum_that_closes_a_round_keeps_its_header_under_new_masks(sites_of):  # noqa: F811
    sites = sites_of(manifest=STREAMED)
    first, header = plan_for(sites), exact_sums.header(63, True, FIRST)
    for site in sites:
        site.client._writer.write_sum(first, STREAMED, runs(site.table), {}, header)
    sites[1].restart()
    second = plan_for(sites, reopens=first)
    payloads = [site.answer(second)[0]["segments"][0]["values"] for site in sites]
    words = [exact_sums.runs_of(each.removeprefix(header))[0].astype(np.int64) for each in payloads]

    assert (sum(words) % masks.prime(31, 1)).tolist() == [3, 0]


def test_a_site_forgets_the_topic_if_a_round_begins_again(monkeypatch):
    """The brokers may have lost sums, and a restarted site would then be behind the others."""
    monkeypatch.setattr(sums_handler, "STREAMING_SECONDS", 0)
    client, closed = object.__new__(sums_handler.SumsHandler), []
    client._plan, client._sums = (0, b""), types.SimpleNamespace(close=lambda: closed.append(number))
    for number, start in (1, FIRST), (1, FIRST), (2, SECOND), (3, SECOND), (3, SECOND):
        plan = {"planId": number, "training": {"extra": {exact_sums.WHOLE_COHORT: ""}}, "protection": None}
        with pytest.raises(sums_handler.MayBeOutdated):
            client._stream({"plan": plan, "blocks": [{"digest": start}]}, STREAMED)
    assert closed == [3]
