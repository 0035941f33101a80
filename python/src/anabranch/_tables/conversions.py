# SPDX-License-Identifier: Apache-2.0
"""Turns a site's own codes and units into those of the study, before anything else reads the cells."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence

import numpy as np

from anabranch._base.vectors import Array
from anabranch._tables.category_column import code_of
from anabranch._tables.cells import MissingCodes, exact_number, ungrouped
from anabranch._tables.decimal_marks import Marks
from anabranch._tables.decimals import INPUT_ERROR, Computed
from anabranch._tables.narrow_floats import widened
from anabranch._tables.numeric_column import NumericColumn, Reject
from anabranch._tables.tables import Cells, Printed, Stored, Table, caseless, normalized


def replaced(cells: Cells, new_text: Callable[[str], str]) -> Sequence[str]:
    """Replaces each distinct cell. An empty one stays."""
    if isinstance(cells, Stored):
        values, places = np.unique(cells.values, return_inverse=True)
        texts = np.array([new_text(str(each).removesuffix(".0")) for each in values], object)
        return Printed(np.where(cells.missing, "", texts[places]).tolist())
    new = {cell: cell and new_text(cell) for cell in set(cells)}
    return (Printed if isinstance(cells, Printed) else list)(map(new.__getitem__, cells))


def as_labels(cells: Cells, labels: Mapping[str, str]) -> Cells:
    """A value without a label stays."""
    return replaced(cells, lambda cell: labels.get(cell, cell)) if labels else cells


def labels_among(names: Sequence[str], labels: Mapping[str, str]) -> Mapping[str, str]:
    """Returns the labels if a list names values by them, and none if it names their codes."""
    listed = set(map(caseless, names))
    is_by_label = any(label != code and caseless(label) in listed for code, label in labels.items())
    return labels if is_by_label else {}


class Conversion:
    """Applies a column's `missing`, `values`, `multiply` and `add`, in this order.

    numbers: reads the column as it is in the file, if the conversion needs its numbers
    """

    def __init__(self, table: Table, place: int, marks: Marks, reject: Reject | None = None) -> None:
        rules, self._mark = table.rules_of(place), table.decimal_of(place)
        values = {normalized(old): new for old, new in rules.get("values", {}).items()}
        codes, labels = table.codes_of(place), table.file_labels(place)
        if table.has_numeric_labels(place):
            self._labels = labels
        else:  # a missing value can be named by its code or by its label
            self._labels, words = labels_among(list(values), labels), set(map(caseless, codes))
            codes += [label if self._labels else code for code, label in labels.items()
                      if {caseless(code), caseless(label)} & words]
        self._codes = MissingCodes(codes, self._mark)
        self._values, self._similar = values, {_key(old): new for old, new in values.items()}
        self._factor, self._offset = rules.get("multiply", 1.0), rules.get("add", 0.0)
        # Written into the cells, a decimal point could contradict the commas of the others.
        has_decimals = (all(exact_number(new) is not None for new in values.values())
                        and any("." in new for new in values.values()))
        self.numbers = (NumericColumn(table, table.titles[place], place, marks, reject)
                        if has_decimals or "multiply" in rules or "add" in rules else None)

    def __call__(self, cells: Cells, first_row: int) -> Cells:
        cells = self._codes.blanked(as_labels(cells, self._labels))
        if not self.numbers:
            return self._mapped(cells, lambda cell, new: cell if new is None else new)
        if isinstance(cells, Stored):
            cells = Stored(widened(cells.values), cells.missing)
        values = self.numbers.read(self._mapped(cells, lambda cell, new: cell if new is None else ""),
                                   first_row)
        if self._values:
            stated = np.array(self._mapped(cells, lambda _, new: new or ""), object)
            values[stated != ""] = stated[stated != ""].astype(float)
        return Stored.of_floats(self._scaled(values))

    def _mapped(self, cells: Cells, choose: Callable[[str, str | None], str]) -> Cells:
        mark = None if isinstance(cells, (Stored, Printed)) else self._mark

        def new_text(cell: str) -> str:
            text = normalized(cell)
            return choose(cell, self._values.get(text)
                          or self._similar.get(_key(ungrouped(text, mark) if mark else text)))

        return replaced(cells, new_text) if self._values else cells

    def _scaled(self, values: Array) -> Array:
        """106.08 / 88.4 must be 1.2, or else a criterion of at most 1.2 would exclude it."""
        if (self._factor, self._offset) == (1, 0):
            return values
        products = values * self._factor
        errors = 2 * INPUT_ERROR * (np.abs(products) + abs(self._offset))
        return Computed(products + self._offset, errors).as_decimals().values


def _key(text: str) -> str:
    return caseless(code_of(text))
