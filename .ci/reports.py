# SPDX-License-Identifier: Apache-2.0
"""Reads the JUnit reports that .ci/run keeps.

reports.py skips FOLDER     fail if a Java test was skipped for lack of a tool or package
reports.py count FOLDER     print the number of tests
reports.py slowest FOLDER   print the seconds of the slowest classes
reports.py failures FOLDER  print the first lines of each failure
"""
from __future__ import annotations

import collections
import re
import sys
from collections.abc import Iterator
from pathlib import Path
from xml.etree import ElementTree

SLOWEST = 10
LINES_OF_A_FAILURE = 20
# Endurance tests have their own parts, and a job in a shell's background cannot be interrupted.
EXPECTED_SKIPS = re.compile(r"System property \[endurance\]|^\S+PowerLossITCase|ignores SIGINT")


def elements(folder: str, tag: str) -> Iterator[ElementTree.Element]:
    for report in sorted(Path(folder).glob("*.xml")):
        yield from ElementTree.parse(report).iter(tag)


def unexpected_skips(folder: str) -> Iterator[str]:
    cases = list(elements(folder, "testcase"))
    if not cases:
        yield f"no test has run: {folder} has no report"
    for case in cases:
        for skip in case.iter("skipped"):
            reason = skip.get("message") or (skip.text or "").partition("\tat ")[0].strip()
            line = f"{case.get('classname')}#{case.get('name')} was skipped: {reason}"
            if not EXPECTED_SKIPS.search(line):
                yield line


def count(folder: str) -> str:
    skipped = [case.find("skipped") is not None for case in elements(folder, "testcase")]
    return f"{skipped.count(False)} tests ran, {skipped.count(True)} skipped" if skipped else ""


def slowest(folder: str) -> Iterator[str]:
    seconds: dict[str, float] = collections.defaultdict(float)
    for suite in elements(folder, "testsuite"):
        # Surefire has a suite for each class, which includes its setup. pytest has one for the whole run.
        for each in suite.iter("testcase") if suite.get("name") == "pytest" else [suite]:
            seconds[each.get("classname") or each.attrib["name"]] += float(each.attrib["time"])
    for name in sorted(seconds, key=seconds.__getitem__, reverse=True)[:SLOWEST]:
        yield f"{seconds[name]:6.1f} {name}"


def failures(folder: str) -> Iterator[str]:
    for case in elements(folder, "testcase"):
        for failure in [*case.iter("failure"), *case.iter("error")]:
            yield f"{case.get('classname')}#{case.get('name')}"
            # Surefire's text begins with the message, and pytest's with the test's source.
            lines = (failure.text if failure.get("type") else failure.get("message")) or ""
            yield from (f"  {line:.300}" for line in lines.splitlines()[:LINES_OF_A_FAILURE])


if __name__ == "__main__":
    match sys.argv[1:]:
        case ["skips", reports]:
            sys.exit("\n".join(unexpected_skips(reports)) or 0)
        case ["count", reports]:
            print(count(reports))
        case ["slowest", reports]:
            print(*slowest(reports), sep="\n")
        case ["failures", reports]:
            print(*failures(reports), sep="\n")
        case _:
            sys.exit(__doc__)
