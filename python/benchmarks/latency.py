# SPDX-License-Identifier: Apache-2.0
"""What a long round-trip time costs a Python site. Prints the table in dev/bench/results/round.md."""

from __future__ import annotations

import argparse
import contextlib
import pathlib
import statistics
import tempfile
import time
from collections.abc import Callable
from unittest import mock

import numpy as np
from delayed_link import DelayedLink

from anabranch import Invitation, publish
from anabranch._protocol.transport.idle_readers import IdleReaders
from anabranch._protocol.transport.topics import Topics
from anabranch._simulation.server.jvm import Jvm
from anabranch._training.client import uplink
from anabranch._training.client.state import State

RECORD, RECORDS = 524_350, 80  # a dense segment, and how many of them make an update
REPETITIONS = 5


def median_seconds(action: Callable[[], object], prepare: Callable[[], object]) -> float:
    """The first call connects and is left out."""
    seconds = []
    for _ in range(1 + REPETITIONS):
        prepare()
        began = time.perf_counter()
        action()
        seconds.append(time.perf_counter() - began)
    return statistics.median(seconds[1:])


def upload_rate(invitation: Invitation) -> float:
    """MB per second, from the first record to the last acknowledgement."""
    topics = Topics(invitation)
    with (tempfile.TemporaryDirectory() as folder,
          contextlib.closing(State(pathlib.Path(folder), "f", invitation.client)) as state,
          contextlib.closing(uplink.Uplink(invitation, topics.cluster, topics.records)) as link):
        plans = iter(range(1, REPETITIONS + 2))

        def prepare() -> None:
            number = next(plans)
            plan = {"planId": number, "round": number, "draw": None}
            state.prepare({"manifest": b"", "sequence": number, "blocks": [], "plan": plan}, 1, {},
                          [bytes(RECORD)] * RECORDS, {})

        def deliver() -> None:
            while not link.deliver(state):
                pass

        return RECORD * RECORDS / 1e6 / median_seconds(deliver, prepare)


def download_seconds(invitation: Invitation, reuse: bool) -> float:
    """For a model so small that only waiting counts."""
    topics = Topics(invitation)
    with contextlib.closing(IdleReaders(topics.cluster)) as readers, topics.announcements() as plans:
        topics.idle_readers = readers if reuse else None
        announcement = plans.poll(0)[-1]
        manifest = topics.manifest(announcement["manifest"])
        return median_seconds(lambda: topics.blocks(announcement["blocks"], manifest, {}),
                              lambda: time.sleep(1))  # a round, in which the last fetch is answered


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--round-trip", type=float, default=100, help="in ms")
    round_trip = parser.parse_args().round_trip / 1000
    # The job is not submitted, so nothing competes with the site for the processor.
    with (Jvm({"federation": "f", "auth": "open"}) as jvm, DelayedLink(jvm.brokers, round_trip) as link):
        publish({"w": np.zeros(100, np.float32)}, Invitation("f", [jvm.brokers]))
        distant = Invitation("f", [link.address], "site")
        with mock.patch.dict(uplink.PIPELINED, clear=True):
            serial = upload_rate(distant)
        pipelined = upload_rate(distant)
        fresh, reused = (download_seconds(distant, reuse) / round_trip for reuse in (False, True))
    print("| Transfer | Shipped client | One request at a time, new connection |\n|---|---|---|")
    print(f"| Upload | {pipelined:.1f} MB/s ({pipelined / serial:.1f} times) | {serial:.1f} MB/s |")
    print(f"| Download of 400 bytes | {reused:.1f} round trips | {fresh:.1f} round trips |")


if __name__ == "__main__":
    main()
