# SPDX-License-Identifier: Apache-2.0
"""What the decoders of several kinds share."""

from __future__ import annotations

from anabranch._base.documents import Document
from anabranch._protocol.privacy.exact_sums import Part
from anabranch._questions.totals import flow
from anabranch._questions.totals.program import Program, Request, counts
from anabranch._tables.preparation import Preparation


def zeros(length: int) -> Part:
    return counts([0] * length)


def without(key: str, program: Program[Document]) -> Program[Document]:
    fit = yield from program
    del fit[key]
    return fit


def with_flow(program: Program[Document], preparation: Preparation) -> Program[Document]:
    """The sums of the excluded rows came before all others."""
    yield Request("the criteria that exclude many rows", [zeros(len(preparation.criteria))])
    total, = yield Request("the rows that each criterion excludes", [zeros(flow.length(preparation))])
    return (yield from program) | {"flow": total.tolist()}
