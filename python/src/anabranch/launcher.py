# SPDX-License-Identifier: Apache-2.0
"""The `anabranch` command: starts the Java command line from the installed jars."""
from __future__ import annotations

import importlib.metadata
import os
import pathlib
import shutil
import signal
import subprocess
import sys
from typing import NoReturn

from anabranch._commands import dispatch
from anabranch._server import jvm
from anabranch._server._java_locale import with_unicode_paths
from anabranch._server.platforms import refuse_windows
from anabranch._wire import signing_key
from anabranch.errors import AnabranchError

MAIN = "anabranch.cli.Anabranch"
_SERVER_COMMANDS = "serve", "run-manager", "run", "simulate", "quickstart"


def main() -> NoReturn:
    """Runs the command in `sys.argv` and exits with its status."""
    name = typed_name(pathlib.Path(sys.argv[0]))
    first, *rest = sys.argv[1:] or [""]
    if first in _SERVER_COMMANDS:
        try:
            refuse_windows(f"'{first}'")
        except AnabranchError as problem:
            sys.exit(f"anabranch: {problem}")
    if first in dispatch.COMMANDS:
        dispatch.execute(name, first, rest)
    if first == "help" and rest and rest[0] in dispatch.COMMANDS:
        dispatch.execute(name, rest[0], [*rest[1:], "--help"])
    try:
        command = [*java_command(name, first in ("serve", "run-manager", "opener")), *sys.argv[1:]]
    except AnabranchError as problem:
        if sys.argv[1:] in (["--version"], ["-V"]):  # a site has no jars to ask
            for installed in importlib.metadata.distributions(name="anabranch"):
                print(f"anabranch {installed.version}")
                sys.exit(0)
        if sys.argv[1:3] != signing_key.COMMAND:
            sys.exit(f"anabranch: {problem}")
        signing_key.run_command(name, sys.argv[3:])
        sys.exit(0)
    if os.name == "posix":
        # Same process id, so signals and the exit status need no forwarding.
        os.execve(command[0], command, with_unicode_paths(os.environ))
    # On Windows, exec would return to the shell at once. The console sends Ctrl-C to both processes.
    process = subprocess.Popen(command)
    signal.signal(signal.SIGINT, signal.SIG_IGN)
    sys.exit(process.wait())


def typed_name(program: pathlib.Path) -> str:
    """How messages should name the command, so that the user can type it again."""
    if program.name == "__main__.py":
        return f"{_shortest(sys.orig_argv[0])} -m anabranch"
    return _shortest(sys.argv[0])


def _shortest(program: str) -> str:
    """A shell passes the full path of a program that it found on the PATH."""
    name = os.path.basename(program)
    found, given = (os.path.normcase(each).removesuffix(".exe")
                    for each in (shutil.which(name) or "", program))
    return name if found == given else program.replace(os.sep, "/")


def java_command(name: str, serves: bool = False) -> list[str]:
    """The command line up to the user's arguments."""
    build, location = _find_jars()
    of_serve = build.options.with_name("jvm-serve.options")  # the jars of earlier releases have none
    files = [build.options, of_serve] if serves and of_serve.is_file() else [build.options]
    return [jvm.find_java(), *(f"@{file}" for file in files), location, f"-Danabranch.command={name}",
            *jvm.java_arguments(build), MAIN]


def _find_jars() -> tuple[jvm.Build, str]:
    """Returns the build, and the system property by which commands find the job jar."""
    for clone in jvm.clones(pathlib.Path(__file__).resolve()):
        if (clone / "tools/cli/target/launcher/classpath").is_file():
            return jvm.of_module(clone / "tools/cli"), f"-Danabranch.home={clone}"
    wheel = jvm.wheel_folder()
    if wheel is None:
        refuse_windows("an operator command")
        raise AnabranchError(f"the operator commands need the server's jars: {jvm.INSTALL_JARS}. A site "
                             "needs none for 'site', 'new', 'sign' and 'clients key', or for anabranch.join")
    if not (wheel / "cli.options").is_file():
        raise AnabranchError(f"the jars in {wheel} are from an earlier release: {jvm.INSTALL_JARS}")
    return (jvm.of_wheel(wheel)._replace(options=wheel / "cli.options"),
            f"-Danabranch.job.jar={wheel / jvm.JOB_JAR}")
