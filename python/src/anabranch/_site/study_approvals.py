# SPDX-License-Identifier: Apache-2.0
"""The studies that a site has approved. An approval covers later runs of the very same study too."""

from __future__ import annotations

import hashlib
import json
import pathlib
from collections.abc import Sequence

from anabranch._base import documents
from anabranch._base._durable import delete, make_private_folder
from anabranch._base.documents import Document
from anabranch._base.presence import exists
from anabranch._site import answered
from anabranch._site.offers import Offer
from anabranch._site.site_folder import SiteFolder, now

FOLDER = "approved-studies"


def _file(folder: SiteFolder, offer: Offer) -> pathlib.Path:
    """Its name changes with all that `Offer.approval` covers, except for the run's identity."""
    bound = [offer.task, offer.input, offer.submitter, offer.protection, offer.noise, offer.code,
             offer.scheme, offer.sites]
    return folder.path / FOLDER / f"{hashlib.sha256(json.dumps(bound).encode()).hexdigest()[:32]}.json"


def approve(folder: SiteFolder, offer: Offer, study: Document, exposed: Sequence[str]) -> None:
    """exposed: as in `SiteFolder.approve_run`"""
    make_private_folder(folder.path / FOLDER)
    documents.write(_file(folder, offer), {"run": folder.run(offer).name, "submitter": offer.submitter,
                                           "input": offer.input, "study": study, "exposed": list(exposed),
                                           "at": now()})


def approval_of(folder: SiteFolder, offer: Offer) -> Document | None:
    """That of this run, or of an earlier run of the same study."""
    return documents.read(file) if exists(file := _file(folder, offer)) else None


def approvals(folder: SiteFolder) -> dict[pathlib.Path, Document]:
    return {file: documents.read(file) for file in sorted((folder.path / FOLDER).glob("*.json"))}


def withdraw(folder: SiteFolder, run: str) -> bool:
    """Makes later runs of a study wait for a new approval. Returns whether it had one.

    run: the name of the folder of any of its runs
    """
    record = answered.file_of(folder, run)
    asked = {(each["input"], each["submitter"])
             for each in (documents.read(record)["entries"] if exists(record) else ())}
    files = [file for file, each in approvals(folder).items()
             if each["run"] == run or (each["input"], each["submitter"]) in asked]
    for file in files:
        delete(file)
    return bool(files)


def amended(folder: SiteFolder, offer: Offer, study: Document) -> Document | None:
    """Of the submitter's approved studies, the one that shares the most analyses, if it shares any."""
    def likeness(approval: Document) -> tuple[int, int, int]:
        earlier = approval["study"]["analyses"]
        return (sum(each in earlier for each in study["analyses"]),
                len({each["name"] for each in earlier} & {each["name"] for each in study["analyses"]}),
                int(approval["run"].partition("-")[0]))

    own = [each for each in approvals(folder).values() if each["submitter"] == offer.submitter]
    return max((each for each in own if likeness(each)[1]), key=likeness, default=None)
