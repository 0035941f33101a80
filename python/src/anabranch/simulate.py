# SPDX-License-Identifier: Apache-2.0
"""A whole federation on one computer, with a model and a training loop of one's own."""
from __future__ import annotations

import concurrent.futures
import ctypes
import json
import pathlib
import pickle
import tempfile
import threading
from typing import Any, Iterable, Mapping

import numpy as np

from anabranch.ask import Ask
from anabranch.cluster import Reader
from anabranch.console import Console, measured
from anabranch.errors import AnabranchError
from anabranch.inputs import count_rows, hold_out
from anabranch.invitation import Invitation
from anabranch.join import Result, join
from anabranch.jvm import Jvm
from anabranch.model import model_of
from anabranch.publish import publish
from anabranch.randomness import exclusive, secret, seeded
from anabranch.score import Metric, require_metric, verdict
from anabranch.topics import Topics
from anabranch.wrappers import copy_model

NAME = "simulation"
HELD_OUT = 5  # every so manieth sample, where no test samples are given
Sites = Mapping[str, Any]


def simulate(model: Any, fit: Any, datasets: Mapping[str, Any] | Iterable[Any], *, test: Any = None,
             rounds: int = 20, settings: Mapping[str, object] | None = None, quiet: bool = False,
             metric: Metric = None) -> dict[str, Result]:
    """Runs a federation on this computer: the broker, the Flink job and a client for each data set.

        results = anabranch.simulate(Readmission, fit, [load(f"hospital{n}.csv") for n in range(1, 7)])

    model: the class of a torch.nn.Module, or whatever else makes a model when it is called, or a model
    fit: fit(model, ask, x, y) trains the model of a site, as the function that `join` takes; behind `ask`
        comes what the site's data set consists of
    datasets: of each site, by its name or in a list; each (x, y), a Dataset, a DataLoader, a dict of columns,
        or a tuple of whatever fit takes
    test: data on which every site measures, or a function that takes the model and returns its score, as in
        `join`. Without it, a fifth of each site's samples is kept from fit, and the site measures on these
    metric: for the test data, as in `join`
    rounds: completed ones, after which the federation ends
    settings: keys of federation.yaml, such as {"training.epochs": 2, "encoding.preset": "top-k(0.1, f16)"}
    quiet: prints nothing

    Returns what `join` returns, by the sites' names, and prints for each whether it was worth it. The sites
    train one after the other, with all processors, and with random numbers of their own: the same first
    weights lead to the same model, unless the federation adds noise.

    AnabranchError says what somebody has to mend, or install.
    """
    data: Sites = {name: each if isinstance(each, (tuple, list)) else (each,)
                   for name, each in named(datasets)}
    if not data:
        raise AnabranchError("simulate needs the data of one site at least")
    for name, own in data.items():
        if count_rows(own) == 0:
            raise AnabranchError(f"{name} has no rows: remove it from the data sets")
    tests: Sites = dict.fromkeys(data, test)
    if test is None:
        data, tests = held_out(data)
    require_metric(metric, next(iter(tests.values())))
    makes = isinstance(model, type) or callable(model) and not hasattr(model, "state_dict")
    first = model() if makes else model
    models = {name: replica(first, model if makes else None) for name in data}
    console = Console(quiet)
    console.now("starting the broker")
    config = {"cohort.size": len(data), "round.limit": rounds, "round.deadline": "30d", **(settings or {}),
              "federation": NAME, "auth": "open"}
    with Jvm(config) as jvm, tempfile.TemporaryDirectory(prefix="anabranch-") as folder:
        publish(first, Invitation(NAME, [jvm.brokers]))
        console.now("starting the job")
        console.say(f"{len(data)} sites, {rounds} rounds; Flink's web UI: {jvm.submit()}")
        turn = threading.Lock()
        sites = {name: Site(Invitation(NAME, [jvm.brokers], name), models[name], in_turn(turn, fit),
                            own, tests[name], pathlib.Path(folder, name), metric)
                 for name, own in data.items()}
        results = run(sites, jvm, rounds, console)
    if not quiet:
        print(table(results, data))
    return results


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
                 state: pathlib.Path, metric: Metric = None) -> None:
        self._invitation, self._model, self._fit = invitation, model, fit
        self._data, self._test, self._state = data, test, state
        self._metric = metric
        self._thread: int | None = None

    def take_part(self) -> Result:
        """Joins, to the end."""
        self._thread = threading.get_ident()
        try:
            return join(self._invitation, self._model, self._fit, data=self._data, test=self._test,
                        state=self._state, quiet=True, metric=self._metric)
        except AnabranchError as problem:
            raise AnabranchError(f"{self._invitation.client}: {problem}") from None
        finally:
            self._thread = None

    def leave(self) -> None:
        """Has it leave in order, as Ctrl-C does where a client is alone."""
        if self._thread:
            ctypes.pythonapi.PyThreadState_SetAsyncExc(
                ctypes.c_ulong(self._thread), ctypes.py_object(KeyboardInterrupt))


def run(sites: Mapping[str, Site], jvm: Jvm, rounds: int, console: Console) -> dict[str, Result]:
    """Has all sites take part, and tells of the rounds."""
    topics = Topics(Invitation(NAME, [jvm.brokers]))
    with concurrent.futures.ThreadPoolExecutor(len(sites), "site") as pool, \
            topics.cluster.reader(topics.name("rounds"), follows=True) as reports:
        reports.begin()
        under_way = {name: pool.submit(site.take_part) for name, site in sites.items()}
        try:
            while not all(each.done() for each in under_way.values()):
                for each in under_way.values():
                    if each.done():
                        each.result()  # raises what has gone wrong there
                jvm.require_health()
                tell(reports, len(sites), rounds, console)
        except BaseException:
            console.now("ending")
            for site in sites.values():
                site.leave()
            raise
    return {name: each.result() for name, each in under_way.items()}


def tell(reports: Reader, sites: int, rounds: int, console: Console) -> None:
    """Says what the newest rounds have come to."""
    for record in reports.poll(0.2):
        report = json.loads(record.value or b"{}")
        if report["outcome"] in ("COMPLETED", "EVALUATED"):
            parts = [f"{len(report['contributions'])} of {sites} sites", *measured(report["metrics"])]
        else:
            parts = [report["outcome"], report["note"] or ""]
        console.say(f"round {report['round']}: {', '.join(filter(None, parts))}")
        if report["modelVersion"] >= rounds:
            console.now("each site trains alone, to compare")
        else:
            console.progress("rounds", report["modelVersion"], rounds)


def in_turn(turn: threading.Lock, fit: Any) -> Any:
    """The user's loop for one site. Others wait: the global random numbers are one for all threads, and small
    models would not get faster side by side, since Python runs one thread at a time."""
    def fit_in_turn(model: Any, ask: Ask, *data: Any) -> Any:
        with exclusive, turn, secret() if ask.noise_multiplier else seeded(ask.seed):
            metrics = fit(model, ask, *data)
        if ask.round:
            require_finite(model)
        return metrics

    return fit_in_turn


def require_finite(model: Any) -> None:
    """A client would sit the round out, and the others would wait for it."""
    for name, array in model_of(model).read().items():
        if not np.isfinite(array).all():
            raise AnabranchError(f"fit has left values in '{name}' that are not finite: a lower learning "
                                 "rate may help")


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


def table(results: Mapping[str, Result], data: Sites) -> str:
    """For each site whether it was worth it."""
    width = max(map(len, results))
    rows: list[str] = []
    measure = ""
    for name, result in results.items():
        if result.together and result.alone:
            samples = count_rows(data[name]) or ""
            if measure != result.together.name:
                measure = result.together.name
                rows.append(f"{'':{width}}  samples  {measure} together  alone")
            rows.append(f"{name:{width}}  {samples:>7}  {result.together.value:{len(measure) + 9}.3f}  "
                        f"{result.alone.value:5.3f}  {verdict(result.together, result.alone)}")
    return "\n".join(rows)
