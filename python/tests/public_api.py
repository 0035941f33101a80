# SPDX-License-Identifier: Apache-2.0
"""Lists and compares the public names of the package. Run it against a release to record that release."""

from __future__ import annotations

import argparse
import ast
import contextlib
import functools
import importlib
import importlib.util
import inspect
import json
import sys
import types
from pathlib import Path
from typing import Any
from unittest import mock

AUDIT = "anabranch.audit"
# As in docs/api.md. Every other module is internal, including the underscore packages.
SUPPORTED = "anabranch", "anabranch.methods", "anabranch.flower"


def _load(module: str) -> types.ModuleType:
    """Imports a module. Signatures can be read without Flower, so it is replaced if it is missing."""
    if module != "anabranch.flower" or importlib.util.find_spec("flwr"):
        return importlib.import_module(module)
    spec = importlib.util.find_spec(module)
    if spec is None or spec.loader is None:
        raise ImportError(f"No module named {module}")
    loaded = importlib.util.module_from_spec(spec)
    flower = dict.fromkeys(("flwr", "flwr.app", "flwr.clientapp"), mock.MagicMock())
    with mock.patch.dict(sys.modules, {**flower, module: loaded}):
        spec.loader.exec_module(loaded)
    return loaded


def _literal(value: object) -> str:
    """Returns a default as a literal, or as its type if its repr may vary between runs."""
    try:
        ast.literal_eval(repr(value))
    except (SyntaxError, ValueError):
        return f"<{type(value).__name__}>"
    return repr(value)


def parameters(function: Any) -> list[str]:
    """Returns the parameters as ``name``, ``name=default`` or ``*name=default`` (keyword-only)."""
    names = []
    for parameter in inspect.signature(function).parameters.values():
        if parameter.kind in (parameter.VAR_POSITIONAL, parameter.VAR_KEYWORD):
            names.append("*" if parameter.kind is parameter.VAR_POSITIONAL else "**")
            continue
        prefix = "*" if parameter.kind is parameter.KEYWORD_ONLY else ""
        suffix = "" if parameter.default is parameter.empty else "=" + _literal(parameter.default)
        names.append(prefix + parameter.name + suffix)
    return names


def incompatibilities(before: list[str], now: list[str]) -> list[str]:
    """Returns the ways in which a call that fit `before` could fail or change its meaning."""
    old, new = _defaults(before), _defaults(now)
    positional = [name for name in old if not name.startswith("*")]
    found = [] if list(new)[: len(positional)] == positional else [f"does not start with {positional}"]
    for name, default in old.items():
        # A keyword-only parameter may become positional.
        kept = name if name in new else name.removeprefix("*")
        if kept not in new or (name == "**" and kept != name):
            found.append(f"{name} was removed")
        elif default and new[kept] != default:
            found.append(f"the default of {name} is no longer {default}")
    known = {name.lstrip("*") for name in old} | {""}
    return found + [f"{name} is required" for name in new if name.lstrip("*") not in known and not new[name]]


def _defaults(signature: list[str]) -> dict[str, str]:
    return {name: default for name, _, default in (each.partition("=") for each in signature)}


def breaks(recorded: dict[str, list[str] | None]) -> list[str]:
    """Compares the result of `record` for an earlier release with the current package."""
    found = []
    for key, before in recorded.items():
        module, name = key.split(":")
        try:
            if name.startswith("-"):
                value = options(module)[name]
            else:
                value = functools.reduce(getattr, name.split("."), _load(module))
        except (AttributeError, ImportError, KeyError) as error:
            found.append(f"{key}: removed ({error})")
            continue
        if before is not None and name.startswith("-"):
            found += [f"{key}: lost {trait}" for trait in before if trait not in value]
        elif before is not None:
            found += [f"{key}: {problem}" for problem in incompatibilities(before, parameters(value))]
    return found


def options(module: str) -> dict[str, list[str]]:
    """Returns the arity, default and choices of each option of ``python -m module``."""
    with mock.patch.object(
        argparse.ArgumentParser, "parse_args", autospec=True, side_effect=SystemExit
    ) as parse, contextlib.suppress(SystemExit):
        importlib.import_module(module).main()
    return {
        name: [f"nargs={action.nargs}", f"default={action.default}", f"required={action.required}"]
        + [f"choice={choice}" for choice in action.choices or ()]
        for action in parse.call_args.args[0]._actions
        for name in action.option_strings
    }


def _defined(source: Path) -> list[str]:
    """Returns the names that a module defines, or exports with ``import name as name``."""
    names = []
    for node in ast.parse(source.read_text(encoding="utf-8")).body:
        if isinstance(node, (ast.FunctionDef, ast.ClassDef)):
            names.append(node.name)
        elif isinstance(node, (ast.Assign, ast.AnnAssign)):
            stored = [name for name in ast.walk(node) if isinstance(name, ast.Name)]
            names += [name.id for name in stored if isinstance(name.ctx, ast.Store)]
        elif isinstance(node, ast.ImportFrom):
            names += [alias.name for alias in node.names if alias.asname == alias.name]
    return [name for name in names if not name.startswith("_")]


def _members(owner: type) -> dict[str, list[str] | None]:
    """Returns the public members of a class, including those that it inherits within the package."""
    found = {}
    for base in owner.__mro__:
        for name in vars(base) if base.__module__.startswith("anabranch") else ():
            if name == "__init__" or not name.startswith("_"):
                member = getattr(owner, name)
                known = inspect.isfunction(member) or inspect.ismethod(member)
                found[name] = parameters(member) if known else None
    return found


def record() -> dict[str, list[str] | None]:
    """Returns the parameters of each supported ``module:name`` (None unless a function) and the options."""
    found: dict[str, list[str] | None] = {}
    for module in map(_load, SUPPORTED):
        for name in getattr(module, "__all__", None) or _defined(Path(inspect.getfile(module))):
            value, key = getattr(module, name), f"{module.__name__}:{name}"
            found[key] = parameters(value) if inspect.isfunction(value) else None
            if inspect.isclass(value):
                found.update({f"{key}.{member}": each for member, each in _members(value).items()})
    found.update({f"{AUDIT}:{name}": traits for name, traits in options(AUDIT).items()})
    return found


if __name__ == "__main__":
    lines = [f"{json.dumps(name)}: {json.dumps(value)}" for name, value in record().items()]
    print("{\n" + ",\n".join(lines) + "\n}")
