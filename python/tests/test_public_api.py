# SPDX-License-Identifier: Apache-2.0
"""The names, parameters and defaults of the last release still exist. public_api.py recorded them."""

from __future__ import annotations

import json
import pathlib
import unittest

from public_api import breaks, incompatibilities, record

FIXTURES = pathlib.Path(__file__).parent / "fixtures"


class PublicApiTest(unittest.TestCase):
    def test_released_names_accept_their_released_parameters(self) -> None:
        (baseline,) = FIXTURES.glob("*/public-api.json")
        self.assertEqual(breaks(json.loads(baseline.read_text(encoding="utf-8"))), [])

    def test_only_the_supported_api_is_recorded(self) -> None:
        recorded = record()
        self.assertIn("*max_memory=None", recorded["anabranch:join"])
        self.assertIn("anabranch:Invitation.__init__", recorded)
        self.assertEqual({key.partition(":")[0] for key in recorded},
                         {"anabranch", "anabranch.methods", "anabranch.flower", "anabranch.audit"})

    def test_removals_are_reported(self) -> None:
        removed: dict[str, list[str] | None] = {
            "anabranch.gone:join": None,
            "anabranch:gone": None,
            "anabranch:Invitation.gone": None,
            "anabranch:publish": ["model", "where", "*gone=None"],
            "anabranch.audit:--gone": [],
            "anabranch.audit:--rule": ["choice=gone"],
        }
        self.assertEqual([found.split(": ")[0] for found in breaks(removed)], list(removed))

    def test_changed_signatures_are_reported(self) -> None:
        before = ["a", "b=1", "*c=None", "**"]
        for now in (
            ["b=1", "a", "*c=None", "**"],
            ["a", "*b=1", "*c=None", "**"],
            ["a", "b=2", "*c=None", "**"],
            ["a", "b", "*c=None", "**"],
            ["a", "b=1", "*renamed=None", "**"],
            ["a", "b=1", "*c=None", "*added", "**"],
            ["a", "b=1", "*c=None", "*"],
        ):
            with self.subTest(now):
                self.assertNotEqual(incompatibilities(before, now), [])
        self.assertEqual(incompatibilities(before, ["a=0", "b=1", "c=None", "*", "*added=2", "**"]), [])
