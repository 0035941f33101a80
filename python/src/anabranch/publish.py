# SPDX-License-Identifier: Apache-2.0
"""A federation's model as it begins."""
from __future__ import annotations

import hashlib
import os
import time
from typing import Any, Collection

from anabranch.cluster import Cluster
from anabranch.errors import AnabranchError
from anabranch.finite import value_problem
from anabranch.invitation import Invitation, invitation
from anabranch.manifest import Layout, manifest_of
from anabranch.model import Model, model_of
from anabranch.records import Fields
from anabranch.spans import costs
from anabranch.topics import Topics, Vector, digest_of

UNDER_WAY = 16 << 20  # bytes that the producer has at a time
VISIBLE = 15  # seconds


def publish(model: Any, where: str | os.PathLike[str] | Invitation, *, local: Collection[str] = (),
            ring: int = 4, example: Any = None, micro_batches: bool = False) -> None:
    """Makes a model the first version of a federation's: for its operator, once, before the job begins.

        anabranch.publish(Readmission(), anabranch.Invitation("readmission", ["localhost:9092"]))

    model: a torch.nn.Module, or a dict of NumPy arrays; its weights are version 0
    where: the federation, with the rights of an operator. Its topics have to be there
    local: names of tensors that stay with each client, such as ["head.*"]; these may have other shapes there
    ring: versions that stay on the model topic: model.ring of the configuration
    example: a batch of a module's inputs, two samples or more, or a Dataset or DataLoader. With it the
        memory of training is measured, and clients that say how much they have train all that fits; none of
        its values is published
    micro_batches: whether the clients' loops take no more than Ask.micro_batch_size samples at once
    """
    topics = Topics(invitation(where))
    ours = model_of(model)
    manifest = manifest_of(ours, local, ring, divided=example is not None)
    if example is not None:
        manifest["spans"] = costs(ours, manifest, example, micro_batches)
    vectors = first_version(ours, manifest, topics.federation)
    name, now, encode = topics.name, int(time.time() * 1000), topics.records.encode
    size = sum(vector.nbytes for vector in vectors.values())
    producer = topics.cluster.producer(**{
        "transactional.id": f"anabranch-{topics.federation}-init", "message.timeout.ms": 60_000,
        "socket.timeout.ms": 60_000,
        "transaction.timeout.ms": max(60_000, min(900_000, size // 1000))})
    with topics.cluster.explained(name("model")):
        producer.init_transactions(60)  # fences whoever does the same at the same time
        require_none(topics)
        partitions = partitions_of(topics.cluster, name("model"))
        producer.begin_transaction()
        raw, under_way = encode("ModelManifest", manifest), 0
        producer.produce(name("model"), raw, b"manifest", partition=0, timestamp=now)
        for segment in manifest["segments"]:
            block, index, begin = segment["block"], segment["index"], segment["offset"]
            values = vectors[block][begin:begin + segment["length"]].tobytes()
            producer.produce(
                name("model"), encode("ModelSegment", {
                    "block": block, "segment": index, "version": 0, "values": values}),
                f"{block}/{index}/0".encode(), partition=index % partitions, timestamp=now)
            under_way += len(values)
            if under_way > UNDER_WAY:
                producer.flush()
                under_way = 0
        producer.produce(name("plans"), encode("Announcement", {
            "federation": topics.federation, "incarnation": 0, "sequence": 0, "modelVersion": 0,
            "manifest": hashlib.sha256(raw).digest(),
            "blocks": [{"block": block, "version": 0, "issued": 0, "publishedAt": now, "snapshot": None,
                        "digest": digest_of(vector, [s for s in manifest["segments"] if s["block"] == block])}
                       for block, vector in vectors.items()],
            "state": "RUNNING", "stateReason": "", "plan": None, "receipts": None}),
            b"announcement/0", partition=0, timestamp=now)
        producer.commit_transaction(60)
    await_visible(topics)


def first_version(model: Model, manifest: Fields, federation: str) -> dict[int, Vector]:
    """The flat vectors of all blocks. Buffers, such as attention masks, may hold infinities."""
    layout, arrays = Layout(manifest, model, federation), model.read()
    for name in layout.block:
        if problem := value_problem(name, arrays[name], arrays[name] if name in layout.buffers else None):
            raise AnabranchError(f"the model has {problem}: correct them, or keep the tensor at the sites "
                                 f"with local=['{name}']")
    return layout.vectors(arrays, range(len(manifest["blocks"])))


def require_none(topics: Topics) -> None:
    with topics.announcements() as plans:
        newest = plans.poll(0)
    if newest:
        raise AnabranchError(
            f"the federation '{topics.federation}' has a model already (version "
            f"{newest[-1]['modelVersion']}): start the job to go on with it, choose "
            "another name, or delete its topics first")


def partitions_of(cluster: Cluster, topic: str) -> int:
    with cluster.reader(topic) as reader:
        return reader.partitions()


def await_visible(topics: Topics) -> None:
    """A broker answers the commit before every partition has its end: a job would find no model then."""
    end = time.monotonic() + VISIBLE
    with topics.announcements() as plans:
        while not plans.poll(0.2) and time.monotonic() < end:
            pass
