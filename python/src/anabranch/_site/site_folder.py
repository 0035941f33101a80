# SPDX-License-Identifier: Apache-2.0
"""What a standing site keeps: its key, received apps, decisions and runs."""

from __future__ import annotations

import datetime
import functools
import hashlib
import pathlib
import re
from collections.abc import Iterable, Sequence

from anabranch._apps.archive import Archive
from anabranch._base import documents, held_files
from anabranch._base._durable import append, delete, make_private_folder, rename, replacing
from anabranch._base.presence import exists
from anabranch._protocol.invitation import Invitation
from anabranch._protocol.wire.signature import Signer
from anabranch._protocol.wire.signing_key import generate_signing_key, read_signing_key
from anabranch._site.offers import Offer, offers_of, suspended_in
from anabranch._training.client.state import default_folder
from anabranch.errors import AnabranchError


class SiteFolder:
    """The service and the commands that approve code share it. Each decision is a file of its own.

    person: who makes the decisions that are stored through this object
    """

    def __init__(self, path: pathlib.Path, person: str | None = None) -> None:
        self.path, self.key_file, self.person = path, path / "site.key", person
        for folder in path, path / "apps", path / "keys", path / "runs":
            make_private_folder(folder)

    def enter(self, invitation: Invitation) -> None:
        """Binds a new folder to an invitation's site, and refuses any other site."""
        who = {"federation": invitation.federation, "client": invitation.client}
        if not self.is_entered:
            # `join` keeps its journal there by default, so both draw on one budget.
            journal = default_folder(**who).absolute() / "releases"
            make_private_folder(journal.parent)
            append(journal, b"")
            documents.write(self.path / "site.json", {**who, "journal": str(journal)})
        if any(self._identity[key] != value for key, value in who.items()):
            raise AnabranchError(
                f"{self.path} belongs to {self.name} of '{self._identity['federation']}': give "
                f"{invitation.client} a site.yaml in another folder, or another `state` in it")
        if not exists(self.key_file):
            draft = self.key_file.with_suffix(".unfinished")
            held_files.remove(draft)
            generate_signing_key(draft)
            rename(draft, self.key_file)

    @property
    def is_entered(self) -> bool:
        """Whether a site has ever started with this folder. It has no name or journal before that."""
        return exists(self.path / "site.json")

    @functools.cached_property
    def _identity(self) -> documents.Document:
        return documents.read(self.path / "site.json")

    @property
    def name(self) -> str:
        return str(self._identity["client"])

    @property
    def federation(self) -> str:
        return str(self._identity["federation"])

    @property
    def journal(self) -> pathlib.Path:
        return pathlib.Path(self._identity["journal"])

    @functools.cached_property
    def public_key(self) -> str:
        return Signer(read_signing_key(self.key_file)).public.hex()

    def keep_inbox(self, inbox: documents.Document) -> None:
        documents.write(self.path / "inbox.json", inbox)

    @property
    def has_inbox(self) -> bool:
        return exists(self.path / "inbox.json")

    def offers(self) -> list[Offer]:
        """The runs that the service has last heard of."""
        return offers_of(documents.read(self.path / "inbox.json")) if self.has_inbox else []

    def suspended(self) -> list[str]:
        """The uids of the runs that are not offered now, but may be resumed."""
        return suspended_in(documents.read(self.path / "inbox.json")) if self.has_inbox else []

    def run(self, offer: Offer) -> pathlib.Path:
        return self.path / "runs" / f"{offer.id}-{offer.uid[:8]}"

    def run_with(self, uid: str) -> pathlib.Path | None:
        return next((self.path / "runs").glob(f"*-{uid[:8]}"), None)

    def name_of(self, offer: Offer) -> str:
        """The run's id, or its folder's name if a restored server has given that id to an earlier run."""
        own = self.run(offer)
        return own.name if set(own.parent.glob(f"{offer.id}-*")) - {own} else str(offer.id)

    def archive_file(self, code: str) -> pathlib.Path:
        if not re.fullmatch("[0-9a-f]{64}", code):
            raise AnabranchError(f"{code!r} is not a SHA-256: pass all 64 digits that 'site review' prints")
        return self.path / "apps" / f"{code}.tar"

    def archive(self, code: str) -> Archive | None:
        """Returns None if the site lacks this code, or its copy has been changed."""
        file = self.archive_file(code)
        try:
            return Archive.read(held_files.read_bytes(file), code)
        except (FileNotFoundError, AnabranchError):
            return None

    def keep(self, archive: Archive) -> None:
        with replacing(self.archive_file(archive.sha256)) as stream:
            stream.write(archive.content)

    def input(self, sha256: str) -> documents.Document | None:
        """Returns None if the site lacks this input of a run, or its copy has been changed."""
        file = self.archive_file(sha256).with_suffix(".input")
        try:
            content = held_files.read_bytes(file)
            return documents.decode(file, content) if hashlib.sha256(content).hexdigest() == sha256 else None
        except (FileNotFoundError, AnabranchError):
            return None

    def keep_input(self, sha256: str, content: bytes) -> None:
        with replacing(self.archive_file(sha256).with_suffix(".input")) as stream:
            stream.write(content)

    def decide(self, code: str, approved: bool) -> None:
        self._record(self.archive_file(code).with_suffix(".json"), {"approved": approved})

    def _record(self, file: pathlib.Path, decision: documents.Document) -> None:
        documents.write(file, {**decision, "at": now(), "by": self.person})

    def decision(self, code: str) -> bool | None:
        """Whether the site has approved or rejected this code; None if neither."""
        file = self.archive_file(code).with_suffix(".json")
        return documents.read(file).get("approved") is True if exists(file) else None

    def decisions(self) -> dict[str, documents.Document]:
        """Whether each code was "approved", and "at" what time, by its SHA-256. The oldest comes first."""
        return _by_time(self.path / "apps")

    def approve_run(self, offer: Offer, exposed: Sequence[str] = ()) -> None:
        """exposed: the sites whose totals follow from this run and an earlier one, as the review has said"""
        make_private_folder(self.path / "approved-runs")
        self._record(self._run_approval(offer), {"run": self.run(offer).name, "app": offer.app,
                                                 "readers": offer.readers, "sites": offer.sites,
                                                 "exposed": list(exposed)})

    def approved_for(self, offer: Offer) -> list[str] | None:
        """The `exposed` of the run's approval; None if the site has not approved the run."""
        file = self._run_approval(offer)
        return list(documents.read(file)["exposed"]) if exists(file) else None

    def approved_runs(self) -> dict[str, documents.Document]:
        """The "app" of each, and "at" what time it was approved, by `Offer.approval`."""
        return _by_time(self.path / "approved-runs")

    def _run_approval(self, offer: Offer) -> pathlib.Path:
        return self.path / "approved-runs" / f"{offer.approval}.json"

    def decline(self, run: str, reason: str) -> None:
        """run: the name of its folder, which a restored server does not repeat as it does the id"""
        make_private_folder(self.path / "declined")
        self._record(self._refusal(run), {"reason": reason})

    def undo_decline(self, run: str) -> None:
        delete(self._refusal(run))

    def declined(self, run: str) -> str | None:
        """The site's reason, which may be empty; None unless it has declined the run."""
        try:
            return str(documents.read(self._refusal(run)).get("reason", ""))
        except FileNotFoundError:
            return None

    def declined_runs(self) -> dict[str, documents.Document]:
        """By the names of their folders."""
        return _by_time(self.path / "declined")

    def _refusal(self, run: str) -> pathlib.Path:
        return self.path / "declined" / f"{run}.json"

    def app_names(self) -> dict[str, str]:
        """By the SHA-256 of the code that was last trusted."""
        return {code: app for app, code in self._newest_approved()["apps"].items()}

    def _newest_approved(self) -> documents.Document:
        """Release 0.3 did not record signatures."""
        file = self.path / "approved.json"
        return {"apps": {}, "signatures": {}} | (documents.read(file) if exists(file) else {})

    def note_approved(self, offers: Iterable[Offer]) -> None:
        """Records the approved or signed code of each app, for the next review to compare with."""
        known, newest = self._newest_approved(), {offer.app: offer for offer in offers}
        apps = known["apps"] | {app: offer.code for app, offer in newest.items()}
        signed = known["signatures"] | {offer.code: offer.signatures for offer in newest.values()}
        wanted = {"apps": apps, "signatures": {code: signed.get(code, []) for code in apps.values()}}
        if wanted != known:
            documents.write(self.path / "approved.json", wanted)

    def signatures(self, code: str) -> list[str]:
        """Those with which the code of `last_approved` has arrived."""
        return list(self._newest_approved()["signatures"].get(code, ()))

    def last_approved(self, app: str) -> Archive | None:
        """The code that was last trusted, which need not be trusted any more."""
        code = self._newest_approved()["apps"].get(app)
        return self.archive(code) if code and self.decision(code) is not False else None

    def confirm(self, fingerprint: str) -> None:
        self._record(self.path / "keys" / f"{fingerprint}.json", {})

    def is_confirmed(self, fingerprint: str) -> bool:
        return exists(self.path / "keys" / f"{fingerprint}.json")

    def confirmed(self) -> dict[str, documents.Document]:
        """At what time the keys were confirmed, by their fingerprint."""
        return _by_time(self.path / "keys")


def _by_time(folder: pathlib.Path) -> dict[str, documents.Document]:
    entries = [(file.stem, documents.read(file)) for file in sorted(folder.glob("*.json"))]
    return dict(sorted(entries, key=lambda entry: str(entry[1].get("at"))))


def now() -> str:
    return datetime.datetime.now(datetime.UTC).isoformat(timespec="seconds")
