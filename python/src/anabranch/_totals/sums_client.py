# SPDX-License-Identifier: Apache-2.0
"""A client that follows the exact sums of a run, and answers each plan with its next integers."""

from __future__ import annotations

import time
from collections.abc import Mapping, Sequence
from typing import Any, Protocol, cast

from anabranch._base.shareable import ShareableError
from anabranch._base.vectors import Sliced
from anabranch._site.client import Client, downloaded
from anabranch._totals.sum_log import FILE, START, SumLog, as_model, digest_of
from anabranch._transport.cluster import Reader
from anabranch._transport.download import combined_digest
from anabranch._transport.runs import RunStart
from anabranch._transport.topics import PATIENCE
from anabranch._wire.records import Fields, Records
from anabranch.errors import Away, SitOut
from anabranch.privacy.exact_sums import DIGEST_BYTES, TENSOR, Part, Runs

MAX_SPOILED = 3  # versions in a row without a new sum


class Sums:
    """The first sums of a site's log, which are read when they are needed."""

    def __init__(self, log: SumLog, digests: Sequence[bytes]) -> None:
        self._log, self._digests = log, digests

    def __len__(self) -> int:
        return len(self._digests)

    def __getitem__(self, index: int) -> Runs:
        return self._log[self._digests[index]]


class SumsTrainer(Protocol):
    def answer(self, plan: Fields, sums: Sums, received: Mapping[int, Sliced]
               ) -> tuple[list[Part], dict[str, float]]:
        """Returns the site's integers and metrics. received: the blocks that the plan only holds"""


def has_sums(manifest: Fields) -> bool:
    return [each["name"] for each in manifest["blocks"][-1]["tensors"]] == [TENSOR]


def _announced(digest: bytes) -> bytes:
    """The digest of the block after this sum. Masks are bound to it, so all sites have the same sums."""
    return combined_digest([as_model(digest).tobytes()])


class SumsClient(Client):
    """With a model that has no exact sums, it is an ordinary client."""

    def __init__(self, *arguments: Any, **options: Any) -> None:
        super().__init__(*arguments, **options)
        self._log = SumLog(self.state.folder / FILE)
        self._digests = list(self._log.entries)
        self._counts = {_announced(digest): count for count, digest in enumerate([START, *self._digests])}
        self._unused: dict[bytes, bytes] = {}  # records that have been read, by the digest to be announced
        self._reader: Reader | None = None
        self._versions: tuple[int, set[int]] = 0, set()  # those that were answered after so many sums

    def sums(self, announcement: Fields) -> Sums:
        """Returns the sums that an announcement stands for, once they are on this site's disk."""
        wanted, heard = announcement["blocks"][-1]["digest"], time.monotonic()
        while not self._store_up_to(wanted):
            if self._read():
                heard = time.monotonic()
            elif time.monotonic() > heard + PATIENCE:
                raise Away(f"the newest sum has not arrived from {self.topics.name('average')}")
        return Sums(self._log, self._digests[:self._counts[wanted]])

    def _store_up_to(self, wanted: bytes) -> bool:
        news = []
        while wanted not in self._counts:
            if wanted not in self._unused:
                return False
            news.append(wanted)
            wanted = _announced(self._unused[wanted][:DIGEST_BYTES])
        if news and self._counts[wanted] < len(self._digests):
            raise ShareableError("the server has replaced a sum that this site has already used: submit the "
                                 "run again")
        for announced in reversed(news):
            self._log.add(self._unused[announced])
            self._digests.append(digest_of(self._unused.pop(announced)))
            self._counts[announced] = len(self._digests)
        return True

    def _read(self) -> bool:
        if not self._reader:
            reader = self.topics.cluster.reader(self.topics.name("average"), follows=True, parks=True)
            try:
                reader.begin(partitions=[0])
            except BaseException:
                reader.close()
                raise
            self._reader = reader
        records = self._reader.poll(0.2, 1 << 20)
        for record in records:
            if (record.key or b"").startswith(b"sum/") and Records.is_marked(record.value):
                content = self.topics.records.decode(record.value or b"")["values"]
                downloaded.get()(len(content))
                if (announced := _announced(digest_of(content))) not in self._counts:
                    self._unused[announced] = content
        return bool(records)

    def _work(self, announcement: Fields, manifest: Fields, *more: Any, **options: Any) -> Any:
        if not has_sums(manifest):
            return super()._work(announcement, manifest, *more, **options)
        plan, assignment = announcement["plan"], announcement["plan"]["assignment"]
        if assignment["trainBlocks"] != [len(manifest["blocks"]) - 1] or self.me not in plan["cohort"]:
            raise SitOut("the plan asks for something other than a sum")
        sums = self.sums(announcement)
        self._require_progress(len(sums), announcement["modelVersion"])
        received = self.download(announcement, assignment["holdBlocks"]) if assignment["holdBlocks"] else {}
        parts, metrics = cast(SumsTrainer, self.trainer).answer(plan, sums, received)
        self._writer.write_sum(announcement, manifest, parts, metrics)
        return None

    def _require_progress(self, count: int, version: int) -> None:
        self._versions = count, (self._versions[1] if self._versions[0] == count else set()) | {version}
        if len(self._versions[1]) > MAX_SPOILED:
            raise ShareableError("the job cannot open the sum, because a mask is wrong: check the logs of "
                                 "the sites and of any unmasking servers, and resume the run")

    def _follow_restore(self, start: RunStart, newest: Fields) -> None:
        self._stop_reading()  # the topic's offsets repeat
        super()._follow_restore(start, newest)

    def _stop_reading(self) -> None:
        if self._reader:
            self._reader.close()
        self._reader = None

    def close(self) -> None:
        self._stop_reading()
        super().close()
