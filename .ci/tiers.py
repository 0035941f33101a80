# SPDX-License-Identifier: Apache-2.0
"""Checks the lists in .ci/tiers, and reads the JUnit reports that .ci/run keeps.

tiers.py lists          fail if a list names a test that does not exist, or that it cannot select
tiers.py skips FOLDER   fail if a Java test was skipped for lack of a tool or package
tiers.py count FOLDER   print the number of tests
tiers.py times FOLDER   print the seconds of each class, slowest first
"""
from __future__ import annotations

import collections
import re
import sys
from collections.abc import Iterator
from pathlib import Path
from xml.etree import ElementTree

ROOT = Path(__file__).resolve().parents[1]
# Endurance tests have their own parts, and a job in a shell's background cannot be interrupted.
EXPECTED_SKIPS = re.compile(r"System property \[endurance\]|^\S+PowerLossITCase|ignores SIGINT")


def entries(tier: str) -> list[str]:
    lines = (ROOT / f".ci/tiers/{tier}.txt").read_text(encoding="utf-8").splitlines()
    return [line for line in lines if line and not line.startswith("#")]


def list_problems() -> Iterator[str]:
    sources = collections.defaultdict(list)
    for modules in "*", "server/*", "tools/*", "dev/*":
        for file in ROOT.glob(f"{modules}/src/test/java/**/*.java"):
            sources[file.stem].append(file)
    for tier, suffix in ("verify", "ITCase"), ("slow", "Test"), ("full", ""):
        for entry in entries(tier):
            name, _, method = entry.partition("#")
            if len(sources[name]) != 1:
                yield f"{tier}.txt: {len(sources[name])} test classes are named {name}"
            elif method and f"void {method}(" not in sources[name][0].read_text(encoding="utf-8"):
                yield f"{tier}.txt: {name} has no method {method}"
            elif not name.endswith(suffix):
                yield f"{tier}.txt: only *{suffix} classes belong here, not {name}"
            elif tier == "full" and name.endswith("Test") and not {name, entry} & set(entries("slow")):
                yield f"full.txt: add {entry} to slow.txt too, or mvn verify still runs it"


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


def times(folder: str) -> Iterator[str]:
    seconds: dict[str, float] = collections.defaultdict(float)
    for suite in elements(folder, "testsuite"):
        # Surefire has a suite for each class, which includes its setup. pytest has one for the whole run.
        for each in suite.iter("testcase") if suite.get("name") == "pytest" else [suite]:
            seconds[each.get("classname") or each.attrib["name"]] += float(each.attrib["time"])
    for name in sorted(seconds, key=seconds.__getitem__, reverse=True):
        yield f"{seconds[name]:6.1f} {name}"


if __name__ == "__main__":
    match sys.argv[1:]:
        case ["lists"]:
            sys.exit("\n".join(list_problems()) or 0)
        case ["skips", reports]:
            sys.exit("\n".join(unexpected_skips(reports)) or 0)
        case ["count", reports]:
            print(count(reports))
        case ["times", reports]:
            print("\n".join(times(reports)))
        case _:
            sys.exit(__doc__)
