# SPDX-License-Identifier: Apache-2.0
"""The options and output of `anabranch run statistics`, `run analyze` and `run evaluate`."""

from __future__ import annotations

import argparse
import csv
import pathlib
import sys
from collections.abc import Mapping, Sequence

from anabranch._base.documents import Document
from anabranch._base.tabulation import write_csv
from anabranch._commands.output import print_json, print_rows
from anabranch.errors import AnabranchError
lazy from anabranch._base.yaml_file import read_yaml
lazy from anabranch._questions.analyses.reports import csv_lines
lazy from anabranch._questions.studies.results import result_for
lazy from anabranch._questions.totals.summary import printed_rows
lazy from anabranch._tables.column_spec import category_names
lazy from anabranch._tables.keys import Keys, as_names
lazy from anabranch._tables.preparation import Preparation


def add_columns(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("dataset", metavar="DATASET", help="the table's name under `data` in each site.yaml")
    parser.add_argument("--numeric", metavar="COLUMN[=LOW:HIGH[:BINS]]", type=_numeric, nargs="+",
                        action="extend", default=[], help="columns of numbers, and their histograms' ranges")
    # Release 0.3 had no --name, so it took this for an abbreviation.
    parser.add_argument("--n", dest="numeric", type=_numeric, nargs="+", action="extend",
                        help=argparse.SUPPRESS)
    parser.add_argument("--category", metavar="COLUMN=VALUE,...", type=_category, nargs="+", action="extend",
                        default=[], help="columns with the categories or labels to count")
    # Releases up to 0.4 took this for an abbreviation.
    parser.add_argument("--c", dest="category", type=_category, nargs="+", action="extend",
                        help=argparse.SUPPRESS)
    parser.add_argument("--cohort", metavar="FILE", help="a YAML file with the keys derive and where")
    parser.add_argument("--differs-by-site", metavar="COLUMN", nargs="+", action="extend", default=[],
                        help="columns that really differ between sites, whose units are not checked")


def read_cohort(file: str | None, categories: Mapping[str, Sequence[str]], differing: Sequence[str]
                ) -> Document:
    """Adds to the options what the file says about its criteria and derived columns.

    It ignores the other keys and columns, so that it can be the file of an analysis.
    """
    fields: Document = dict.fromkeys(["derive", "where", "categories", "differs_by_site"])
    if file:
        others = read_yaml(pathlib.Path(file).expanduser(), nested=fields)
        if not (fields["derive"] or fields["where"]) or others and "kind" not in others:
            raise AnabranchError(f"{file} must have derive or where. It can have categories and "
                                 "differs_by_site, and other keys only if it is an analysis")
    preparation = Preparation.of(fields["derive"], fields["where"])
    read = preparation.sources([*preparation.derived, *preparation.selecting])
    stated = Keys(fields, str(file)).take("differs_by_site", as_names, [])
    return fields | {
        "categories": {**preparation.declaring(category_names(fields["categories"]), ()).declared,
                       **categories},
        "differs_by_site": list(dict.fromkeys([*differing, *filter(read.__contains__, stated)]))}


def _numeric(text: str) -> tuple[str, list[float] | None]:
    name, equals, bins = text.partition("=")
    try:
        return name.strip(), [float(each) for each in bins.split(":")] if equals else None
    except ValueError:
        raise argparse.ArgumentTypeError(f"found {text!r}, expected age or age=0:120:24") from None


def _category(text: str) -> tuple[str, list[str]]:
    name, _, values = text.partition("=")
    if not values:
        raise argparse.ArgumentTypeError(f"list the values to count, as in {name}=yes,no")
    return name.strip(), next(csv.reader([values], skipinitialspace=True))


def print_statistics(result: Document, style: str) -> None:
    if style == "json":
        print_json(result)
        return
    print_rows(printed_rows(result, style), style)
    if style == "table" and "flow" in result:
        print()
        print_rows(result["flow"], style)


def print_analysis(document: Document, style: str) -> None:
    result = result_for(document)
    if style == "json":
        print_json(document)
    elif style == "csv" and "table" not in document:
        raise AnabranchError("a study has several tables: write them with 'anabranch run export RUN --output "
                             "FOLDER'")
    elif style == "csv":
        write_csv(csv_lines(document["table"]), sys.stdout)
    else:
        print(result.summary())


def print_evaluations(results: Sequence[Document], style: str) -> None:
    more = ("roc", "calibration", "grouped", "withheld", "max_error", "flow") if style == "json" else ()
    print_rows([dict(each["row"]) | {name: each[name] for name in more if name in each} for each in results],
               style)
    for each in results:
        if style == "table" and "flow" in each:
            print(f"\nFlow of rows for model {dict(each['row'])['model']}")
            print_rows(each["flow"], style)
