# SPDX-License-Identifier: Apache-2.0
"""Pickles name their classes by the module paths of the release that wrote them."""
import importlib
import pickle

import pytest

import anabranch
from anabranch._moved import MOVED


@pytest.mark.parametrize("former", MOVED)
def test_a_former_path_is_the_same_module(former):
    if former in ("anabranch.budget.checkpoints", "anabranch.budget.recompute"):
        pytest.importorskip("torch")
    assert importlib.import_module(former) is importlib.import_module(MOVED[former])


@pytest.mark.parametrize("module, name", [
    ("ask", "Ask"), ("_loop.ask", "Ask"), ("join", "Result"), ("_join.result", "Result"),
    ("_analysis.results", "RegressionResult"), ("_runs.run", "Run"), ("privacy.floor", "PrivacyFloor"),
    ("invitation", "Invitation"), ("_totals.frames", "read_table")])
def test_a_pickle_finds_a_moved_class(module, name):
    assert pickle.loads(f"canabranch.{module}\n{name}\n.".encode()) is getattr(anabranch, name)


def test_other_former_paths_are_gone():
    with pytest.raises(ModuleNotFoundError):
        importlib.import_module("anabranch._loop.dp_rows")
