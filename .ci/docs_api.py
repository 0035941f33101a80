# SPDX-License-Identifier: Apache-2.0
"""Checks that docs/python-api.md follows from the docstrings, or rewrites it with --write.

Griffe reads the sources without importing them. The page is plain Markdown, unlike the output of
mkdocstrings, so that it can be read in the repository too.
"""

import re
import sys
import textwrap
from collections import Counter
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import NamedTuple

import griffe

ROOT = Path(__file__).resolve().parent.parent
PAGE = ROOT / "docs/python-api.md"
SECTIONS = {
    "Training": ["join", "Ask", "Result", "_training.loop.score.Score",
                 "_protocol.wire.notices.Notice", "flower.join"],
    "Reading data": ["read_table"],
    "Simulation": ["simulate", "simulate_statistics"],
    "Publishing and reading models": ["publish", "follow", "ModelVersion", "export_adapter", "Invitation"],
    "Managing runs": ["Runs", "Run", "load_export", "ExportedRun"],
    "Analyses": ["simulate_analysis", "replay_analysis", "AnalysisResult", "RegressionResult",
                 "PenalizedResult", "SurvivalResult", "BoostingResult", "StudyResult"],
    "Privacy": ["PrivacyFloor", "dp_sgd"],
    "Client methods": ["ClientMethod", "MethodRound", "methods.Grid"],
    "Errors": ["AnabranchError", "AnabranchWarning"],
}
INTERNAL = {"MethodRound.site", "PrivacyFloor.require"}
# Users construct these, so their signatures are shown. They only receive or subclass the other classes.
CONSTRUCTED = {"Invitation", "PrivacyFloor", "Runs", "methods.Grid"}
WIDTH = 90
INTRODUCTION = """\
# Python API

<!-- Written from the docstrings by `.ci/docs generate`; do not edit. -->

This page describes every argument and field. For an introduction, see the [tutorial](your-own-model.md) and
the [guide to Python sites](../python/README.md). Import the names from `anabranch`, except for `Score` and
`Notice`, which you only receive."""


class Undescribed(Exception):
    """A docstring does not match its code."""


class Entry(NamedTuple):
    """An argument or a field."""

    name: str
    description: str


def resolve(package: griffe.Module, path: str) -> griffe.Object:
    found = package[path]
    # A function such as `join` has the name of its module.
    return found[path] if found.is_module else found


def title_of(path: str) -> str:
    return path.rpartition(".")[2] if path.startswith("_") else path


def link(title: str) -> str:
    return f"[`{title}`](#{title.replace('.', '').lower()})"


def with_links(text: str) -> str:
    titles = {title_of(path) for paths in SECTIONS.values() for path in paths}
    text = re.sub(r"`([\w.]+)`", lambda name: link(name[1]) if name[1] in titles else name[0], text)
    return re.sub(r"docs/([\w-]+)\.md", lambda page: f"[{page[1].replace('-', ' ')}]({page[1]}.md)", text)


def one_line(text: str) -> str:
    return with_links(" ".join(text.split()))


def parameters_of(item: griffe.Object) -> list[griffe.Parameter]:
    return [each for each in item.parameters if each.name != "self"]


def signature(title: str, item: griffe.Object) -> str:
    words: list[str] = []
    for each in parameters_of(item):
        if each.kind is griffe.ParameterKind.var_positional:
            words.append(f"*{each.name}")
            continue
        if each.kind is griffe.ParameterKind.keyword_only and not any(word[0] == "*" for word in words):
            words.append("*")
        default = "..." if "lambda" in str(each.default) else each.default
        words.append(each.name if default is None else f"{each.name}={default}")
    if item.is_class and not words:  # a named tuple
        words = fields_of(title, item)
    line = f"{title if item.parent.is_class else 'anabranch.' + title}({', '.join(words)})"
    if len(line) <= WIDTH:
        return f"`{line}`"
    return f"```text\n{textwrap.fill(line, WIDTH, subsequent_indent='    ')}\n```"


def members_of(title: str, item: griffe.Object) -> list[griffe.Object]:
    return [each for name, each in item.members.items()
            if not name.startswith("_") and f"{title}.{name}" not in INTERNAL]


def fields_of(title: str, item: griffe.Object) -> list[str]:
    return [each.name for each in members_of(title, item)
            if each.is_attribute and "property" not in each.labels]


def require_described(title: str, item: griffe.Object, described: set[str]) -> None:
    fields = fields_of(title, item) if item.is_class else []
    names = set(fields or (() if item.is_attribute else (each.name for each in parameters_of(item))))
    if missing := names - described:
        raise Undescribed(f"the docstring of {title} does not describe {', '.join(sorted(missing))}")
    if unknown := described - names:
        raise Undescribed(f"the docstring of {title} describes the unknown {', '.join(sorted(unknown))}")


def sections_of(item: griffe.Object) -> list[griffe.DocstringSection]:
    return item.docstring.parse("google", warnings=False, returns_multiple_items=False,
                                returns_named_value=False)


def entries_of(section: griffe.DocstringSection) -> list[Entry]:
    return [Entry(each.name, one_line(each.description)) for each in section.value]


def shared_by(methods: list[griffe.Object]) -> list[Entry]:
    """Returns the arguments that have one description throughout a class, and occur in several methods."""
    uses = Counter(entry for method in methods if method.docstring for section in sections_of(method)
                   if section.kind.value == "parameters" for entry in entries_of(section))
    wordings = Counter(entry.name for entry in uses)
    return [entry for entry, count in uses.items() if count > 1 and wordings[entry.name] == 1]


def listed(title: str, entries: list[Entry], first: dict[Entry, str]) -> str:
    """Entries that only refer to another function, or repeat its long description, share one item.

    `first` collects the function or class in which each entry has first appeared.
    """
    items: list[str] = []
    references: dict[str, list[str]] = {}
    for entry in entries:
        if reference := re.fullmatch(r"[^.]*, as in (\[`\w+`\]\(#\w+\))\.", entry.description):
            references.setdefault(reference[1], []).append(f"`{entry.name}`")
        elif first.setdefault(entry, title) != title and len(entry.description.split()) > 8:
            references.setdefault(with_links(f"`{first[entry]}`"), []).append(f"`{entry.name}`")
        else:
            items.append(f"- `{entry.name}`: {entry.description}")
    items.extend(f"- {', '.join(names)}: As in {target}." for target, names in references.items())
    return "\n".join(items)


def blocks(title: str, item: griffe.Object, first: dict[Entry, str], level: int = 3,
           shared: Sequence[Entry] = ()) -> Iterator[str]:
    """Yields the Markdown blocks of a function, a property, or a class with its members.

    The arguments in `shared` are left out, because the class has described them.
    """
    if not item.docstring:
        raise Undescribed(f"{title} has no docstring")
    bare = item.is_function and not parameters_of(item)
    yield f"{'#' * level} `{title}{'()' if bare else ''}`"
    if (item.is_function and not bare) or title in CONSTRUCTED:
        yield signature(title, item)
    described: set[str] = set()
    for section in sections_of(item):
        kind = section.kind.value
        if kind == "text":
            yield with_links(section.value)
        elif kind in ("parameters", "attributes"):
            described.update(each.name.lstrip("*") for each in section.value)
            if own := [entry for entry in entries_of(section) if entry not in shared]:
                yield listed(title, own, first)
        elif kind == "returns":
            yield f"**Returns:** {one_line(section.value[0].description)}"
        elif kind == "raises":
            for each in section.value:
                yield one_line(f"**Raises** `{each.annotation}`: {each.description}")
        else:
            raise Undescribed(f"the docstring of {title} has a section that the page cannot show: {kind}")
    require_described(title, item, described)
    members = [each for each in (members_of(title, item) if item.is_class else ())
               if each.name not in fields_of(title, item)]
    if common := shared_by(members):
        yield "These arguments mean the same in every method that has them:"
        yield listed(title, common, first)
    for member in members:
        yield from blocks(f"{title}.{member.name}", member, first, level + 1, common)


def page() -> str:
    package = griffe.load("anabranch", search_paths=[ROOT / "python/src"], try_relative_path=False,
                          allow_inspection=False)
    if missing := set(package.exports).difference(*SECTIONS.values()):
        raise Undescribed(f"add {', '.join(sorted(missing))} to SECTIONS in .ci/docs_api.py")
    parts = [INTRODUCTION]
    first: dict[Entry, str] = {}
    for topic, paths in SECTIONS.items():
        parts.append(f"## {topic}")
        for path in paths:
            parts.extend(blocks(title_of(path), resolve(package, path), first))
    return "\n\n".join(parts) + "\n"


def main() -> None:
    try:
        expected = page()
    except Undescribed as problem:
        sys.exit(f"docs/python-api.md: {problem}")
    if sys.argv[1:] == ["--write"]:
        PAGE.write_text(expected, encoding="utf-8")
    elif PAGE.read_text(encoding="utf-8") != expected:
        sys.exit("docs/python-api.md is outdated: run .ci/docs generate")


if __name__ == "__main__":
    main()
