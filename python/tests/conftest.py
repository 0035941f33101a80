# SPDX-License-Identifier: Apache-2.0
"""Selects the tier of tests to run. See "Test tiers" in CONTRIBUTING.md."""

import os
import pathlib

import pytest

TESTS = pathlib.Path(__file__).resolve().parent
FULL_TIER = TESTS / "full-tier.txt"


def pytest_addoption(parser):
    parser.addoption("--full", action="store_true", help="also run the full tier, and use full sizes")
    parser.addoption("--no-skips", action="store_true", help="fail a test that would be skipped")


def pytest_configure(config):
    config.addinivalue_line("markers", "full: runs only with --full, or if the test or its file is named")
    if config.getoption("full"):
        os.environ["ANABRANCH_FULL_TESTS"] = "1"  # read by tiers.py, also in subprocesses


def _names(item):
    """Returns the names that select a test: its file, its class and itself."""
    parts = [item.path.name, *item.nodeid.partition("[")[0].split("::")[1:]]
    return {"::".join(parts[: end + 1]) for end in range(len(parts))}


@pytest.hookimpl(tryfirst=True)  # so that "-m full" sees the listed tests
def pytest_collection_modifyitems(config, items):
    lines = FULL_TIER.read_text(encoding="utf-8").splitlines()
    listed = {line.partition("#")[0].strip() for line in lines}
    named = {pathlib.Path(argument.partition("::")[0]).name for argument in config.args}
    selected, deselected = [], []
    for item in items:
        if _names(item) & listed:
            item.add_marker("full")
        runs = config.getoption("full") or item.path.name in named or not item.get_closest_marker("full")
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
