# SPDX-License-Identifier: Apache-2.0
"""The settings, the model and the client of a run in which sites add up integers."""

from __future__ import annotations

import contextlib
import dataclasses
import pathlib
from collections.abc import Iterator, Mapping, Sequence
from typing import Any

import numpy as np

from anabranch._base.shareable import RefusalError
from anabranch._protocol.invitation import Invitation
from anabranch._protocol.privacy import exact_sums
from anabranch._protocol.privacy.floor import PrivacyFloor
from anabranch._protocol.transport.console import Console
from anabranch._protocol.transport.topics import Topics
from anabranch._protocol.wire.records import Fields
from anabranch._questions.totals.sums_handler import SumsHandler
from anabranch._training.client.client import Client
from anabranch._training.client.state import State
from anabranch._training.model.manifest import cuts
from anabranch._training.model.model import model_of
from anabranch.errors import AnabranchError
from anabranch.publish import _Recorder, _write_vectors, describe, first_version, write

MAX_SITES = 256
IS_LAST = "anabranch.last-round"  # a metric that ends the run
NO_RESULT = "anabranch.no-result"  # a metric of the last sum, for which the server lets the run fail
# The settings that cannot change a sum.
ALLOWED = ("protection.kind", "protection.scheme", "protection.opening-deadline", "round.deadline",
           "round.max-deadline", "kafka.keep-updates")
NEEDS_ALL = "round.quorum", "cohort.min-available", "round.wait-for-quorum"
FIXED = {"model.max-exponent.parameters": "19", "protection.bits": "31", "stop.metric": IS_LAST,
         "stop.target": "1", "round.limit": "0", "schedule.blocks": "sequential"}


def settings_of_question(given: Mapping[str, object]) -> dict[str, str]:
    """The settings of a run whose sites follow a program of sums. Only they know when it ends."""
    for key in given.keys() & NEEDS_ALL:
        raise AnabranchError(f"{key} cannot be set for statistics, an evaluation or an analysis, which wait "
                             "for all of their sites: choose them with --sites")
    for key in given.keys() - ALLOWED:
        raise AnabranchError(f"{key} cannot be set for exact totals. These can: {', '.join(ALLOWED)}")
    return {**{key: str(value).lower() for key, value in given.items()}, **FIXED}


def publish_totals(where: Invitation | _Recorder, module: Any = None, base: str = "kafka",
                   streams: bool = False
                   ) -> None:
    """Publishes empty totals. module: a model that sites download and do not upload"""
    name, size = exact_sums.TENSOR, exact_sums.DIGEST_BYTES
    zeros = np.zeros(size, np.float32)
    model = model_of({name: zeros} if module is None else module)
    manifest = describe(model, base=base)
    if streams:
        manifest["settings"][exact_sums.STREAMED] = "1"
    if module is None:
        write(model, manifest, where)
        return
    vectors, block = first_version(model, manifest, where.federation), len(manifest["blocks"])
    tensor = {"name": name, "shape": [size], "role": "PARAMETER", "offset": 0, "dtype": "F32", "aliases": []}
    manifest["blocks"].append({"index": block, "name": name, "tensors": [tensor]})
    for offset, length in cuts([tensor]):
        manifest["segments"].append({"index": len(manifest["segments"]), "block": block, "role": "PARAMETER",
                                     "offset": offset, "length": length})
    manifest["stages"] = [{"trainBlocks": [block], "holdBlocks": list(range(block))}]
    _write_vectors(model, manifest, {**vectors, block: zeros}, where)


def without_totals(manifest: Fields) -> Fields:
    """The manifest of the model that `publish_totals` was given."""
    *blocks, last = manifest["blocks"]
    return {**manifest, "blocks": blocks, "stages": [],
            "segments": [each for each in manifest["segments"] if each["block"] != last["index"]]}


def of_totals(floor: PrivacyFloor, own_metrics: Sequence[str] = (IS_LAST,)) -> PrivacyFloor:
    """Every site declares one sample here, and the code that counts the rows checks their minimum.

    own_metrics: fields of the protocol that travel as metrics
    """
    if floor.noise:
        raise RefusalError("exact totals have no noise, which this site's privacy floor requires",
                           "leave this site out", "floor")
    return dataclasses.replace(floor, min_rows=1,
                               metrics=None if floor.metrics is None else (*floor.metrics, *own_metrics))


@contextlib.contextmanager
def client_for(invitation: Invitation, folder: pathlib.Path, trainer: Any, floor: PrivacyFloor,
               console: Console) -> Iterator[tuple[Client, SumsHandler]]:
    """floor: from `of_totals`"""
    with contextlib.closing(State(folder, invitation.federation, invitation.client)) as state:
        state.samples = 1
        client = Client(invitation, Topics(invitation), state, trainer, console, floor=floor)
        with contextlib.closing(client):
            yield client, client.hand_rounds_to(SumsHandler)
