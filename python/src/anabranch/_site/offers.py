# SPDX-License-Identifier: Apache-2.0
"""What the server asks of a site. Only values of a fixed form become part of a path."""

from __future__ import annotations

import base64
import contextlib
import dataclasses
import hashlib
import json
import re
from collections.abc import Collection, Iterator, Sequence
from typing import Any

from anabranch._apps.archive import is_app
from anabranch._base.documents import Document
from anabranch._base.printable import printable
from anabranch._protocol.privacy._schemes import BETWEEN_SITES, UNMASKING_SERVERS
from anabranch.errors import AnabranchError

_KEY = "[0-9a-f]{64}"
_UID = "[0-9a-f]{16}"
_NAME = "[A-Za-z0-9._-]{1,128}"
_SITES = rf"(\nsite {_NAME} {_KEY})+"
_MEMBERS = rf"job {_KEY}(\nopener {_NAME} [0-9a-f:]+)+{_SITES}"


@dataclasses.dataclass(frozen=True)
class KeyGroup:
    """The public keys of masked runs; see docs/protocol.md.

    openers: empty if the sites mask among themselves
    """

    members: str
    openers: str

    @property
    def fingerprint(self) -> str:
        return _fingerprint(f"{self.members}\n{self.openers}")

    def keys(self, kind: str) -> dict[str, str]:
        """The keys of each "site" or "opener", by name."""
        return dict(re.findall(rf"^{kind} (\S+) (\S+)$", self.members, re.MULTILINE))

    def floor(self) -> dict[str, Any]:
        """The arguments of a PrivacyFloor that accepts only these keys."""
        parties = {"openers": _fingerprint(self.openers)} if self.openers else {"sites": self.keys("site")}
        return {"protection": "masked", "job_key": self.members.split()[1], **parties}


@dataclasses.dataclass(frozen=True)
class Shared:
    """What an offer has if its run shares a job with the other questions to its sites.

    is_inline: whether the run's input comes with the offer, and not on a topic
    input: None once the site has answered the offer, and while the inbox has no room
    turn: the fields of a `Turn`; None while the job is not ready for the run
    """

    is_inline: bool
    input: bytes | None
    turn: Document | None


@dataclasses.dataclass(frozen=True)
class Offer:
    """One run.

    state: "waiting", "running" or "finished"
    group: None unless the run is masked and its keys are complete
    input: the SHA-256 of the columns to summarize, the analysis, a fitted model, or an app's statistics
    attempt: increases whenever the operator resumes the run
    submitter: a researcher's name or "operator", as the server states it
    readers: the researchers and viewers who can see the run now; None if the server does not state them
    encoding: the run's `encoding.*` settings; None if the server does not state them
    scheme: `protection.scheme` if the run is masked
    sites: those that the run has now, sorted; None while the server does not state them
    exposed: those whose totals follow from this run and an earlier one, as the run's other sites report
    shared: None if the run has a job of its own
    counts_needed_by: the setting by which a masked training run shows each site's row count
    """

    id: int
    uid: str
    state: str
    app: str
    code: str
    signatures: list[str]
    extra: dict[str, str]
    protection: str
    noise: str
    seed: int
    group: KeyGroup | None
    task: str
    input: str | None
    attempt: int
    submitter: str
    readers: list[str] | None
    encoding: dict[str, str] | None
    scheme: str | None = None
    sites: list[str] | None = None
    exposed: Sequence[str] = ()
    shared: Shared | None = None
    counts_needed_by: str = ""

    @property
    def approval(self) -> str:
        """What an approval of this run names. It changes with anything that decides what the site sends."""
        bound = [self.uid, self.task, self.input, self.submitter, self.protection, self.noise, self.code,
                 sorted(self.extra.items()), self.scheme, self.sites]
        return f"{self.id}-{_fingerprint(json.dumps(bound))}"

    def approval_for(self, sites: Sequence[str]) -> str:
        """What `site approve` takes if the review has said that the totals of these sites would follow."""
        return f"{self.id}-{_fingerprint(json.dumps([self.approval, *sites]))}" if sites else self.approval

    @property
    def has_app(self) -> bool:
        return self.task == "training" or self.task != "statistics" and is_app(self.code)

    def federation(self, server: str) -> str:
        return f"{server}-run-{self.id}"


def offers_of(inbox: Document) -> list[Offer]:
    with _validating():
        return [_offer(run, inbox["groups"].get(run["group"])) for run in inbox["runs"]]


def suspended_in(inbox: Document) -> list[str]:
    """The uids of the runs that are not offered now, but may be resumed."""
    with _validating():
        return [_matching(_UID, uid) for uid in inbox.get("suspended") or ()]


@dataclasses.dataclass(frozen=True)
class Standing:
    """What the server knows of this site.

    begun: the uids of the statistics, evaluations and analyses for which the site has read data
    restores: the times of the site's reports of a restore that the server has acted on
    census: the processes of the site that it hears; None if it has heard none
    """

    begun: Collection[str] = ()
    restores: Collection[str] = ()
    census: Document | None = None


def standing_in(inbox: Document) -> Standing:
    with _validating():
        if census := inbox.get("processes"):  # the site repeats it in its reports
            census = {"admitted": _matching(_UID, census["admitted"]), "runsTwice": bool(census["runsTwice"]),
                      "heard": {_matching(_UID, name): _matching(_UID, place)
                                for name, place in census["heard"].items()}}
        return Standing(list(inbox.get("begun") or ()), list(inbox.get("restores") or ()), census or None)


@contextlib.contextmanager
def _validating() -> Iterator[None]:
    try:
        yield
    except (KeyError, TypeError, ValueError, AttributeError) as problem:
        raise AnabranchError(f"the server's list of runs is invalid ({printable(problem)}), so nothing is "
                             "started: tell the operator") from None


def _offer(run: Document, group: Document | None) -> Offer:
    keys, scheme = None, None
    if run["protection"] == "masked":
        scheme = printable(run.get("scheme") or UNMASKING_SERVERS)
    if group and scheme == BETWEEN_SITES:
        keys = KeyGroup(_matching(f"job {_KEY}{_SITES}", group["members"]), "")
    elif group and group["openers"]:
        keys = KeyGroup(_matching(_MEMBERS, group["members"]), _matching("[0-9a-f/-]+", group["openers"]))
    return Offer(
        int(_matching("[0-9]{1,9}", run["id"])), _matching(_UID, run["uid"]), str(run["state"]),
        printable(run["app"]), _matching(_KEY, run["code"]), list(map(str, run["signatures"])),
        {name: str(value) for name, value in run["extra"].items()}, printable(run["protection"]),
        printable(run["noise"]), int(_matching("-?[0-9]{1,19}", run["seed"])), keys,
        printable(run.get("task", "training")), run.get("input") and _matching(_KEY, run["input"]),
        int(_matching("[0-9]{1,19}", run.get("attempt") or 0)),
        _matching(_NAME, run.get("submitter") or "operator"), _readers(run.get("readers")),
        _encoding(run.get("encoding")), scheme,
        None if run.get("sites") is None else _names(run["sites"]), _names(run.get("exposed") or []),
        _shared(run["shared"]) if run.get("shared") else None, printable(run.get("countsNeededBy") or ""))


def _shared(fields: Document) -> Shared:
    if turn := fields.get("turn"):
        turn = {"id": _matching(_UID, turn["id"]), "job": _matching(_NAME, turn["job"]),
                "job_key": turn.get("jobKey") and _matching(_KEY, turn["jobKey"]),
                "stored": int(_matching("[0-9]{1,9}", turn["stored"]))}
    content = base64.b64decode(fields["input"]) if fields.get("input") else None
    return Shared(bool(fields["isInline"]), content, turn)


def _names(value: Any) -> list[str]:
    if not isinstance(value, list):
        raise TypeError("a run's sites are not a list")
    return sorted({_matching(_NAME, name) for name in value})


def _readers(value: Any) -> list[str] | None:
    """They only inform the review, so an unknown form stops no run. Part of a list would mislead."""
    is_known = isinstance(value, list) and all(isinstance(name, str) and name for name in value)
    return list(map(printable, value)) if is_known else None


def _encoding(value: Any) -> dict[str, str] | None:
    is_known = isinstance(value, dict) and all(isinstance(each, (str, int, float)) for each in value.values())
    return {printable(key): printable(each) for key, each in value.items()} if is_known else None


def _matching(pattern: str, value: Any) -> str:
    if not re.fullmatch(pattern, str(value)):
        raise ValueError(f"unexpected value {str(value)[:80]!r}")
    return str(value)


def _fingerprint(text: str) -> str:
    return hashlib.sha256(text.encode()).hexdigest()[:32]
