# SPDX-License-Identifier: Apache-2.0
"""Taking part with a model and a training loop of one's own."""
from __future__ import annotations

import contextlib
import dataclasses
import functools
import os
import pathlib
from typing import Any, Callable, Iterable, Literal, Sequence

from anabranch._model import adapter
from anabranch._base._durable import without_syncing
from anabranch._site.alone import Alone
from anabranch._data.batches import reusable
from anabranch.budget import build, limit_of, site_budget
from anabranch._site.client import Client
from anabranch._transport.console import Console
from anabranch._site.early_manifest import downloaded_base, early_manifest
from anabranch.errors import AnabranchError, Away
from anabranch._site.external_base import ExternalBase
from anabranch._base.factory import is_factory
from anabranch._transport.idle_readers import IdleReaders
from anabranch._data.inputs import count_rows, possible_rows
from anabranch.invitation import Invitation, invitation
from anabranch.methods import BUILT_IN, ClientMethod, by_name
from anabranch._model.model import Arrays, model_of
from anabranch._wire.notices import Notice
from anabranch._methods.personal import personal_model
from anabranch.privacy.floor import PrivacyFloor
from anabranch.privacy.model_key import ModelKey
from anabranch._data.readings import Readings
from anabranch._wire.records import Fields
from anabranch._base.schedule import Backoff
from anabranch._loop.score import Metric, Score, require_metric, verdict
from anabranch.simulation.site import SimulatedClient, SimulatedState, simulated_link
from anabranch._model.spans import bytes_of
from anabranch.stages.extension import Stages
from anabranch._site.state import State, default_folder
from anabranch._transport.topics import Topics
from anabranch._site.training import Fit, Training
from anabranch._site.trial import Trial, count_by_trial, resolve

TRIAL = {"epochs": 1, "batchSize": 32, "learningRate": 0.01, "momentum": 0.0, "proximal": 0.0, "extra": {},
         "lambda": 0.0, "gamma": 0.0, "stage": 1}


@dataclasses.dataclass(frozen=True)
class Result:
    """The outcome of `join`. Printing it compares the federated model with local-only training.

    model: the model that was passed in, with the federation's latest weights
    counted: the number of rounds in which this client's update was aggregated
    together: the model's score on the test data; None without test data
    alone: the local-only baseline: the best score in as many rounds of training on this site's data only,
        from the model's initial weights. None without test data, or if nothing was trained
    rounds: for each receipt, the outcome of the update, its metrics, and its size as "bytes" (None if an
        earlier process sent it)
    finished: whether the federation has ended, as opposed to this client having left
    notices: each round that this client skipped, and each of its updates that was rejected, clipped or capped
    base: the tensors of a PEFT model that no round has changed, which `save_adapter` leaves out
    plan: the last memory plan that the site chose for `max_memory`
    personal: the site's own model under a client method that keeps one, else None. It is a copy of `model`
        that shares its frozen tensors
    personal_score: the personal model's score on the test data
    """

    model: Any
    counted: int
    together: Score | None
    alone: Score | None
    rounds: list[dict[str, Any]]
    finished: bool
    notices: list[Notice] = dataclasses.field(default_factory=list)
    base: frozenset[str] = dataclasses.field(default=frozenset(), repr=False)
    plan: str | None = None
    personal: Any = None
    personal_score: Score | None = None

    def save_adapter(self, folder: str | os.PathLike[str]) -> None:
        """Saves the model's PEFT adapter, for `peft.PeftModel.from_pretrained`."""
        adapter.save_adapter(self.model, folder, self.base)

    def __str__(self) -> str:
        if self.personal_score and self.together:
            alone = f", {self.alone.value:.2f} alone: {verdict(self.personal_score, self.alone)}" if self.alone else ""
            return f"{self.personal_score} with the personal model, {self.together.value:.2f} together{alone}"
        if self.together is None:
            return f"contributed to {self.counted} rounds; pass test=(x, y) for a local-only baseline"
        if self.alone is None:
            return f"{self.together} together"
        ours, theirs = self.together.value, self.alone.value
        digits = 2 if f"{ours:.2f}" != f"{theirs:.2f}" else 3
        return (f"{self.together.name} {ours:.{digits}f} together, {theirs:.{digits}f} alone: "
                f"{verdict(self.together, self.alone)}")


def join(invite: str | os.PathLike[str] | Invitation, model: Any, fit: Fit, *, data: Any = None,
         test: Any = None, samples: int | None = None, alone: bool | Literal["live"] = True,
         evaluate: Fit | None = None, rounds: int | None = None,
         state: str | os.PathLike[str] | None = None, quiet: bool = False,
         memory: int | str | None = None, floor: PrivacyFloor = PrivacyFloor(), metric: Metric = None,
         on_notice: Callable[[Notice], None] | None = None, methods: Iterable[ClientMethod] = (),
         max_memory: int | str | None = None) -> Result:
    """Trains in a federation until it finishes.

        result = anabranch.join("hospital-1.invite", Readmission(), fit, test=(x_test, y_test))

    invite: the invitation file from the federation's operator
    model: a torch.nn.Module or a dict of NumPy arrays with the operator's architecture, or a function that
        returns one. It receives the federation's weights before each round and at the end
    fit: fit(model, ask) trains the model with the settings in `ask` (see Ask). It may return a dict of
        metrics, which round reports average over the clients
    data: further arguments of fit: with data=(x, y) it is called as fit(model, ask, x, y)
    test: held-out data, as (x, y), a Dataset, a DataLoader or a dict with "labels"; or a function that takes
        the model and returns its score, higher is better
    metric: for test data: "auc", "accuracy", "dice", "r2", or a function of (y_true, y_pred) for which higher
        is better. By default it is inferred from the model's output and the targets
    samples: the number of training rows, which is this client's weight. The default is the rows of `data`;
        if these are unclear, fit is first called for one epoch, and the rows that reach the model are counted
    alone: whether to train a local-only baseline at the end, for the same number of rounds. With "live" it is
        trained round by round, which doubles the time, and its score is reported to the dashboard
    evaluate: evaluate(model, ask) returns metrics for evaluation rounds, in addition to those of `test`;
        the metric "heldOutSamples" is their weight
    rounds: leave after this many receipts
    state: the state folder. Calling `join` again with it resumes after a crash, even in the middle of a round
        if fit uses Ask.each_epoch
    quiet: prints nothing
    memory: the memory available for training, such as "200mb", in addition to the copies of the weights that
        are sent and received. Only the blocks that fit get gradients; see `example` of publish. There is no
        local-only baseline then, because it would train the whole model
    max_memory: an upper bound on how much this process's resident memory grows during the call, such as
        "256mb"; see docs/memory.md. Pass a function as `model`, so that the weights are never all in memory.
        To plan, fit is first called with ask.round == 0 in dry runs whose results are discarded
    floor: this client's minimum privacy policy; without one it accepts any plan
    on_notice: called with each entry of `Result.notices` when it arises
    methods: client methods that the federation may ask for with `training.method`, in addition to the
        built-in ones. The site skips rounds that ask for any other

    On Ctrl-C the client leaves the federation cleanly and `join` returns. Problems that you must fix raise
    AnabranchError.
    """
    invited = invitation(invite)
    if not invited.client:
        raise AnabranchError("this invitation has no client name")
    if not callable(fit):
        raise AnabranchError("fit must be a function: def fit(model, ask)")
    if samples is not None and samples < 1:
        raise AnabranchError(f"samples is {samples}: a site needs at least one")
    require_metric(metric, test)
    methods = [method for method in by_name(methods).values() if method not in BUILT_IN]
    console, limit, bound = Console(quiet), bytes_of(memory), limit_of(max_memory)
    if not is_factory(model):
        model_of(model)  # rejects other objects before a state folder is created
    test, readings = reusable(test), None
    if data is not None:
        given = data if isinstance(data, (tuple, list)) else (data,)
        samples = samples or count_rows(given)
        if samples == 0:
            raise AnabranchError("`data` has no rows: a site needs at least one to take part")
        readings = None if samples else possible_rows(given)
        fit = behind_ask(fit, given)
    if limit and not samples and not readings:
        raise AnabranchError("with `memory`, pass `data` or `samples`: counting would train the whole model")
    if alone == "live" and (limit or bound or test is None):
        raise AnabranchError('alone="live" needs `test`, and the memory for the whole model')
    folder = pathlib.Path(state) if state else default_folder(invited.federation, invited.client)
    with contextlib.ExitStack() as stack:
        link = simulated_link.get()
        if link:
            stack.enter_context(without_syncing())
        kept = stack.enter_context(contextlib.closing(
            (SimulatedState if link else State)(folder, invited.federation, invited.client)))
        stack.callback(console.now, "")
        budget = stack.enter_context(site_budget(max_memory, folder, console.say))
        model = build(model, budget)
        ours = model_of(model)
        training = Training(ours, fit, test, kept, invited.federation, console, evaluate, metric,
                            invited.client)
        base, topics = ExternalBase(), link or Topics(invited, ModelKey(floor.model_key))
        if not budget and not link:  # a budget's plans leave no room for a consumer during training
            topics.idle_readers = stack.enter_context(contextlib.closing(IdleReaders(topics.cluster)))
        training.extensions += [base, Stages(training.warn)]
        if manifest := early_manifest(topics, ours) if callable(test) or not samples else None:
            base.prepare(ours, manifest)
        training.keeps_initial = bool(alone) and not limit and test is not None
        apart = Alone(training, None, kept, console)
        if alone == "live":
            training.beside = apart.metrics
        if budget:
            budget.attach(training, kept, test, evaluate, methods)
        elif test is not None:
            training.score()  # what does not work is to be seen now, and not by others who wait
        if limit and readings:
            samples = resolve(readings, Trial(), training.warn)
        replaced = downloaded_base(manifest, ours) if manifest and not training.keeps_initial else set()
        kept.samples = samples or count_samples(
            training, ours.snapshot(ours.types().keys() - ours.external - replaced), kept, readings)
        kept.save()
        client = (SimulatedClient if link else Client)(invited, topics, kept, training, console, limit, floor,
                                                       methods)
        client.on_notice = on_notice
        if budget:
            budget.declare = functools.partial(declare_memory, client)
        try:
            finished = take_part(client, training, console, rounds)
        finally:
            client.close()
            training.settle()
        together = None if test is None else training.score()
        personal = personal_model(ours, by_name(methods), kept.folder, training.asked,
                                  None if test is None else training.score, training.warn)
        baseline = None
        if alone and not limit and finished and together and kept.rounds and training.asked:
            baseline = budget.baseline(apart.best) if budget else apart.best()
        return Result(model, kept.rounds, together, baseline, console.rounds, finished, client.notices, training.base,
                      budget.description if budget else None, *personal)


def declare_memory(client: Client, size: int) -> None:
    """Tells the job the memory by which it assigns spans to this site."""
    client.declared_memory = size
    client.check_in()


def behind_ask(fit: Fit, given: Sequence[Any]) -> Fit:
    """A loop that gets its data from here."""
    return lambda model, ask: fit(model, ask, *given)


def take_part(client: Client, training: Training, console: Console, rounds: int | None) -> bool:
    """Answers plans to the end, then gives the model the newest weights; returns whether it was the end."""
    console.say(f"{client.me} joins '{client.topics.federation}' with {client.state.samples} samples")
    try:
        try:
            newest = client.take_part(rounds)
        finally:
            if client.newest:
                client.check_in("LEAVING")
        backoff = Backoff()
        while True:
            try:
                bring_home(client, training, newest)
                return bool(newest["state"] == "FINISHED")
            except Away as away:
                if backoff.failed():
                    console.say(f"{away}; retrying until the newest weights are downloaded")
    except KeyboardInterrupt:
        console.say("left the federation; call join again to resume")
        try:
            if client.newest:
                bring_home(client, training, client.newest)
        except Away:
            console.say("the model has the weights of an earlier round")
        return False


def bring_home(client: Client, training: Training, newest: Fields) -> None:
    """Gives the model the weights of an announcement."""
    manifest = client.manifest(newest)
    deployed = manifest["stages"][-1] if manifest["stages"] else None
    blocks = (sorted(deployed["trainBlocks"] + deployed["holdBlocks"]) if deployed
              else [block["index"] for block in manifest["blocks"]])
    training.load(client.download(newest, blocks))
    training.base = adapter.unchanged_base(manifest, newest, training.model)


def count_samples(training: Training, initial: Arrays, kept: State,
                  readings: Readings | None = None) -> int:
    """Tries the user's loop for an epoch and counts what it trains on."""
    earlier, kept.samples = kept.samples, 0  # the trial's ask must not depend on earlier data
    return count_by_trial(training, initial, TRIAL, readings, earlier)
