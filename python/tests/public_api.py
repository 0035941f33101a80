# SPDX-License-Identifier: Apache-2.0
"""Lists the public names of the package. Run it against a release to record that release."""

from __future__ import annotations

import ast
import importlib
import importlib.util
import inspect
import json
from pathlib import Path
from typing import Any

import anabranch


def parameters(function: Any) -> list[str]:
    """Returns the parameters as ``name``, ``name=`` (optional) or ``*name=`` (keyword-only)."""
    names = []
    for parameter in inspect.signature(function).parameters.values():
        if parameter.kind in (parameter.VAR_POSITIONAL, parameter.VAR_KEYWORD):
            names.append("*" if parameter.kind is parameter.VAR_POSITIONAL else "**")
            continue
        prefix = "*" if parameter.kind is parameter.KEYWORD_ONLY else ""
        suffix = "" if parameter.default is parameter.empty else "="
        names.append(prefix + parameter.name + suffix)
    return names


def _defined(source: Path) -> list[str]:
    """Returns the names that a module defines. A package also exports what it imports."""
    names = []
    for node in ast.parse(source.read_text(encoding="utf-8")).body:
        if isinstance(node, (ast.FunctionDef, ast.ClassDef)):
            names.append(node.name)
        elif isinstance(node, (ast.Assign, ast.AnnAssign)):
            stored = [name for name in ast.walk(node) if isinstance(name, ast.Name)]
            names += [name.id for name in stored if isinstance(name.ctx, ast.Store)]
        elif isinstance(node, ast.ImportFrom) and source.stem == "__init__":
            names += [alias.asname or alias.name for alias in node.names]
    return [name for name in names if not name.startswith("_")]


def record() -> dict[str, list[str] | None]:
    """Returns the parameters of each ``module:name``, or None if it is not a function."""
    root = Path(anabranch.__file__).parent
    found: dict[str, list[str] | None] = {}
    for source in sorted(root.rglob("*.py")):
        if source.stem == "flower" and not importlib.util.find_spec("flwr"):
            continue
        parts = source.relative_to(root.parent).with_suffix("").parts
        module = importlib.import_module(".".join(parts).removesuffix(".__init__"))
        for name in _defined(source):
            if not hasattr(module, name):
                continue
            value, key = getattr(module, name), f"{module.__name__}:{name}"
            found[key] = parameters(value) if inspect.isfunction(value) else None
            if inspect.isclass(value) and value.__module__ == module.__name__:
                for member in vars(value):
                    if member == "__init__" or not member.startswith("_"):
                        method = getattr(value, member)
                        known = inspect.isfunction(method) or inspect.ismethod(method)
                        found[f"{key}.{member}"] = parameters(method) if known else None
    return found


if __name__ == "__main__":
    lines = [f"{json.dumps(name)}: {json.dumps(value)}" for name, value in record().items()]
    print("{\n" + ",\n".join(lines) + "\n}")
