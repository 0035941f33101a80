# SPDX-License-Identifier: Apache-2.0
"""Runs one stage without a federation, to measure its memory and speed."""
from __future__ import annotations

import contextlib
from collections.abc import Iterator

import torch
from torch import nn

from anabranch.model import TorchModel
from anabranch.stages.declaration import Declaration
from anabranch.stages.description import described_in
from anabranch.stages.mentor import Mentor
from anabranch.stages.network import StagedNetwork


@contextlib.contextmanager
def running_stage(module: nn.Module, declaration: Declaration, stage: int, lambda_: float = 0,
                  gamma: float = 0) -> Iterator[Mentor]:
    """Inside it, an ordinary loop trains one stage as at a site, with a new output module.

    declaration: of a module with the same architecture
    """
    description = described_in(declaration.settings)
    assert description
    model, network = TorchModel(module), StagedNetwork(module, description)
    network.attach_to(model)
    network.outputs[stage].initialize(network.head(), torch.Generator().manual_seed(0))
    trained = {name for group in declaration.stages[stage - 1][0] for name in declaration.groups[group]}
    mentor = Mentor(network, stage, lambda_, gamma)
    with model.training(trained, None), network.stage(stage), \
            mentor.watching() if lambda_ or gamma else contextlib.nullcontext():
        yield mentor
