# SPDX-License-Identifier: Apache-2.0
"""A site's rules against sums that show single rows. See "What the sums disclose" in docs/analyses.md."""

from __future__ import annotations

import dataclasses
from collections.abc import Iterable, Sequence

import numpy as np

from anabranch._base.shareable import RefusalError
from anabranch._base.vectors import Array
from anabranch._questions.totals.small_cells import DEFAULT_MIN_CELL, is_small

ROWS_PER_COEFFICIENT = 3
MAX_NAMES = 8  # in a refusal
CHANGE_TERMS = "leave out a column that the cause names, or merge its rare values"


@dataclasses.dataclass(frozen=True)
class Limits:
    """min_cell: as the site has set it. is_masked: whether the server sees only the sums of all sites

    min_pooled: the site's own limit for the rows of all sites (privacy.min_pooled_cell)
    checks_design: False judges each column alone
    is_by_site: whether "@site" shows the site's own numbers, which masks would otherwise hide
    """

    min_cell: int | None = None
    is_masked: bool = True
    min_pooled: int | None = None
    checks_design: bool = True
    is_by_site: bool = False

    @property
    def pooled(self) -> int:
        """The fewest rows that a sum over all sites may rest on."""
        return max(self.min_cell or 0, self.min_pooled or 0) or DEFAULT_MIN_CELL

    @property
    def own(self) -> int:
        """The same for the site's own numbers. Without masks, the server sees those."""
        return self.min_cell or (1 if self.is_masked else self.pooled)

    @property
    def pooled_key(self) -> str:
        """The key of site.yaml that decides `pooled`."""
        return "privacy.min_cell" if self.min_cell == self.pooled else "privacy.min_pooled_cell"

    @property
    def exposure(self) -> str:
        """Why the server sees the site's own numbers."""
        return "with @site" if self.is_by_site else "without protection.kind=masked"

    @property
    def hiding(self) -> str:
        """The remedy for that."""
        return "remove @site" if self.is_by_site else "set protection.kind=masked"

    def own_refusal(self, cause: str, remedy: str = CHANGE_TERMS) -> RefusalError:
        if self.min_cell:
            return RefusalError(f"{cause}, which the site does not permit (privacy.min_cell)",
                                f"{remedy}, or run without this site")
        return RefusalError(f"{cause}, which the site does not permit {self.exposure}",
                            f"{self.hiding}, or {remedy}")

    def pooled_refusal(self, subject: str, remedy: str = CHANGE_TERMS) -> RefusalError:
        return RefusalError(f"fewer than {self.pooled} rows of all sites are set apart by {subject}, so the "
                            f"sums would show them ({self.pooled_key})", remedy)

    def require_own(self, name: str, rows: Array | int, remedy: str = CHANGE_TERMS) -> None:
        """rows: of each group that the column or term sets apart"""
        if is_small(rows, self.own).any():
            raise self.own_refusal(f"{name!r} sets fewer than {self.own} of this site's rows apart", remedy)

    def require_varied(self, name: str, values: Array) -> None:
        """The sums of a nearly constant column are those of its few other rows."""
        if self.own > 1 and len(values):
            middle = np.partition(values, len(values) // 2)[len(values) // 2]
            common = int((values == middle).sum())
            is_binary = bool(((values == values.min()) | (values == values.max())).all())
            self.require_own(name, np.array([len(values) - common, common * is_binary]))

    def require_pooled(self, names: Sequence[str], rows: Iterable[Array], remedy: str = CHANGE_TERMS
                       ) -> None:
        """rows: for each name, the sizes of groups that it sets apart"""
        small = [name for name, own in zip(names, rows, strict=True) if is_small(own, self.pooled).any()]
        if small:
            raise self.pooled_refusal(listed(small), remedy)

    def require_rows(self, coefficients: int, own: int | None = None, pooled: int | None = None) -> None:
        least = ROWS_PER_COEFFICIENT * coefficients
        if self.pooled > 1 and own and own < least and not self.is_masked:
            raise RefusalError(f"this site has fewer than {least} complete rows, which {coefficients} "
                               f"coefficients need {self.exposure}", f"{self.hiding}, or use fewer terms")
        if self.pooled > 1 and pooled is not None and pooled < max(least, self.pooled):
            raise RefusalError(f"all sites together have {pooled} complete rows, and the analysis needs "
                               f"{max(least, self.pooled)}", "use fewer terms, or more sites")

    def dropped(self, rows: int) -> list[int]:
        """Returns the number of incomplete rows to send, and 1 if it has been raised to the minimum."""
        return [self.min_cell, 1] if self.min_cell and 0 < rows < self.min_cell else [rows, 0]

    def require_stated_cells(self, cells: Array, what: str) -> None:
        if is_small(cells, self.min_cell or 1).any():
            raise RefusalError(f"this site has {what} with fewer than {self.min_cell} events or censored "
                               "rows (privacy.min_cell)",
                               "use baseline: stratified, or leave this site out")


def listed(names: Sequence[str]) -> str:
    more = f" and {len(names) - MAX_NAMES} more" if len(names) > MAX_NAMES else ""
    return ", ".join(map(repr, names[:MAX_NAMES])) + more


NO_LIMITS = Limits(1)
RELEASED = Limits(checks_design=False)  # what a simulation without site.yaml applies
