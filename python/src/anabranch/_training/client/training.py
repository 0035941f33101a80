# SPDX-License-Identifier: Apache-2.0
"""A user's own training loop as what a client trains with."""
from __future__ import annotations

import contextlib
import dataclasses
import math
import pathlib
import secrets
import time
from typing import Any, Callable, Collection, Iterator, Mapping, Protocol, runtime_checkable


from anabranch._training.client import fit_result, persisted
from anabranch._base.memory.errors import TrainAgain
from anabranch._training.client.calls import Calls
from anabranch._training.client.origin import Origin
from anabranch._protocol.codec._noised import ZERO_UPDATE, has_noise, protects_sites
from anabranch._training.loop.ask import Ask
from anabranch._training.client.trainer import Trained, Vectors
from anabranch._protocol.codec import UpdateEncoder
from anabranch._protocol.transport.console import Console
from anabranch.errors import SitOut, WarnOnce
from anabranch._training.loop.extension import SiteExtension
from anabranch._training.model.fixed import published_value
from anabranch._protocol.codec.innovation import is_asked
from anabranch._training.client.local import LocalTensors
from anabranch._protocol.wire.features import users_extras
from anabranch._training.model.manifest import Layout, some
from anabranch._training.methods.method_run import MethodRun
from anabranch._training.model.model import Adjust, Array, Arrays, Model, TorchModel, storage_of
from anabranch._base.randomness import preserved, secret
from anabranch._base.vectors import Sliced
from anabranch._protocol.wire.records import Fields
from anabranch._protocol.wire.reported import limited, sendable
from anabranch._training.loop.score import Metric, Score, score
from anabranch._training.model.snapshot import Snapshot
from anabranch._training.client.round_training import UNTRAINED, RoundTraining
from anabranch._training.client.server_facts import explicit_settings
from anabranch._training.client.state import State
from anabranch._training.loop.stepped import recording_steps
from anabranch._training.loop.steps import METRIC as STEPS, StepCounter
from anabranch._training.model.weights import Version, own_vectors, require_shape

Fit = Callable[..., Any]  # (model, ask), and what a user gives beside these
INNOVATION_METRICS = 3  # that the client adds where a plan asks for innovations


@runtime_checkable
class Revertible(Protocol):
    """A loop that keeps local state outside the model."""

    def revert(self) -> None:
        """Undoes the last call, whose round was skipped."""


class Training:
    """Trains a user's model by her loop.

    as_baseline: runs the training of a baseline; a memory budget replaces it, and may return None instead
    beside: gives further metrics, before a version is measured
    call: runs the user's code, given its name; a memory budget replaces it
    extensions: their hooks are called in this order
    keeps_initial: whether `initial` will be needed after the model has been overwritten
    reports_untrained: whether a round that changes no parameter is reported to the site and the job
    """

    streams = True

    def __init__(self, model: Model, fit: Fit, test: Any, state: State, federation: str, console: Console,
                 evaluate: Fit | None = None, metric: Metric = None, site: str = "") -> None:
        self.model, self._fit, self._test = model, fit, test
        self._state, self._federation, self._console = state, federation, console
        self._evaluate, self._metric = evaluate, metric
        self.as_baseline: Callable[[Callable[[], bool]], bool | None] = lambda train: train()
        self.beside: Callable[[], dict[str, float]] = dict
        self.call: Callable[[str, Callable[[], Any]], Any] = lambda what, function: function()
        self._layout: Layout | None = None
        self._local = LocalTensors(state)
        self.warn, self.say = WarnOnce(site), console.say
        self.extensions: list[SiteExtension] = []
        self.keeps_initial = self.reports_untrained = False
        self.base: frozenset[str] = frozenset()  # see Result
        self.base_digests: dict[str, str] = {}
        self.calls = Calls(model, fit, state, self.say, self.warn)
        self._origin: Origin | None = None
        self.stepped: set[str] = set()
        self._changed: set[str] = set()
        self._frozen: set[str] = set()  # when the last fit began
        model.scratch = state.folder

    def initial(self) -> Snapshot:
        """The weights with which the model came. Copied at the first call."""
        return self.origin().weights()

    def origin(self) -> Origin:
        """The weights and loop state with which the site came. Recorded at the first call."""
        if self._origin is None:
            self._origin = Origin(self.model, self.calls, self._state)
        return self._origin

    @property
    def asked(self) -> Fields | None:
        """The settings of the newest round's training."""
        return self._state.asked

    @asked.setter
    def asked(self, settings: Fields | None) -> None:
        self._state.asked = settings

    def require_fit(self, manifest: Fields) -> None:
        """AnabranchError if the model is not the federation's."""
        for extension in self.extensions:
            extension.prepare(self.model, manifest)
        self._layout = layout = Layout(manifest, self.model, self._federation)
        self.settle()
        if self.keeps_initial:
            self.origin()
        here = self.model.read(layout.fixed)
        local = self._local.load(self.model, self.warn)
        replaced = {name: value for name, (setting, shape) in layout.fixed.items() if name not in local
                    and (value := published_value(name, setting, shape, here[name])) is not None}
        if replaced:
            self.warn(f"the published values replace this site's own in {some(replaced)}. If each site has "
                      "its own, the operator must publish them with local=")
        if layout.unshared:
            self.warn(f"the complex tensors {some(layout.unshared)} are not averaged, because they were "
                      "published as local. To average them, start a federation with anabranch.publish")
        self.model.write({**local, **replaced})

    def settle(self) -> None:
        """Keeps the local tensors of the last training if its update was written, else restores them."""
        persisted.commit(self._state.folder, self._state.has_answered)
        self._local.settle()

    def trained_tensors(self) -> set[str]:
        """The manifest's names of the tensors that an optimizer stepped or that changed in the last round."""
        assert self._layout
        return {self._layout.published[name] for name in self._changed}

    def own_vectors(self) -> dict[int, Sliced]:
        """The model's weights by block."""
        assert self._layout
        return own_vectors(self.model, self._layout)

    def narrow(self, plan: Fields, manifest: Fields) -> Fields:
        """The plan as this site will follow it."""
        for extension in self.extensions:
            plan = extension.narrow(plan, manifest)
        return plan

    def load(self, vectors: Mapping[int, Sliced]) -> Version:
        """Gives the model the federation's values."""
        assert self._layout
        self.settle()
        version = Version(self.model, self._layout, vectors)
        version.load()
        return version

    def receive(self, vectors: Vectors) -> dict[str, Array]:
        """Gives the model the federation's values; returns them by name."""
        assert self._layout
        self.load(vectors)
        return self._layout.arrays(vectors)

    def train(self, announcement: Fields, manifest: Fields, received: Vectors, encoder: UpdateEncoder
              ) -> Trained:
        """Has the user's loop train as the plan asks."""
        return self.train_with(None, announcement, manifest, received, encoder)

    def train_with(self, method: MethodRun | None, announcement: Fields, manifest: Fields, received: Vectors,
                   encoder: UpdateEncoder) -> Trained:
        """Trains between the hooks of a client method, if there is one."""
        assert self._layout
        self.settle()
        plan, beside = announcement["plan"], self.beside()
        round_ = RoundTraining(self, self._state, self._layout, announcement, received, encoder)
        self._state.asked = asked_by(plan)
        metrics = {**self.held_out(plan["assignment"]), **beside}
        try:
            uploaded, measured = round_.train(method)
        except SitOut as reason:
            if not protects_sites(plan) or isinstance(reason, TrainAgain):
                raise
            self.warn(f"round {plan['round']}: {reason}. {ZERO_UPDATE}")
            return round_.zero_update(self._limited(metrics, 0))
        for extension in self.extensions:
            round_.check_with(extension)
        self._changed = round_.changed
        if round_.is_untrained and self.reports_untrained:
            self.warn(UNTRAINED)
            if not has_noise(plan):  # where nothing that is sent may depend on the data
                metrics["anabranch.untrained"] = 1
        elif self.reports_untrained and (idle := round_.idle_layer(manifest)):
            self.warn(f"it was the turn of {some(idle)}, but fit trained none of them. Create the optimizer "
                      "inside fit, and do not use reentrant gradient checkpointing")
        if has_noise(plan):
            round_.explain_fixed_tensors(manifest)
        self._local.stage(plan["planId"], self.model.read(round_.local_names()), round_.undo())
        reserved = INNOVATION_METRICS if is_asked(plan) else 0
        return round_.update(uploaded, self._limited({**metrics, **measured}, reserved))

    def revert(self) -> None:
        """Undoes the last call of a loop that keeps local state outside the model."""
        persisted.discard(self._state.folder)
        if isinstance(self._fit, Revertible):
            self._fit.revert()

    def _limited(self, metrics: dict[str, float], reserved: int) -> dict[str, float]:
        declared = self._state.samples
        if 0 < declared < int(metrics.get("samples", 0)):
            self.warn(f"fit reports more samples than the {declared} that this site joined with, so its "
                      f"updates count as {declared}. If that is too few, pass samples= to join")
        # The sample count is sent in a field of its own.
        return limited(metrics, reserved - ("samples" in metrics), self.warn)

    def evaluate(self, plan: Fields, received: Vectors) -> dict[str, float]:
        """Metrics of the federation's model, for a plan that trains nothing."""
        self.settle()
        beside = self.beside()
        self.load(received)
        assignment = plan.get("assignment")
        own = None
        if evaluate := self._evaluate:
            ask = self._ask(plan["round"], plan["seed"], frozenset(), None,
                            self._state.task_folder("evaluation"), asked_by(plan))
            ask = dataclasses.replace(ask, purpose="evaluate")
            with preserved(), self.model.evaluating(), self._scoring(assignment):
                own = self.call("evaluate", lambda: evaluate(self.model.module, ask))
        return limited({**self.held_out(assignment), **beside, **sendable(own, self.warn)}, 0, self.warn)

    def held_out(self, assignment: Fields | None = None) -> dict[str, float]:
        """Metrics of the model as it is, on samples that it does not train on."""
        return {} if self._test is None else self.score(assignment).metrics()

    @contextlib.contextmanager
    def _scoring(self, assignment: Fields | None) -> Iterator[None]:
        with contextlib.ExitStack() as stack:
            for extension in self.extensions:
                stack.enter_context(extension.around_scoring(assignment))
            yield

    def score(self, assignment: Fields | None = None) -> Score:
        """How good the model is now: the network of a round's assignment, or the whole one."""
        found = self.score_silently(assignment)
        if found.note:
            self.warn(found.note)
        return found

    def score_silently(self, assignment: Fields | None) -> Score:
        """Like `score`, without a warning if the score is undefined."""
        with self._scoring(assignment):
            found: Score = self.call("scoring", lambda: score(self.model, self._test, self._metric))
        return found

    def fit(self, round_: int, seed: int, trained: frozenset[str], adjust: Adjust | None,
            folder: pathlib.Path, settings: Fields | None = None, local: Collection[str] = (),
            amend: Callable[[Ask], Ask] = lambda ask: ask,
            stored: Callable[[], Collection[str]] | None = None) -> dict[str, float]:
        """Calls the user's loop once; returns what it measured.

        If its result was stored in this round, before the process was killed, it is not called again.

        stored: returns the names of the tensors that are stored for that case; by default all
        """
        if round_ and (returned := fit_result.restore(folder, self.model)):
            self.stepped = returned.stepped
            return sendable(returned.metrics, self.warn)
        asked = settings or self.asked
        assert asked
        self._frozen = self.model.frozen()
        counter = StepCounter(self.model.module, local, resumed=has_checkpoint(folder))
        ask = self._ask(round_, seed, trained, adjust, folder, asked)
        ask = amend(dataclasses.replace(ask, _counter=counter, _unchanged=lambda: self._unchanged(stored)))
        start = time.perf_counter()
        with self.model.training(trained, adjust, local), counter.counting(), \
                recording_steps(self.model) as self.stepped, contextlib.ExitStack() as stack:
            for extension in self.extensions:
                ask = stack.enter_context(extension.around_fit(ask))
            with self.calls.around_fit(ask) as ask, \
                    secret(self.warn) if ask.noise_multiplier else contextlib.nullcontext():
                measured = self.calls.watch(self._call_fit, ask)
        metrics = {"seconds": time.perf_counter() - start, **counter.metrics()}
        for extension in self.extensions:
            metrics.update(extension.metrics())
        metrics.update(measured)
        if round_ and counter.is_incomplete and STEPS not in metrics:
            self.warn(f"round {round_} reports no metric '{STEPS}', because fit resumed from its own "
                      f"checkpoint. Return '{STEPS}' from fit, or use ask.each_epoch or ask.keep")
        if round_:
            names = stored() if stored else self.model.types().keys() - self.model.external
            if fit_result.is_worth_storing(self.model, names, time.perf_counter() - start):
                fit_result.store(folder, self.model, names, fit_result.FitResult(metrics, self.stepped))
        return metrics

    def _call_fit(self, ask: Ask) -> dict[str, float]:
        """The loop is called even if all of the round's tensors are frozen, because it may unfreeze some."""
        try:
            return sendable(self.call("fit", lambda: self._fit(self.model.module, ask)), self.warn)
        except RuntimeError as error:
            if not (ask.round and "does not require grad" in str(error)
                    and self._trains_only_others(ask.trained)):
                raise
        self.warn("a round was assigned only tensors that this site has frozen, so no parameter was trained. "
                  "Use schedule.blocks: whole, or publish with stages=")
        return {}

    def _trains_only_others(self, trained: Collection[str]) -> bool:
        """Whether the loop's backward pass would fail because no parameter is left that needs a gradient."""
        trainable = self.model.parameters().keys() - self._frozen if isinstance(self.model, TorchModel) else ()
        return bool(trainable) and not any(name in trained for name in trainable)

    def _unchanged(self, stored: Callable[[], Collection[str]] | None) -> set[Any]:
        """The storage of the frozen tensors that an epoch's checkpoint can omit."""
        if not isinstance(self.model, TorchModel):
            return set()
        names = self.model.external | (self._frozen.difference(stored()) if stored else set())
        return {storage_of(tensor) for name, tensor in self.model.tensors().items() if name in names}

    def _ask(self, round_: int, seed: int, trained: frozenset[str], adjust: Adjust | None,
             folder: pathlib.Path, asked: Fields) -> Ask:
        what = f"round {round_}: training" if round_ else "training"
        of_epoch = math.ceil(max(1, self._state.samples) / asked["batchSize"])
        steps = asked.get("steps") or asked["epochs"] * of_epoch
        noise = asked.get("noise")
        inside = noise if noise and noise["by"] == "TRAINING" else {"multiplier": 0, "clip": 0}
        # The baseline releases nothing and needs no noise, but a clip of 0 would erase its gradients.
        multiplier = inside["multiplier"] if round_ else 0
        if multiplier:
            seed = secrets.randbits(63)
        self._console.now(what)
        return Ask(round_, math.ceil(steps / of_epoch), asked["batchSize"], asked["learningRate"],
                   asked["momentum"], asked["proximal"], steps, trained, asked["stage"], asked["lambda"],
                   asked["gamma"], seed % 2**63, users_extras(asked["extra"]), folder, adjust,
                   lambda done, of: self._console.progress(what, done, of),
                   micro_batch_size=asked.get("microBatchSize") or asked["batchSize"],
                   mask_absent_labels=asked.get("maskAbsentLabels", False),
                   noise_multiplier=multiplier, noise_clip=inside["clip"], samples=self._state.samples,
                   schedule_round=round_, _explicit=explicit_settings(asked))


def has_checkpoint(folder: pathlib.Path) -> bool:
    """Whether an interrupted training has left files that the loop may resume from."""
    return any(file.suffix != ".unfinished" for file in folder.glob("*"))


def asked_by(plan: Fields) -> Fields:
    """How a plan asks to train."""
    return {**plan["training"], **{name: plan["assignment"][name] for name in ("lambda", "gamma", "stage")}}


def require_shapes(received: Arrays, now: Arrays) -> None:
    """A loop over a dict of arrays may replace them with others."""
    for name, before in received.items():
        require_shape(name, before.shape, now[name].shape if name in now else None)
