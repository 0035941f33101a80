# SPDX-License-Identifier: Apache-2.0
"""Renders the results of the PyTorch site benchmark as Markdown."""

from __future__ import annotations

import textwrap
from collections.abc import Mapping
from typing import Any

from measures import MEASURES
from workloads import WORKLOADS, workload

INTRODUCTION = """\
# PyTorch sites

Upload size, memory and step time of a Python site, each compared with the same training loop without
Anabranch. The command needs Linux, a Maven build, `torch`, `transformers`, `peft` and `timm`. Names such as
`lora` or `budget-vit` select measurements.

```sh
python python/benchmarks/pytorch_sites.py
```
"""
METHOD = """\
## Method

- Every plain loop and every site is a new process with one PyTorch thread. Sites use Kafka and Flink on the
  same machine. Inputs are random.
- RSS is the peak resident memory above that after the imports and the batch. The plain loop has the
  allocator's default settings.
- Times are CPU times after a warm-up step. With so few steps, they are approximate.
- ResNets use SGD with momentum. Transformers use AdamW with frozen token embeddings, and LoRA has rank 8.
- The upload is the size of all records on the updates topic per round.
- Sites with a budget get a model factory, and use `ask.micro_batches`. They are offered 256 MiB, and a site
  that refuses this gets the budget that it names. distilgpt2's budget row uses the larger batch and an
  external base.
- Stages use `stages=4` and `schedule.preset: scalefl`, without micro-batches. Their budget is 50% (ResNet) or
  45% (transformers) of the plain loop's RSS.
"""


def table(results: Mapping[str, Any]) -> str:
    """Rows of the same measure are listed together, and the first one names it."""
    rows = [row for name in MEASURES if name in results for row in results[name]["rows"]]
    lines = ["| Measure | Model | Plain loop | Site | Result |", "|---|---|---|---|---|"]
    for measure in dict.fromkeys(row["measure"] for row in rows):
        for number, row in enumerate(row for row in rows if row["measure"] == measure):
            lines.append(f"| {'' if number else measure} | {row['model']} | {row['plain']} | {row['site']} | "
                         f"**{row['result']}** |")
    return "\n".join(lines) + "\n"


def page(results: Mapping[str, Any], tiny: bool) -> str:
    measured = [results[name] for name in MEASURES if name in results]
    parts = [INTRODUCTION, table(results)]
    if missing := [f"`{name}`" for name in MEASURES if name not in results]:
        parts.append(_wrapped(f"Not measured: {', '.join(missing)}."))
    for number, setup in enumerate(dict.fromkeys(each["setup"] for each in measured)):
        names = ", ".join(f"`{name}`" for name in MEASURES if results.get(name, {}).get("setup") == setup)
        parts.append(_wrapped(f"{names}: measured with {setup}." if number else f"Measured with {setup}."))
    parts += [METHOD, "## Models\n",
              "".join(f"- {workload(name, tiny)}\n" for name in WORKLOADS)]
    return "\n".join(parts)


def _wrapped(text: str) -> str:
    return textwrap.fill(text, 110, break_on_hyphens=False) + "\n"
