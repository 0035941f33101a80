# SPDX-License-Identifier: Apache-2.0
"""Reads a YAML file as dotted keys with text values, as the server reads its configuration."""

from __future__ import annotations

import dataclasses
import functools
import pathlib
from collections.abc import Iterator
from typing import Any, NoReturn

from anabranch._base.text_file import read_small
from anabranch.errors import AnabranchError

# The limits apply after aliases are expanded.
MAX_CHARACTERS = 1_000_000
MAX_KEYS, MAX_VALUES, MAX_DEPTH = 5_000, 50_000, 30
LONGEST_KEY, LONGEST_VALUE = 1_000, 100_000
Entries = dict[str, str | list[str]]
Sizes = tuple[int, int, int]


def read_yaml(file: pathlib.Path, keep_empty: bool = False, named: str | None = None,
              nested: dict[str, Any] | None = None, lists: tuple[str, ...] = ()) -> Entries:
    """Values stay text, because YAML would turn `no` into false and a hexadecimal key into a number.

    keep_empty: whether a key without a value gives an empty list, instead of being left out
    named: a section of named entries, in which `{}` is an empty value and no name may be repeated
    nested: has top-level keys, and receives their values as dicts and lists, because names may contain dots
    lists: further keys for which `{}` is an empty value, instead of being left out
    """
    root = _composed(file)
    is_empty = root is None or root.tag.endswith(":null")
    entries = {} if is_empty else _Flattener(file, named, nested or {}, lists).section(root, "")
    return {key: value for key, value in entries.items() if keep_empty or value != []}


def key_lines(file: pathlib.Path) -> dict[tuple[str, ...], int]:
    """Returns the line of each key, by the keys that lead to it."""
    def below(node: Any, path: tuple[str, ...]) -> Iterator[tuple[tuple[str, ...], int]]:
        for key, value in node.value if node and node.id == "mapping" else ():
            if key.id == "scalar" and not key.tag.endswith(":merge"):
                yield (*path, key.value), key.start_mark.line + 1
                yield from below(value, (*path, key.value))

    return dict(below(_composed(file), ()))


def _composed(file: pathlib.Path) -> Any:
    import yaml  # only runs need it

    try:
        content = read_small(file)
        _require_small(file, content)
        return yaml.compose(content, _loader())
    except OSError as problem:
        raise AnabranchError(f"{file} cannot be read: {problem.strerror}") from None
    except yaml.reader.ReaderError:
        raise AnabranchError(f"{file} is not UTF-8 text, or has control characters: save it in that encoding"
                             ) from None
    except yaml.YAMLError as problem:
        mark = getattr(problem, "problem_mark", None)
        raise AnabranchError(
            f"{file}{f', line {mark.line + 1}' if mark else ''}: {getattr(problem, 'problem', problem)}. "
            "Indent with spaces, and put values with special characters in single quotes") from None


@functools.cache
def _loader() -> Any:
    """libyaml is ten times as fast. Values stay text, so only two of YAML's types need to be recognized."""
    import yaml

    base = getattr(yaml, "CSafeLoader", yaml.SafeLoader)
    resolvers = {first: [(tag, pattern) for tag, pattern in each if tag.endswith((":null", ":merge"))]
                 for first, each in base.yaml_implicit_resolvers.items()}
    return type("Loader", (base,), {"yaml_implicit_resolvers": resolvers})


@dataclasses.dataclass
class _Collection:
    """A mapping or list that has not ended yet.

    before: the file's keys, values and characters up to its start
    height: the most levels below it, with aliases expanded
    """

    anchor: str | None
    is_mapping: bool
    before: Sizes
    children: int = 0
    height: int = 0


def _require_small(file: pathlib.Path, content: bytes) -> None:
    """Measures the file before anything is built from it, and stops at the first event beyond a limit."""
    import yaml

    def refuse(cause: str) -> NoReturn:
        raise AnabranchError(f"{file}, line {event.start_mark.line + 1}: {cause}")

    if len(content) > 2 * MAX_CHARACTERS:  # as in UTF-16
        raise AnabranchError(f"{file} is too large: the limit is {MAX_CHARACTERS:,} characters")
    anchors: dict[str | None, tuple[Sizes, int]] = {}
    stack = [_Collection(None, False, (0, 0, 0))]
    keys = values = characters = 0
    for event in yaml.parse(content, _loader()):
        if isinstance(event, yaml.DocumentStartEvent) and event.tags:  # each tag would repeat its prefix
            raise AnabranchError(f"{file} has a %TAG directive, which is not supported: remove it")
        if isinstance(event, yaml.CollectionEndEvent):
            ended = stack.pop()
            size = keys - ended.before[0], values - ended.before[1], characters - ended.before[2]
            anchors[ended.anchor] = size, ended.height + 1
            stack[-1].height = max(stack[-1].height, ended.height + 1)
        if not isinstance(event, yaml.NodeEvent):
            continue
        parent, size, height = stack[-1], (0, 0, 0), 0
        if isinstance(event, yaml.ScalarEvent):
            if len(event.value) > LONGEST_VALUE:
                refuse(f"a value has more than {LONGEST_VALUE:,} characters")
            anchors[event.anchor] = (size := (0, 0, len(event.value))), 0
        elif isinstance(event, yaml.AliasEvent):
            if any(each.anchor == event.anchor for each in stack):
                refuse("an alias refers to itself")
            size, height = anchors.get(event.anchor, (size, 0))
        is_key = parent.is_mapping and parent.children % 2 == 0
        keys, values = keys + size[0] + is_key, values + size[1] + (not is_key)
        characters += size[2]
        parent.children, parent.height = parent.children + 1, max(parent.height, height)
        if isinstance(event, yaml.CollectionStartEvent):
            is_mapping = isinstance(event, yaml.MappingStartEvent)
            stack.append(_Collection(event.anchor, is_mapping, (keys, values, characters)))
        if len(stack) - 1 + height > MAX_DEPTH:
            refuse(f"the file is nested too deeply: the limit is {MAX_DEPTH} levels")
        if keys > MAX_KEYS or values > MAX_VALUES or characters > MAX_CHARACTERS:
            refuse(f"the file is too large: the limits are {MAX_KEYS:,} keys, {MAX_VALUES:,} values and "
                   f"{MAX_CHARACTERS:,} characters, and an alias counts as all that it repeats")


class _Flattener:
    def __init__(self, file: pathlib.Path, named: str | None, nested: dict[str, Any],
                 lists: tuple[str, ...]) -> None:
        self._lists = lists
        self._file, self._named, self._nested = file, named, nested

    def section(self, node: Any, prefix: str) -> Entries:
        merged: Entries = {}
        own: Entries = {}
        paths: set[str] = set()
        for key, value in self._take(node, "mapping", "entries of the form 'key: value'"):
            if key.tag.endswith(":merge"):
                for other in reversed(value.value if value.id == "sequence" else [value]):
                    merged.update(self.section(other, prefix))
                continue
            path = prefix + self._take(key, "scalar", "a key")
            if len(path) > LONGEST_KEY:
                raise self._error(key, f"a key has more than {LONGEST_KEY:,} characters, with its sections")
            if path in paths and (prefix == f"{self._named}." or path in self._nested):
                raise self._error(key, f"{path} is set twice: rename or remove one")
            paths.add(path)
            if path in self._nested:
                self._nested[path] = self._tree(value)
                continue
            entries = self._entries(value, path)
            if twice := entries.keys() & own.keys():
                raise self._error(key, f"{min(twice)} is set twice: remove one")
            own.update(entries)
        return merged | own

    def _entries(self, node: Any, path: str) -> Entries:
        if node.id == "mapping":
            is_kept = path in self._lists or path.partition(".")[0] == self._named
            return self.section(node, f"{path}.") or ({path: []} if is_kept else {})
        if node.id == "sequence" and path == self._named:  # it has no names
            return {path: []}
        if node.id == "sequence":
            return {path: [self._take(item, "scalar", "a list of single values") for item in node.value]}
        return {path: [] if node.tag.endswith(":null") else node.value}

    def _tree(self, node: Any) -> Any:
        content = node.value
        if node.id == "sequence":
            return [self._take(item, "scalar", "a list of single values") for item in content]
        if node.id != "mapping":
            return None if node.tag.endswith(":null") else content
        merged: dict[str, Any] = {}
        own: dict[str, Any] = {}
        for key, value in content:
            if key.tag.endswith(":merge"):
                for other in reversed(value.value if value.id == "sequence" else [value]):
                    self._take(other, "mapping", "entries of the form 'key: value'")
                    merged.update(self._tree(other))
            elif (name := self._take(key, "scalar", "a key")) in own:
                raise self._error(key, f"{name} is set twice: combine the two")
            else:
                own[name] = self._tree(value)
        return merged | own

    def _take(self, node: Any, kind: str, expected: str) -> Any:
        if node.id != kind:
            raise self._error(node, f"expected {expected}")
        return node.value

    def _error(self, node: Any, text: str) -> AnabranchError:
        return AnabranchError(f"{self._file}, line {node.start_mark.line + 1}: {text}")
