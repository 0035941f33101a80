# SPDX-License-Identifier: Apache-2.0
"""Lets a stored update answer a reopened round under new masks between sites, also after a restart.

The site keeps such an update unsealed, together with the seeds of its masks. Those seeds serve only to remove
these masks again, so the site neither trains twice nor releases other values.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from anabranch._protocol.codec import frozen
from anabranch._protocol.codec._shared_low_rank import Terms
from anabranch._protocol.privacy import exact_sums, masked_parameters, masks, ring_words
from anabranch._protocol.privacy._pair_masks import Seeds
from anabranch._protocol.privacy.envelope import seal
from anabranch._protocol.privacy.hidden import HIDDEN, pack, unpack
from anabranch._protocol.privacy.masked_buffers import WORD_BITS, MaskedBuffers, is_wide
from anabranch._protocol.privacy.masked_metrics import Term
from anabranch._protocol.wire.records import Fields, Records


def describe(announcement: Fields, seeds: Seeds, records: Records, trained_for: int,
             metrics: Mapping[str, Term]) -> Fields:
    """Returns what is stored beside the update.

    trained_for: the first plan that it has answered
    metrics: those under the masks
    """
    signed = [("-" if isinstance(seed, masks._Subtracted) else "+") + seed.hex() for seed in seeds.each]
    return {"seeds": signed, "keys": seeds.keys.hex(), "jobKey": announcement["plan"]["protection"]["jobKey"],
            "terms": terms_of(announcement, records), "trainedFor": trained_for,
            "metrics": {name: list(term) for name, term in metrics.items()}}


def terms_of(announcement: Fields, records: Records) -> str:
    """Equal for plans that ask the same cohort for the same values."""
    plan = announcement["plan"]
    extra = {key: value for key, value in sorted(plan["training"]["extra"].items()) if key != frozen.REOPENS}
    plan = {**plan, "planId": 0, "previousPlanId": 0, "training": {**plan["training"], "extra": extra}}
    return masks.context({**announcement, "plan": plan}, records).hex()


def sealed(record: bytes, stored: Fields, federation: str, records: Records) -> bytes:
    """Returns a stored part as it lies on the topic."""
    return records.encode("Envelope", {"sealed": seal(bytes.fromhex(stored["jobKey"]), federation, record),
                                       "maskKey": bytes.fromhex(stored["keys"]), "signature": b""})


def masked_again(part: Fields, stored: Fields, plan: Fields, manifest: Fields, seeds: Seeds) -> Fields:
    """Returns a decoded part of the stored update for a plan with the same terms."""
    undo = [(bytes if text[0] == "-" else masks._Subtracted)(bytes.fromhex(text[1:]))
            for text in stored["seeds"]]
    segments = []
    for each in part["segments"]:
        if each["valueCode"][0] == HIDDEN:
            values = _with_masks(each["values"], each, plan, manifest, undo, part["planId"])
            each = {**each, "values": _with_masks(values, each, plan, manifest, seeds.each, plan["planId"])}
        segments.append(each)
    return {**part, "planId": plan["planId"], "segments": segments}


def _with_masks(values: bytes, sent: Fields, plan: Fields, manifest: Fields, seeds: Sequence[bytes],
                plan_id: int) -> bytes:
    index = sent["segment"]
    segment, low_rank = manifest["segments"][index], Terms.of(plan)
    if [tensor["name"] for tensor in manifest["blocks"][segment["block"]]["tensors"]] == [exact_sums.TENSOR]:
        start = exact_sums.HEADER_BYTES if exact_sums.is_streamed(manifest) else 0
        return values[:start] + exact_sums.payload(
            [run.astype("<i8") for run in exact_sums.runs_of(values[start:])], seeds, plan_id, index)
    if masked_parameters.is_asked(plan, segment):
        return ring_words.encoding_of(plan, segment).with_masks(values, sent["count"], seeds, plan_id)
    if is_wide(plan, segment):
        bits, runs = WORD_BITS, MaskedBuffers(plan, manifest, segment)._words()
    else:
        bits = low_rank.bits if low_rank and segment["role"] != "BUFFER" else plan["protection"]["bits"]
        runs = [(0, slice(None))]
    words = unpack(values, 8 * len(values) // bits, bits)  # a word is longer than the padding
    for word, run in runs:
        words[run] = masks.masked(words[run], seeds, bits, plan_id, index, word)
    return pack(words, bits)
