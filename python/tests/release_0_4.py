# SPDX-License-Identifier: Apache-2.0
"""A study in which some members run release 0.4.

This needs the Git history and Maven, or a built checkout of release 0.4 in ANABRANCH_RELEASE_0_4.
"""

import os
import pathlib
import subprocess

from consortium import THIS, Consortium
from manual import ROOT
from table_study import MASKED


def built_release(tmp_path_factory):
    """Returns the command of release 0.4, which is built once per process."""
    if not (checkout := os.environ.get("ANABRANCH_RELEASE_0_4")):
        checkout = tmp_path_factory.getbasetemp() / "release-0.4"
    if not (pathlib.Path(checkout) / "pom.xml").exists():
        building = tmp_path_factory.mktemp("release")
        archive = subprocess.check_output(["git", "archive", "fd2abbff"], cwd=ROOT)
        subprocess.run(["tar", "x"], input=archive, cwd=building, check=True)
        subprocess.run(["mvn", "-q", "-B", "-Dmaven.test.skip", "-Dspotless.check.skip", "-Dcheckstyle.skip",
                        "-pl", "tools/cli", "-am", "package"], cwd=building, check=True)
        pathlib.Path(checkout).symlink_to(building)
    return "env", f"PYTHONPATH={pathlib.Path(checkout).resolve() / 'python/src'}", *THIS


class MixedConsortium(Consortium):
    """Each member runs the release that `programs` has for it, or this one."""

    def __init__(self, folder, **programs):
        super().__init__(folder)
        self.programs = programs

    def start(self, name, *arguments):
        super().start(name, *arguments, program=self.programs.get(name, THIS))

    def command(self, name, *arguments, status=0):
        return super().command(name, *arguments, status=status, program=self.programs.get(name, THIS))

    def analyze(self, analysis):
        """Submits with the Python API of release 0.4, because its command would wait for the result."""
        call = f"anabranch.Runs('runs/default').submit_analysis({analysis}, settings={MASKED})"
        subprocess.check_call([*self.programs["operator"][:-2], "-c", f"import anabranch; {call}"],
                              cwd=self.home("operator"))

    def confirm_keys(self, sites, opener):
        for site in sites:
            self.said(site, "keys await confirmation")
            self.command(site, "site", "confirm", self.said(opener, r"fingerprint.*: (\w{32})")[1])
