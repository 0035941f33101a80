# SPDX-License-Identifier: Apache-2.0
"""Prints a stamp for each named part of .ci/run: a hash of the files that the part covers.

Every part covers the product, the build and all data, except that some run no Python. A test's source or a
page of the manual counts only if the part's tests name it, directly or through other tests. A part that
`scope` does not know covers all files.
"""
from __future__ import annotations

import functools
import hashlib
import os
import re
import subprocess
import sys
from collections.abc import Iterable
from fnmatch import fnmatchcase
from pathlib import Path, PurePosixPath

# In these patterns, * also matches a slash.
MANUAL = ["docs/*.md", "docs/images/*", "README.md", "CHANGELOG.md", "CONTRIBUTING.md", "SECURITY.md",
          ".ci/mkdocs.yml"]
JAVA_TESTS, PYTHON_TESTS = "*/src/test/java/*.java", "python/tests/*.py"
SCRIPTS = [".ci/test_*.py", ".ci/*_page.py", ".ci/day.py", ".ci/failed_round.py", ".ci/compose/*.py",
           ".ci/stamps.py"]
TESTS = [JAVA_TESTS, PYTHON_TESTS, ".ci/endurance/*.py", *SCRIPTS]
# Neither these tests nor the code that they call starts Python or reads its folder.
WITHOUT_PYTHON = {f"endurance:{module}" for module in ("protocol", "udf", "dev/fuzz", "dev/job-test")}
# The text by which a test reads pages without naming them.
READS_MANY = {"Manual.pages(": "docs/*"}


def matching(files: Iterable[str], *patterns: str) -> set[str]:
    return {file for file in files if any(fnmatchcase(file, pattern) for pattern in patterns)}


@functools.cache
def content(file: str) -> bytes:
    return os.fsencode(os.readlink(file)) if os.path.islink(file) else Path(file).read_bytes()


@functools.cache
def names_in(file: str) -> set[str]:
    """The file names that a source mentions, and those of the classes and modules that it uses."""
    text = content(file).decode(errors="replace")
    if file.endswith(".py"):
        used = {f"{module}.py" for module in re.findall(r"(?:from|import) +(\w+)", text)}
    else:
        used = {f"{name}.java" for name in re.findall(r"\b[A-Z]\w+", text)}
    return used | set(re.findall(r"[\w-]+\.(?:java|py|md|png|svg)\b", text))


def reachable(roots: set[str], files: set[str]) -> set[str]:
    tests, pages = matching(files, *TESTS), matching(files, *MANUAL)
    names = {file: PurePosixPath(file).name for file in tests | pages}
    found, new = set(roots), roots
    while new:
        named = set().union(*map(names_in, new - pages))
        new = {file for file, name in names.items() if name in named} - found
        found |= new
    for text, pattern in READS_MANY.items():
        if any(text.encode() in content(file) for file in found - pages):
            found |= matching(pages, pattern)
    return found


def endurance_tests(module: str, files: set[str]) -> set[str]:
    tests = matching(files, f"{module}/src/test/java/*.java")
    tagged = {file for file in tests if b'@Tag("endurance")' in content(file)}
    parents = [f"extends {PurePosixPath(file).stem}".encode() for file in tagged]
    return tagged | {file for file in tests if any(parent in content(file) for parent in parents)}


def scope(part: str, files: set[str]) -> set[str]:
    """The tests and pages that a part covers."""
    name, _, argument = part.partition(":")
    conftest = matching(files, "python/tests/conftest.py")
    if name == "endurance":
        services = matching(files, "*/src/test/resources/META-INF/services/*")
        # The experiment runner reads the published results.
        results = matching(files, "docs/results/*") if argument == "dev/experiments" else set()
        return (reachable(endurance_tests(argument, files) | services, files)
                | matching(files, f"{argument}/src/test/*") | results)
    if name == "run-faults":
        # It imports helpers from tests of the manual, but runs none of those tests.
        return matching(reachable(matching(files, ".ci/endurance/*.py"), files), *TESTS)
    if name == "xgboost":
        return reachable(matching(files, "python/tests/test_xgboost_export.py") | conftest, files)
    if name in ("verify", "java", "java-full", "distribution", "flink"):
        return reachable(matching(files, JAVA_TESTS), files) | matching(files, *MANUAL)
    if name in ("python-full", "study"):
        own = [f"[{argument}]*"] if argument else ["study", "remote_study"]
        roots = matching(files, *(f"python/tests/test_{each}.py" for each in own))
        return reachable(roots | conftest, files) | matching(files, *MANUAL)
    if name in ("python", "no-torch", "no-torch-full", "pytorch", "notebooks"):
        return reachable(matching(files, PYTHON_TESTS), files) | matching(files, *MANUAL)
    if name in ("readme", "wheels", "browser"):
        return reachable(matching(files, PYTHON_TESTS, *SCRIPTS), files) | matching(files, *MANUAL)
    return files


def stamp(files: set[str]) -> str:
    digest = hashlib.sha256()
    for file in sorted(files):
        digest.update(repr((file, os.access(file, os.X_OK), len(content(file)))).encode())
        digest.update(content(file))
    return digest.hexdigest()


def main(parts: list[str]) -> None:
    listed = subprocess.check_output(["git", "ls-files", "-z", "--cached", "--others", "--exclude-standard"])
    files = {file for file in os.fsdecode(listed).split("\0") if os.path.isfile(file) or os.path.islink(file)}
    common = files - matching(files, *TESTS, *MANUAL)
    whole, java = stamp(common), stamp(common - matching(common, "python/*"))
    for part in parts:
        base = java if part in WITHOUT_PYTHON else whole
        print(part, base[:32] + stamp(scope(part, files) - common)[:32])


if __name__ == "__main__":
    main(sys.argv[1:])
