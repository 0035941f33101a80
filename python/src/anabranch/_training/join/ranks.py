# SPDX-License-Identifier: Apache-2.0
"""Runs a site in this process, or this rank's part of it under torchrun."""

from __future__ import annotations

from contextlib import AbstractContextManager
from typing import Any

from anabranch._protocol.invitation import Invitation
from anabranch._protocol.transport.console import Console
from anabranch._training.client.training import Fit
from anabranch._training.join.distributed.follower import Follower
from anabranch._training.join.distributed.leader import Leader
from anabranch._training.join.distributed.rendezvous import meeting
from anabranch._training.join.options import SiteOptions
from anabranch._training.join.result import Result
from anabranch._training.join.site import Backend, Site
from anabranch.errors import AnabranchError


def run_site(invited: Invitation, model: Any, fit: Fit | None, data: Any, options: SiteOptions,
             opening: AbstractContextManager[Backend], rounds: int | None = None) -> Result:
    """Only the first rank enters `opening`."""
    with meeting(invited, Console(options.quiet).say) as channel:
        if channel:
            if fit is None:
                raise AnabranchError("a site that only evaluates is one process: start it without torchrun")
            if channel.position:
                return Follower(channel, model, fit, data, options).run()
            return Leader(channel, model, fit, data, options).run(invited, opening, rounds)
        site = Site(invited, model, fit, data, options)
        with opening as backend:
            return site.run(backend, rounds)
