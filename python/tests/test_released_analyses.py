# SPDX-License-Identifier: Apache-2.0
"""Analyses of every kind, as release 0.4 has exported them, open and replay with its algorithms."""

import json
import pathlib
import tarfile

import pytest

import anabranch

FIXTURE = pathlib.Path(__file__).parent / "fixtures/fd2abbff"
ANALYSES = ("glm-binomial", "glm-gaussian", "glm-product", "cox-stratified", "cox-shared", "kaplan-meier",
            "boosting-binary", "boosting-regression", "app")


@pytest.fixture(params=ANALYSES)
def folder(request, tmp_path):
    with tarfile.open(FIXTURE / "analyses.tar.xz") as archive:
        archive.extractall(tmp_path, filter="data")
    return tmp_path / request.param


def stored_fit(folder):
    return json.loads((folder / "result.json").read_text("utf-8"))["fit"]


def test_the_folder_opens_with_its_stored_fit(folder):
    expected = stored_fit(folder)
    exported = anabranch.load_export(folder)

    assert (exported.run.task, exported.run.state) == ("analysis", "finished")
    assert exported.model._fit == expected


def test_the_sums_give_the_stored_fit_bit_for_bit(folder):
    expected = stored_fit(folder)
    (folder / "result.json").unlink()

    assert anabranch.replay_analysis(folder)._fit == expected
