# SPDX-License-Identifier: Apache-2.0
"""The benchmark's models, links and rows."""

import dataclasses

from workload import Task

ROUND_TRIP = 0.05
SHORT_ROUNDS = 2


@dataclasses.dataclass(frozen=True)
class Model:
    """source: the widths of an MLP, or a model's name at Hugging Face
    tests: how many test images score it
    """

    source: tuple[int, ...] | str
    task: Task
    tests: int = 0
    sites: int = 4


@dataclasses.dataclass(frozen=True)
class Case:
    """mbits: each site's rate in each direction, or 0 for loopback
    rows: these run with every seed. They include the fastest peer
    short_rows: peers that are clearly slower. They run with one seed, for SHORT_ROUNDS rounds
    """

    title: str
    model: str
    mbits: int
    rounds: int
    rows: tuple[str, ...]
    short_rows: tuple[str, ...]


MODELS = {
    "linear": Model((784, 10), Task("mlp", 500, 0.05), tests=10_000),
    "mlp": Model((784, 1024, 256, 10), Task("mlp", 3000, 0.05), tests=10_000),
    "mobilenet": Model("timm/mobilenetv3_small_050.lamb_in1k", Task("fine_tuning", 400, 0.04, 0.1), 2500),
    "resnet18": Model("timm/resnet18.a1_in1k", Task("fine_tuning", 100, 0.04, 1 / 6), 1000),
    "resnet34": Model("timm/resnet34.a1_in1k", Task("", 0, 0), sites=8),
}

# A row's name is a system and a variant. That of a peer is its compression.
SETTINGS = {
    "anabranch": {},
    "anabranch-unmasked": {"protection.kind": "plain"},
    "anabranch-float32": {"encoding.preset": "dense-f32"},
    "anabranch-grid": {"encoding.preset": "shared-grid"},
}
UNCOMPRESSED = "flare", "flower"
ROWS = *SETTINGS, *UNCOMPRESSED, "flare-float16", "flare-adaquant", "flare-mixed", "flower-float16"

CASES = {
    "large": Case("8 × 87 MB", "resnet34", 0, 3, ("anabranch", "anabranch-unmasked", *UNCOMPRESSED), ()),
    "mlp-2": Case("MLP", "mlp", 2, 5, ("anabranch", "flare-adaquant"), ("flower",)),
    "mlp-10": Case("MLP", "mlp", 10, 5, ("anabranch", "flare-adaquant"), ("flower", "flower-float16")),
    "resnet": Case("ResNet-18", "resnet18", 50, 3, ("anabranch", "flower-float16"), ("flower",)),
    "fine-tuning": Case("Fine-tuning MobileNetV3", "mobilenet", 10, 4, ("anabranch", "flower-float16"),
                        ("flower", "flare-mixed")),
    "small": Case("Linear model", "linear", 2, 8, ("anabranch", "flower"), ("flare",)),
}
