# SPDX-License-Identifier: Apache-2.0
"""Audits real federations in which sites train only some tensors. See also test_recorded_audits.py."""

from __future__ import annotations

import importlib.util
import pathlib
import re
import unittest
from typing import Any

import numpy as np
import pytest
from test_frozen import arrays, observe

import anabranch
from anabranch._researcher.audit.audit_methods import OPTIMIZERS, RULES, Choice, parse


@pytest.mark.parametrize(("table", "known"), [("rules", RULES), ("optimizers", OPTIMIZERS)])
def test_the_auditor_knows_every_method_of_the_job_with_its_defaults(table, known):
    page = (pathlib.Path(__file__).parents[2] / "docs/aggregation.md").read_text("utf-8")
    listed = re.findall(r"^\| `(.*?)`", page.split(f"<!-- {table}: ")[1], re.M)
    assert [parse(each, known) for each in listed] == [parse(name, known) for name in known]


class ParseTest(unittest.TestCase):
    def test_parameters_are_positional_or_named_and_have_defaults(self) -> None:
        self.assertEqual(parse("adam(0.01, tau=1.0E-3)", OPTIMIZERS), Choice("adam", (0.01, 0.9, 0.99, 1e-3)))
        self.assertEqual(parse("median", RULES), Choice("median"))

    def test_anything_else_is_refused(self) -> None:
        for text in ("", "lion", "sgd(1, 2)", "sgd(rate=1)", "sgd(nan)", "sgd(1"):
            with self.subTest(text), self.assertRaises(ValueError):
                parse(text, OPTIMIZERS)


@unittest.skipUnless(importlib.util.find_spec("torch"), "runs with the tests that have Maven's jars")
class PartlyTrainedTest(unittest.TestCase):
    @pytest.mark.full
    def test_moments_and_step_counts_of_untrained_tensors_stand_still(self) -> None:
        def fit(model: dict[str, Any], ask: anabranch.Ask, site: Any) -> None:
            random = np.random.default_rng([ask.round, int(site[0])])
            names = ["adapter", *(["late"] if ask.round != 2 else [])]
            for name in names + (["bias"] if ask.round != 3 and site[0] else []):
                model[name] += random.normal(0, 0.01, model[name].shape).astype(np.float32)

        settings = {"aggregation.optimizer": "adam(0.01)", "aggregation.rule": "trimmed-mean(0.1)"}
        seen = observe(arrays, fit, 4, {**settings})

        self.assertLess(seen.reports[1]["traffic"]["denseBytes"], seen.reports[0]["traffic"]["denseBytes"])
        self.assertEqual(seen.audited, [True] * 4)
