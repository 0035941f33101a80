# SPDX-License-Identifier: Apache-2.0
"""Answers the exact sums of a run with a site's next integers."""

from __future__ import annotations

import time
from collections.abc import Mapping
from typing import NamedTuple, Protocol, cast

from anabranch._base.shareable import ShareableError
from anabranch._base.vectors import Sliced
from anabranch._protocol.privacy import _pair_masks, exact_sums
from anabranch._protocol.privacy.exact_sums import TENSOR, WHOLE_COHORT, Part
from anabranch._protocol.wire.records import Fields
from anabranch._questions.totals.last_answer import LastAnswer
from anabranch._questions.totals.sum_reader import SumReader, Sums
from anabranch._training.client.client import Client
from anabranch._training.client.round_handler import MayBeOutdated
from anabranch._training.client.update_writer import UpdateWriter
from anabranch.errors import SitOut

MAX_SPOILED = 3  # versions in a row without a new sum
SUMS_PER_ROUND = 64  # when they are streamed; a pause takes effect between rounds
STREAMING_SECONDS = 1  # between two looks at the announcements


class SumsTrainer(Protocol):
    def answer(self, plan: Fields, sums: Sums, received: Mapping[int, Sliced]
               ) -> tuple[list[Part], dict[str, float]]:
        """Returns the site's integers and metrics. received: the blocks that the plan only holds"""

    def is_last(self, sums: Sums) -> bool:
        """Whether the answer that it has just given ends the run."""


class _Streamed(NamedTuple):
    plan_id: int
    previous: bytes
    record: bytes


def has_sums(manifest: Fields) -> bool:
    return [each["name"] for each in manifest["blocks"][-1]["tensors"]] == [TENSOR]


class SumsHandler:
    """The client's trainer must be a `SumsTrainer`."""

    def __init__(self, client: Client, writer: UpdateWriter) -> None:
        self._client, self._writer = client, writer
        self._sums = SumReader(client.topics, client.state.folder)
        self._last_answer = LastAnswer(client.state.folder)
        self._streamed: _Streamed | None = None
        self._plan = 0, b""  # the id of the last one with streamed sums, and the digest that it began with
        self._versions: tuple[int, set[int]] = 0, set()  # those that were answered after so many sums

    def sums(self, announcement: Fields) -> Sums:
        """Returns the sums that an announcement stands for, once they are on this site's disk."""
        return self._sums.announced(announcement)

    def answer(self, announcement: Fields, manifest: Fields) -> None:
        plan, assignment = announcement["plan"], announcement["plan"]["assignment"]
        last = len(manifest["blocks"]) - 1
        if assignment["trainBlocks"] != [last] or self._client.me not in plan["cohort"]:
            raise SitOut("the plan asks for something other than a sum")
        if exact_sums.is_streamed(manifest):
            self._stream(announcement, manifest)
        else:
            runs, metrics = self._answer(announcement, self.sums(announcement))
            self._writer.write_sum(announcement, manifest, runs, metrics)

    def _answer(self, announcement: Fields, sums: Sums) -> tuple[exact_sums.Runs, dict[str, float]]:
        plan, held = announcement["plan"], announcement["plan"]["assignment"]["holdBlocks"]
        self._require_progress(len(sums), announcement["modelVersion"])
        received = self._client.download(announcement, held) if held else {}
        parts, metrics = cast(SumsTrainer, self._client.trainer).answer(plan, sums, received)
        return exact_sums.residues(parts), metrics

    def _stream(self, announcement: Fields, manifest: Fields) -> None:
        """Answers sums until one closes the round. Raises MayBeOutdated if that takes long."""
        plan, end = announcement["plan"], time.monotonic() + STREAMING_SECONDS
        if WHOLE_COHORT not in plan["training"]["extra"] or (plan["protection"] or {}).get("openers"):
            raise SitOut("this run's sums need all of its sites, and no unmasking servers: submit it again")
        start = announcement["blocks"][-1]["digest"]
        if start == self._plan[1] and plan["planId"] != self._plan[0]:
            self._sums.close()  # the round was reopened, perhaps because the brokers have lost sums
        self._plan = plan["planId"], start
        while time.monotonic() < end:
            sums = self._sums.newest(announcement)
            # The job's other way of adding reports why it cannot open a sum.
            is_unopened = self._sums.is_unopened(len(sums))
            if is_unopened or not self._streamed or self._streamed[:2] != (plan["planId"], sums.digest):
                runs, metrics = self._answer(announcement, sums)
                # Without masks, the operator may leave out a site until the first round has closed.
                is_open_cohort = not len(sums) and not _pair_masks.is_asked(plan)
                closes = (is_unopened or is_open_cohort or len(sums) % SUMS_PER_ROUND == SUMS_PER_ROUND - 1
                          or cast(SumsTrainer, self._client.trainer).is_last(sums))
                runs = runs if is_open_cohort else self._last_answer.fixed(sums.digest, runs)
                header = exact_sums.header(len(sums), closes, sums.digest)
                if closes:
                    self._writer.write_sum(announcement, manifest, runs, metrics, header)
                    return
                self._streamed = _Streamed(plan["planId"], sums.digest,
                                           self._writer.streamed_sum(announcement, manifest, runs, header))
            self._client.uplink.stream(self._streamed.record)
            self._sums.read()
        raise MayBeOutdated

    def _require_progress(self, count: int, version: int) -> None:
        self._versions = count, (self._versions[1] if self._versions[0] == count else set()) | {version}
        if len(self._versions[1]) > MAX_SPOILED:
            raise ShareableError("the job cannot open the sum, because a mask is wrong: check the logs of "
                                 "the sites and of any unmasking servers, and resume the run")

    def follow_restore(self) -> None:
        self._sums.close()  # the topic's offsets repeat
        if self._streamed:
            self._writer.pairs.renew()  # and so may the plan, whose masks have been used
            self._streamed = None

    def close(self) -> None:
        self._sums.close()
