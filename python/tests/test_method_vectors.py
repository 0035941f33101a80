# SPDX-License-Identifier: Apache-2.0
"""Replays the rounds that MethodVectorsTest records with the Java client."""
from __future__ import annotations

import json
import pathlib
import unittest
from typing import Any
from unittest import mock

import numpy as np
import pytest
from method_site import DENSE, MethodSite
from offline_site import needs, optional, warned

from anabranch import Ask
from anabranch._protocol.codec import UpdateEncoder
from anabranch._protocol.codec.values import decode_values
from anabranch._protocol.wire.records import Fields
from anabranch._training.builtin import BUILT_IN
from anabranch._training.model.layout import Layout
from anabranch._training.model.model import Array, model_of

pytestmark = pytest.mark.slow
FILE = pathlib.Path(__file__).resolve().parents[2] / "client/src/test/resources/method-vectors.jsonl"
INPUTS, *CASES = map(json.loads, FILE.read_text(encoding="utf-8").splitlines())
LAYERS = {"body": (3, 4), "head": (2, 3)}
# Java splits the pull towards an anchor into two terms, which round differently.
ROUNDED = 2e-6


def floats(text: str) -> Array:
    return np.frombuffer(bytes.fromhex(text), "<f4").copy()


def vectors(blocks: list[str]) -> dict[int, Array]:
    return dict(enumerate(map(floats, blocks)))


def manifest() -> Fields:
    blocks: list[Fields] = []
    segments: list[Fields] = []
    for block, (layer, (rows, columns)) in enumerate(LAYERS.items()):
        end = rows * columns + rows
        tensors = (("weight", [rows, columns], "PARAMETER", 0), ("bias", [rows], "PARAMETER", end - rows),
                   ("mean", [2], "BUFFER", end))
        blocks.append({"index": block, "name": layer, "tensors": [
            {"name": f"{layer}.{name}", "shape": shape, "role": role, "offset": offset, "dtype": "F32",
             "aliases": []} for name, shape, role, offset in tensors]})
        for role, offset, length in ("PARAMETER", 0, end), ("BUFFER", end, 2):
            segments.append({"index": len(segments), "block": block, "role": role, "offset": offset,
                             "length": length})
    return {"architecture": "custom", "settings": {}, "ring": 4, "stages": [], "spans": [],
            "encryption": None, "blocks": blocks, "segments": segments}


def arrays() -> dict[str, Array]:
    return {tensor["name"]: np.zeros(tensor["shape"], np.float32)
            for block in manifest()["blocks"] for tensor in block["tensors"]}


LAYOUT = Layout(manifest(), model_of(arrays()), "f")
CURVATURE, TARGET = (LAYOUT.arrays(vectors(INPUTS[name])) for name in ("curvature", "target"))


def fit_arrays(model: dict[str, Array], ask: Ask) -> dict[str, float]:
    for _ in range(ask.steps):
        gradients = {name: CURVATURE[name] * (model[name] - TARGET[name])
                     for name in model if name not in LAYOUT.buffers}
        for name, gradient in ask.adjust(gradients).items():
            model[name] -= np.float32(ask.learning_rate) * gradient
    for name in LAYOUT.buffers:
        model[name] = (model[name] + TARGET[name]) / 2
    return {"accuracy": INPUTS["rounds"][ask.round - 1]["accuracy"]}


def module() -> Any:
    nn = optional("torch").nn
    layers = nn.ModuleDict({name: nn.Linear(columns, rows) for name, (rows, columns) in LAYERS.items()})
    for layer in layers.values():
        layer.register_buffer("mean", optional("torch").zeros(2))
    return layers


def fit_module(model: Any, ask: Ask) -> dict[str, float]:
    torch = optional("torch")
    optimizer = torch.optim.SGD(model.parameters(), ask.learning_rate)
    for _ in range(ask.steps):
        for name, parameter in model.named_parameters():
            parameter.grad = torch.tensor(CURVATURE[name] * (parameter.detach().numpy() - TARGET[name]))
        optimizer.step()
    for name, buffer in model.named_buffers():
        buffer.copy_((buffer + torch.tensor(TARGET[name])) / 2)
    return {"accuracy": INPUTS["rounds"][ask.round - 1]["accuracy"]}


class MethodVectorsTest(unittest.TestCase):
    def test_every_method_has_vectors(self) -> None:
        self.assertEqual({case["method"].partition("(")[0] or "fedavg" for case in CASES},
                         {method.name for method in BUILT_IN})

    @pytest.mark.full
    def test_arrays(self) -> None:
        self.replay_all(arrays, fit_arrays)

    @needs("torch")
    def test_module(self) -> None:
        self.replay_all(module, fit_module)

    def replay_all(self, build: Any, fit: Any) -> None:
        # The client's name seeds stochastic rounding.
        with mock.patch("anabranch._training.client.client.UpdateEncoder",
                        side_effect=encoder_of_ann), warned() as warnings:
            for case in CASES:
                with self.subTest(case["method"]):
                    self.replay(case, MethodSite(self, build(), fit, manifest=manifest()))
        self.assertEqual(warnings, [])

    def replay(self, case: Fields, site: MethodSite) -> None:
        tolerance = ROUNDED if case["method"].startswith("admm") else 0
        for round_, expected in zip(INPUTS["rounds"], case["updates"], strict=True):
            site.vectors, site.federation.version = vectors(round_["received"]), round_["version"]
            update = site.round(
                case["method"], round_["outcome"], {**DENSE, **case["encoding"]}, round_["rollbacks"],
                {"methodStep": str(round_["step"])}, steps=INPUTS["steps"], proximal=case["proximal"],
                learningRate=INPUTS["learningRate"])
            where = f"round {site.number}"
            assert update, site.skipped
            for part, (index, size, values) in zip(update["segments"], expected["segments"], strict=True):
                self.assertEqual((part["index"].hex(), len(part["values"])), (index, size), where)
                np.testing.assert_allclose(decode_values(part["valueCode"], part["values"], part["count"]),
                                           floats(values), rtol=0, atol=tolerance, err_msg=where)
            own = {name: value for name, value in update["metrics"].items()
                   if name not in ("seconds", "steps", "accuracy")}
            self.assertEqual(own, expected["metrics"], where)
        personal, _ = site.personal()
        self.assertEqual(personal is not None, any(case["personal"]))
        if personal is not None:
            found = model_of(personal).read()
            for name, array in LAYOUT.arrays(vectors(case["personal"])).items():
                np.testing.assert_allclose(found[name], array, rtol=0,
                                           atol=ROUNDED if case["method"].startswith("ditto") else 0)


def encoder_of_ann(_: str, plan: Fields, manifest: Fields) -> UpdateEncoder:
    return UpdateEncoder("ann", plan, manifest)
