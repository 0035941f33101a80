# SPDX-License-Identifier: Apache-2.0
"""Compares PyTorch sites with their plain training loops, and writes pytorch.md in this folder."""

from __future__ import annotations

import argparse
import dataclasses
import importlib.metadata
import json
import os
import pathlib
import platform
import sys
import traceback

from measures import MEASURES
from results_page import page, table

HERE = pathlib.Path(__file__).resolve().parent


def setup(steps: int) -> str:
    """What the figures depend on."""
    packages = ", ".join(f"{name} {importlib.metadata.version(name)}"
                         for name in ("torch", "transformers", "peft", "timm"))
    return (f"`--steps {steps}` on {os.cpu_count()} {platform.machine()} cores, "
            f"Python {platform.python_version()}, {packages}")


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("names", nargs="*", metavar="NAME",
                        help=f"prefixes of measurements (default: all): {', '.join(MEASURES)}")
    parser.add_argument("--steps", type=int, default=1, help="timed steps per round (default: 1)")
    parser.add_argument("--tiny", action="store_true", help="tiny random models, to test the benchmark")
    parser.add_argument("--out", type=pathlib.Path,
                        help="folder for pytorch.md and results.json (default: update the repository's, or "
                             "write nothing with --tiny)")
    arguments = parser.parse_args()
    if unknown := [name for name in arguments.names if not any(each.startswith(name) for each in MEASURES)]:
        parser.error(f"no measurement starts with {unknown[0]!r}; choose from {', '.join(MEASURES)}")
    if arguments.steps < 1:
        parser.error("--steps must be at least 1")
    results_file = (arguments.out or HERE) / "results.json"
    page_file = (arguments.out or HERE) / "pytorch.md"
    measured, failed = {}, []
    for name in (name for name in MEASURES if name.startswith(tuple(arguments.names or [""]))):
        print(f"measuring {name}", file=sys.stderr, flush=True)
        try:
            rows = MEASURES[name](arguments.tiny, arguments.steps)
            measured[name] = {"setup": setup(arguments.steps), "rows": list(map(dataclasses.asdict, rows))}
        except Exception:  # the remaining measurements take minutes, and do not depend on this one
            traceback.print_exc()
            failed.append(name)
        if arguments.out or not arguments.tiny:
            recorded = json.loads(results_file.read_text(encoding="utf-8")) if results_file.exists() else {}
            results = {**{key: value for key, value in recorded.items() if key not in failed}, **measured}
            results_file.parent.mkdir(parents=True, exist_ok=True)
            text = json.dumps(results, indent=1, ensure_ascii=False)
            results_file.write_text(text + "\n", encoding="utf-8")
            page_file.write_text(page(results, arguments.tiny), encoding="utf-8")
    print(table(measured), end="")
    if failed:
        print(f"failed: {', '.join(failed)}", file=sys.stderr)
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
