# SPDX-License-Identifier: Apache-2.0
"""Runs a site's client to the end, and downloads the final weights."""
from __future__ import annotations

from collections.abc import Callable, Mapping

from anabranch._base.schedule import Backoff
from anabranch._protocol.storage.vector_file import VectorFile
from anabranch._protocol.transport.console import Console
from anabranch._protocol.wire.records import Fields
from anabranch._training.client.client import Client
from anabranch._training.client.trainer import Listener
from anabranch._training.client.training import Training
from anabranch._training.model import adapter
from anabranch._training.model.base_digests import published_digests
from anabranch.errors import Away

type Load = Callable[[Fields, Fields, Mapping[int, VectorFile]], object]  # announcement, manifest, blocks


def take_part(client: Client, training: Training, console: Console, rounds: int | None) -> bool:
    """Answers plans to the end, then gives the model the newest weights; returns whether it was the end."""
    return take_part_until_loaded(client, console, rounds, lambda newest, manifest, vectors:
                                  load_final(training, manifest, newest, vectors))


def take_part_until_loaded(client: Client, console: Listener, rounds: int | None, load: Load) -> bool:
    """Like `take_part`, for a model that `load` gives the weights."""
    rows = f" with {client.state.samples} samples" if client.state.samples else ""
    rows = " to evaluate" if client._only_evaluates else rows
    console.say(f"{client.me} joins '{client.topics.federation}'{rows}")
    try:
        try:
            newest = client.take_part(rounds)
        finally:
            if client.newest:
                client.check_in("LEAVING")
        backoff = Backoff()
        while True:
            try:
                bring_home(client, load, newest)
                return bool(newest["state"] == "FINISHED")
            except Away as away:
                if backoff.failed():
                    console.say(f"{away}; retrying until the newest weights are downloaded")
    except KeyboardInterrupt:
        console.say("left the federation; call join again to resume")
        try:
            if client.newest:
                bring_home(client, load, client.newest)
        except Away:
            console.say("the model has the weights of an earlier round")
        return False


def bring_home(client: Client, load: Load, newest: Fields) -> None:
    """Gives the model the weights of an announcement."""
    manifest = client.manifest(newest)
    load(newest, manifest, client.download(newest, deployed_blocks(manifest)))


def load_final(training: Training, manifest: Fields, newest: Fields, vectors: Mapping[int, VectorFile]
               ) -> None:
    training.load(vectors)
    training.base = adapter.unchanged_base(manifest, newest, training.model)
    training.base_digests = published_digests(manifest, training.model, training.base)


def deployed_blocks(manifest: Fields) -> list[int]:
    """The blocks of the user's module, without the output modules of earlier stages."""
    if not manifest["stages"]:
        return [block["index"] for block in manifest["blocks"]]
    return sorted(manifest["stages"][-1]["trainBlocks"] + manifest["stages"][-1]["holdBlocks"])
