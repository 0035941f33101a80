# SPDX-License-Identifier: Apache-2.0
"""Sends a site's integers as the update of a model's last block: as an exact sum, or as digits."""

from __future__ import annotations

import contextlib
import dataclasses
import pathlib
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Any

import numpy as np

from anabranch._base.shareable import RefusalError
from anabranch._base.vectors import Sliced
from anabranch._protocol.invitation import Invitation
from anabranch._protocol.privacy import exact_sums
from anabranch._protocol.privacy.floor import PrivacyFloor
from anabranch._protocol.transport.console import Console
from anabranch._protocol.transport.topics import Topics
from anabranch._protocol.wire.records import Fields
from anabranch._questions.totals import digits, layout_sums
from anabranch._questions.totals.digits import Layout, Totals
from anabranch._questions.totals.sum_reader import Sums
from anabranch._questions.totals.sums_handler import SumsHandler, has_sums
from anabranch._training.client.client import Client
from anabranch._training.client.sent_log import SentLog
from anabranch._training.client.state import State
from anabranch._training.client.trainer import Trained
from anabranch._training.model.manifest import cuts
from anabranch._training.model.model import model_of
from anabranch.errors import AnabranchError, SitOut
from anabranch.publish import _Recorder, _write_vectors, describe, first_version, write

TENSOR = exact_sums.DIGITS_TENSOR
IS_LAST = "anabranch.last-round"  # a metric that ends the run
# The settings that cannot change a sum.
ALLOWED = ("protection.kind", "protection.scheme", "protection.opening-deadline", "round.deadline",
           "round.max-deadline", "round.quorum", "round.wait-for-quorum", "cohort.min-available",
           "kafka.keep-updates")
NEEDS_ALL = "round.quorum", "cohort.min-available", "round.wait-for-quorum"


def settings_of_question(given: Mapping[str, object]) -> dict[str, str]:
    """The settings of a run whose sites follow a program of sums."""
    for key in given.keys() & NEEDS_ALL:
        raise AnabranchError(f"{key} cannot be set for statistics, an evaluation or an analysis, which wait "
                             "for all of their sites: choose them with --sites")
    return settings_for(None, given)


def settings_for(layout: Layout | None, given: Mapping[str, object], streams: bool = False) -> dict[str, str]:
    """layout: None if only the sites know when the run ends. streams: whether its sums share one round"""
    for key in given:
        if key not in ALLOWED:
            raise AnabranchError(f"{key} cannot be set for exact totals. These can: {', '.join(ALLOWED)}")
    early_end = {"stop.metric": IS_LAST, "stop.target": "1"} if layout is None or layout.is_last else {}
    return {**{key: str(value).lower() for key, value in given.items()}, **digits.SETTINGS, **early_end,
            "round.limit": str(1 if layout and streams else len(layout or ())),
            "schedule.blocks": "sequential"}


def publish_totals(in_digits: Layout | None, where: Invitation | _Recorder, module: Any = None,
                   base: str = "kafka", streams: bool = False) -> None:
    """Publishes empty totals.

    in_digits: the layout if the run cannot use exact sums
    module: a model that sites download and do not upload
    """
    name, size = (TENSOR, in_digits.size) if in_digits else (exact_sums.TENSOR, exact_sums.DIGEST_BYTES)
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


class TotalsTrainer:
    """Answers training plans with integers.

    compute: returns the site's values for a round, given the totals of the rounds before it
    """

    streams = True

    def __init__(self, site: str, folder: pathlib.Path, layout: Layout,
                 compute: Callable[[list[Totals]], Totals]) -> None:
        self._site, self._log, self._layout, self._compute = site, SentLog(folder), layout, compute

    def require_fit(self, manifest: Fields) -> None:
        names = [each["name"] for each in manifest["blocks"][-1]["tensors"]]
        if names not in ([TENSOR], [exact_sums.TENSOR]):
            raise AnabranchError("the run's model has no place for totals")

    def evaluate(self, plan: Fields, received: Mapping[int, Sliced]) -> dict[str, float]:
        return {}

    def train(self, announcement: Fields, manifest: Fields, received: Mapping[int, Sliced], encoder: object
              ) -> Trained:
        plan, block = announcement["plan"], len(manifest["blocks"]) - 1
        if plan["assignment"]["trainBlocks"] != [block] or self._site not in plan["cohort"]:
            raise SitOut("the plan asks for something other than totals")
        old = received[block][:]
        earlier = self._layout.decode(old)
        values = self._values(plan, earlier, {key: each for key, each in received.items() if key != block})
        change = self._layout.encode(len(earlier), values, *self._place(plan))
        return Trained({block: old}, {block: old + change}, self.metrics(earlier))

    def answer(self, plan: Fields, sums: Sums, received: Mapping[int, Sliced]
               ) -> tuple[list[exact_sums.Part], dict[str, float]]:
        earlier = layout_sums.decode(self._layout, (sums[index] for index in range(len(sums))))
        values = self._values(plan, earlier, received)
        parts = layout_sums.encode(self._layout, len(earlier), values, *self._place(plan))
        return parts, self.metrics(earlier)

    def is_last(self, sums: Sums) -> bool:
        earlier = layout_sums.decode(self._layout, (sums[index] for index in range(len(sums))))
        return self._layout.is_complete([*earlier, {}])

    def _place(self, plan: Fields) -> tuple[int, int]:
        return plan["cohort"].index(self._site), len(plan["cohort"])

    def _values(self, plan: Fields, earlier: list[Totals], received: Mapping[int, Sliced]) -> Totals:
        if self._layout.is_complete(earlier):
            raise SitOut("the totals are complete")
        self.evaluate(plan, received)
        values = self._compute(earlier)
        flags = {name: each[0] for name, each in values.items() if isinstance(each[0], bool)}
        self._log("totals", round=plan["round"], flags=[name for name, is_set in flags.items() if is_set],
                  values={name: each for name, each in values.items() if name not in flags})
        return values

    def metrics(self, earlier: list[Totals]) -> dict[str, float]:
        return {IS_LAST: float(self._layout.is_last(earlier))} if self._layout.is_last else {}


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


def contribute(invitation: Invitation, folder: pathlib.Path, layout: Layout,
               compute: Callable[[list[Totals]], Totals], floor: PrivacyFloor, console: Console
               ) -> list[Totals]:
    """Takes part until the run ends, and returns its totals."""
    trainer = TotalsTrainer(invitation.client, folder, layout, compute)
    with client_for(invitation, folder, trainer, of_totals(floor), console) as (client, handler):
        last = client.take_part()
        if not has_sums(client.manifest(last)):
            return layout.decode(client.bring_up_to_date(last, [0])[0])
        sums = handler.sums(last)
        return layout_sums.decode(layout, (sums[index] for index in range(len(sums))))
