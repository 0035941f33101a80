# SPDX-License-Identifier: Apache-2.0
"""Finds the command and the global options in the arguments, before any command is loaded."""

from __future__ import annotations

import pathlib
import re
from collections.abc import Sequence
from typing import NamedTuple

HELP = "-h", "--help"
# Options with a value that many commands share. They may come before the command's name.
SHARED = "-c", "--config", "--set", "--plugin", "--run", "--state", "--format", "--invitation"
_GROUPS = "run", "clients", "model"  # whose second word matters before a JVM starts


class CommandLine(NamedTuple):
    """The user's arguments.

    command: the first word; None if there is none
    arguments: the rest, without --verbose and the option that asks for the version
    """

    command: str | None
    arguments: list[str]
    verbose: bool
    wants_version: bool

    @staticmethod
    def parse(given: Sequence[str]) -> CommandLine:
        end = given.index("--") if "--" in given else len(given)
        options, words = _split_leading([each for each in given[:end] if each != "--verbose"])
        if words[:1] == ["help"]:
            more, words = _split_leading(words[1:])
            options = [*options, *more, "--help"]
        depth = 2 if words and words[0] in _GROUPS else 1
        if depth == 2:
            more, rest = _split_leading(words[1:])
            options, words = [*options, *more], [words[0], *rest]
        arguments = [*words[1:depth], *options, *words[depth:]]
        version = ["-V"] if words[1:depth] == ["export"] else ["-V", "--version"]  # export has its own
        return CommandLine(
            words[0] if words else None, [*(each for each in arguments if each not in version), *given[end:]],
            "--verbose" in given[:end], any(each in version for each in arguments))


def _split_leading(arguments: Sequence[str]) -> tuple[list[str], list[str]]:
    """Returns the options before the first word, and the rest."""
    index = 0
    while index < len(arguments) and arguments[index].startswith("-"):
        index += 2 if arguments[index] in SHARED else 1
    return list(arguments[:index]), list(arguments[index:])


def overview() -> str:
    """The list of all commands. The Java command line has a copy, which CommandListTest compares."""
    return pathlib.Path(__file__).with_name("help.txt").read_text(encoding="utf-8")


def command_names() -> list[str]:
    return re.findall(r"(?m)^  ([a-z][a-z-]*) ", overview())
