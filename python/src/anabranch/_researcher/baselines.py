# SPDX-License-Identifier: Apache-2.0
"""The evaluations that compare a training run's model with what each site could train by itself."""

from __future__ import annotations

from collections.abc import Callable, Iterable

from anabranch._apps.folder import EXTRA
from anabranch._researcher.run import Run
from anabranch._researcher.scores import overview
from anabranch.errors import AnabranchError
lazy from anabranch._questions.evaluations.baselines import ROUNDS
lazy from anabranch._researcher.submission import App, Weights

ALONE, TUNED = BASELINES = "alone", "tuned"
COMPARED = "final", ALONE, TUNED
FILE = "baselines.json"  # in the export of the training run


def is_baseline(model: object) -> bool:
    return str(model).partition(":")[2] in BASELINES


def weights_of(run: Run, baseline: str, stored: Callable[[str], Weights]) -> Weights:
    """Returns the weights from which the sites train. stored: takes RUN:VERSION"""
    final = run.model_file()  # which also requires a training run that has ended
    start = final if baseline == TUNED else stored(run.start_from).file if run.start_from else None
    return Weights(f"{run.id}:{baseline}", start)


def app_of(run: Run, baseline: str) -> App:
    """Returns the run's app, with the rounds for which the sites train it. Fine-tuning repeats the last."""
    if not (rounds := overview(run)[0]):
        raise AnabranchError(f"run {run.id} has completed no round, so it has no baseline")
    app, first = App.of_run(run), 1 if baseline == ALONE else rounds
    return app._replace(settings={**app.settings, EXTRA + ROUNDS: f"{first}-{rounds}"})


def sites_of(run: Run) -> list[str]:
    return sorted(name for name, site in run.sites.items() if site["state"] != "left out")


def evaluations_of(run: Run, runs: Iterable[Run]) -> list[Run]:
    """Returns the newest finished evaluation of each model, at the sites of the newest baseline.

    runs: oldest first
    """
    labels = [f"{run.id}:{each}" for each in COMPARED]
    found = [each for each in runs
             if (each.task, each.state, each.code) == ("evaluation", "finished", run.code)
             and each.start_from in labels]
    sites = next((sites_of(each) for each in reversed(found) if is_baseline(each.start_from)), None)
    newest = {each.start_from: each for each in found if sites_of(each) == sites}
    return [newest[label] for label in labels if label in newest]
