# SPDX-License-Identifier: Apache-2.0
"""Programs and pickles may name modules by their paths in earlier releases."""
import importlib
import importlib.util
import pathlib
import pickle
import subprocess
import sys
import unittest

import anabranch
from anabranch._moved import MOVED


class MovedModulesTest(unittest.TestCase):
    def test_every_module_of_the_last_flat_release_imports(self):
        listed = pathlib.Path(__file__).parent / "fixtures/15584ca9/modules.txt"
        for name in listed.read_text().split():
            with self.subTest(name):
                self.assertIsNotNone(importlib.util.find_spec(name))
                if name in MOVED:
                    self.assertIs(importlib.import_module(name), importlib.import_module(MOVED[name]))

    def test_a_pickle_finds_a_moved_class(self):
        self.assertIs(pickle.loads(b"canabranch.ask\nAsk\n."), anabranch.Ask)
        self.assertIs(pickle.loads(b"canabranch._totals.frames\nread_table\n."), anabranch.read_table)

    def test_a_moved_module_is_an_attribute_without_an_import(self):
        code = "import anabranch as a; print(a.score.auc.__name__, a.budget.errors.mib(2**21))"
        self.assertEqual(subprocess.check_output([sys.executable, "-c", code], text=True), "auc 2 MiB\n")
        self.assertFalse(hasattr(anabranch, "no_such_module"))
