# SPDX-License-Identifier: Apache-2.0
"""A whole federation on one computer, with a model and a training loop of one's own."""
from __future__ import annotations

import concurrent.futures
import ctypes
import dataclasses
import json
import numbers
import os
import pathlib
import pickle
import queue
import tempfile
import threading
import time
import warnings
from typing import Any, Callable, Collection, Iterable, Literal, Mapping, Sequence

from anabranch._training.agreement.peers import Peers
from anabranch._base.printable import encodable
from anabranch._training.loop.ask import Ask
from anabranch._training.data.batches import reusable
from anabranch._simulation.server.platforms import refuse_windows
from anabranch._training.budget import shared_process
from anabranch._protocol.transport.cluster import Reader
from anabranch._protocol.transport.console import Console, amount, measured
from anabranch.errors import AnabranchError, AnabranchWarning, WarnOnce
from anabranch._base.factory import is_factory
from anabranch._training.data.inputs import count_rows, hold_out
from anabranch._protocol.invitation import Invitation
from anabranch._training.join.options import SiteOptions
from anabranch._training.join.result import better_version
from anabranch._training.join.rounding_check import ANNOUNCEMENT, is_checked
from anabranch._training.join.site import Site as JoinedSite
from anabranch._training.client.calls import announcement as extra_calls
from anabranch.join import Result, join
from anabranch._simulation.server.jvm import Jvm
from anabranch._training.methods.method_api import ClientMethod
from anabranch._training.methods.registry import by_name
from anabranch._training.model.model import model_of
from anabranch._training.model.outline import asks_for_auto, outline_of
from anabranch._protocol.wire.notices import Notice, SiteNotice
from anabranch._protocol.privacy.floor import PrivacyFloor
from anabranch._protocol.privacy.model_key import ModelKey
from anabranch._simulation.training.progress import Watchdog
from anabranch.publish import describe, write
from anabranch._base.randomness import exclusive, secret, seeded
from anabranch._protocol.wire.records import Fields
from anabranch._training.loop.score import Metric, verdict
from anabranch._simulation.training.simulated_sites import Budgets, RepeatedFactory, _TestsBySite, budgets
from anabranch._simulation.training.site import simulated_link
from anabranch._simulation.training.transport import Transport
from anabranch._protocol.transport.topics import Announcements
from anabranch._protocol.storage.vector_file import FLOAT_BYTES
from anabranch._training.model.wrappers import copy_model

NAME = "simulation"
HELD_OUT = 5  # every so manieth sample, where no test samples are given
# No site of a simulation needs time to come back.
QUICK_RETRY = {"round.retry.backoff": "100ms", "round.retry.max-backoff": "500ms"}
LAST_REPORT_SECONDS = 60
Sites = Mapping[str, Any]


def simulate(model: Any, fit: Any, datasets: Mapping[str, Any] | Iterable[Any], *, test: Any = None,
             rounds: int = 20, settings: Mapping[str, object] | None = None, quiet: bool = False,
             metric: Metric = None, samples: Mapping[str, int] | Sequence[int] | None = None,
             plugins: str | os.PathLike[str] | Iterable[str | os.PathLike[str]] = (),
             methods: Iterable[ClientMethod] = (), keys: str | os.PathLike[str] | None = None,
             example: Any = None, stages: int | None = None, blocks: Any = None, local: Collection[str] = (),
             base: Literal["kafka", "external"] = "kafka", micro_batches: bool = False,
             memory: Budgets = None, max_memory: Budgets = None, alone: bool | Literal["live"] = True,
             evaluate: Any = None, floor: PrivacyFloor = PrivacyFloor(),
             on_notice: Callable[[Notice], None] | None = None) -> dict[str, Result]:
    """Runs a federation on this machine: the broker, the Flink job and a site for each dataset.

        results = anabranch.simulate(Readmission, fit, [load(f"hospital{n}.csv") for n in range(1, 7)])

    The sites train one after the other, each with its own random numbers, so the same initial weights lead to
    the same model unless the federation adds noise. The JVM is kept for five minutes, so that another call
    starts sooner; see docs/simulation.md.

    Args:
        model: A model as for `join`, or a class or function that builds one.
        fit: The training loop, as for `join`. It gets a site's dataset after `ask`, as in
            `fit(model, ask, x, y)`.
        datasets: The sites' training data, in a dict by site name, or in a list for the names "site-1",
            "site-2" and so on. Each is `(x, y)`, a Dataset, a DataLoader, a dict of columns, or a tuple of
            whatever `fit` takes.
        test: The test data or scoring function for all sites, as in `join`. By default, each site holds out a
            fifth of its rows and is scored on those.
        rounds: The number of completed rounds after which the federation ends.
        settings: Keys of federation.yaml, such as `{"training.epochs": 2}`; see docs/configuration.md.
        quiet: Whether to suppress progress messages and the final table of scores.
        metric: How to score the test data, as in `join`.
        samples: The number of rows that each site trains on, by name or in the order of `datasets`. The rows
            of other sites are counted as in `join`.
        plugins: The paths of jars with server-side methods that `settings` can name; see docs/extending.md.
        methods: Instances of your own `ClientMethod` classes, as in `join`.
        keys: A folder with your own `job.key`, `opener-*.key` or `model.key`. Any other keys that
            `protection.kind` needs are created, and deleted afterwards. Any unmasking servers run with the
            job.
        example: A batch of inputs with which training memory is measured, as in `publish`.
        stages: The number of stages for block-wise training, as in `publish`.
        blocks: The submodules to divide into stages, as in `publish`. With a block schedule and without
            `stages`, the module's layers take turns by default.
        local: Patterns for the names of tensors that stay at each site, as in `publish`.
        base: Where sites get the frozen parameters, "kafka" or "external", as in `publish`.
        micro_batches: Whether `fit` processes at most `Ask.micro_batch_size` samples at once.
        memory: The memory available for training, as in `join`. Give one size for all sites, a dict by site
            name, or a list. It requires `example`.
        max_memory: The memory budget, as in `join`, in the same forms as `memory`. Each site trains as it
            would in a process of its own, but the sites share this process, whose memory is not limited. If
            `model` is a class or function, these sites call it instead of getting a copy.
        alone: Whether to train each site's local-only baseline for comparison, which doubles the training
            time. "live" trains it round by round.
        evaluate: A function that returns each site's metrics for evaluation rounds, as in `join`.
        floor: The `PrivacyFloor` of every site. A floor without keys gets those of the simulation.
        on_notice: A function that is called with each `Notice` of any site.

    Returns:
        Each site's `Result`, in a dict by site name.

    Raises:
        AnabranchError: If something must be fixed or installed, or if rounds keep failing.
    """
    refuse_windows("simulate")
    data: Sites = {name: each if isinstance(each, (tuple, list)) else (each,)
                   for name, each in named(datasets)}
    if not data:
        raise AnabranchError("simulate needs the data of at least one site")
    for name, own in data.items():
        if count_rows(own) == 0:
            raise AnabranchError(f"{name} has no rows: remove it from the data sets")
    methods = tuple(methods) if isinstance(methods, Iterable) else methods
    by_name(methods)  # rejects duplicates before the JVM starts
    counts = site_samples(samples, data)
    tests: Sites = test if isinstance(test, _TestsBySite) else dict.fromkeys(data, reusable(test))
    if test is None:
        data, tests = held_out(data)
    limits = {"memory": budgets("memory", memory, data),
              "max_memory": budgets("max_memory", max_memory, data)}
    if limits["memory"] and example is None:
        raise AnabranchError("`memory` needs `example`, a batch from which the memory of training is "
                             "measured")
    common = SiteOptions.of(locals())
    options = {name: dataclasses.replace(common, test=tests[name], samples=counts.get(name), quiet=True,
                                         alone=alone or False,
                                         **{kind: sizes.get(name) for kind, sizes in limits.items()})
               for name in data}
    for each in options.values():
        each.validate()
    makes = is_factory(model)
    factory = RepeatedFactory(model) if makes else None
    first = factory.first if factory else model
    models = {name: factory if factory and name in limits["max_memory"]
              else replica(first, model if makes else None) for name in data}
    staged = {name: value for name, value in [("stages", stages), ("blocks", blocks)] if value is not None}
    published = model_of(first)
    shapes = outline_of(published, local) if asks_for_auto(settings or {}) else None
    manifest = describe(published, local, example=example, micro_batches=micro_batches, base=base,
                        schedule=_schedule_of(settings or {}), **staged)
    peers = Peers(data, published, manifest)
    console = Console(quiet)

    def noticed(notice: Notice) -> None:
        say_if_local(notice, console)
        if on_notice:
            on_notice(notice)

    console.now("starting the broker")
    retry = {} if any(key.startswith("round.retry.") for key in settings or {}) else QUICK_RETRY
    config = {"cohort.size": len(data), "round.limit": rounds, "round.deadline": "30d", **retry,
              **(settings or {}), "federation": NAME, "auth": "open"}
    jars = [plugins] if isinstance(plugins, (str, os.PathLike)) else plugins
    if "plugins" in config:
        raise AnabranchError("settings cannot name plug-ins in a simulation: pass the jars as plugins=[...]")
    size = FLOAT_BYTES * sum(segment["length"] for segment in manifest["segments"])
    with Jvm(config, jars, keys=keys, sites=len(data), run_bytes=size * rounds, reuse=True,
             shapes=shapes) as jvm, \
            tempfile.TemporaryDirectory(prefix="sites-", dir=jvm.folder, ignore_cleanup_errors=True) as folder:
        for warning in jvm.warnings:
            warnings.warn(warning, AnabranchWarning, stacklevel=2)
        for choice in jvm.choices:
            console.say(f"encoding: {choice}")
        write(published, {**manifest, "ring": jvm.ring}, Invitation(jvm.publish_to, [jvm.brokers]))
        console.now("starting the job")
        console.say(f"{len(data)} sites, {rounds} rounds; Flink's web UI: {jvm.submit()}")
        for purpose, happens in ("baseline", alone), ("plan", limits["max_memory"]):
            if happens:
                console.say(extra_calls(purpose))
        if any(map(is_checked, jvm.presets)):
            console.say(ANNOUNCEMENT)
        turn = threading.Lock()
        shared = {"floor": _with_keys(floor, jvm.floor), "on_notice": noticed, "_peers": peers}
        sites = {name: Site(Invitation(jvm.federation, [jvm.brokers], name), models[name], in_turn(turn, fit),
                            own, state=pathlib.Path(folder, name), **{**vars(options[name]), **shared})
                 for name, own in data.items()}
        results = run(sites, jvm, rounds, console, methods, size)
    for name, result in results.items():
        if result.plan:
            console.say(f"{name}: {result.plan}")
    if not quiet:
        print(encodable(table(results, data, counts)))
    return results


def _schedule_of(settings: Mapping[str, object]) -> str:
    """The value of schedule.blocks, which is needed before the JVM has read the settings."""
    by_preset = "round-robin" if str(settings.get("schedule.preset")).lower() == "scalefl" else "whole"
    return str(settings.get("schedule.blocks", by_preset)).lower()


def _with_keys(floor: PrivacyFloor, simulated: PrivacyFloor) -> PrivacyFloor:
    """A floor that names no protection gets that of the simulation, whose keys the user may not have."""
    if floor.protection != "plain":
        return floor
    return dataclasses.replace(simulated, noise=floor.noise, epsilon=floor.epsilon, delta=floor.delta,
                               min_rows=floor.min_rows, metrics=floor.metrics,
                               allow_shared_low_rank=floor.allow_shared_low_rank)


def site_samples(samples: Mapping[str, int] | Sequence[int] | None, sites: Collection[str]) -> dict[str, int]:
    """The given sample counts by site."""
    if samples is None:
        return {}
    if not isinstance(samples, Collection) or not isinstance(samples, Mapping) and len(samples) != len(sites):
        raise AnabranchError(f"`samples` must be a dict by site name or a list of {len(sites)} counts")
    counts = dict(samples if isinstance(samples, Mapping) else zip(sites, samples))
    for name, count in counts.items():
        if name not in sites:
            raise AnabranchError(f"`samples` names '{name}', but the sites are {', '.join(sites)}")
        if not isinstance(count, numbers.Integral) or count < 1:
            raise AnabranchError(f"`samples` of {name} is {count!r}: it must be a positive integer")
    return {name: int(count) for name, count in counts.items()}


def say_if_local(notice: Notice, console: Console) -> None:
    """Prints a notice that the job does not know of. Commentary prints the others."""
    if isinstance(notice, SiteNotice):
        console.say(str(notice))


def replica(first: Any, factory: Any) -> Any:
    """A site's own model, with the weights of the first."""
    try:
        return copy_model(first)
    except (RuntimeError, TypeError, pickle.PicklingError) as problem:
        made = factory() if factory else first
        if made is first:
            raise AnabranchError(f"the model cannot be copied for each site ({problem}): pass a function "
                                 "that builds a new one") from problem
        model_of(made).write(model_of(first).read())
        return made


class Site:
    """One client, in a thread of its own."""

    def __init__(self, invitation: Invitation, model: Any, fit: Any, data: Any, test: Any,
                 state: pathlib.Path, metric: Metric = None, samples: int | None = None,
                 on_notice: Callable[[Notice], None] | None = None,
                 methods: Iterable[ClientMethod] = (), **options: Any) -> None:
        self._peers: Peers | None = options.pop("_peers", None)
        self._methods, self._options = methods, options
        self._invitation, self._model, self._fit = invitation, model, fit
        self._data, self._test, self._state = data, test, state
        self._metric, self._samples, self._on_notice = metric, samples, on_notice
        self._thread: int | None = None

    def take_part(self) -> Result:
        """Joins, to the end."""
        self._thread = threading.get_ident()
        shared_process.set(True)
        options = {"test": self._test, "metric": self._metric, "samples": self._samples, "quiet": True,
                   "alone": True, "on_notice": self._on_notice, "methods": self._methods, **self._options}
        try:
            if link := simulated_link.get():
                site = JoinedSite(self._invitation, self._model, self._fit, self._data, SiteOptions(**options))
                site.peers = self._peers
                with link.backend(self._state) as backend:
                    return site.run(backend)
            return join(self._invitation, self._model, self._fit, data=self._data, state=self._state, **options)
        except AnabranchError as problem:
            raise AnabranchError(f"{self._invitation.client}: {problem}") from None
        finally:
            self._thread = None

    def leave(self) -> None:
        """Has it leave in order, as Ctrl-C does where a client is alone."""
        if self._thread:
            ctypes.pythonapi.PyThreadState_SetAsyncExc(
                ctypes.c_ulong(self._thread), ctypes.py_object(KeyboardInterrupt))


def run(sites: Mapping[str, Site], jvm: Jvm, rounds: int, console: Console,
        methods: Iterable[ClientMethod] = (), model_bytes: int | None = None) -> dict[str, Result]:
    """Has all sites take part, and tells of the rounds."""
    def take_part(name: str) -> Result:
        with transport.site(name):
            result = sites[name].take_part()
        if not result.finished:  # its fit has raised this, and the others would wait for the site
            raise KeyboardInterrupt
        return result

    with Transport(Invitation(jvm.federation, [jvm.brokers]), ModelKey(jvm.floor.model_key), jvm.folder,
                   len(sites), model_bytes) as transport, \
            transport.topics.cluster.reader(transport.topics.name("rounds"), follows=True) as reports, \
            concurrent.futures.ThreadPoolExecutor(len(sites), "site") as pool:
        plans, commentary = transport.announcements(), Commentary(sites, rounds, console, methods)
        ended: queue.SimpleQueue[concurrent.futures.Future[Result]] = queue.SimpleQueue()
        under_way, running = {}, len(sites)
        try:
            reports.begin()
            plans.poll(0)
            for name in sites:
                under_way[name] = pool.submit(take_part, name)
                under_way[name].add_done_callback(ended.put)
            while running:
                jvm.require_health()
                transport.require_health()
                commentary.follow(plans, reports, 0.2)
                while not ended.empty():
                    ended.get().result()  # raises what has gone wrong there
                    running -= 1
            # Sites can end before the last round's report and notices have been read here.
            deadline = time.monotonic() + LAST_REPORT_SECONDS
            commentary.follow(plans, reports, 0.2)
            while commentary.lacks_reports and time.monotonic() < deadline:
                commentary.follow(plans, reports, 0.2)
        except BaseException:
            try:
                for site in sites.values():
                    site.leave()
            finally:
                transport.stop()
            console.now("ending")
            raise
    commentary.conclude()
    return {name: each.result() for name, each in under_way.items()}


class Commentary:
    """Prints what the rounds come to, and raises AnabranchError when none can complete."""

    def __init__(self, sites: Collection[str], rounds: int, console: Console,
                 methods: Iterable[ClientMethod] | None = None) -> None:
        self._sites, self._rounds, self._console = sites, rounds, console
        self._watchdog = Watchdog(len(sites), methods)
        self._outliers: set[str] = set()
        self._note, self._warn = "", WarnOnce()
        self._end: Fields | None = None  # the announcement that the federation is finished
        self._reported = self._uploaded = self._dense = 0  # the newest version, and bytes of all rounds

    @property
    def lacks_reports(self) -> bool:
        """Whether the federation has ended with a version whose report has not been read."""
        return bool(self._end and self._reported < self._end["modelVersion"])

    def conclude(self) -> None:
        """Prints the upload of all rounds, and the reason for an early end."""
        if self._dense:
            self._console.say(f"uploaded {amount(self._uploaded)} in all, {self._uploaded / self._dense:.1%} of "
                              f"the dense {amount(self._dense)}")
        if not self._end or self._end["status"]["reason"] == "ROUND_LIMIT":
            return
        done, reason = self._end["modelVersion"], self._end["stateReason"]
        text = f"the simulation ended after {done} of {self._rounds} rounds: {reason}"
        self._console.say(text)
        if self._end["status"]["reason"] == "PRIVACY_BUDGET" and done < self._rounds:
            warnings.warn(f"{text}. For more rounds, raise noise.multiplier or noise.epsilon", AnabranchWarning,
                          stacklevel=4)

    def follow(self, plans: Announcements, reports: Reader, seconds: float) -> None:
        """Takes what has arrived since the last call."""
        records = reports.poll(seconds)
        for announcement in plans.poll(0):
            self._watchdog.announcement(announcement)
            self._end = announcement if announcement["state"] == "FINISHED" else None
        for notice in plans.notices.take():
            is_repeated = notice.kind == "OUTLIER" and notice.site in self._outliers
            if notice.kind != "UNTRAINED" and not is_repeated:  # an untrained site has warned
                self._console.say(str(notice))
            if notice.kind == "OUTLIER":  # a large site is one in every round
                self._outliers.add(notice.site)
            self._watchdog.notice(notice)
        for record in records:
            report = json.loads(record.value or b"{}")
            self.tell(report)
            self._watchdog.report(report)

    def tell(self, report: Fields, with_notices: bool = False) -> None:
        """Prints a round report."""
        if report["outcome"] in ("COMPLETED", "EVALUATED"):
            parts = [f"{len(report['contributions'])} of {len(self._sites)} sites",
                     "partial network" if (report.get("plan") or {}).get("partialNetwork") else "",
                     *measured(report["metrics"])]
        else:
            parts = [report["outcome"]]
        status = (report.get("privacy") or {}).get("status")
        if report.get("epsilon") is not None:
            parts.append(f"ε {report['epsilon']:.2f}" + (f" ({status})" if status else ""))
        elif status == "withdrawn":
            parts.append("ε withdrawn")
        traffic = report.get("traffic") or {}
        self._uploaded += traffic.get("payloadBytes", 0)
        self._dense += traffic.get("denseBytes", 0)
        self._reported = report["modelVersion"]
        # Notices about single sites start with the site's name, and have been printed.
        sites = tuple(f"{site}: " for site in self._sites if not with_notices)
        note = "; ".join(part for part in (report["note"] or "").split("; ") if not part.startswith(sites))
        parts.append(note if note != self._note else "")
        self._note = note
        if missing := report.get("warnings", {}).get("missing-metric"):
            self._warn(missing)
        self._console.say(f"round {report['round']}: {', '.join(filter(None, parts))}")
        if report["modelVersion"] >= self._rounds:
            self._console.now("evaluating the sites")
        else:
            self._console.progress("rounds", report["modelVersion"], self._rounds)


def in_turn(turn: threading.Lock, fit: Any) -> Any:
    """The user's loop for one site. Others wait: the global random numbers are one for all threads, and small
    models would not get faster side by side, since Python runs one thread at a time."""
    def fit_in_turn(model: Any, ask: Ask, *data: Any) -> Any:
        with exclusive, turn, secret() if ask.noise_multiplier else seeded(ask.seed):
            return fit(model, ask, *data)

    return fit_in_turn


def named(datasets: Mapping[str, Any] | Iterable[Any]) -> Iterable[tuple[str, Any]]:
    if isinstance(datasets, Mapping):
        return datasets.items()
    return ((f"site-{number}", each) for number, each in enumerate(datasets, 1))


def held_out(data: Sites) -> tuple[Sites, Sites]:
    """What sites train on, and what they measure on."""
    train, tests = {}, {}
    for name, own in data.items():
        try:
            train[name], tests[name] = hold_out(own, HELD_OUT)
        except (TypeError, ValueError, KeyError, IndexError) as problem:
            raise AnabranchError(f"test rows cannot be held out from the data of {name} ({problem}): pass "
                                 "test=") from None
        if count_rows(train[name]) == 0:
            raise AnabranchError(f"{name} has too few rows to hold some out: pass test=")
    return train, tests


def table(results: Mapping[str, Result], data: Sites, counts: Mapping[str, int] | None = None) -> str:
    """For each site whether it was worth it."""
    width = max(map(len, results))
    rows: list[str] = []
    measure = ""
    compared = any(result.alone for result in results.values())
    peaked = any(map(better_version, results.values()))
    personal = any(result.personal_score for result in results.values())
    for name, result in results.items():
        if result.together:
            samples = (counts or {}).get(name) or count_rows(data[name]) or ""
            if measure != result.together.name:
                measure = result.together.name
                rows.append(f"{'':{width}}  samples  {measure} together{'   best' * peaked}"
                            f"{'  personal' * personal}{'  alone' * compared}")
            best = better_version(result) or result.together
            own = result.personal_score or best
            rows.append(f"{name:{width}}  {samples:>7}  {result.together.value:{len(measure) + 9}.3f}  "
                        + f"{best.value:5.3f}  " * peaked + f"{own.value:8.3f}  " * personal
                        + (f"{result.alone.value:5.3f}  {verdict(own, result.alone)}" if result.alone else ""))
    return "\n".join(row.rstrip() for row in rows)
