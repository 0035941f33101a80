# SPDX-License-Identifier: Apache-2.0
"""Reads a YAML file as dotted keys with text values, as the server reads its configuration."""

from __future__ import annotations

import pathlib
from typing import Any

from anabranch._base.text_file import read_text
from anabranch.errors import AnabranchError

MAX_CHARACTERS = 100_000
MAX_NODES = 5_000  # after aliases are expanded
Entries = dict[str, str | list[str]]


def read_yaml(file: pathlib.Path, keep_empty: bool = False, named: str | None = None,
              nested: dict[str, Any] | None = None, lists: tuple[str, ...] = ()) -> Entries:
    """Values stay text, because YAML would turn `no` into false and a hexadecimal key into a number.

    keep_empty: whether a key without a value gives an empty list, instead of being left out
    named: a section of named entries, in which `{}` is an empty value and no name may be repeated
    nested: has top-level keys, and receives their values as dicts and lists, because names may contain dots
    lists: further keys for which `{}` is an empty value, instead of being left out
    """
    import yaml  # only runs need it

    try:
        text = read_text(file)
        if len(text) > MAX_CHARACTERS:
            raise AnabranchError(f"{file} is too large: the limit is {MAX_CHARACTERS:,} characters")
        root = yaml.compose(text, yaml.SafeLoader)
        is_empty = root is None or root.tag.endswith(":null")
        entries = {} if is_empty else _Flattener(file, named, nested or {}, lists).section(root, "")
        return {key: value for key, value in entries.items() if keep_empty or value != []}
    except OSError as problem:
        raise AnabranchError(f"{file} cannot be read: {problem.strerror}") from None
    except UnicodeError:
        raise AnabranchError(f"{file} is not UTF-8 text: save it in that encoding") from None
    except RecursionError:
        raise AnabranchError(f"{file} is nested too deeply, or an alias refers to itself") from None
    except yaml.YAMLError as problem:
        mark = getattr(problem, "problem_mark", None)
        raise AnabranchError(
            f"{file}{f', line {mark.line + 1}' if mark else ''}: {getattr(problem, 'problem', problem)}. "
            "Indent with spaces, and put values with special characters in single quotes") from None


class _Flattener:
    def __init__(self, file: pathlib.Path, named: str | None, nested: dict[str, Any],
                 lists: tuple[str, ...]) -> None:
        self._lists = lists
        self._file, self._nodes, self._named, self._nested = file, 0, named, nested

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
        content = self._take(node, node.id, "")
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
        self._nodes += 1
        if self._nodes > MAX_NODES:
            raise self._error(node, f"the file has more than {MAX_NODES:,} entries")
        if node.id != kind:
            raise self._error(node, f"expected {expected}")
        return node.value

    def _error(self, node: Any, text: str) -> AnabranchError:
        return AnabranchError(f"{self._file}, line {node.start_mark.line + 1}: {text}")
