# SPDX-License-Identifier: Apache-2.0
"""Creates a run of each task, publishes its initial model, and queues it."""

from __future__ import annotations

import base64
import contextlib
import dataclasses
import pathlib
import tempfile
import warnings
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from typing import NamedTuple

from anabranch._apps.analyses import generator_of
from anabranch._apps.archive import Archive
from anabranch._apps.code import AppCode, imported
from anabranch._apps.folder import EXTRA, AppFolder, extra_of
from anabranch._base import documents
from anabranch._base.documents import Document
from anabranch._base.factory import built
from anabranch._base.presence import exists
from anabranch._base.randomness import seeded
from anabranch._protocol.invitation import Invitation
from anabranch._protocol.wire.features import PROTOCOL
from anabranch._questions.analyses import own_analysis
from anabranch._questions.analyses.definition import VERSION, Analysis
from anabranch._questions.analyses.prediction import FittedModel
from anabranch._questions.analyses.rows import Rows
from anabranch._questions.evaluations import baselines
from anabranch._questions.studies.definition import Evaluation, Study
from anabranch._questions.totals.exchange import (
    MAX_SITES,
    publish_totals,
    settings_of_question,
)
from anabranch._questions.totals.query import Query
from anabranch._researcher.catalog_check import Need, needs_of, require_fit
from anabranch._researcher.interruption import Interrupted, while_submitting
from anabranch._researcher.manager import Manager
from anabranch._researcher.remote import Remote
from anabranch._researcher.run import Run, read_run
from anabranch._researcher.upload import Upload
from anabranch._researcher.weights import load_weights
from anabranch._tables.preparation import SITE
from anabranch._training.model.model import Model, model_of
from anabranch._training.model.outline import asks_for_auto, outline_of
from anabranch.errors import AnabranchError, AnabranchWarning, Away
from anabranch.publish import _publish

MAX_INPUT_BYTES = 800 << 10
OF_ROUNDS = {"round.deadline", "round.max-deadline", "kafka.keep-updates"}
OF_LOCAL_TRAINING = {f"training.{name}" for name in (
    "epochs", "steps", "batch-size", "learning-rate", "momentum", "mask-absent-labels")}


class App(NamedTuple):
    """Code with its settings, and the statistics that it gets, with the id of their run."""

    name: str
    archive: Archive
    signatures: Sequence[str]
    settings: dict[str, str]
    statistics: Document | None = None
    statistics_run: int | None = None

    @staticmethod
    def of_folder(folder: AppFolder, settings: Mapping[str, object] | None) -> App:
        return App(folder.name, folder.archive, folder.signatures(), folder.settings(settings))

    @staticmethod
    def of_run(run: Run) -> App:
        statistics = run._file("input.json")
        return App(run.app, Archive.read(run._file("app.tar").read_bytes(), run.code),
                   documents.read(run.folder / "run.json")["signatures"], run.settings,
                   documents.read(statistics) if exists(statistics) else None, run.statistics)


class Weights(NamedTuple):
    """file: None for those with which the app builds its model"""

    label: str
    file: pathlib.Path | None


class _Members(NamedTuple):
    """can_stream: False for a run with unmasking servers, which take one sum in each round"""

    sites: Sequence[str]
    can_stream: bool


@dataclasses.dataclass
class _Draft:
    """A run whose initial model is being built. A researcher's gets its id only afterwards."""

    id: int
    sites: Collection[str]
    settings: Mapping[str, str]
    effective_settings: Mapping[str, str]


class Submission:
    """Each method returns the id of a queued run, or leaves no run behind."""

    def __init__(self, store: pathlib.Path | Remote, sites: Iterable[str] | None, name: str | None = None,
                 tags: Mapping[str, object] | None = None) -> None:
        if not isinstance(tags, Mapping | None):
            raise AnabranchError(f"tags is {tags!r}, but must be a dict such as {{'study': 'sepsis'}}")
        texts = {str(key): "" if value is None else str(value) for key, value in (tags or {}).items()}
        self._labels = {key: value for key, value in (("name", name and str(name)), ("tags", texts)) if value}
        self._store, self._manager = store, store if isinstance(store, Remote) else Manager(store)
        self._sites = [sites] if isinstance(sites, str) else [] if sites is None else list(sites)
        if sites is not None and not self._sites:
            raise AnabranchError("the list of sites is empty: name some, or leave it out for all")

    def training(self, app: App, weights: Weights | None) -> int:
        with contextlib.ExitStack() as stack:
            initial, shapes = None, None
            if asks_for_auto(app.settings):  # the server needs the model's shapes to define the run
                initial = stack.enter_context(_initial_model(app, weights, self._preview(app)))
                shapes = outline_of(initial[0], initial[1].get("local", ()))
            run, where = stack.enter_context(self._created(
                "training", app.name, app.settings, app.statistics, app, weights and weights.label,
                shapes=shapes))
            model, options = initial or stack.enter_context(_initial_model(app, weights, run))
            with seeded(int(run.effective_settings["seed"])):  # stages add modules of their own
                _publish(model, where, run.effective_settings["schedule.blocks"],
                         ring=int(run.effective_settings["model.ring"]), **options)
        return run.id

    def _preview(self, app: App) -> _Draft:
        answer = self._manager.send("preview", task="training", app=app.name, archive="", signatures=[],
                                    sites=self._sites, settings=app.settings, protocol=PROTOCOL)
        return _Draft(0, answer["sites"], answer["settings"], answer["effective"])

    def statistics(self, query: Query, settings: Mapping[str, object]) -> int:
        members = self._members("statistics", own := settings_of_question(settings), needs_of(query))
        return self._question("statistics", query.dataset, own, dataclasses.asdict(query), members)

    def _question(self, task: str, name: str, settings: Mapping[str, str], data: Document, members: _Members,
                  app: App | None = None, origin: str | None = None) -> int:
        """It shares the job of its sites, unless it needs unmasking servers or has settings for rounds."""
        shares_job = members.can_stream and not settings.keys() & OF_ROUNDS
        with self._created(task, name, settings, data, app, origin, shares_job) as (run, where):
            if not shares_job:
                publish_totals(where, streams=members.can_stream)
        return run.id

    def _members(self, task: str, settings: Mapping[str, str], needs: Sequence[Need] = ()) -> _Members:
        """needs: are checked against the catalogs of the members"""
        def ask() -> Document:
            return self._manager.send("members", task=task, sites=self._sites, settings=settings,
                                      protocol=PROTOCOL)

        if "catalogs" in (answer := ask()):
            require_fit(needs, answer["catalogs"], lambda: ask()["catalogs"])
        return _Members(answer["sites"], can_stream=not answer["openers"])

    def analysis(self, analysis: Analysis | Study, settings: Mapping[str, object], app: App | None) -> int:
        own = {key: value for key, value in (app.settings if app else {}).items() if key.startswith(EXTRA)}
        own |= settings_of_question(settings)
        # A site may approve an app for columns that it does not list.
        members = self._members("analysis", own, () if app else needs_of(analysis))
        with generator_of(app.archive if app else None, extra_of(own)) as analyze:
            if analyze and isinstance(analysis, Analysis):  # the operator needs it to run on an empty table
                next(own_analysis.program(analysis, Rows.empty(analysis), analyze), None)
        name = app.name if app else analysis.permission
        return self._question("analysis", name, own, analysis.run_input(), members, app)

    def evaluation_of_fit(self, model: FittedModel, label: str, dataset: str, settings: Mapping[str, object]
                          ) -> int:
        own = settings_of_question(settings)
        given = {**model.fields(), "dataset": dataset, "version": VERSION}
        if len(documents.encode(given)) > MAX_INPUT_BYTES:
            raise AnabranchError(f"the trees of run {label} take more than {MAX_INPUT_BYTES >> 10} KiB, "
                                 "the most that a run sends to sites: train fewer or shallower ones")
        members = self._members("evaluation", own, needs_of(Evaluation(label, dataset, model.analysis)))
        known = model.analysis.categories.get(SITE, ())
        if model.analysis.has_site and (new := sorted({*members.sites} - {*known})):
            raise AnabranchError(f"the model of run {label} has {SITE}, and no effect for {', '.join(new)}: "
                                 "choose other sites, or fit it without that term")
        return self._question("evaluation", model.analysis.kind, own, given, members, origin=label)

    def evaluation(self, app: App, weights: Weights, settings: Mapping[str, object]) -> int:
        own = {key: value for key, value in app.settings.items() if key.startswith(EXTRA) or key == "seed"}
        if EXTRA + baselines.ROUNDS in own:
            own |= {key: value for key, value in app.settings.items() if key in OF_LOCAL_TRAINING}
        own |= settings_of_question(settings)
        members = self._members("evaluation", own)
        created = self._created("evaluation", app.name, own, app.statistics, app, weights.label)
        with created as (run, where), _code(app, run) as code:
            model, options = code.make_model(), code.publish_options()
            if options.get("local"):
                raise AnabranchError("this app keeps tensors at each site (local), so its shared weights "
                                     "alone are no model. Set evaluation.every in the training run instead")
            if weights.file:
                load_weights(model, weights.file, weights.label, (), whole=True)
            publish_totals(where, model, options.get("base", "kafka"), members.can_stream)
        return run.id

    @contextlib.contextmanager
    def _created(self, task: str, name: str, settings: Mapping[str, str], data: Document | None,
                 app: App | None = None, origin: str | None = None, shares_job: bool = False,
                 shapes: str | None = None) -> Iterator[tuple[_Draft, Invitation | Upload]]:
        request = {"task": task, "app": name, "archive": _text(app.archive.content if app else b""),
                   "input": data and _text(documents.encode(data)), "signatures": app.signatures if app
                   else [],
                   "sites": self._sites, "settings": settings, "from": origin,
                   "statistics": app and app.statistics_run, "protocol": PROTOCOL,
                   "sharesJob": shares_job, "shapes": shapes, **self._labels}
        with (_uploaded(self._store, request) if isinstance(self._store, Remote)
              else self._published(self._store, request)) as (run, where):
            if task != "training" and len(run.sites) > MAX_SITES:
                raise AnabranchError(f"exact totals are limited to {MAX_SITES} sites: choose some")
            yield run, where

    @contextlib.contextmanager
    def _published(self, store: pathlib.Path, request: Document) -> Iterator[tuple[_Draft, Invitation]]:
        manager = Manager(store)
        answer = manager.send("submit", **request)
        try:
            for warning in answer["warnings"]:
                warnings.warn(warning, AnabranchWarning, stacklevel=7)
            run = read_run(store / str(answer["id"]))
            with while_submitting(run.folder):
                yield (_Draft(run.id, run.sites, run.settings, run.effective_settings),
                       manager.invitation(run.federation))
        except Interrupted:
            raise
        except BaseException as problem:
            with contextlib.suppress(AnabranchError):
                manager.send(f"{answer['id']}/delete")
            if isinstance(problem, Away):
                raise AnabranchError(f"the model was not published ({problem}): submit again") from None
            raise
        if not request["sharesJob"]:  # which the server has queued already
            # The server may have restarted during a long upload.
            Manager(store).send(f"{run.id}/enqueue")


@contextlib.contextmanager
def _uploaded(remote: Remote, request: Document) -> Iterator[tuple[_Draft, Upload]]:
    """The server checks the submission before the model is built, and creates the run once it has that."""
    preview = remote.send("preview", **{**request, "archive": "", "input": None})
    run = _Draft(0, preview["sites"], preview["settings"], preview["effective"])
    with tempfile.TemporaryFile() as file:
        upload = Upload(file, request, preview["maxBytes"])
        yield run, upload
        answer = upload.submit(remote.channel)
    run.id = answer["id"]
    for warning in answer["warnings"]:
        warnings.warn(warning, AnabranchWarning, stacklevel=7)


@contextlib.contextmanager
def _code(app: App, run: _Draft) -> Iterator[AppCode]:
    with imported(app.archive) as module:
        yield AppCode(module, extra_of(run.settings), int(run.effective_settings["seed"]), app.statistics)


@contextlib.contextmanager
def _initial_model(app: App, weights: Weights | None, run: _Draft) -> Iterator[tuple[Model, Document]]:
    """Yields the model, and the options with which it is published."""
    with _code(app, run) as code:
        model, options = code.make_model(), code.publish_options()
        if weights and weights.file:
            load_weights(model, weights.file, weights.label, options.get("local", ()))
        with seeded(int(run.effective_settings["seed"])):
            model = model_of(built(model))
        yield model, options


def _text(content: bytes) -> str:
    return base64.b64encode(content).decode()
