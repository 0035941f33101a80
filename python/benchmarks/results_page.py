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
Anabranch. This command measures all rows and writes this page. It requires Linux, a Maven build, and the
packages `torch`, `transformers`, `peft` and `timm`.

```sh
python python/benchmarks/pytorch_sites.py
```

Names such as `lora` or `budget-vit` select measurements, and the other rows keep their recorded results.
"""
METHOD = """\
## Method

- Every plain loop and every site is a new process with one PyTorch thread. Sites use a real Kafka broker and
  the Flink job on the same machine. A row's plain loop and site are measured in the same run.
- RSS is the peak resident memory minus the resident memory after the imports and the batch. It covers
  building the model and, for a site, all of `join`. The plain loop has the allocator's default settings.
- Each call of the loop takes a warm-up step on two samples and then the timed steps. Times are CPU times of
  the process; with so few steps they are approximate. Inputs are random, so nothing here measures accuracy.
- A stage returns freed memory to the system at once, so its time includes the page faults of taking it back.
- ResNets use SGD with momentum. Transformers use AdamW with frozen token embeddings, and LoRA has rank 8.
- The upload is the size of all records on the updates topic, per round, over two rounds. distilgpt2's budget
  row uses the larger batch and an external base.
- The site without training adds a constant to every weight. Its RSS includes the model.
- Sites with a budget get a model factory, and their loop uses `ask.micro_batches`.
- Stages use `stages=4` and `schedule.preset: scalefl` for four rounds, without micro-batches. Of the two
  sites, one has no budget. The other's `max_memory` is 50% (ResNet) or 45% (transformers) of the plain loop's
  RSS, so it may also map its weights and checkpoint activations.
  The speed-up is the plain step's time divided by the mean time of the four stages' steps.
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
    if plans := [row for each in measured for row in each["rows"] if row["note"]]:
        parts += ["## Plans that the sites chose\n",
                  "".join(_wrapped(f"- {row['model']}: {row['note']}", "  ") for row in plans)]
    return "\n".join(parts)


def _wrapped(text: str, indent: str = "") -> str:
    return textwrap.fill(text, 110, subsequent_indent=indent, break_on_hyphens=False) + "\n"
