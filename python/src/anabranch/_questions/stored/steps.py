# SPDX-License-Identifier: Apache-2.0
"""What the decoders of several kinds share."""

from __future__ import annotations

from anabranch._base.documents import Document
from anabranch._questions.totals.program import Program


def without(key: str, program: Program[Document]) -> Program[Document]:
    fit = yield from program
    del fit[key]
    return fit


