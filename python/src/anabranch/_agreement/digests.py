# SPDX-License-Identifier: Apache-2.0
"""Sends digests of a remote site's schema to the job, which compares them between sites."""
from __future__ import annotations

from collections.abc import Callable

from anabranch._agreement.model_config import LABELS, effective
from anabranch._agreement.published import digest
from anabranch._agreement.schema_check import SchemaCheck
from anabranch._data.schema import CATEGORIES, CLASSES
from anabranch._loop.extension import SiteExtension
from anabranch._wire.records import Fields
from anabranch.codec._noised import has_noise

DIGITS = 8  # all digests must fit into the 256 characters of a check-in's agent


class SchemaDigests(SiteExtension):
    """Waits for a training plan, because only that tells whether there is noise.

    Names often come from the rows, as with class folders and one-hot columns, so noise rules them out.

    needs_noise: whether the site's privacy floor does
    """

    def __init__(self, check: SchemaCheck, federation: str, needs_noise: bool,
                 declare: Callable[[str], None]) -> None:
        self._check, self._federation, self._declare = check, federation, declare
        self._has_noise, self._declared = needs_noise, ""

    def narrow(self, plan: Fields, manifest: Fields) -> Fields:
        self._has_noise |= has_noise(plan)
        if plan["assignment"]["trainBlocks"] and (word := self._word()) != self._declared:
            self._declare(word)
            self._declared = word
        return plan

    def _word(self) -> str:
        """The positions are those of docs/protocol.md."""
        tables, indices = ([], {}) if self._has_noise else (self._check.tables, self._check.index_digests)
        inputs, second = [*tables, [], []][:2]
        categories = {subject: each for subject, each in indices.items() if subject.startswith(CATEGORIES)}
        adapters = {name: effective(settings) for name, settings in self._check.adapters.items()}
        parts = (sorted(inputs), inputs, second, indices.get(CLASSES), categories, indices.get(LABELS),
                 adapters)
        return ".".join(digest([self._federation, part])[:DIGITS] if part else ""
                        for part in parts).rstrip(".")
