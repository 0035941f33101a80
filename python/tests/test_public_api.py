# SPDX-License-Identifier: Apache-2.0
"""The names and parameters of release 42278f1d still exist. public_api.py recorded them."""

from __future__ import annotations

import functools
import importlib
import json
import pathlib
import types
import unittest
from unittest import mock

import numpy as np
from offline_site import OfflineSite
from public_api import parameters

from anabranch.errors import AnabranchError
from anabranch.simulate import require_finite, tell
from anabranch.training import numbers_of

RELEASED = pathlib.Path(__file__).parent / "fixtures/42278f1d/public-api.json"


class PublicApiTest(unittest.TestCase):
    def test_released_names_accept_their_released_parameters(self) -> None:
        for key, before in json.loads(RELEASED.read_text(encoding="utf-8")).items():
            with self.subTest(key):
                module, name = key.split(":")
                value = functools.reduce(getattr, name.split("."), importlib.import_module(module))
                if before is None:
                    continue
                now = parameters(value)
                positional = [each.rstrip("=") for each in before if each[0] != "*"]
                self.assertEqual([each.rstrip("=") for each in now[: len(positional)]], positional)
                self.assertEqual([each for each in before if each not in now and f"{each}=" not in now], [])
                self.assertEqual([each for each in now if each not in before and each[-1] not in "=*"], [])

    def test_deprecated_functions_work(self) -> None:
        self.assertEqual(numbers_of({"loss": np.float32(2), "bad": np.nan}), {"loss": 2.0})
        self.assertRaises(AnabranchError, numbers_of, {"loss": "high"})
        require_finite({"w": np.ones(2)})
        self.assertRaisesRegex(AnabranchError, "'w'", require_finite, {"w": np.array([np.inf])})
        report = {"round": 1, "outcome": "COMPLETED", "contributions": [{}], "metrics": {}, "note": None}
        reader, console = mock.Mock(), mock.Mock()
        reader.poll.return_value = [types.SimpleNamespace(value=json.dumps({**report, "modelVersion": 1}))]
        tell(reader, 2, 5, console)
        console.say.assert_called_once_with("round 1: 1 of 2 sites")

    def test_asked_can_be_set(self) -> None:
        training = OfflineSite(self, {"w": np.zeros(1)}, print).training
        training.asked = {"epochs": 3}
        self.assertEqual(training.asked, {"epochs": 3})
