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
import tiers
import unittest, pytest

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


def test_full_only_runs_what_is_marked_or_grows(tmp_path):
    (tmp_path / "cases.py").write_text("from tiers import size\nCASES = [size(1, full=9)]")
    (tmp_path / "test_helped.py").write_text(
        "import pytest\nfrom cases import CASES\n"
        "@pytest.mark.parametrize('n', CASES)\ndef test_grows(n): pass")
    fixed = SAMPLE.replace("import tiers", "").replace("tiers.size(2, full=200)", "2")
    printed = run(tmp_path, fixed, "--full-only").stdout
    assert re.findall(r"::test_(\S+) PASSED", printed) == ["grows[9]", "listed", "marked"]


def test_a_hang_fails_with_its_stack_and_the_full_tier_has_longer(tmp_path):
    pytest.importorskip("pytest_timeout")
    source = """
import conftest, pytest
conftest.LIMIT_SECONDS = 0.2

def test_hangs():
    while "no end": pass

@pytest.mark.full
def test_long(request):
    assert request.node.get_closest_marker("timeout").args == (conftest.FULL_LIMIT_SECONDS,)
"""
    printed = run(tmp_path, source, "-p", "pytest_timeout", "--full").stdout
    assert "test_hangs FAILED" in printed and "Timeout" in printed and 'while "no end"' in printed
    assert "test_long PASSED" in printed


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
