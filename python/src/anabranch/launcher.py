# SPDX-License-Identifier: Apache-2.0
"""The `anabranch` command: runs the Python commands, and starts a JVM for the others."""
from __future__ import annotations

import os
import pathlib
import shutil
import signal
import sys
from typing import NoReturn
lazy import difflib
lazy import subprocess

from anabranch._commands import dispatch
from anabranch._commands.command_line import HELP, CommandLine, command_names, overview
from anabranch._simulation.server.platforms import refuse_windows
from anabranch.errors import AnabranchError
lazy from anabranch._base.version import installed_version
lazy from anabranch._commands.served_invite import invite_through_server
lazy from anabranch._protocol.wire import signing_key
lazy from anabranch._simulation.server import jvm
lazy from anabranch._simulation.server._java_locale import with_unicode_paths

MAIN = "anabranch.cli.Anabranch"
_SERVER_COMMANDS = "serve", "run-manager", "run", "simulate", "quickstart", "demo"
# The commands with JVM flags of their own, which are in jvm-WORKLOAD.options.
_WORKLOADS = dict.fromkeys(("serve", "run-manager", "opener"), "serve") | dict.fromkeys(
    ("invite", "config", "topics", "clients", "keys", "jar", "doctor", "rounds", "pause", "resume", "finish",
     "stop-after", "limit", "rollback", "evaluate", "mark-restored"), "short")
_WRONG_USAGE = 2  # as argparse and picocli exit


def main() -> NoReturn:
    """Runs the command in `sys.argv` and exits with its status."""
    name = typed_name(pathlib.Path(sys.argv[0]))
    line = CommandLine.parse(sys.argv[1:])
    if line.command is None and not line.wants_version:
        _print_overview(line)
    is_researcher = line.command == "run" and (
        os.environ.get("ANABRANCH_INVITATION") or any(each.startswith("--inv") for each in line.arguments))
    if line.command in _SERVER_COMMANDS and not line.wants_version and not is_researcher:
        try:
            refuse_windows(f"'{line.command}'")
        except AnabranchError as problem:
            sys.exit(f"anabranch: {problem}")
    is_python = line.command in dispatch.COMMANDS
    if line.command and is_python and not line.wants_version:
        dispatch.execute(name, line.command, line.arguments, line.verbose)
    if sys.argv[1:2] == ["invite"] and (status := invite_through_server(name, sys.argv[2:])) is not None:
        sys.exit(status)
    try:
        command = [*java_command(name, _WORKLOADS.get(line.command or "")),
                   *(["--version"] if is_python else sys.argv[1:])]
    except AnabranchError as problem:
        _run_without_java(name, line, problem)
    if os.name == "posix":
        # Same process id, so signals and the exit status need no forwarding.
        os.execve(command[0], command, with_unicode_paths(os.environ))
    # On Windows, exec would return to the shell at once. The console sends Ctrl-C to both processes.
    process = subprocess.Popen(command)
    signal.signal(signal.SIGINT, signal.SIG_IGN)
    sys.exit(process.wait())


def _print_overview(line: CommandLine) -> NoReturn:
    if set(HELP) & set(line.arguments):
        print(overview(), end="")
        sys.exit(0)
    print(f"anabranch: name a command\n{overview()}", end="", file=sys.stderr)
    sys.exit(_WRONG_USAGE)


def _run_without_java(name: str, line: CommandLine, problem: AnabranchError) -> NoReturn:
    """What a site can do, which has no jars."""
    if line.wants_version:
        print(f"anabranch {installed_version()}")
    elif [line.command, *line.arguments[:1]] == signing_key.COMMAND:
        signing_key.run_command("anabranch", line.arguments[1:])
    elif line.command and line.command not in command_names() and not line.command.startswith("@"):
        similar = difflib.get_close_matches(line.command, command_names(), 1)
        print(f"anabranch: unknown command {line.command!r}. "
              + (f"Did you mean '{name} {similar[0]}'?" if similar else f"See '{name} --help'."),
              file=sys.stderr)
        sys.exit(_WRONG_USAGE)
    else:
        sys.exit(f"anabranch: {problem}")
    sys.exit(0)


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


def java_command(name: str, workload: str | None = None) -> list[str]:
    """The command line up to the user's arguments."""
    build, location = _find_jars()
    own = build.options.with_name(f"jvm-{workload}.options")  # the jars of earlier releases lack some
    files = [build.options, own] if workload and own.is_file() else [build.options]
    return [jvm.find_java(), *(f"@{file}" for file in files), location, f"-Danabranch.command={name}",
            f"-Danabranch.python={sys.executable}", *jvm.java_arguments(build), MAIN]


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
