# SPDX-License-Identifier: Apache-2.0
"""Reads the manual's Python examples from their pages, and runs them."""

import ast
import pathlib
import re
import textwrap
import unittest

ROOT = pathlib.Path(__file__).resolve().parents[2]
BLOCK = re.compile(r"^ *```py(?:thon3?)?\b[^\n]*\n(.*?)^ *```", re.DOTALL | re.MULTILINE)

# Examples that tests other than test_manual_*.py run: the page, the test, and a fragment of each block.
RUN_ELSEWHERE = [
    ("docs/analyses.md", "python/tests/test_analyses_in_runs.py", ["def analyze("]),
    ("docs/paper.md", "python/tests/test_paper.py",
     ["default_rng(", "import pathlib", "baseline =", "adjusted =", "by_site ="]),
    ("docs/analyses.md", "python/tests/test_exact_sums.py", ["simulate_analysis("]),
    ("docs/exports.md", "python/tests/test_exports.py", ["load_export("]),
    ("docs/extending.md", "python/tests/test_plugins.py", ["fednova"]),
    ("docs/fine-tuning.md", "python/tests/test_fine_tuning_page.py",
     ["def load_base(", "anabranch.publish(", "anabranch.join(", "export_adapter(", "anabranch.follow("]),
    ("docs/gpus.md", "python/tests/test_torchrun.py", ["init_process_group"]),
    ("docs/protocol.md", "tools/quickstart/src/test/java/anabranch/quickstart/PlainProducerITCase.java",
     ["import avro.io"]),
    ("docs/runs.md", "python/tests/test_study.py", ["anabranch.Runs("]),
    ("docs/security.md", "python/tests/test_token_callback.py", ["MSKAuthTokenProvider"]),
    ("docs/simulation.md", "python/tests/test_rehearsal_rules.py", ["simulate_analysis("]),
    ("docs/tables.md", "python/tests/test_statistics.py", ["def features("]),
    ("docs/your-own-model.md", ".ci/test_install.py",
     ["class Readmission(", "HEADER =", "anabranch.join(", "model.npz", "anabranch.simulate("]),
    ("python/README.md", "python/tests/test_noise.py", ["import opacus"]),
]

needs_manual = unittest.skipUnless((ROOT / "docs").is_dir(), "the documentation is missing")


def blocks(page):
    """The Python blocks of a page, whose path is relative to the repository."""
    return [textwrap.dedent(code) for code in BLOCK.findall((ROOT / page).read_text(encoding="utf-8"))]


def example(page, fragment):
    """The page's only Python block that contains the fragment.

    Pass both as literals: test_manual_coverage.py finds the tested blocks by reading these calls.
    """
    found = [code for code in blocks(page) if fragment in code]
    if len(found) != 1:
        raise AssertionError(f"{len(found)} Python blocks of {page} contain {fragment!r}, expected one")
    return found[0]


def replaced(code, old, new):
    """Unlike str.replace, fails if the page has changed, so that no test reaches a real host."""
    if old not in code:
        raise AssertionError(f"the example no longer contains {old!r}:\n{code}")
    return code.replace(old, new)


def run(code, names):
    """Runs code with these global names. Returns the values of its top-level expressions."""
    values = []
    for statement in ast.parse(code).body:
        if isinstance(statement, ast.Expr):
            values.append(eval(compile(ast.Expression(statement.value), "<example>", "eval"), names))
        else:
            exec(compile(ast.Module([statement], []), "<example>", "exec"), names)
    return values
