# SPDX-License-Identifier: Apache-2.0
"""The site extension that plans each round for a budget and enforces the plan."""
from __future__ import annotations

import contextlib
import dataclasses
import gc
import pathlib
import tempfile
import traceback
from collections.abc import Callable, Iterable, Iterator
from typing import Any

from anabranch._base.memory.allocator import trim
from anabranch._base.memory.errors import OverBudget, TrainAgain, mib
from anabranch._base.memory.pool import Pool
from anabranch._base.memory.process import MIB, Meter, eager_free
from anabranch._base.randomness import exclusive, seeded
from anabranch._protocol.privacy.floor import kind_of
from anabranch._protocol.transport.transport_memory import transport_bytes
from anabranch._protocol.wire.records import Fields
from anabranch._training.budget import checkpoints, stale
from anabranch._training.budget.accounts import Accounts
from anabranch._training.budget.caches import Caches
from anabranch._training.budget.factory import build_mapped
from anabranch._training.budget.guard import Guard, Handler, unchecked
from anabranch._training.budget.planner import Plan, Planner
from anabranch._training.budget.recompute import kinds_for, recomputing
from anabranch._training.budget.rehearsal import Enough, Measurement, Rehearsal
from anabranch._training.budget.scoring import Scorer
from anabranch._training.budget.span_levels import highest_level, levels_of, with_span
from anabranch._training.budget.splitting import Effect, FirstStep, effect_of
from anabranch._training.budget.spool import Spool
from anabranch._training.budget.user_code import has_data_limit
from anabranch._training.budget.workload import (
    Trial,
    couples_rows,
    key_of,
    noise_of,
    planner_for,
    unmeasured_planner,
)
from anabranch._training.client.state import State
from anabranch._training.client.training import Fit, Training, asked_by
from anabranch._training.loop.ask import Ask
from anabranch._training.loop.extension import SiteExtension
from anabranch._training.loop.predictions import batch_limit
from anabranch._training.methods.method_api import ClientMethod
from anabranch._training.model.layout import Layout
from anabranch._training.model.manifest import has_partial_networks
from anabranch._training.model.model import Model, TorchModel
from anabranch._training.model.wrappers import unwrap
from anabranch.errors import AnabranchError, SitOut

_CAVEATS: dict[Effect | None, str] = {Effect.CHANGED: " (splitting changes the gradient)",
                                      Effect.UNKNOWN: " (assuming that the loss is a mean over rows)"}


@dataclasses.dataclass
class Work:
    """One kind of training.

    cached: bytes that earlier rounds have cached, which its dry runs therefore did not create
    copies: bytes that are held throughout the round
    ceiling: the highest peak that is still trusted, once a plan has needed more than its dry run
    splitting: None until a plan has needed micro-batches
    is_measured: False if `fit` fails in a dry run
    is_pooled: False once `fit` has needed more than its dry run
    """

    planner: Planner
    settings: Fields
    trained: frozenset[str]
    staged: bool
    cached: int = 0
    copies: int = 0
    ceiling: float = float("inf")
    splitting: Effect | None = None
    is_measured: bool = True
    is_pooled: bool = True


class Budget(SiteExtension):
    """Must be the last extension, so that its dry runs see what the others do to the model.

    description: the newest plan in words
    declare: tells the job the memory by which it assigns spans
    """

    def __init__(self, meter: Meter, folder: pathlib.Path, say: Callable[[str], None]) -> None:
        self._meter, self._folder, self._say = meter, folder, say
        self.guard = Guard(meter, Spool(folder))
        self._pool = Pool(meter)
        self.description: str | None = None
        self.declare: Callable[[int], object] = lambda size: None
        self._works: dict[object, Work] = {}
        self._chosen: tuple[Work, Plan] | None = None
        self._rehearsal: tuple[Rehearsal, Trial] | None = None
        self._first_step: FirstStep | None = None
        self._transport = self._cached = 0

    def build(self, factory: Callable[[], Any]) -> Any:
        """The factory's module, with mapped weights."""
        with exclusive:
            module = build_mapped(factory, self.guard)
        self._meter.rebase()  # the weights of a module that was built before join count as well
        return module

    def attach(self, training: Training, state: State, test: Any, evaluate: Fit | None = None,
               methods: Iterable[ClientMethod] = ()) -> None:
        """Adds this extension, and checks the test data in a dry run."""
        assert isinstance(training.model, TorchModel)
        self._training, self._state, self._model = training, state, training.model
        self._evaluate, self._methods = evaluate, list(methods)
        self._accounts = Accounts(self.guard.spool, self._model)
        self._caches = Caches(self._model.module)
        self._scorer = Scorer(self.guard, self._model, self._caches)
        training.extensions.append(self)
        training.call, training.as_baseline = self._call, self.baseline
        if callable(test):
            self._scorer.measure_function(lambda: test(self._model.module))
        elif test is not None:
            self._scorer.measure_data(test, training._metric)

    def _call[T](self, what: str, function: Callable[[], T]) -> T:
        def with_pool() -> T:
            self._pool.fill()
            return function()

        return self.guard.call(what, with_pool)

    def prepare(self, model: Model, manifest: Fields) -> None:
        with self.guard.handled_by(unchecked):  # other extensions may have attached tensors
            self.guard.spool.adopt(self._model.tensors().values())
        # Only in an external base would a change of the checkpoint be noticed.
        tensors = self._model.tensors()
        external = {id(tensors[name]) for name in model.external & tensors.keys()}
        self.guard.spool.make_writable(each for each in (*tensors.values(), *model.module.buffers())
                                       if id(each) not in external)
        self._transport = transport_bytes(bool(manifest.get("encryption")))

    def narrow(self, plan: Fields, manifest: Fields) -> Fields:
        assignment = plan["assignment"]
        if not assignment["trainBlocks"]:
            return plan
        layout = Layout(manifest, self._model, "")

        def work_of(blocks: list[int]) -> Work:
            trained = frozenset(name for name in self._model.types() if name not in self._model.external
                                and layout.block.get(name, blocks[0]) in blocks)
            work = self._work(trained, asked_by(plan), staged=bool(manifest["stages"]))
            work.copies = self._accounts.copies(plan, layout, work.planner.whole.trained, self._methods)
            work.copies += work.cached
            return work

        whole = assignment["trainBlocks"]
        spans = [span["trainBlocks"] for span in assignment["spans"] if set(span["trainBlocks"]) < set(whole)]
        for blocks in whole, *spans:
            if chosen := self._choose(work := work_of(blocks)):
                names = ", ".join(manifest["blocks"][block]["name"] for block in blocks)
                self._follow(work, chosen, f", only the blocks {names}" if blocks != whole
                             else f", stage {assignment['stage']}" if manifest["stages"] else "")
                return plan if blocks == whole else with_span(plan, blocks)
        hidden = kind_of(plan) in ("masked", "encrypted")
        levels = {} if hidden else levels_of(plan, manifest)
        needed = self._smallest_budget(work_of(whole))
        if level := highest_level(levels, lambda blocks: self._choose(work_of(blocks)) is not None):
            self.declare(level)
            raise SitOut(f'training the whole model needs max_memory="{needed}mb", so this site has asked '
                         "for a span of it from the next round on")
        if levels:
            needed = min(needed, max(self._smallest_budget(work_of(each)) for each in levels[min(levels)]))
        problem = self._too_small(work_of(whole), needed)
        if hidden:
            problem += f". Updates are {kind_of(plan)}, so a site cannot train a span of its own"
        if len(manifest["stages"]) > 1:  # another stage may fit
            if not has_partial_networks(manifest):
                problem += ". The operator can also divide the layer further, with `blocks` of publish"
            raise SitOut(f"in stage {assignment['stage']}, {problem}")
        raise AnabranchError(problem)

    @contextlib.contextmanager
    def resumed(self) -> Iterator[None]:
        """Applies the budget again after `join` has returned, still counted from its start."""
        with contextlib.nullcontext() if self._meter.shared else eager_free(), self.guard:
            self.guard.spool.drop_all()  # the caller may have used the model
            _collect()
            yield

    def baseline[T](self, train: Callable[[], T]) -> T | None:
        """Trains the local-only baseline, or says why it does not fit."""
        assert self._training.asked
        settings = {**self._training.asked, "noise": None}
        trained = frozenset(self._model.types().keys() - self._model.external)
        try:
            work = self._work(trained, settings, staged=False)
        except OverBudget as problem:
            self._training.warn(f"the local-only baseline is skipped: {problem}")
            return None
        # The loop's optimizers and caches stay in memory while the baseline fills its own.
        work.copies = self._chosen[0].copies + self._chosen[0].planner.whole.kept if self._chosen else 0
        while plan := self._choose(work):
            try:
                self._chosen = work, self._verified(work, plan)
                return train()
            except TrainAgain as reason:
                self._say(f"local-only baseline: {reason}")
            except OverBudget as problem:
                self._training.warn(f"the local-only baseline is skipped: {problem}")
                return None
        needed = self._smallest_budget(work)
        self._training.warn(f'the local-only baseline is skipped: it needs max_memory="{needed}mb"')
        return None

    def _work(self, trained: frozenset[str], settings: Fields, staged: bool) -> Work:
        frozen = self._model.frozen()
        key, trainable = (key_of(trained, frozen, settings), staged), self._model.parameters().keys() - frozen

        def rehearse(trial: Trial) -> Measurement:
            if trainable and trainable.isdisjoint(trained):  # Training does not call fit then
                return Measurement()
            return self._rehearse(trained, settings, staged, trial)

        if key not in self._works:
            kinds, is_measured = kinds_for(unwrap(self._model.module)), True
            try:
                planner = planner_for(rehearse, settings, self._state.samples, kinds)
            except OverBudget as problem:
                raise OverBudget(f"the dry run that plans training was stopped: {problem}. No plan reduces "
                                 "this: raise max_memory, or use less memory there") from problem
            except Exception as problem:
                place = traceback.extract_tb(problem.__traceback__)[-1]
                self._training.warn(
                    f"fit failed in the dry run that plans for max_memory, in which the model's outputs are "
                    f"meaningless ({type(problem).__name__} at {place.filename}:{place.lineno}: {problem}). "
                    "Training uses whole batches, adds activation checkpointing if they do not fit, and "
                    'stops if that is not enough. Skip the failing code when ask.purpose is "plan"')
                planner, is_measured = unmeasured_planner(settings, self._meter.limit, kinds), False
            self._works[key] = Work(planner, settings, trained, staged, self._cached, is_measured=is_measured)
        return self._works[key]

    def _rehearse(self, trained: frozenset[str], settings: Fields, staged: bool, trial: Trial) -> Measurement:
        rehearsal = Rehearsal(self.guard, self._model, trial.shortcuts, trial.most_steps, trial.most_rows)
        asks: list[Ask] = []
        before = self._meter.used()

        def amend(ask: Ask) -> Ask:
            # Round 0 would not run a stage. `around_fit` resets the number before the user's loop sees it.
            asks.append(dataclasses.replace(ask, round=int(staged), noise_multiplier=noise_of(settings),
                                            micro_batch_size=trial.rows))
            return asks[0]

        calls = self._training.calls
        with tempfile.TemporaryDirectory(prefix="dry-run-", dir=self._folder) as folder, seeded(trial.seed):
            with self._caches.restored(calls.record(values=False).reached, rehearsal.dry_run), \
                    calls.extra("plan", values=False):
                self._rehearsal = rehearsal, trial
                try:
                    self._training.fit(0, trial.seed, trained, None, pathlib.Path(folder),
                                       {**settings, "epochs": 1, "steps": 0}, amend=amend)
                except Enough:
                    pass
                finally:
                    self._rehearsal = None
                found = rehearsal.finish()
            if evaluate := self._evaluate:
                self._evaluate = None  # once is enough
                ask = dataclasses.replace(asks[0], round=0, trained=frozenset(), noise_multiplier=0,
                                          purpose="plan")
                self._scorer.measure_function(lambda: evaluate(self._model.module, ask))
        self._accounts.observe(found.unexplained, self._meter.used() - before)
        return found

    def _between_fits(self, work: Work) -> int:
        """The peak while the site transfers or scores."""
        return work.planner.whole.kept + self._scorer.held + max(self._transport, self._scorer.least)

    def _choose(self, work: Work) -> Plan | None:
        while True:
            fixed = self._accounts.fixed
            room = self._meter.limit - fixed - work.copies
            if room < self._between_fits(work):
                return None
            plan = work.planner.choose(int(min(room - self._scorer.held, work.ceiling)))
            if fixed == self._accounts.fixed:  # a further dry run may have imported more
                return plan

    def _verified(self, work: Work, plan: Plan) -> Plan:
        """Replaces a plan whose micro-batches change the gradient."""
        if plan.rows == work.planner.batch_size or noise_of(work.settings):  # DP-SGD has a loss per row
            return plan
        if work.splitting is None:
            work.splitting = effect_of(plan, work.planner.split_otherwise(plan),
                                       lambda step: self._run_first_step(work, step))
        if work.splitting is not Effect.CHANGED:
            return plan
        unsplit = dataclasses.replace(work, planner=work.planner.unsplit())
        if whole := self._choose(unsplit):
            return whole
        raise OverBudget(
            f"micro-batches of {plan.rows} change the gradient of a batch of {work.settings['batchSize']}: "
            "the loss couples rows, as a contrastive one does, or fit does not weight the parts by their "
            f'share. Whole batches need max_memory="{self._smallest_budget(unsplit)}mb"')

    def _run_first_step(self, work: Work, step: FirstStep) -> FirstStep:
        calls, weights = self._training.calls, self._model.snapshot()
        self._first_step = step
        try:
            # A failure only leaves the question open. The round itself reports a fault of the loop.
            with tempfile.TemporaryDirectory(prefix="dry-run-", dir=self._folder) as folder, seeded(0), \
                    self._caches.restored(calls.record(values=False).reached), calls.extra("plan"), \
                    contextlib.suppress(Enough, Exception):
                self._training.fit(0, 0, work.trained, None, pathlib.Path(folder),
                                   {**work.settings, "epochs": 1, "steps": 0},
                                   amend=lambda ask: dataclasses.replace(ask, round=int(work.staged)))
        finally:
            self._first_step = None
            _collect()
            self._model.write(weights)
        return step

    def _needed(self, work: Work, plan: Plan) -> int:
        return work.copies + max(plan.peak + self._scorer.held, self._between_fits(work))

    def _expected(self, work: Work, plan: Plan) -> int:
        return min(self._meter.limit, self._accounts.fixed + self._needed(work, plan))

    def _smallest_budget(self, work: Work) -> int:
        return self._accounts.budget_for(self._needed(work, work.planner.leanest()))

    def _too_small(self, work: Work, needed: int) -> str:
        planner = work.planner
        alone = work.copies + max(planner.leanest().peak, planner.whole.kept + self._transport)
        training_fits = self._accounts.fixed + alone <= self._meter.limit
        text = (f"{'scoring' if training_fits else 'training'} does not fit into max_memory "
                f'({mib(self._meter.limit)}): the smallest budget is max_memory="{needed}mb"')
        without = self._accounts.budget_for(alone)
        if training_fits or needed > without + 16:
            text += (f'. Without test= and evaluate= it is "{without}mb": scoring needs '
                     f"{mib(self._scorer.least)} for one batch, and keeps {mib(self._scorer.held)}. Use "
                     "fewer or shorter test rows, or a function that scores smaller batches")
        if training_fits:
            return text
        if self._accounts.imported > 16 * MIB:
            text += (f". {mib(self._accounts.imported)} of it are Python objects and modules that were "
                     "loaded after join began; modules imported earlier, such as torch._dynamo, do not count")
        if planner.whole.normalizes:
            return text + ". Batch normalization rules out micro-batches, but a smaller batch size may fit"
        if planner.fewest_rows() == planner.batch_size > 1 and not couples_rows(work.settings):
            return text + ". A loop that uses ask.micro_batches may need less"
        return text

    def _follow(self, work: Work, plan: Plan, scope: str) -> None:
        plan = self._verified(work, plan)
        self._chosen = work, plan
        if plan.rows < work.planner.batch_size:
            scope += _CAVEATS.get(work.splitting, "")
        peak = f"at most {mib(self._expected(work, plan))}" if work.is_measured else "an unknown part"
        description = (f"{plan.describe(work.settings['batchSize'])}{scope}; {peak} of "
                       f"{mib(self._meter.limit)}")
        if description != self.description:
            self._say(f"memory plan: {description}")
        self.description = description

    @contextlib.contextmanager
    def around_scoring(self, assignment: Fields | None) -> Iterator[None]:
        work = self._chosen[0] if self._chosen else None
        if work is None:  # an evaluation round may come before any training
            self._accounts.observe(self._meter.used())
        held = work.copies + work.planner.whole.kept if work else 0
        self._scorer.room = self._meter.limit - self._accounts.fixed - self._scorer.held - held
        self._accounts.is_settled = True
        token = batch_limit.set(self._scorer)
        try:
            with self.guard.handled_by(self._checked()):
                yield
        except OverBudget as problem:
            raise OverBudget(f"test= or evaluate= was stopped: {problem}") from problem
        finally:
            batch_limit.reset(token)
            trim()

    @contextlib.contextmanager
    def around_fit(self, ask: Ask) -> Iterator[Ask]:
        module = unwrap(self._model.module)
        if self._rehearsal:
            rehearsal, trial = self._rehearsal
            with recomputing(module, trial.recompute), rehearsal.running():
                yield dataclasses.replace(ask, round=0, _pack=_nothing)
            raise Enough  # the other extensions need not inspect weights that cannot have changed
        if step := self._first_step:
            with self._following(step.plan), step.running(self.guard, self._checked(), self._model):
                yield dataclasses.replace(ask, round=0, micro_batch_size=step.plan.rows, _pack=_nothing)
            raise Enough
        if self._chosen is None:
            with self._counting(ask):
                yield dataclasses.replace(ask, _pack=_nothing)
            return
        work, plan = self._chosen
        self._cached = max(self._cached, work.planner.whole.cached)
        pooled = work.is_pooled and work.is_measured and has_data_limit(self._meter)
        # The rest is for the largest tensors, which rarely find a gap in the pool.
        pool = work.planner.allocated_by(plan) * 2 // 3 if pooled else 0
        try:
            with self._pool.planned(pool, self._expected(work, plan)), self._following(plan):
                yield dataclasses.replace(ask, micro_batch_size=plan.rows,
                                          _pack=checkpoints.Packer(ask.folder))
        except OverBudget as problem:
            leanest, work.is_pooled = work.planner.leanest(), False
            if plan.peak <= leanest.peak and self._pool.was_filled:
                raise TrainAgain(f"{problem}; training again without keeping freed memory") from None
            if plan.peak <= leanest.peak:
                cause = "fit needs more than in its dry run" if work.is_measured else "Its dry run has failed"
                raise OverBudget(f"training was stopped: {problem}. {cause}, and there is no leaner plan: "
                                 "raise max_memory") from None
            work.ceiling = max(leanest.peak, plan.peak * 2 // 3)
            raise TrainAgain(f"{problem}; training again with a leaner plan") from None

    @contextlib.contextmanager
    def _counting(self, ask: Ask) -> Iterator[None]:
        """The trial that counts samples precedes any plan, so it is a dry run too."""
        assert not ask.round, "narrow must choose a plan before a round"
        rehearsal = Rehearsal(self.guard, self._model, shortcuts=False)
        state = self._training.calls.record(values=False)
        try:
            with self._caches.restored(state.reached, rehearsal.dry_run), contextlib.ExitStack() as stack:
                stack.callback(state.restore)
                stack.enter_context(rehearsal.running())
                yield
        except AnabranchError:
            raise
        except Exception as problem:
            raise AnabranchError(
                f"fit failed in the dry run that counts its samples ({type(problem).__name__}: {problem}). "
                "With max_memory the model's outputs are meaningless there: pass data= or samples= to join"
            ) from problem

    def _checked(self) -> Handler:
        return stale.refusing(self.guard.checked, self._model.tensors().values())

    @contextlib.contextmanager
    def _following(self, plan: Plan) -> Iterator[None]:
        guard, spool = self.guard, self.guard.spool
        self._accounts.is_settled = True
        _collect()
        moved = spool.movable(self._model.tensors().values())
        self._meter.require(sum(each.untyped_storage().nbytes() for each in moved), "loading the weights")
        token = checkpoints.loading_into.set(spool)
        try:
            with guard.handled_by(unchecked), spool.in_memory(moved), guard.using(plan.weights), \
                    guard.handled_by(self._checked()), \
                    recomputing(unwrap(self._model.module), plan.recompute):
                yield
        finally:
            checkpoints.loading_into.reset(token)
            _collect()


def _nothing(state: Any) -> None:
    """A dry run has nothing worth keeping."""


def _collect() -> None:
    gc.collect()  # a Trainer and its optimizer refer to each other
    trim()
