# SPDX-License-Identifier: Apache-2.0
"""Creates a run of each task, publishes its initial model, and queues it."""

from __future__ import annotations

import base64
import contextlib
import dataclasses
import pathlib
import time
import warnings
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import NamedTuple

from anabranch._apps.archive import Archive
from anabranch._apps.code import AppCode, imported
from anabranch._apps.folder import EXTRA, AppFolder, extra_of
from anabranch._base import documents
from anabranch._base.documents import Document
from anabranch._base.factory import built
from anabranch._base.randomness import seeded
from anabranch._model.model import model_of
from anabranch._runs.manager import Manager
from anabranch._runs.run import Run, read_run
from anabranch._runs.weights import load_weights
from anabranch._totals import outcomes
from anabranch._totals.digits import MAX_SITES
from anabranch._totals.exchange import publish_totals, settings_for
from anabranch._totals.query import LAYOUT_FEATURE, Query
from anabranch._totals.statistics import layout_of
from anabranch._totals.summary import OLD_LAYOUT
from anabranch.errors import AnabranchError, AnabranchWarning, Away
from anabranch.invitation import Invitation
from anabranch.publish import _publish

FIRST_REPORT_SECONDS = 10


class App(NamedTuple):
    """Code with its settings, and the statistics that it gets."""

    name: str
    archive: Archive
    signatures: Sequence[str]
    settings: dict[str, str]
    statistics: Document | None

    @staticmethod
    def of_folder(folder: AppFolder, settings: Mapping[str, object] | None, statistics: Document | None
                  ) -> App:
        return App(folder.name, folder.archive, folder.signatures(), folder.settings(settings), statistics)

    @staticmethod
    def of_run(run: Run) -> App:
        statistics = run.folder / "input.json"
        return App(run.app, Archive.read((run.folder / "app.tar").read_bytes(), run.code),
                   documents.read(run.folder / "run.json")["signatures"], run.settings,
                   documents.read(statistics) if statistics.exists() else None)


class Weights(NamedTuple):
    label: str
    file: pathlib.Path


class Submission:
    """Each method returns the id of a queued run, or leaves no run behind."""

    def __init__(self, store: pathlib.Path, sites: Iterable[str] | None, name: str | None = None,
                 tags: Mapping[str, object] | None = None) -> None:
        if not isinstance(tags, Mapping | None):
            raise AnabranchError(f"tags is {tags!r}, but must be a dict such as {{'study': 'sepsis'}}")
        texts = {str(key): "" if value is None else str(value) for key, value in (tags or {}).items()}
        self._labels = {key: value for key, value in (("name", name and str(name)), ("tags", texts)) if value}
        self._store, self._manager = store, Manager(store)
        self._sites = [sites] if isinstance(sites, str) else [] if sites is None else list(sites)
        if sites is not None and not self._sites:
            raise AnabranchError("the list of sites is empty: name some, or leave it out for all")

    def training(self, app: App, weights: Weights | None) -> int:
        created = self._created("training", app.name, app.settings, app.statistics, app, weights)
        with created as (run, where), _code(app, run) as code:
            model, options = code.make_model(), code.publish_options()
            if weights:
                load_weights(model, weights.file, weights.label, options.get("local", ()))
            with seeded(int(run.effective_settings["seed"])):  # stages add modules of their own
                _publish(model_of(built(model)), where, run.effective_settings["schedule.blocks"],
                         ring=int(run.effective_settings["model.ring"]), **options)
        return run.id

    def statistics(self, query: Query, settings: Mapping[str, object]) -> int:
        settings_for(layout_of(query), settings)  # so that a wrong one is refused at once
        if older := self._without(LAYOUT_FEATURE, "statistics"):
            warnings.warn(f"release 0.3 runs at {', '.join(older)}, so {OLD_LAYOUT}", AnabranchWarning,
                          stacklevel=3)
            query = dataclasses.replace(query, layout=1)
        layout = layout_of(query)
        with self._created("statistics", query.dataset, settings_for(layout, settings),
                           dataclasses.asdict(query)) as (run, where):
            publish_totals(layout, where)
        return run.id

    def _without(self, feature: str, task: str) -> list[str]:
        """Returns the sites that lack a feature. One that has never been online is assumed to have it."""
        deadline = time.monotonic() + FIRST_REPORT_SECONDS
        while True:
            try:
                sites = self._manager.send("features", task=task, sites=self._sites)["sites"]
            except AnabranchError as problem:
                if str(problem) == "unknown command":  # it has not been restarted since an upgrade
                    return ["the server"]
                raise
            if None not in sites.values() or time.monotonic() > deadline:
                return [site for site, own in sites.items() if own is not None and feature not in own]
            time.sleep(0.3)

    def evaluation(self, app: App, weights: Weights, settings: Mapping[str, object]) -> int:
        own = {key: value for key, value in app.settings.items() if key.startswith(EXTRA) or key == "seed"}
        own |= settings_for(outcomes.LAYOUT, settings)
        with self._created("evaluation", app.name, own, app.statistics, app, weights) as (run, where), \
                _code(app, run) as code:
            model, options = code.make_model(), code.publish_options()
            if options.get("local"):
                raise AnabranchError("this app keeps tensors at each site (local), so its shared weights "
                                     "alone are no model. Set evaluation.every in the training run instead")
            load_weights(model, weights.file, weights.label, (), whole=True)
            publish_totals(outcomes.LAYOUT, where, model, options.get("base", "kafka"))
        return run.id

    @contextlib.contextmanager
    def _created(self, task: str, name: str, settings: Mapping[str, str], data: Document | None,
                 app: App | None = None, weights: Weights | None = None) -> Iterator[tuple[Run, Invitation]]:
        answer = self._manager.send(
            "submit", task=task, app=name, archive=_text(app.archive.content if app else b""),
            input=data and _text(documents.encode(data)), signatures=app.signatures if app else [],
            sites=self._sites, settings=settings, **{"from": weights and weights.label}, **self._labels)
        try:
            if self._labels.keys() - answer.keys():
                warnings.warn("a server of release 0.3 stores no name or tags: upgrade and restart it",
                              AnabranchWarning, stacklevel=5)
            for warning in answer["warnings"]:
                warnings.warn(warning, AnabranchWarning, stacklevel=5)
            run = read_run(self._store / str(answer["id"]))
            if task != "training" and len(run.sites) > MAX_SITES:
                raise AnabranchError(f"exact totals are limited to {MAX_SITES} sites: choose some")
            yield run, self._manager.invitation(run.federation)
        except BaseException as problem:
            with contextlib.suppress(AnabranchError):
                self._manager.send(f"{answer['id']}/delete")
            if isinstance(problem, Away):
                raise AnabranchError(f"the model was not published ({problem}): submit again") from None
            raise
        # The server may have restarted during a long upload.
        Manager(self._store).send(f"{run.id}/enqueue")


@contextlib.contextmanager
def _code(app: App, run: Run) -> Iterator[AppCode]:
    with imported(app.archive) as module:
        yield AppCode(module, extra_of(run.settings), int(run.effective_settings["seed"]), app.statistics)


def _text(content: bytes) -> str:
    return base64.b64encode(content).decode()
