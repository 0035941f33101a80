# SPDX-License-Identifier: Apache-2.0
"""Exact totals of sites that are threads on one machine."""

from __future__ import annotations

import concurrent.futures
import pathlib
import tempfile
import threading
from collections.abc import Callable, Mapping, Sequence

import numpy as np

from anabranch._base._durable import without_syncing
from anabranch._base.documents import Document
from anabranch._base.primes import prime
from anabranch._base.shareable import RefusalError
from anabranch._protocol.invitation import Invitation
from anabranch._protocol.privacy import exact_sums
from anabranch._protocol.privacy._schemes import BETWEEN_SITES, KEY
from anabranch._protocol.transport.console import Console
from anabranch._questions.site import QuestionSite
from anabranch._questions.totals.exchange import publish_totals, settings_of_question
from anabranch._questions.totals.program import Replay
from anabranch._simulation.rehearsal import RehearsedSite, at_each
from anabranch._simulation.server.jvm import Jvm
from anabranch.errors import AnabranchError
from anabranch.simulate import NAME

REFUSAL_SECONDS = 2  # for the other sites to come to the same refusal


class _Listener(Console):
    """A client reports that it has lost the broker. After a failure, that ends its thread."""

    def __init__(self, ended: threading.Event) -> None:
        super().__init__(quiet=True)
        self._ended = ended

    def say(self, text: str) -> None:
        if self._ended.is_set():
            raise AnabranchError("the simulation has ended")

    now = say


def in_process(sites: Sequence[Replay]) -> None:
    """Adds the sites' requests without a job, until their programs end."""
    while sites[0].request:
        words = zip(*(exact_sums.residues(each.request.parts) for each in sites if each.request), strict=True)
        runs = [np.sum(own, axis=0) % prime(exact_sums.WORD_BITS, run) for run, own in enumerate(words, 1)]
        for each in sites:
            each.take(runs)


def run_sites(rehearsed: Mapping[str, RehearsedSite], prepare: Callable[[RehearsedSite], QuestionSite]
              ) -> Document:
    """Starts a job for sums and a thread for each site, and returns their outcome."""
    names, sites, ended = list(rehearsed), at_each(rehearsed, prepare), threading.Event()
    is_masked = rehearsed[names[0]].limits.is_masked
    # Both schemes give the same sums, and masks between sites take one checkpoint less for each.
    protection = ({"protection.kind": "masked", KEY: BETWEEN_SITES} if is_masked
                  else {"protection.kind": "plain"})
    config = {"round.deadline": "30d", **settings_of_question(protection), "federation": NAME,
              "cohort.size": len(names)}
    outcomes = {name: concurrent.futures.Future[Document]() for name in names}

    def take_part(name: str) -> None:
        try:
            with without_syncing(), tempfile.TemporaryDirectory(dir=jvm.folder) as folder:
                found = sites[name].take_part(Invitation(jvm.federation, [jvm.brokers], name),
                                              pathlib.Path(folder), jvm.floor, _Listener(ended))
            outcomes[name].set_result(found)
        except Exception as problem:
            outcomes[name].set_exception(problem)

    with Jvm(config, sites=len(names), reuse=True) as jvm:
        publish_totals(Invitation(jvm.federation, [jvm.brokers]), streams=True)
        jvm.submit()
        try:
            for name in names:
                threading.Thread(target=take_part, args=(name,), daemon=True).start()
            while True:
                done, waiting = concurrent.futures.wait(outcomes.values(), 0.2)
                # A rule on the pooled rows ends all sites at once, so the JVM can stay for the next call.
                if any(isinstance(each.exception(), RefusalError) for each in done) and not (
                        concurrent.futures.wait(waiting, REFUSAL_SECONDS).not_done):
                    break
                at_each({name: each for name, each in outcomes.items() if each in done},
                        concurrent.futures.Future.result)
                if not waiting:
                    break
                jvm.require_health()
        finally:
            ended.set()
    return at_each(outcomes, concurrent.futures.Future.result)[names[0]]
