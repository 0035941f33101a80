# SPDX-License-Identifier: Apache-2.0
"""Keeps the Python commands in docs/commands.md equal to their parsers. DOCS_WRITE=true updates the page."""

import argparse
import os
import re
import unittest
from unittest import mock

from manual import ROOT, needs_manual

from anabranch import audit
from anabranch._commands.dispatch import COMMANDS, load

PAGE = ROOT / "docs/commands.md"
BEGIN, END = "<!-- python: begin; written by test_commands_page.py, do not edit -->", "<!-- python: end -->"


class Built(Exception):
    """Stops a command when it is about to parse its arguments."""


def parser_of(command, *arguments):
    def stop(parser, *_):
        raise Built(parser)

    with mock.patch.multiple(argparse.ArgumentParser, parse_args=stop, parse_intermixed_args=stop):
        try:
            command(*arguments)
        except Built as built:
            return built.args[0]
    raise AssertionError(f"{command.__name__} parses no arguments")


def leaves(name, parser):
    groups = [each for each in parser._actions if isinstance(each, argparse._SubParsersAction)]
    if not groups:
        yield name, parser
    for group in groups:
        for word, child in group.choices.items():
            yield from leaves(f"{name} {word}", child)


def sentence(text):
    text = re.sub(r"docs/([\w-]+)\.md", r"[\1](\1.md)", text)
    text = re.sub(r"^\((.*)\)$", r"\1", text)
    return text[0].upper() + text[1:].removesuffix(".") + "."


def spelling(action):
    """argparse's own formatting differs between Python versions."""
    value = action.metavar or action.dest.upper()
    value = {0: "", "?": f"[{value}]", "*": f"[{value}...]", "+": f"{value} ..."}.get(action.nargs, value)
    return f"{', '.join(action.option_strings)} {value}".strip()


def section(name, parser):
    shown = [each for each in parser._actions if each.dest != "help" and each.help != argparse.SUPPRESS]
    shown.sort(key=lambda each: bool(each.option_strings))
    needed = [each for each in shown if each.required or not each.option_strings]
    usage = " ".join([parser.prog, *map(spelling, needed), *(["[OPTIONS]"] if needed != shown else [])])
    if parser.usage:
        usage = re.sub(r"(?m)^ +", "", parser.usage % {"prog": parser.prog}).strip()
    rows = ["| Argument | Description |", "|---|---|"]
    for each in shown:
        choices = f" One of {', '.join(f'`{choice}`' for choice in each.choices)}." if each.choices else ""
        rows.append(f"| `{spelling(each)}` | {sentence(each.help % vars(each))}{choices} |")
    return f"### `{name}`\n\n{sentence(parser.description)}\n\n```text\n{usage}\n```\n\n" + "\n".join(rows)


def reference():
    parsers = {name: parser_of(load(name), "anabranch", []) for name in COMMANDS}
    parsers["anabranch.audit"] = parser_of(audit.main)
    commands = [leaf for name, parser in parsers.items() for leaf in leaves(name, parser)]
    index = ", ".join(f"[`{name}`](#{name.replace(' ', '-').replace('.', '')})" for name, _ in commands)
    return "\n\n".join([index, *(section(*command) for command in commands)])


@needs_manual
class CommandsPageTest(unittest.TestCase):
    def test_the_page_shows_every_command_as_its_parser_defines_it(self):
        page = PAGE.read_text(encoding="utf-8")
        expected = f"{page[:page.index(BEGIN)]}{BEGIN}\n\n{reference()}\n\n{page[page.index(END):]}"
        if os.environ.get("DOCS_WRITE") == "true":
            PAGE.write_text(expected, encoding="utf-8")
        self.assertEqual(PAGE.read_text(encoding="utf-8"), expected, "run this test with DOCS_WRITE=true")
