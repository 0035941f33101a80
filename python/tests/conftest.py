# SPDX-License-Identifier: Apache-2.0
"""Selects the tier of tests to run, and limits their time. See "Test tiers" in CONTRIBUTING.md."""

import functools
import os
import pathlib
import re

import pytest

TESTS = pathlib.Path(__file__).resolve().parent
FULL_TIER = TESTS / "full-tier.txt"
# These only end a hang. They exceed the helpers' deadlines, whose messages say more.
LIMIT_SECONDS, FULL_LIMIT_SECONDS = 900, 7200


def pytest_addoption(parser):
    parser.addoption("--full", action="store_true", help="also run the full tier, and use full sizes")
    parser.addoption("--full-only", action="store_true",
                     help="like --full, but without the tests that run in the same way by default")
    parser.addoption("--no-skips", action="store_true", help="fail a test that would be skipped")


def pytest_configure(config):
    config.addinivalue_line("markers", "full: runs only with --full, or if the test or its file is named")
    if config.getoption("full_only"):
        config.option.full = True
    if config.getoption("full"):
        os.environ["ANABRANCH_FULL_TESTS"] = "1"  # read by tiers.py, also in subprocesses


def _names(item):
    """Returns the names that select a test: its file, its class and itself."""
    parts = [item.path.name, *item.nodeid.partition("[")[0].split("::")[1:]]
    return {"::".join(parts[: end + 1]) for end in range(len(parts))}


@functools.cache
def _imports(module):
    file = TESTS / f"{module}.py"
    source = file.read_text(encoding="utf-8") if file.exists() else ""
    return re.findall(r"(?m)^ *(?:from|import) (\w+)", source)


@functools.cache
def _may_grow(module):
    """Whether a module imports tiers.py, directly or through a helper."""
    found, new = set(), {module}
    while new:
        found |= new
        new = {name for each in new for name in _imports(each)} - found
    return "tiers" in found


def _limit_time(item, is_full):
    """Does nothing without pytest-timeout, or if the test or the command line has set a limit."""
    is_unset = item.config.getoption("timeout", default="no plug-in") is None
    if is_unset and not item.get_closest_marker("timeout"):
        item.add_marker(pytest.mark.timeout(FULL_LIMIT_SECONDS if is_full else LIMIT_SECONDS))


@pytest.hookimpl(tryfirst=True)  # so that "-m full" sees the listed tests
def pytest_collection_modifyitems(config, items):
    lines = FULL_TIER.read_text(encoding="utf-8").splitlines()
    listed = {line.partition("#")[0].strip() for line in lines}
    named = {pathlib.Path(argument.partition("::")[0]).name for argument in config.args}
    selected, deselected = [], []
    for item in items:
        if _names(item) & listed:
            item.add_marker("full")
        is_full = bool(item.get_closest_marker("full"))
        if config.getoption("full"):
            is_full = is_full or _may_grow(item.path.stem)
            runs = is_full or not config.getoption("full_only")
        else:
            runs = item.path.name in named or not is_full
        _limit_time(item, is_full)
        (selected if runs else deselected).append(item)
    config.hook.pytest_deselected(items=deselected)
    items[:] = selected


def _fail_if_skipped(report, config):
    if report.skipped and config.getoption("no_skips") and not hasattr(report, "wasxfail"):
        report.outcome = "failed"
        report.longrepr = f"{report.longrepr[-1]} (--no-skips makes this a failure)"
    return report


@pytest.hookimpl(wrapper=True, tryfirst=True)
def pytest_runtest_makereport(item):
    return _fail_if_skipped((yield), item.config)


@pytest.hookimpl(wrapper=True)
def pytest_make_collect_report(collector):
    return _fail_if_skipped((yield), collector.config)
