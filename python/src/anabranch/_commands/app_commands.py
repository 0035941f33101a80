# SPDX-License-Identifier: Apache-2.0
"""`anabranch new`, `simulate` and `sign`."""

from __future__ import annotations

import argparse
import pathlib
from collections.abc import Sequence

from anabranch._base import documents, shell_words
lazy from anabranch._apps.folder import AppFolder
lazy from anabranch._commands.comparison_table import print_comparison, print_pair
lazy from anabranch._commands.scaffold import write_app
lazy from anabranch._simulation.app import simulate_app
lazy from anabranch._simulation.comparison import compare_encoding


def add_settings(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--set", metavar="KEY=VALUE", type=_setting, action="append", default=[],
                        help="override a setting of the app; repeatable")


def _setting(text: str) -> tuple[str, str]:
    key, equals, value = text.partition("=")
    if not key.strip() or not equals:
        raise argparse.ArgumentTypeError(f"found {text!r}, expected KEY=VALUE")
    return key.strip(), value.strip()


def new(program: str, arguments: Sequence[str]) -> None:
    parser = argparse.ArgumentParser("anabranch new", description="Write a working app to start from.")
    parser.add_argument("name", metavar="NAME", help="the new folder")
    name = parser.parse_args(arguments).name
    write_app(pathlib.Path(name))
    print(f"wrote the app {name}, with synthetic data for three sites\n"
          f"  try it here:      {program} simulate {shell_words.quote(name)}\n"
          f"  on your server:   {program} run submit {shell_words.quote(name)}")


def simulate(program: str, arguments: Sequence[str]) -> None:
    parser = argparse.ArgumentParser(
        "anabranch simulate", description="Run an app on this machine, with simulated sites.")
    parser.add_argument("app", metavar="APP", help="the app's folder")
    parser.add_argument("sites", metavar="SITE", nargs="*", default=[],
                        help="a folder with a site.yaml (default: those in APP/sites)")
    add_settings(parser)
    parser.add_argument("--statistics", metavar="FILE", type=pathlib.Path,
                        help="the result.json of an exported statistics run, for an app that uses one")
    parser.add_argument("--compare-encoding", metavar="SEEDS", type=int,
                        help="run with and without the encoding on this many seeds, and print the bytes and "
                             "the difference in score")
    given = parser.parse_intermixed_args(arguments)
    statistics = given.statistics and documents.read(given.statistics)
    if statistics is not None and not {"columns", "rows", "sites"} <= statistics.keys():
        parser.error(f"{given.statistics} is not the result.json of a statistics run")
    if given.compare_encoding is None:
        simulate_app(given.app, given.sites, dict(given.set), statistics)
    else:
        print_comparison(compare_encoding(given.app, given.sites, dict(given.set), statistics,
                                          given.compare_encoding, print_pair))


def sign(program: str, arguments: Sequence[str]) -> None:
    parser = argparse.ArgumentParser(
        "anabranch sign", description="Sign an app as a reviewer. Sites that have pinned your key then run "
                                      "its code without a review of their own.")
    parser.add_argument("app", metavar="APP", help="the app's folder")
    parser.add_argument("--key", metavar="FILE", required=True, help="your key from 'clients key'")
    given = parser.parse_args(arguments)
    folder = AppFolder(given.app)
    file = folder.sign(given.key)
    print(f"signed {', '.join(folder.archive.files)}, with the SHA-256 {folder.archive.sha256}\n"
          f"the signature is {file}; the operator keeps it at the same place in the app")
