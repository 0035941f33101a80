# SPDX-License-Identifier: Apache-2.0
"""Has Maven build the jars unless they are newer than the sources, and puts them into the wheel."""
import io
import os
import pathlib
import re
import shutil
import subprocess
import tempfile
import zipfile
from typing import Any

from hatchling.builders.hooks.plugin.interface import BuildHookInterface

JOB_MODULES = "protocol", "udf", "job"
MODULES = *JOB_MODULES, "client", "kafka-setup", "server/local", "server/dashboard", "server/runs", "tools/cli"
REQUIREMENTS = ("JDK 25 (set JAVA_HOME if it is not the default) and Maven 3.10 or newer. "
                "On Windows the server needs WSL; see docs/installation.md")
COMPILE_TIME_ONLY = "scala-reflect-"  # for the logging macros, which were expanded when Kafka was compiled
# The embedded Flink uses neither QUIC nor ZooKeeper, whose client has its own copies of Netty and Guava.
UNUSED_FILES = re.compile(r"META-INF/native/.*_quiche.*"
                          r"|org/apache/flink/shaded/(zookeeper3/io/netty|curator5/org/apache/curator/shaded)/.*")
LEGAL = re.compile(r"(META-INF/)?[^/]*(LICENSE|NOTICE)[^/]*")


class Jars(BuildHookInterface):  # type: ignore[type-arg]
    """Adds the jars to the files of the wheel."""

    def initialize(self, version: str, build_data: dict[str, Any]) -> None:
        """Is called before the wheel is made."""
        root = pathlib.Path(self.root).resolve().parents[1]
        if not (root / "tools/cli/pom.xml").is_file():
            raise SystemExit("the jars are built from the repository: install python/simulate of a clone")
        if not is_built(root) or not names_commit(root):
            build(root)
        launcher = root / "tools/cli/target/launcher"
        job, cli = output(root, "job", "-cluster"), output(root, "tools/cli")
        assert job and cli
        files = {root / "server/local/target/launcher/jvm.options": "jvm.options",
                 launcher / "jvm.options": "cli.options", launcher / "jvm-serve.options": "jvm-serve.options",
                 launcher / "jvm-short.options": "jvm-short.options", job: "job/anabranch-job.jar"}
        self._scratch = tempfile.TemporaryDirectory()
        scratch = pathlib.Path(self._scratch.name)
        # The job jar is on the class path too, so the jars that it contains are left out.
        in_job = contents(job)
        libraries = (launcher / "classpath").read_text().strip().split(os.pathsep)
        for jar in [cli, *map(pathlib.Path, libraries)]:
            own = contents(jar)
            if own and own <= in_job:
                extract_notices(jar, scratch / "licenses" / jar.stem)
            elif not jar.name.startswith(COMPILE_TIME_ONLY):
                (scratch / jar.name).write_bytes(decompressed(jar.read_bytes()))
                files[scratch / jar.name] = jar.name
        files[scratch / "licenses"] = "job/licenses"
        for file, name in files.items():
            build_data["force_include"][str(file)] = f"anabranch_simulate/{name}"

    def finalize(self, version: str, build_data: dict[str, Any], artifact_path: str) -> None:
        """Is called after the wheel is made."""
        self._scratch.cleanup()


def contents(jar: pathlib.Path) -> set[tuple[str, int]]:
    """The names and checksums of a jar's files, without the metadata that shading merges or drops."""
    with zipfile.ZipFile(jar) as archive:
        return {(entry.filename, entry.CRC) for entry in archive.infolist()
                if not entry.is_dir() and not LEGAL.fullmatch(entry.filename)
                and not re.match(r"META-INF/(?!resources/)|module-info\.class", entry.filename)}


def decompressed(jar: bytes) -> bytes:
    """Copies a jar without compression. Signatures stay valid, because they cover only the content.

    A jar compresses each class alone. The wheel compresses the copy as a whole, and finds what neighboring
    classes share. That keeps it below PyPI's limit of 100 MB.
    """
    result = io.BytesIO()
    with zipfile.ZipFile(io.BytesIO(jar)) as source, zipfile.ZipFile(result, "w") as copy:
        for entry in source.infolist():
            if UNUSED_FILES.fullmatch(entry.filename):
                continue
            content = source.read(entry)
            copy.writestr(zipfile.ZipInfo(entry.filename, entry.date_time),
                          decompressed(content) if entry.filename.endswith(".jar") else content)
    return result.getvalue()


def extract_notices(jar: pathlib.Path, folder: pathlib.Path) -> None:
    """Shading drops the license files of libraries."""
    with zipfile.ZipFile(jar) as archive:
        archive.extractall(folder, [name for name in archive.namelist() if LEGAL.fullmatch(name)])


def output(root: pathlib.Path, module: str, classifier: str = "") -> pathlib.Path | None:
    """A module's newest jar."""
    name = re.compile(rf"{pathlib.Path(module).name}-[\d.]+(-SNAPSHOT)?{classifier}\.jar")
    jars = [jar for jar in (root / module).glob("target/*.jar") if name.fullmatch(jar.name)]
    return max(jars, key=lambda jar: jar.stat().st_mtime, default=None)


def is_built(root: pathlib.Path) -> bool:
    """Whether every jar is newer than what it is built from."""
    def is_newer(jar: pathlib.Path | None, *modules: str) -> bool:
        sources = [root / "pom.xml", *(root / module / "pom.xml" for module in modules),
                   *(file for module in modules for file in (root / module / "src/main").rglob("*"))]
        return jar is not None and jar.stat().st_mtime > max(file.stat().st_mtime for file in sources)

    return ((root / "tools/cli/target/launcher/classpath").is_file()
            and all(is_newer(output(root, module), module) for module in MODULES)
            and is_newer(output(root, "job", "-cluster"), *JOB_MODULES))


def names_commit(root: pathlib.Path) -> bool:
    """Whether ``anabranch --version`` would print the checkout's commit, if it has one."""
    cli = output(root, "tools/cli")
    if not cli or not shutil.which("git"):
        return True
    commit = subprocess.run(["git", "--git-dir=.git", "rev-parse", "HEAD"], cwd=root, capture_output=True)
    with zipfile.ZipFile(cli) as archive:
        return commit.stdout.strip() in archive.read("anabranch/cli/version.properties")


def build(root: pathlib.Path) -> None:
    """Runs Maven."""
    maven = shutil.which("mvn")
    if not maven:
        raise SystemExit(f"there is no mvn on the PATH. Building the jars requires {REQUIREMENTS}")
    options = ["-Dmaven.test.skip=true", "-Dspotless.check.skip=true", "-Dcheckstyle.skip=true"]
    if subprocess.call([maven, "-q", "-B", "-ntp", *options, "-pl", "tools/cli", "-am", "package"], cwd=root):
        raise SystemExit(f"Maven failed, see its output above. Building the jars requires {REQUIREMENTS}")
