# SPDX-License-Identifier: Apache-2.0
"""Skips, rejections, clips and caps reach the site and the caller of simulate."""
import contextlib
import io
import json
import unittest

import numpy as np
import pytest
from test_simulate import built

import anabranch
from anabranch._protocol.wire.notices import HEADER, Inbox, Notice
from anabranch._simulation.training.progress import Watchdog


def report(number, outcome, quorum=3, counted=()):
    return {"round": number, "outcome": outcome, "cohort": {"quorum": quorum}, "note": "",
            "contributions": [{"clientId": site} for site in counted]}


def fail(watchdog, number, site, quorum=3):
    watchdog.notice(Notice(number, site, "SKIPPED", "tensor 'w' has NaN"))
    watchdog.report(report(number, "QUORUM_MISSED", quorum))


class InboxTest(unittest.TestCase):
    def test_a_repeated_notice_is_taken_once_and_a_damaged_header_is_ignored(self):
        header = json.dumps([{"round": 2, "clientId": "a", "kind": "NEW", "message": "m", "more": 1}])
        inbox = Inbox()
        for value in header.encode(), b"{", b"[1]", None:
            inbox.read({HEADER: value})
        self.assertEqual(inbox.take(), [Notice(2, "a", "NEW", "m")])
        inbox.read({HEADER: header.encode()})
        self.assertEqual(inbox.take(), [])


class WatchdogTest(unittest.TestCase):
    def test_a_site_that_recovers_starts_afresh(self):
        watchdog = Watchdog(3)
        fail(watchdog, 1, "a")
        fail(watchdog, 2, "a")
        watchdog.report(report(3, "COMPLETED", counted="abc"))
        fail(watchdog, 4, "a")
        fail(watchdog, 5, "a")
        with self.assertRaisesRegex(anabranch.AnabranchError, "1 of 3 sites keep failing. a: tensor 'w'"):
            fail(watchdog, 6, "a")

    def test_a_failing_site_that_the_quorum_can_spare_ends_the_run_only_at_the_limit(self):
        watchdog = Watchdog(10)
        for number in range(1, 20):
            fail(watchdog, number, "a")
        with self.assertRaisesRegex(anabranch.AnabranchError, "20 rounds failed in a row"):
            fail(watchdog, 20, "a")

    def test_a_first_round_that_cannot_open_is_an_error_once_all_sites_are_there(self):
        watchdog = Watchdog(3)
        watchdog.announcement({"status": {"reason": "TOO_FEW_CLIENTS", "clients": 2, "clientsNeeded": 3}})
        watchdog.announcement({"status": {"reason": "NO_ELIGIBLE_CLIENTS", "clients": 2}})
        for status in {"clients": 3, "clientsNeeded": 5}, {"reason": "NO_ELIGIBLE_CLIENTS", "clients": 3}:
            with self.assertRaises(anabranch.AnabranchError):
                watchdog.announcement({"stateReason": "few samples", "status": status})


def simulate(fit, **settings):
    sites = {"small": np.ones(10), "other": np.ones(10), "large": np.ones(900)}
    return anabranch.simulate(lambda: {"bias": np.zeros(2, np.float32), "weight": np.zeros(3, np.float32)},
                              fit, sites, rounds=2, test=lambda model: 0.5, settings=settings)


class SimulateTest(unittest.TestCase):
    def setUp(self):
        if missing := built():
            self.skipTest(missing)
        self.printed = io.StringIO()

    @pytest.mark.full
    def test_one_bad_round_is_repeated_and_every_intervention_is_told(self):
        def fit(model, ask, rows):
            model["weight"] += np.nan if ask.round == 1 and len(rows) == 900 else len(rows) / 10

        with contextlib.redirect_stdout(self.printed):
            results = simulate(fit, **{"aggregation.clipping": "relative", "round.max-weight-ratio": 5})
        self.assertEqual({notice.kind for notice in results["large"].notices},
                         {"SKIPPED", "CLIPPED", "CAPPED"})
        self.assertEqual(results["small"].notices, [])
        self.assertEqual(results["large"].counted, 2)
        for line in (r"round 1, large: skipped the round: .*'weight'",
                     r"round 2, large: update clipped: aggregation.clipping relative",
                     r"round 3, large: weight capped at 50 samples by round.max-weight-ratio"):
            self.assertRegex(self.printed.getvalue(), line)

    @pytest.mark.full
    def test_an_update_that_is_always_rejected_raises_with_site_tensor_and_setting(self):
        def fit(model, ask, rows):
            model["weight"] += len(rows)

        with contextlib.redirect_stdout(self.printed), self.assertRaisesRegex(
                anabranch.AnabranchError, "large: .*tensor 'weight'.*model.max-exponent.parameters"):
            simulate(fit, **{"model.max-exponent.parameters": 8})

    @pytest.mark.full
    def test_a_cohort_larger_than_the_federation_raises(self):
        with contextlib.redirect_stdout(self.printed), self.assertRaisesRegex(
                anabranch.AnabranchError, "a round needs 5 sites and there are 3"):
            simulate(lambda model, ask, rows: None, **{"cohort.size": 5})
