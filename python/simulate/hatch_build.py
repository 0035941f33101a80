# SPDX-License-Identifier: Apache-2.0
"""Has Maven build the jars unless they are newer than the sources, and puts them into the wheel."""
import os
import pathlib
import shutil
import subprocess
from typing import Any

from hatchling.builders.hooks.plugin.interface import BuildHookInterface


class Jars(BuildHookInterface):  # type: ignore[type-arg]
    """Adds the jars to the files of the wheel."""

    def initialize(self, version: str, build_data: dict[str, Any]) -> None:
        """Is called before the wheel is made."""
        root = pathlib.Path(self.root).resolve().parents[1]
        if not (root / "tools/local/pom.xml").is_file():
            raise SystemExit("the jars are built from the repository: install python/simulate of a clone")
        launcher = root / "tools/local/target/launcher"
        if not is_new(root, launcher / "classpath"):
            build(root)
        jars = [*(root / "tools/local/target").glob("local-*.jar"),
                *map(pathlib.Path, (launcher / "classpath").read_text().strip().split(os.pathsep))]
        for file in [launcher / "jvm.options", *jars]:
            build_data["force_include"][str(file)] = f"anabranch_simulate/{file.name}"


def is_new(root: pathlib.Path, built: pathlib.Path) -> bool:
    """Whether nothing has changed since the last build."""
    if not built.is_file():
        return False
    sources = [root / "pom.xml", *root.glob("*/pom.xml"), *root.glob("tools/*/pom.xml"),
               *(file for module in ("protocol", "udf", "job", "client", "kafka-setup", "tools/local")
                 for file in (root / module / "src/main").rglob("*"))]
    return max(file.stat().st_mtime for file in sources) < built.stat().st_mtime


def build(root: pathlib.Path) -> None:
    """Runs Maven."""
    maven = shutil.which("mvn")
    if not maven:
        raise SystemExit("the jars are built by Maven: install a JDK 17 or 21 and Maven 3.8 or newer")
    subprocess.run([maven, "-q", "-B", "-ntp", "-Dmaven.test.skip=true", "-Dspotless.check.skip=true",
                    "-Dcheckstyle.skip=true", "-pl", "tools/local", "-am", "package"], cwd=root, check=True)
