# SPDX-License-Identifier: Apache-2.0
"""A Kafka broker and the Flink job in a JVM that this process starts and ends."""
from __future__ import annotations

import importlib.util
import os
import pathlib
import re
import shutil
import subprocess
import sys
from types import TracebackType
from typing import Any, Iterable, Iterator, Mapping, NamedTuple

from anabranch._base import shell_words
from anabranch._simulation.server.platforms import refuse_windows
from anabranch.errors import AnabranchError
from anabranch._simulation.server.jvm_process import JvmProcess, Launch
from anabranch._simulation.server.kept_jvm import KEPT, keep_seconds
lazy from anabranch._protocol.privacy._simulated_floor import SimulatedFloor
lazy from anabranch._protocol.privacy.floor import PrivacyFloor

JAVA_RELEASE = 25
MAIN = "anabranch.local.LocalFederationMain"
SECONDS = 20  # for an orderly end
# The optimizing compiler for the hottest code only, as in jvm-serve.options.
OPTIMIZING = ["-XX:TieredStopAtLevel=4", "-XX:Tier4InvocationThreshold=500000",
              "-XX:Tier4CompileThreshold=1500000", "-XX:Tier4BackEdgeThreshold=4000000",
              "-XX:CompileCommand=quiet",
              "-XX:CompileCommand=CompileThresholdScaling,com.sun.crypto.provider.*::*,0.002",
              "-XX:CompileCommand=CompileThresholdScaling,sun.security.provider.*::*,0.002",
              "-XX:CompileCommand=CompileThresholdScaling,java.util.zip.CRC32C::*,0.002",
              *(f"-XX:CompileCommand=CompileThresholdScaling,com.sun.crypto.provider.{method},0.00002"
                for method in ("GHASH::update", "CounterMode::encrypt"))]
# It costs about 6 CPU seconds, and saves about 16 on each GB that the job hashes.
LARGE_RUN_BYTES = 500_000_000
CIPHER_COST = 20  # of a byte of a protected update, in hashed bytes
JOB_JAR = "job/anabranch-job.jar"  # in the wheel
INSTALL_JARS = ("run 'pip install ./python/simulate' in a clone of the repository, or install the "
                "anabranch_simulate wheel built from it")


class Build(NamedTuple):
    """What the JVM runs."""

    class_path: str
    options: pathlib.Path


class Jvm:
    """A federation's broker, topics and job; data vanish with it. It ends when this process does.

    brokers: where the broker answers; the model has to be published there before `submit`
    federation: its name
    publish_to: the federation to publish it to. The JVM copies an encrypted federation's model from there
    choices: what `encoding.preset: auto` has chosen, as sentences
    presets: of the updates and of the downlink
    ring: the `ring` to publish it with
    floor: the PrivacyFloor with the federation's keys
    folder: a temporary folder that is deleted with the JVM, even if this process is killed
    """

    def __init__(self, settings: Mapping[str, object],
                 plugins: Iterable[str | os.PathLike[str]] = (), *,
                 keys: str | os.PathLike[str] | None = None, sites: int | None = None,
                 run_bytes: int = 0, reuse: bool = False, shapes: str | None = None) -> None:
        """Starts the broker and creates the topics of a federation with these settings and plug-in jars.

        Keys that the protection needs are taken from the folder `keys`, or else created. Unmasking servers
        run in the JVM. With `sites`, a protection that needs more sites is refused.

        run_bytes: the model's size times the rounds, by which the JVM's flags are chosen
        shapes: the outline of the model, for `encoding.preset: auto`
        reuse: whether to take over the JVM of an earlier `with` block, and to keep this one for a later
            block unless an exception ends it. The name of each further federation gets a number
        """
        refuse_windows("a simulation")
        options = [f"--plugin={pathlib.Path(jar).expanduser()}" for jar in plugins]
        # A JVM cannot unload plug-ins, and their static state would reach the next federation.
        self._keep_seconds = keep_seconds() if reuse and not options else 0
        options += [] if keys is None else [f"--keys={pathlib.Path(keys).expanduser()}"]
        if sites is not None and (shapes or {"protection.kind", "privacy.preset"} & set(settings)):
            options.append(f"--sites={sites}")
        options += [f"--shapes={shapes}"] if shapes else []
        build = find_build()
        flags = compiler_flags(_work_bytes(run_bytes, settings, sites or 1))
        launch = Launch.here([f"@{build.options}", *flags], java_arguments(build))
        kept = KEPT.take(launch) if self._keep_seconds else None
        if kept:
            settings = {**settings, "federation": f"{settings['federation']}-{kept.federations + 1}"}
        arguments = [*options, *(f"{key}={str(value).lower() if isinstance(value, bool) else value}"
                                 for key, value in settings.items())]
        self._process = process = kept or JvmProcess(find_java(), launch, MAIN, arguments)
        self._is_open, self._has_job = True, False
        try:
            if kept:
                kept.begin(arguments)
            self.brokers, self.folder = process.answer("broker"), process.folder
            self.federation = str(settings["federation"])
            floor: dict[str, Any] = dict(line.split(" ", 1) for line in process.told["floor"])
            is_between_sites = floor["protection"] == "masked" and "openers" not in floor
            kind = SimulatedFloor if is_between_sites else PrivacyFloor
            self.floor = kind(allow_signs=floor.pop("allow_signs", "") == "true", **floor)
            self.publish_to = (process.told["publish"] or [self.federation])[-1]
            self.warnings = process.told["warning"]
            self.choices, self.presets = process.told["encoding"], process.told["preset"]
            self.ring = int((process.told["ring"] or ["4"])[-1])
        except BaseException:
            self.close()
            raise

    def submit(self) -> str:
        """Starts the job; returns the address of Flink's web UI."""
        self._process.tell("")
        self._has_job = True
        return self._process.answer("job")

    def require_health(self) -> None:
        """AnabranchError if the job has failed."""
        if not self._process.is_running:
            self._process.answer("no more")

    def __enter__(self) -> Jvm:
        return self

    def __exit__(self, kind: type[BaseException] | None, value: BaseException | None,
                 trace: TracebackType | None) -> None:
        try:
            if not kind and self._is_open and self._has_job and self._keep_seconds and self._process.end():
                KEPT.keep(self._process, self._keep_seconds)
                self._is_open = False
        finally:
            self.close()

    def close(self) -> None:
        """Ends everything and deletes its data."""
        if self._is_open:
            self._is_open = False
            self._process.close(SECONDS)


def _work_bytes(run_bytes: int, settings: Mapping[str, object], sites: int) -> int:
    """The job hashes each version once, but decrypts or unmasks the update of every site."""
    kind = str(settings.get("protection.kind", settings.get("privacy.preset", "plain"))).lower()
    return run_bytes if kind in ("plain", "none") else run_bytes * sites * CIPHER_COST


def compiler_flags(run_bytes: int) -> list[str]:
    """Turns the optimizing compiler on for a large run. Without it, SHA-256 is 13 times slower."""
    return list(OPTIMIZING) if run_bytes >= LARGE_RUN_BYTES else []


def find_java() -> str:
    """The java of JAVA_HOME, or that on the PATH, or that of this Python's conda environment."""
    home = os.environ.get("JAVA_HOME")
    # A service manager starts the command without activating its environment.
    folders = [os.path.join(home, "bin")] if home else [*os.get_exec_path(), os.path.join(sys.prefix, "bin")]
    java = shutil.which("java", path=os.pathsep.join(folders))
    install = ("install JDK 25 and set JAVA_HOME if it is not the java on the PATH, or use "
               "environment.yml, which includes one. See docs/installation.md")
    if not java:
        raise AnabranchError("Kafka and Flink need Java, and there is no java "
                             + (f"in JAVA_HOME, {home}: " if home else "on the PATH: ") + install)
    said = subprocess.run([java, "-version"], capture_output=True, text=True, check=False).stderr
    release = re.search(r'version "(\d+)', said)
    if not release or int(release[1]) != JAVA_RELEASE:
        raise AnabranchError(
            f"{java} is Java {release[1] if release else 'of an unknown release'}: {install}")
    return java


def find_build() -> Build:
    """The jars of the clone that this package runs from, of the wheel, or of the clone around the folder."""
    for folder in clones(pathlib.Path(__file__).resolve()):
        return of_clone(folder)
    if wheel := wheel_folder():
        return of_wheel(wheel)
    for folder in clones(pathlib.Path.cwd() / "any"):
        return of_clone(folder)
    raise AnabranchError(f"simulate needs the jars of the broker and the job: {INSTALL_JARS}")


def java_arguments(build: Build) -> list[str]:
    """The user's JVM options and the class path."""
    class_path = filter(None, [build.class_path, os.environ.get("ANABRANCH_CLASSPATH")])
    options = shell_words.split(os.environ.get("ANABRANCH_JAVA_OPTS", ""))
    return [*options, "-cp", os.pathsep.join(class_path)]


def wheel_folder() -> pathlib.Path | None:
    """Where the wheel with the jars is installed."""
    wheel = importlib.util.find_spec("anabranch_simulate")
    return pathlib.Path(wheel.origin).parent if wheel and wheel.origin else None


def of_wheel(folder: pathlib.Path) -> Build:
    # The job jar is last: it holds an unsigned part of Bouncy Castle, which must not mix with the signed jar.
    return Build(f"{folder / '*'}{os.pathsep}{folder / JOB_JAR}", folder / "jvm.options")


def clones(path: pathlib.Path) -> Iterator[pathlib.Path]:
    """Folders around a path that are clones in which Maven has built."""
    return (each for each in path.parents if (each / "server/local/target/launcher/classpath").is_file())


def of_clone(folder: pathlib.Path) -> Build:
    return of_module(folder / "server/local")


def of_module(module: pathlib.Path) -> Build:
    """What Maven has built in a module's folder."""
    target = module / "target"
    jars = [*map(str, target.glob(f"{module.name}-*.jar")), (target / "launcher/classpath").read_text().strip()]
    return Build(os.pathsep.join(jars), target / "launcher/jvm.options")
