# SPDX-License-Identifier: Apache-2.0
"""Connects a user's model and loop with the transport and storage that the site is given."""
from __future__ import annotations

import contextlib
import dataclasses
import functools
import shutil
import sys
from collections.abc import Callable, Sequence
from typing import Any, NamedTuple

from anabranch._base._durable import make_private_folder
from anabranch._base.factory import is_factory
from anabranch._protocol.invitation import Invitation
from anabranch._protocol.privacy._disclosure import require_rows
from anabranch._protocol.transport.console import Console
from anabranch._protocol.transport.topics import Topics
from anabranch._protocol.wire.notices import Notice
from anabranch._protocol.wire.records import Fields
from anabranch._training.agreement.digests import SchemaDigests
from anabranch._training.agreement.peers import Peers
from anabranch._training.agreement.schema_check import SchemaCheck
from anabranch._training.agreement.tensor_checks import ReplacedBuffers, UnsharedIntegers
from anabranch._training.budget import build, site_budget
from anabranch._training.builtin import BUILT_IN
from anabranch._training.client.alone import Alone
from anabranch._training.client.client import Client
from anabranch._training.client.early_manifest import current_manifest, has_large_base
from anabranch._training.client.external_base import ExternalBase
from anabranch._training.client.persisted import PREFIX
from anabranch._training.client.rounded_steps import RoundedSteps
from anabranch._training.client.row_count import RowCount
from anabranch._training.client.state import State
from anabranch._training.client.training import Fit, Training
from anabranch._training.client.trial import Trial, resolve
from anabranch._training.data.batches import reusable
from anabranch._training.data.inputs import count_rows, possible_rows
from anabranch._training.join.best import Best, fetch_best
from anabranch._training.join.console import SiteConsole
from anabranch._training.join.options import SiteOptions
from anabranch._training.join.result import OnRequest, Result
from anabranch._training.join.rounding_check import RoundingCheck
from anabranch._training.join.rounds import take_part
from anabranch._training.loop.loop_state import in_use
from anabranch._training.loop.score import Score
from anabranch._training.methods.personal import personal_model
from anabranch._training.methods.registry import by_name
from anabranch._training.model.model import model_of
from anabranch._training.model.spans import bytes_of
from anabranch._training.stages.extension import Stages
from anabranch.errors import AnabranchError, Away


class Backend(NamedTuple):
    """A site's storage and transport.

    connect: called inside the memory budget, so that the transport counts toward it
    """

    state: State
    connect: Callable[[], Topics]
    client: type[Client]
    take_part: Callable[[Client, Training, Console, int | None], bool] = take_part
    manifest: Callable[[Topics], Fields | None] = current_manifest


class Site:
    """One site for one run. The constructor checks the arguments, and creates no file or connection."""

    def __init__(self, invited: Invitation, model: Any, fit: Fit | None, data: Any, options: SiteOptions
                 ) -> None:
        if not invited.client:
            raise AnabranchError("this invitation has no client name")
        self._only_evaluates = fit is None
        if fit is None:
            fit, options = _never_called, _of_evaluator(options, data)
        if not callable(fit):
            raise AnabranchError("fit must be a function: def fit(model, ask)")
        options.validate()
        self._methods = [method for method in by_name(options.methods).values() if method not in BUILT_IN]
        if not is_factory(model):
            model_of(model)
        self._invited, self._model, self._fit, self._options = invited, model, fit, options
        self._console, self._memory = SiteConsole(options.quiet), bytes_of(options.memory)
        self._test, self._samples, self._readings = reusable(options.test), options.samples, None
        self._data = data
        self._given = given = () if data is None else data if isinstance(data, (tuple, list)) else (data,)
        self.peers: Peers | None = None  # set by a simulation
        if data is not None:
            self._samples = self._samples or count_rows(given)
            if self._samples == 0:
                raise AnabranchError("`data` has no rows: a site needs at least one to take part")
            self._readings = None if self._samples else possible_rows(given)
            self._fit = behind_ask(fit, given)
        if self._samples and not self._only_evaluates:
            require_rows(self._samples, options.floor.min_rows, "the training data")
        if self._memory and not self._samples and not self._readings:
            raise AnabranchError("with `memory`, pass `data` or `samples`: counting would train the whole "
                                 "model")

    def run(self, backend: Backend, rounds: int | None = None) -> Result:
        """Takes part until the federation ends, or for this many receipts."""
        options, console, self._state = self._options, self._console, backend.state
        with contextlib.ExitStack() as stack:
            stack.callback(console.now, "")
            self._budget = stack.enter_context(
                site_budget(options.max_memory, self._state.folder, console.say))
            self._training = training = Training(
                model_of(build(self._model, self._budget)), self._fit, self._test, self._state,
                self._invited.federation, console, options.evaluate, options.metric, self._invited.client)
            stack.enter_context(in_use(training.model))
            topics = backend.connect()
            self._prepare(lambda: backend.manifest(topics))
            stack.callback(self._alone.close)
            client = backend.client(self._invited, topics, self._state, training, console, self._memory,
                                    options.floor, self._methods)
            client.on_notice, client._only_evaluates = self._on_notice, self._only_evaluates
            self._digests = SchemaDigests(self._schema, self._invited.federation, bool(options.floor.noise),
                                          functools.partial(declare_digests, client))
            if not self.peers:
                training.extensions.append(self._digests)
            client.count_samples = self._rows.by_trial
            self._rows.on_change = lambda: client.check_ins.missed()
            if self._budget:
                self._budget.declare = functools.partial(declare_memory, client)
            try:
                finished = backend.take_part(client, training, console, rounds)
            finally:
                client.close()
                training.settle()
            return self._result(client, finished)

    def _on_notice(self, notice: Notice) -> None:
        if self._options.on_notice:
            self._options.on_notice(notice)
        if warning := self._digests.warning_for(notice):
            self._training.warn(warning)
        if warning or notice.kind == "UNTRAINED":
            self._console.warned = notice.message

    def _prepare(self, read_manifest: Callable[[], Fields | None]) -> None:
        training, options, test, base = self._training, self._options, self._test, ExternalBase()
        training.extensions += [base, Stages(training.warn)]
        self._schema = SchemaCheck(self._data, test, self.peers, training.warn)
        training.extensions += [self._schema, UnsharedIntegers(training.warn),
                                ReplacedBuffers(lambda: self._state.rounds > 0, training.warn),
                                RoundedSteps(training.model, training.calls, training.warn)]
        score = None if test is None else lambda assignment: training.score_silently(assignment).value
        training.extensions.append(RoundingCheck(training.model, score, self._given, training.say))
        tries_functions = callable(test) or not self._samples
        manifest = read_manifest() if tries_functions and has_large_base(training.model) else None
        if manifest:
            base.prepare(training.model, manifest)
        training.reports_untrained = True
        can_compare = test is not None and not self._memory
        training.keeps_initial = (options.alone is None or bool(options.alone)) and can_compare
        self._alone = Alone(training, None, self._state, self._console)
        if options.alone == "live":
            training.beside = self._alone.metrics
        if self._budget:
            self._budget.attach(training, self._state, test, options.evaluate, self._methods)
        elif test is not None:
            training.score()  # unusable test data must fail before other sites wait for this one
        self._rows = RowCount(training, self._state, self._readings, manifest)
        if self._samples:
            self._state.samples = self._samples
        elif self._memory and self._readings:
            self._state.samples = resolve(self._readings, Trial())
        elif self._budget:
            self._state.samples = self._rows.by_trial("max_memory")
        else:
            self._rows.in_first_round()
        if self._state.samples:
            self._state.save()

    def _result(self, client: Client, finished: bool) -> Result:
        training, state, budget = self._training, self._state, self._budget
        score = None if self._test is None else training.score
        together = score() if score else None
        personal = personal_model(training.model, by_name(self._methods), state.folder, training.asked, score,
                                  training.warn)
        best = fetch_best(client, training, together, self._console.rounds) if finished else Best()
        baseline: Any = None
        if training.keeps_initial and finished and state.rounds and training.asked:
            self._persisted = list(state.folder.glob(f"{PREFIX}*.initial"))
            later = functools.cache(self._baseline_later)  # copies of the result share it
            baseline = self._baseline() if self._options.alone else OnRequest(later)
        return Result(training.model.module, state.rounds, together, baseline, self._console.rounds, finished,
                      client.notices, training.base, budget.description if budget else None, *personal,
                      best.version, best.score, best.weights, training.base_digests)

    def _baseline(self) -> Score | None:
        return self._budget.baseline(self._alone.best) if self._budget else self._alone.best()

    def _baseline_later(self) -> Score | None:
        """Trains the baseline after `run` has returned."""
        folder, torch = self._state.folder, sys.modules.get("torch")
        if not all(file.exists() for file in self._persisted):
            self._training.warn("the local-only baseline is withheld: the original state of ask.persist is "
                                f"no longer in {folder}. Read result.alone earlier, or pass alone=True")
            return None
        with contextlib.ExitStack() as stack:
            stack.callback(self._console.now, "")
            if not folder.exists():  # a temporary state folder is gone by now
                make_private_folder(folder)
                stack.callback(shutil.rmtree, folder, ignore_errors=True)
            if torch:  # results are often read under no_grad
                stack.enter_context(torch.inference_mode(False))
                stack.enter_context(torch.enable_grad())
            if self._budget:
                stack.enter_context(self._budget.resumed())
            return self._baseline()


def _of_evaluator(options: SiteOptions, data: Any) -> SiteOptions:
    if options.test is None and options.evaluate is None or data is not None or options.alone:
        raise AnabranchError("fit must be a function: def fit(model, ask). With fit=None the site only "
                             "evaluates, which needs `test` or `evaluate`, and neither `data` nor `alone`")
    samples = options.samples if (options.samples or 0) >= options.floor.min_rows else 1
    return dataclasses.replace(options, samples=samples, alone=False)


def _never_called(model: Any, ask: Any) -> None:
    raise AssertionError("an evaluator skips every training plan")


def declare_memory(client: Client, size: int) -> None:
    """Tells the job the memory by which it assigns spans to this site."""
    client.declared_memory = size
    client.check_in()


def declare_digests(client: Client, digests: str) -> None:
    """Gives the job the digests by which it compares this site with the others."""
    client.digests = digests
    try:
        client.check_in()
    except Away:  # which must not discard a finished training
        client.check_ins.missed()


def behind_ask(fit: Fit, given: Sequence[Any]) -> Fit:
    """A loop that gets its data from here."""
    return lambda model, ask: fit(model, ask, *given)
