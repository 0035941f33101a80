# SPDX-License-Identifier: Apache-2.0
"""Imports an app, and turns its functions into the arguments of `publish`, `join` and `simulate`."""

from __future__ import annotations

import contextlib
import importlib
import inspect
import linecache
import pathlib
import sys
import threading
import types
import weakref
from collections.abc import Collection, Iterator, Mapping
from typing import Any

from anabranch._apps.archive import MAIN, Archive
from anabranch._apps.requirements import require_installed
from anabranch._base import held_files
from anabranch._base.devices import release_cached_memory
from anabranch._base.documents import Document
from anabranch._base.randomness import seeded
from anabranch._base.shareable import ShareableError, is_literal
from anabranch._protocol.wire.features import users_extras
from anabranch._questions.totals.summary import frame_for_app, require_all_numbers
from anabranch._training.loop.ask import Ask
from anabranch.errors import AnabranchError

FUNCTIONS = "make_model(extra)", "load_data(paths, extra)", "fit(model, ask, ...)"
DATA_OPTIONS = "data", "test", "samples", "metric", "evaluate", "methods"
PUBLISH_OPTIONS = "local", "example", "micro_batches", "base", "stages", "blocks", "rounding"

_importing = threading.Lock()  # all threads share sys.modules


class MissingDataPath(ShareableError):
    """The app has asked for data that the site does not offer."""


class _Paths(dict[str, pathlib.Path]):
    def __init__(self, paths: Mapping[str, pathlib.Path], public: Collection[str],
                 code: pathlib.Path | None) -> None:
        super().__init__(paths)
        self._public, self._code = public, code
        self.read: set[str] = set()

    def __getitem__(self, name: str) -> pathlib.Path:
        self.read.add(name)
        return super().__getitem__(name)

    def get(self, name: str, default: Any = None) -> Any:
        return self[name] if name in self else default

    def __iter__(self) -> Iterator[str]:
        self.read.update(super().keys())
        return super().__iter__()

    def values(self) -> Any:
        self.read.update(super().keys())
        return super().values()

    def items(self) -> Any:
        self.read.update(super().keys())
        return super().items()

    def __missing__(self, name: str) -> pathlib.Path:
        # An app could have computed the name from its data.
        if name in self._public or self._code and is_literal(name, self._code):
            raise MissingDataPath(f"the app needs data.{name} in site.yaml", f"which has {sorted(self)}")
        raise MissingDataPath("the app needs a dataset that site.yaml lacks",
                              f"data.{name}; it has {sorted(self)}")


class AppCode:
    """An imported app with the settings of one run."""

    def __init__(self, module: types.ModuleType, extra: Mapping[str, str], seed: int,
                 statistics: Document | None = None) -> None:
        for function in FUNCTIONS:
            if not callable(getattr(module, function.partition("(")[0], None)):
                raise ShareableError(f"{MAIN} must define {function}; see docs/apps.md")
        self._module, self._extra, self._seed = module, users_extras(dict(extra)), seed
        self._statistics = statistics
        self.datasets: set[str] = set()  # that load_data has asked for
        declared = [each for name in ("make_model", "load_data") if (each := self._parameter(name))]
        if statistics and not declared:
            raise AnabranchError("the app does not use statistics: give load_data or make_model a parameter "
                                 "named statistics")
        if statistics:
            require_all_numbers(statistics)
        if not statistics and any(each.default is each.empty for each in declared):
            raise AnabranchError("the app needs the result of a statistics run: pass it with --statistics")

    def _parameter(self, function: str) -> inspect.Parameter | None:
        try:
            return inspect.signature(getattr(self._module, function)).parameters.get("statistics")
        except (AttributeError, ValueError):
            return None

    def _call(self, function: str, *arguments: Any) -> Any:
        more = {}
        if self._statistics and self._parameter(function):
            more["statistics"] = frame_for_app(self._statistics)
        return getattr(self._module, function)(*arguments, dict(self._extra), **more)

    def make_model(self) -> Any:
        with seeded(self._seed):
            return self._call("make_model")

    def load_data(self, paths: Mapping[str, pathlib.Path], trains: bool = True) -> dict[str, Any]:
        file = getattr(self._module, "__file__", None)
        given = _Paths(paths, list(self._extra.values()), pathlib.Path(file).parent if file else None)
        # Not the run's seed: a random split must hold out the same rows in all runs.
        with seeded(0):
            options = self._call("load_data", given)
        self.datasets = given.read
        _require_options("load_data", options, DATA_OPTIONS)
        if not trains:
            if options.get("test") is None and options.get("evaluate") is None:
                raise AnabranchError('load_data must return test data to evaluate, as in {"test": (x, y)}')
            return {key: options.get(key) for key in ("test", "metric", "evaluate")}
        if options.get("data") is None:
            raise AnabranchError('load_data must return the training data, as in {"data": (x, y)}')
        return dict(options)

    def publish_options(self) -> dict[str, Any]:
        with seeded(self._seed):
            options = self._call("publish_options") if hasattr(self._module, "publish_options") else {}
        _require_options("publish_options", options, PUBLISH_OPTIONS)
        return dict(options)

    def predict(self, model: Any, path: pathlib.Path) -> Any:
        if not callable(getattr(self._module, "predict", None)):
            raise AnabranchError(f"the run's {MAIN} defines no predict(model, path, extra); see "
                                 "docs/apps.md. "
                                 "In Python, anabranch.load_export(FOLDER).model is the trained model")
        if not self._statistics and (wanted := self._parameter("predict")) and wanted.default is wanted.empty:
            raise AnabranchError("the app's predict needs statistics, but the run was submitted without any")
        with seeded(self._seed):
            return self._call("predict", model, path)

    def fit(self, model: Any, ask: Ask, *data: Any) -> Any:
        """Seeds each round, so that a restarted site trains as it would have. DP-SGD needs secret seeds."""
        with contextlib.nullcontext() if ask.noise_multiplier else seeded(ask.seed):
            metrics = self._module.fit(model, ask, *data)
        release_cached_memory()
        return metrics


def _require_options(function: str, options: object, known: Collection[str]) -> None:
    if not isinstance(options, Mapping) or not set(options) <= set(known):
        found = sorted(map(str, options)) if isinstance(options, Mapping) else f"a {type(options).__name__}"
        raise ShareableError(f"{function} must return a dict with some of the keys {', '.join(known)}",
                             f"it has returned {found}")


def import_app(folder: pathlib.Path) -> types.ModuleType:
    sys.path.insert(0, str(folder))
    importlib.invalidate_caches()
    return importlib.import_module(MAIN.removesuffix(".py"))


class ImportedApp:
    """Exactly what the sites get, in a temporary folder. Other apps can use the same module names."""

    def __init__(self, archive: Archive) -> None:
        require_installed(archive.files)
        own = {name.split("/")[0].removesuffix(".py") for name in archive.files if name.endswith(".py")}
        self._own = own - {"anabranch", "__main__", *sys.stdlib_module_names}
        self._modules: dict[str, types.ModuleType] = {}
        files = contextlib.ExitStack()
        self._folder = pathlib.Path(files.enter_context(held_files.temporary_folder()), "app")
        self.close = weakref.finalize(self, files.close)
        archive.unpack(self._folder)
        for name, text in archive.files.items():  # a traceback is printed after the folder is gone
            path = str(self._folder / name)
            linecache.cache[path] = len(text), None, text.splitlines(True), path

    def _unload(self) -> dict[str, types.ModuleType]:
        return {name: sys.modules.pop(name) for name in list(sys.modules) if name.split(".")[0] in self._own}

    @contextlib.contextmanager
    def active(self) -> Iterator[types.ModuleType]:
        """Yields the main module, which is imported the first time."""
        with _importing:
            hidden = self._unload()
            sys.modules.update(self._modules)
            arguments, sys.argv = sys.argv, sys.argv[:1]  # as at a site, the app's parser gets no options
            try:
                yield import_app(self._folder)
            finally:
                sys.argv = arguments
                sys.path.remove(str(self._folder))
                self._modules = self._unload()
                sys.modules.update(hidden)


@contextlib.contextmanager
def imported(archive: Archive) -> Iterator[types.ModuleType]:
    with contextlib.closing(ImportedApp(archive)) as app, app.active() as module:
        yield module
