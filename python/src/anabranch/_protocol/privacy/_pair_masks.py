# SPDX-License-Identifier: Apache-2.0
"""Masks that cancel between sites. See "Masks between sites" in docs/protocol.md."""

from __future__ import annotations

import hashlib
import hmac
from collections.abc import Mapping, Sequence
from typing import NamedTuple

from anabranch._protocol.privacy import masks
from anabranch._protocol.privacy._below_floor import BelowFloor
from anabranch._protocol.privacy.envelope import ExchangeKey
from anabranch._protocol.wire.records import Fields, Records
from anabranch._protocol.wire.signature import Signer, signer_of
from anabranch.errors import AnabranchError, SitOut

PURPOSE = "/mask-key"  # takes the place of a topic's name in the key's signature
FEWEST_SITES = 3  # with two, each could subtract its own values from the sum


class Seeds(NamedTuple):
    """each: one for each other site of the cohort. keys: the digest of the plan's mask keys"""

    each: list[bytes]
    keys: bytes


NO_SEEDS = Seeds([], bytes(32))  # for an answer without values


def is_asked(plan: Fields) -> bool:
    """Whether a plan asks for values under masks between sites."""
    return is_between_sites(plan) and bool(plan["assignment"]["trainBlocks"])


def is_between_sites(plan: Fields) -> bool:
    asked = plan.get("protection")
    return bool(asked and asked["kind"] == "MASKED" and not asked["openers"])


class MaskKey:
    """One process's side of the masks. The private key is never stored.

    federation: names the run in the key's signature
    confirmed: the sites' public signing keys by name; None accepts any key
    """

    def __init__(self, site: str, federation: str, signer: Signer | None,
                 confirmed: Mapping[str, str] | None) -> None:
        self._site, self._federation, self._signer, self._confirmed = site, federation, signer, confirmed
        self.renew()

    def renew(self) -> None:
        self._key = ExchangeKey()
        self._secrets: dict[tuple[str, bytes, bytes], bytes] = {}
        self.public = self._key.public
        self.signature = self._signer.header(
            PURPOSE, self._subject(self._site), self.public, 0) if self._signer else b""

    def _subject(self, site: str) -> bytes:
        return f"{self._federation}/{site}".encode()

    def agree(self, listed: Sequence[Fields], cohort: Sequence[str], fewest: int = FEWEST_SITES
              ) -> dict[str, bytes]:
        """Returns the secret that this site shares with each other one.

        Raises SitOut unless the masks would hide this site's values among those of confirmed sites.
        listed: the "clientId", "maskKey" and "signature" of each site
        """
        names, keys = [each["clientId"] for each in listed], [each["maskKey"] for each in listed]
        if names != sorted(set(cohort)) or len(names) != len(cohort):
            raise SitOut("the plan does not have one mask key for each site of its cohort")
        if (self._site, self.public) not in zip(names, keys, strict=True):
            raise SitOut("the plan has another mask key for this site")
        if len(names) < fewest:
            raise BelowFloor(f"the plan's sum has {len(names)} sites, and at least {fewest} are required",
                             "choose more sites")
        others = [(each["clientId"], each["maskKey"], each["signature"])
                  for each in listed if each["clientId"] != self._site]
        self._secrets = {other: self._secrets.get(other) or self._secret_with(*other) for other in others}
        return {site: secret for (site, _, _), secret in self._secrets.items()}

    def _secret_with(self, site: str, key: bytes, signature: bytes) -> bytes:
        if self._confirmed is not None:
            signer = signer_of(signature, PURPOSE, self._subject(site), key)
            if signer is None or signer != self._confirmed.get(site, "").lower():
                raise BelowFloor(
                    f"the mask key of {site} is not signed with a key that this site has confirmed",
                    "tell the sites and the operator, because a key may have been replaced")
        try:
            return self._key.agree(key)
        except ValueError:
            raise SitOut(f"the mask key of {site} is not a valid public key") from None

    def derive(self, listed: Sequence[Fields], secrets: Mapping[str, bytes], context: bytes) -> Seeds:
        """secrets: from `agree`. context: under which the site masks no two different payloads"""
        keys = hashlib.sha256(b"".join(hashlib.sha256(each["maskKey"]).digest() for each in listed)).digest()
        each = []
        for other, secret in secrets.items():
            first, second = sorted([self._site, other])
            seed = hmac.digest(secret, b"anabranch pair" + keys + context + f"{first}/{second}".encode(),
                               "sha256")
            each.append(seed if first == self._site else masks._Subtracted(seed))
        return Seeds(each, keys)


class PairMasks(MaskKey):
    """The masks of a run with rounds.

    The key masks each plan once. No crash or restored folder can therefore put two payloads under one mask.
    A process that lacks the plan's key asks the job to reopen the round.

    masks_metrics: whether the site also needs masks in evaluation rounds
    """

    def __init__(self, site: str, federation: str, records: Records, signer: Signer | None,
                 confirmed: Mapping[str, str] | None, masks_metrics: bool = False) -> None:
        super().__init__(site, federation, signer, confirmed)
        self._records, self._masks_metrics = records, masks_metrics
        self._blocked_plan = 0
        self._bound: tuple[Fields | None, bytes] = None, b""

    def renew(self) -> None:
        """Replaces the key, so that a plan whose masks are partly used is reopened."""
        super().renew()
        self._used = set[bytes]()

    def _is_needed(self, plan: Fields) -> bool:
        """In an evaluation by too few sites, the site keeps its metrics instead."""
        return is_asked(plan) or (
            self._masks_metrics and is_between_sites(plan) and len(plan["cohort"]) >= FEWEST_SITES)

    def offer(self) -> Fields:
        """The `maskKey` of a check-in."""
        return {"key": self.public, "signature": self.signature, "blockedPlan": self._blocked_plan}

    def is_blocked(self, announcement: Fields) -> bool:
        """Whether the site has to wait for a plan with a newer key, for which `offer` then asks."""
        if not self._is_needed(announcement["plan"]) or announcement.get("maskKeys") is None:
            return False
        if self._context(announcement) in self._used:
            self.renew()
        if any((each["clientId"], each["maskKey"]) == (self._site, self.public)
               for each in announcement["maskKeys"]):
            return False
        self._blocked_plan = announcement["plan"]["planId"]
        return True

    def admit(self, announcement: Fields) -> None:
        """Raises SitOut unless the masks would hide this site's values among those of confirmed sites."""
        if self._is_needed(announcement["plan"]):
            self._agree(announcement)

    def _agree(self, announcement: Fields) -> dict[str, bytes]:
        plan, noise = announcement["plan"], announcement["plan"]["training"]["noise"]
        if plan["draw"]:
            raise SitOut("the plan does not have one mask key for each site of its cohort")
        return self.agree(announcement.get("maskKeys") or [], plan["cohort"],
                          max(FEWEST_SITES, noise["honest"] if noise else 0))

    def seeds(self, announcement: Fields, streamed: bytes = b"") -> Seeds:
        """Returns the seeds for a plan. Call `spend` before anything that they mask is stored or sent.

        streamed: the header of a sum that does not close its round, which has masks of its own
        """
        if not self._is_needed(announcement["plan"]):
            return NO_SEEDS
        context = self._context(announcement, streamed)
        if context in self._used:
            raise AnabranchError("this site has already masked an update for the plan")
        secrets = self._agree(announcement)
        return self.derive(announcement["maskKeys"], secrets, context)

    def spend(self, announcement: Fields, streamed: bytes = b"") -> None:
        self._used.add(self._context(announcement, streamed))

    def _context(self, announcement: Fields, streamed: bytes = b"") -> bytes:
        if self._bound[0] is not announcement:
            self._bound = announcement, masks.context(announcement, self._records)
        return hashlib.sha256(self._bound[1] + streamed).digest() if streamed else self._bound[1]
