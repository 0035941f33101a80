# SPDX-License-Identifier: Apache-2.0
"""Measures two rounds of LoRA on large external bases under max_memory, and prints a table."""

from __future__ import annotations

import argparse
import importlib
import json
import pathlib
import sys
import tempfile
from collections.abc import Callable, Collection, Sequence
from typing import Any

import torch
from federation import Task, federation, run_plain
from workloads import LARGE_BASES

MIB = 1 << 20
BUDGETS = {"smollm2": 256 * MIB, "1b": 1024 * MIB, "7b": 1024 * MIB}
SHAPES: dict[str, dict[str, int]] = {  # of Llama 3.2 1B and Llama 2 7B
    "1b": {"vocab_size": 128_256, "hidden_size": 2048, "intermediate_size": 8192, "num_hidden_layers": 16,
           "num_attention_heads": 32, "num_key_value_heads": 8, "tie_word_embeddings": True},
    "7b": {"vocab_size": 32_000, "hidden_size": 4096, "intermediate_size": 11_008, "num_hidden_layers": 32,
           "num_attention_heads": 32},
}
COLUMNS = ("Base", "Budget, MiB", "Peak (with imports)", "Plain loop's peak", "Step, CPU s", "Step / plain",
           "CPU outside `fit`", "Whole site, CPU s", "Plan")


def write_checkpoint(folder: pathlib.Path, shape: dict[str, int], dtype: str = "bfloat16") -> None:
    """Writes random weights, one tensor to a file, so that the model is never in memory."""
    transformers: Any = importlib.import_module("transformers")
    save_file = importlib.import_module("safetensors.torch").save_file
    config = transformers.LlamaConfig(**shape, dtype=dtype)
    config.save_pretrained(folder)
    with torch.device("meta"):
        model = transformers.LlamaForCausalLM(config)
    generator, files = torch.Generator().manual_seed(0), {}
    for name, parameter in model.named_parameters():
        # Drawing every value would take minutes. The period is a prime, so that rows differ.
        period = torch.randn(1_000_003, generator=generator) * 0.02 + (parameter.ndim == 1)
        period = period.to(getattr(torch, dtype))
        values = period.repeat(parameter.numel() // len(period) + 1)[:parameter.numel()]
        files[name] = f"{name}.safetensors"
        save_file({name: values.view(parameter.shape)}, folder / files[name], {"format": "pt"})
    (folder / "model.safetensors.index.json").write_text(json.dumps({"metadata": {}, "weight_map": files}))


def measure(name: str) -> bool:
    """Prints a row, and returns whether the site kept the budget."""
    title, is_masked = str(LARGE_BASES[name]), name == "7b"
    with tempfile.TemporaryDirectory(prefix="anabranch-") as folder:
        if shape := SHAPES.get(name):
            write_checkpoint(pathlib.Path(folder), shape)
        task = Task(name, tiny=False, steps=1, rounds=2, micro_batches=True,
                    checkpoint=folder if shape else None, warm_up=False)
        settings = {"protection.kind": "masked", "cohort.size": 3} if is_masked else {}
        with federation(task, settings, base="external") as running:
            site = running.run_sites([BUDGETS[name]], idle=2 if is_masked else 0)[0]
        plain = None if name == "7b" else run_plain(task)  # it would need 14 GB
    fits = {number: (start, end) for number, start, end in site["calls"]}
    # From the end of one fit to the end of the next, a site does everything once.
    outside = (fits[2][0] - fits[1][1]) / (fits[2][1] - fits[1][1])
    step = site["seconds"][-1]
    print_row(title + ", masked" * is_masked, f"{site['max_memory'] / MIB:.0f}",
              f"{site['peak'] / MIB:.0f} ({(site['peak'] + site['imports']) / MIB:.0f})",
              f"{plain['peak'] / MIB:.0f}" if plain else "not run", f"{step:.1f}",
              f"{step / plain['seconds'][-1]:.2f}" if plain else "not run", f"{outside:.0%}",
              f"{site['cpu']:.0f}", site["plan"])
    return "refused" not in site and site["peak"] <= BUDGETS[name]


def print_row(*cells: str) -> None:
    print(f"| {' | '.join(cells)} |", flush=True)


def print_table(description: str | None, columns: Sequence[str], rows: Collection[str],
                measure_row: Callable[[str], bool]) -> int:
    """Measures the rows that the command line names. Returns 1 if one exceeds its budget."""
    parser = argparse.ArgumentParser(description=description)
    parser.add_argument("rows", nargs="*", metavar="ROW", help=f"{', '.join(rows)} (default: all)")
    arguments = parser.parse_args()
    if unknown := [name for name in arguments.rows if name not in rows]:
        parser.error(f"there is no row {unknown[0]!r}; choose from {', '.join(rows)}")
    print_row(*columns)
    print_row(*["---"] * len(columns))
    failed = [name for name in arguments.rows or rows if not measure_row(name)]
    if failed:
        print(f"not within the budget: {', '.join(failed)}", file=sys.stderr)
    return 1 if failed else 0


def main() -> int:
    return print_table(__doc__, COLUMNS, BUDGETS, measure)


if __name__ == "__main__":
    sys.exit(main())
