# SPDX-License-Identifier: Apache-2.0
"""pip orders the versions of the wheels as Git orders the commits."""

import os
import pathlib
import re
import runpy
import shutil
import subprocess

import pytest
from packaging.requirements import Requirement
from packaging.version import Version

PYTHON = pathlib.Path(__file__).resolve().parents[1]
pytestmark = pytest.mark.skipif(not (PYTHON.parent / ".git").exists(), reason="needs a Git clone")


def git(folder, *arguments, seconds=0):
    command = ["git", "-c", "user.name=a", "-c", "user.email=a@example.org", *map(str, arguments)]
    date = {"GIT_COMMITTER_DATE": f"{1_800_000_000 + seconds} +0900"}
    return subprocess.check_output(command, cwd=folder, env=os.environ | date, text=True).strip()


def version(root):
    return Version(runpy.run_path(str(root / "python/version.py"))["version"]())


def commit(clone, seconds):
    git(clone, "add", ".")
    git(clone, "commit", "--allow-empty", "--no-gpg-sign", "-m", "change", seconds=seconds)
    return version(clone)


@pytest.fixture
def clone(tmp_path):
    python = tmp_path / "clone/python"
    python.mkdir(parents=True)
    shutil.copy(PYTHON / ".gitattributes", python)
    source = (PYTHON / "version.py").read_text()
    (python / "version.py").write_text(re.sub("RELEASE = .*", 'RELEASE = "0.3.0.dev"', source))
    git(python.parent, "init")
    return python.parent


def test_later_commits_sort_later_even_within_a_second(clone):
    found = [commit(clone, seconds) for seconds in [0] * 11 + [1, 86400]]
    ordered = [Version("0.1.0.dev0+gffffffff"), Version("0.2.0"), *found, Version("0.3.0")]
    assert sorted(set(ordered)) == ordered
    assert str(found[-1]) == "0.3.0.dev20270116080000+13.g" + git(clone, "rev-parse", "HEAD")[:8]


def test_shallow_clone_and_archive_sort_between_their_neighbours(clone, tmp_path):
    _, before, same = (commit(clone, seconds) for seconds in range(3))
    git(tmp_path, "clone", "--depth=1", "--no-local", "clone", "shallow")
    git(clone, "archive", "--output=../sources.zip", "HEAD")
    shutil.unpack_archive(tmp_path / "sources.zip", tmp_path / "archive")
    after = commit(clone, 3)
    for copy in "shallow", "archive":
        assert before < version(tmp_path / copy) < after
        assert version(tmp_path / copy).local[-8:] == same.local[-8:]


def test_unknown_commit_gives_the_first_development_version(clone, monkeypatch):
    shutil.copytree(clone / "python", clone / "vendored/python")
    commit(clone, 0)
    assert str(version(clone / "vendored")) == "0.3.0.dev0"
    monkeypatch.setenv("PATH", "")
    assert str(version(clone)) == "0.3.0.dev0"


def test_jars_and_simulate_extra_have_the_same_release():
    release = runpy.run_path(str(PYTHON / "version.py"))["RELEASE"]
    assert f"<anabranch.release>{release}<" in (PYTHON.parent / "pom.xml").read_text(encoding="utf-8")
    extra, = re.findall(r'"(anabranch-simulate.*)"', (PYTHON / "pyproject.toml").read_text())
    assert version(PYTHON.parent) in Requirement(extra).specifier
