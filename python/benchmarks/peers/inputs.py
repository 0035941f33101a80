# SPDX-License-Identifier: Apache-2.0
"""Writes a run's inputs, computes FedAvg in one process for comparison, and scores a run's last version."""

import dataclasses
import functools
import gzip
import itertools
import json
import os
import pathlib
from concurrent.futures import ThreadPoolExecutor

import numpy as np
import workload
from cases import MODELS, Model
from huggingface_hub import hf_hub_download
from numpy.typing import NDArray
from safetensors.numpy import load_file, save_file
from workload import Weights

IMAGES = (pathlib.Path(__file__).resolve().parents[3]
          / "tools/training/src/main/resources/anabranch/training/data/fashion-mnist")
CLASSES, PIXELS, TEST_BATCH = 10, 784, 250


@functools.cache
def _images(split: str) -> tuple[NDArray[np.float32], NDArray[np.uint8]]:
    def read(name: str, header: int) -> NDArray[np.uint8]:
        content = gzip.decompress((IMAGES / f"{split}-{name}-ubyte.gz").read_bytes())
        return np.frombuffer(content, np.uint8, offset=header)

    return read("images-idx3", 16).reshape(-1, PIXELS) / np.float32(255), read("labels-idx1", 8)


@functools.cache
def _pretrained(name: str) -> Weights:
    stored = load_file(hf_hub_download(name, "model.safetensors"))
    return {key: values for key, values in stored.items() if key.endswith((".weight", ".bias"))}


def _initial(model: Model, seed: int) -> Weights:
    if isinstance(model.source, str):
        weights = _pretrained(model.source)
        head = {name: np.zeros_like(values[:CLASSES]) for name, values in weights.items()
                if model.task.network and name.startswith(("fc.", "classifier."))}
        return weights | head
    random, weights = np.random.default_rng(seed), {}
    for layer, (inputs, outputs) in enumerate(itertools.pairwise(model.source)):
        deviation = (2 / inputs) ** 0.5  # He initialization
        weights[f"weight{layer}"] = random.normal(0, deviation, (outputs, inputs)).astype(np.float32)
        weights[f"bias{layer}"] = np.zeros(outputs, np.float32)
    return weights


@functools.cache
def _change(name: str) -> Weights:
    """One step of SGD on a pretrained model."""
    task, (x, y) = MODELS["resnet18"].task, _images("train")
    gradients = task.functions.gradients(_pretrained(name), x[:workload.BATCH], y[:workload.BATCH])
    return {key: np.ascontiguousarray(-task.learning_rate * values) for key, values in gradients.items()}


def download(model: Model) -> None:
    if isinstance(model.source, str):
        _pretrained(model.source)


def site_names(model: Model) -> list[str]:
    return [f"site-{number}" for number in range(1, model.sites + 1)]


def write(folder: pathlib.Path, model: Model, rounds: int, seed: int) -> None:
    """Replaces the files of the previous run. workload.py describes them."""
    folder.mkdir(exist_ok=True)
    for file in folder.iterdir():
        if file.suffix != ".npz":  # a standing site would notice that its data is missing
            file.unlink()
    task = dataclasses.replace(model.task, rounds=rounds, seed=seed)
    (folder / "task.json").write_text(json.dumps(dataclasses.asdict(task)))
    save_file(_initial(model, seed), folder / "initial.safetensors")
    if not task.network:
        save_file(_change(model.source), folder / "change.safetensors")
    x, y = _images("train")
    for index, name in enumerate(site_names(model)):
        np.savez(folder / f"{name}.npz", x=x[index::model.sites], y=y[index::model.sites])


def fedavg(folder: pathlib.Path, model: Model) -> Weights:
    weights, sites = workload.initial(folder), [workload.Site(folder, name) for name in site_names(model)]
    for round_number in range(1, sites[0].task.rounds + 1):
        models = [{name: values.copy() for name, values in weights.items()} for _ in sites]
        with ThreadPoolExecutor(os.process_cpu_count()) as pool:
            list(pool.map(workload.Site.train, sites, models, itertools.repeat(round_number)))
        weights = {name: np.mean([own[name] for own in models], axis=0, dtype=np.float64).astype(np.float32)
                   for name in weights}
    return weights


def accuracy(model: Model, weights: Weights) -> float:
    """In percent."""
    x, y = (values[:model.tests] for values in _images("t10k"))
    with ThreadPoolExecutor(os.process_cpu_count()) as pool:
        logits = list(pool.map(functools.partial(model.task.functions.logits, weights),
                               np.split(x, len(x) // TEST_BATCH)))
    return 100 * float((np.concatenate(logits).argmax(axis=1) == y).mean())


def relative_error(folder: pathlib.Path, model: Model, weights: Weights) -> float:
    """The distance from FedAvg's last version, as a share of the distance that FedAvg has moved."""
    def distance(other: Weights) -> float:
        return sum(float(np.square(other[name] - values).sum(dtype=np.float64))
                   for name, values in exact.items()) ** 0.5

    exact = fedavg(folder, model)
    return distance(weights) / distance(workload.initial(folder))
