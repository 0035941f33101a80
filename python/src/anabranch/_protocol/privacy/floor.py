# SPDX-License-Identifier: Apache-2.0
"""The least that a client accepts, whatever a plan says."""
from __future__ import annotations

import dataclasses
import numbers
import os
import re
from collections.abc import Collection, Mapping

from anabranch._protocol.codec import _shared_low_rank
from anabranch._protocol.codec.sparse_sum import SIGNS, mode_of
from anabranch.errors import AnabranchError
from anabranch._protocol.privacy import ring_words
from anabranch._protocol.privacy._below_floor import BelowFloor
from anabranch._protocol.privacy.masks import fingerprint
from anabranch._protocol.wire.records import Fields

KINDS = "plain", "sealed", "masked", "encrypted"
NOISES = "job", "clients", "training"
BASES = {  # what an ε rests on, by who adds the noise
    "job": "declared by the job: this client cannot verify the job's noise",
    "clients": "self-declared: this client adds noise and keeps the count; with pinned keys for masks and "
               "noise.honest above 1 it also relies on other sites' noise",
    "training": "self-declared: it is computed from the noisySteps that fit returns, and nothing verifies "
                "that fit clips gradients and adds the noise",
}


@dataclasses.dataclass(frozen=True)
class PrivacyFloor:
    """A site's minimum privacy policy. The site skips rounds that offer less protection.

    Anyone who can write to Kafka can replace the keys in a plan, so obtain the keys below from their owners.

    Attributes:
        protection: The weakest protection that the site accepts. In increasing order, these are "plain",
            "sealed", "masked" and "encrypted"; see docs/privacy.md.
        job_key: The job's public key in hexadecimal, which "sealed" and "masked" require. The site encrypts
            updates to no other key.
        openers: The fingerprint of the unmasking servers, which "masked" requires unless `sites` is given.
            The site masks updates for no other servers.
        model_key: The file with the model's key, which "encrypted" requires.
        noise: Who must add noise for differential privacy: "job", "clients" or "training". None requires no
            noise.
        epsilon: The site's privacy budget, which it tracks in its state folder. 0 means no limit. With noise
            by "clients" or "training", nobody verifies the ε that is spent; see `caveats`.
        delta: The δ at which `epsilon` is computed.
        allow_signs: Whether "masked" also accepts the `top-binary` encoding, whose sum shows the signs of
            single sites' values.
        min_rows: The minimum number of rows from which an update or a held-out score may be computed.
        metrics: The names of the only metrics that may be sent, such as `["heldOutAuc"]`. None permits all.
        allow_shared_low_rank: Whether the site accepts `shared-low-rank`, `shared-grid` and scaled masked words,
            in which the job chooses the directions and ranges of the sum.
        sites: The sites' public signing keys in hexadecimal, by name. With "masked", they take the place of
            `openers`: the site accepts only masks between these sites.
    """

    protection: str = "plain"
    job_key: str | None = None
    openers: str | None = None
    model_key: str | os.PathLike[str] | None = None
    noise: str | None = None
    epsilon: float = 0
    delta: float = 1e-5
    allow_signs: bool = False
    min_rows: int = 1
    metrics: Collection[str] | None = None
    allow_shared_low_rank: bool = True
    sites: Mapping[str, str] | None = dataclasses.field(default=None, hash=False)

    def __post_init__(self) -> None:
        if not isinstance(self.min_rows, numbers.Integral) or self.min_rows < 1:
            raise AnabranchError(f"min_rows is {self.min_rows!r}: it must be a whole number from 1")
        if self.metrics is not None:
            names = (self.metrics,) if isinstance(self.metrics, str) else tuple(self.metrics)
            object.__setattr__(self, "metrics", names)
        if self.protection not in KINDS or self.noise not in (None, *NOISES):
            raise AnabranchError(f"protection is one of {KINDS}, and noise None or one of {NOISES}")
        if not (self.epsilon >= 0 and 0 < self.delta < 1) or self.epsilon and not self.noise:
            raise AnabranchError("a budget requires an epsilon above 0, a delta between 0 and 1, and `noise`")
        needed = {"job_key": ("sealed", "masked"), "openers": ("masked",), "model_key": ("encrypted",)}
        if self.sites is not None:
            if self.protection != "masked" or self.openers:
                raise AnabranchError("sites takes the place of openers with protection 'masked': remove one")
            if not (isinstance(self.sites, Mapping)
                    and all(re.fullmatch("[0-9a-fA-F]{64}", str(key)) for key in self.sites.values())):
                raise AnabranchError("sites must map names to public keys of 64 hexadecimal digits")
            if len({key.lower() for key in self.sites.values()}) < len(self.sites):
                raise AnabranchError("two sites have the same public key, so one party would count twice")
            del needed["openers"]
        for name, kinds in needed.items():
            if bool(getattr(self, name)) != (self.protection in kinds):
                raise AnabranchError(f"protection '{self.protection}' takes "
                                     f"{'' if self.protection in kinds else 'no '}{name}")

    def _confirmed_sites(self) -> Mapping[str, str] | None:
        """The keys that must have signed the other sites' mask keys; None accepts any."""
        return self.sites

    def caveats(self) -> list[str]:
        """Returns what this floor does not guarantee, as sentences for the site's operator."""
        caveats = [f"ε = {self.epsilon} is {BASES[str(self.noise)]}"] if self.epsilon else []
        if self.protection == "masked":
            caveats += ["masks hide a tensor only among the sites that train it: if only this site does, the "
                        "sum shows its whole change, unless sites add noise",
                        "in a sparse round, a position that no site or every site votes for shows this site's "
                        "vote, and a sum of equal signs from all sites shows its sign"]
        return caveats

    def require(self, plan: Fields) -> None:
        """Raises SitOut if the plan offers less protection."""
        kind, asked, noise = kind_of(plan), plan["protection"], plan["training"]["noise"]
        if kind not in KINDS[KINDS.index(self.protection):]:
            raise BelowFloor(f"the plan asks for {kind} updates, but this client requires at least "
                             f"{self.protection} ones", f"set protection.kind={self.protection}")
        if self.protection == "masked" and self.allow_signs is not True and mode_of(plan) == SIGNS:
            raise BelowFloor("the plan's top-binary encoding shows the job single signs of an update, which "
                             "this client's privacy floor excludes: pass allow_signs=True to accept that",
                             "choose another encoding.preset")
        if not self.allow_shared_low_rank and _shared_low_rank.is_asked(plan):
            raise BelowFloor(f"the plan's encoding is {_shared_low_rank.name_of(plan)}, which this site's "
                             "privacy floor excludes (allow_shared_low_rank)",
                             "choose another encoding.preset")
        if not self.allow_shared_low_rank and ring_words.is_scaled(plan):
            raise BelowFloor("the plan has protection.words: scaled, which this site's privacy floor "
                             "excludes (allow_shared_low_rank)", "set protection.words to wide")
        if kind == "encrypted" and not self.model_key:
            raise BelowFloor("the plan asks for encrypted updates, but this client has no model key")
        if self.job_key and self.job_key.lower() != asked["jobKey"].lower():
            raise BelowFloor(f"the plan's job key differs from {self.job_key}")
        if self.openers and not (asked["openers"] and self.openers.lower() == fingerprint(asked["openers"])):
            raise BelowFloor(f"the plan's unmasking servers differ from {self.openers}")
        if self.sites is not None and asked["openers"]:
            raise BelowFloor("the plan has unmasking servers, but this site expects masks between sites",
                             "set protection.scheme=between-sites")
        if self.noise and not (noise and noise["by"].lower() == self.noise):
            raise BelowFloor(f"the plan has no noise by {self.noise}", f"set noise.by={self.noise}")
        if self.min_rows > 1 and plan["assignment"]["trainBlocks"] and (
                0 < plan["training"]["steps"] * plan["training"]["batchSize"] < self.min_rows):
            raise BelowFloor(f"the plan's steps and batch size cover fewer than {self.min_rows} rows, which "
                             "is this site's min_rows", "raise training.steps or training.batch-size")


def kind_of(plan: Fields) -> str:
    """The protection that a plan asks for."""
    return str(plan["protection"]["kind"]).lower() if plan["protection"] else "plain"
