# SPDX-License-Identifier: Apache-2.0
"""A party's place in one run."""

from __future__ import annotations

import dataclasses
from collections.abc import Callable, Sequence
from typing import Any

from anabranch._questions.totals.program import Program


@dataclasses.dataclass(frozen=True)
class Seat:
    """sites: all sites of the run, in ascending order

    name: this site's, or None for a party that only replays the sums
    secret: from which the site draws its pads. It must be the same after a restart
    on_sites: gets the sites that add rows, before any value leaves. It may raise an error
    on_rows: in a study, gets the `CloseAnswers` of a turn, and returns whether its rows may stand
    """

    sites: Sequence[str] = ("this site",)
    name: str | None = "this site"
    secret: bytes = dataclasses.field(default=bytes(32), repr=False)
    on_sites: Callable[[Sequence[str]], None] = lambda sites: None
    on_rows: Callable[[Any], Program[bool]] | None = None

    @property
    def position(self) -> int | None:
        return None if self.name is None else self.sites.index(self.name)

    def slots[T](self, values: Sequence[T]) -> list[T | int]:
        """Gives each site its own places in a sum, so that everybody learns these values of every site."""
        return [value if site == self.name else 0 for site in self.sites for value in values]
