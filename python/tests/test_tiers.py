# SPDX-License-Identifier: Apache-2.0
"""conftest.py selects the right tests."""

import os
import pathlib
import re
import shutil
import subprocess
import sys

import pytest

TESTS = pathlib.Path(__file__).parent
SAMPLE = """
import unittest, pytest, tiers

class Sample(unittest.TestCase):
    def test_listed(self): pass
    def test_listed_not(self): pass
    @pytest.mark.full
    def test_marked(self): pass

@pytest.mark.parametrize("cases", [tiers.size(2, full=200)])
def test_size(cases): pass
"""


def run(folder, source, *arguments):
    for name in "conftest.py", "tiers.py":
        shutil.copy(TESTS / name, folder)
    (folder / "full-tier.txt").write_text("test_sample.py::Sample::test_listed  # 30\n")
    (folder / "test_sample.py").write_text(source)
    environment = {**os.environ, "ANABRANCH_FULL_TESTS": "", "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"}
    command = [sys.executable, "-m", "pytest", "-v", *arguments]
    return subprocess.run(command, cwd=folder, env=environment, capture_output=True, text=True)


@pytest.mark.parametrize("arguments, expected", [
    ([], "listed_not size[2]"),
    (["--full"], "listed listed_not marked size[200]"),
    (["--full", "-m", "full"], "listed marked"),
    (["test_sample.py"], "listed listed_not marked size[2]"),
])
def test_selection(tmp_path, arguments, expected):
    assert re.findall(r"::test_(\S+) PASSED", run(tmp_path, SAMPLE, *arguments).stdout) == expected.split()


@pytest.mark.parametrize("skip", [
    "raise unittest.SkipTest('no package')",
    "class Skipped(unittest.TestCase):\n def test(self): self.skipTest('no package')",
    "@unittest.skip('no package')\nclass Skipped(unittest.TestCase):\n def test(self): pass",
])
def test_skip_fails_on_request(tmp_path, skip):
    ended = run(tmp_path, SAMPLE + skip, "--no-skips")
    assert ended.returncode != 0
    assert "no package (--no-skips" in ended.stdout


def test_listed_tests_exist():
    for entry in re.findall(r"(?m)^[^#\s]+", (TESTS / "full-tier.txt").read_text(encoding="utf-8")):
        file, *names = entry.split("::")
        defined = re.findall(r"(?:class|def) (\w+)", (TESTS / file).read_text(encoding="utf-8"))
        assert set(names) <= set(defined), f"full-tier.txt names {entry}, which does not exist"
