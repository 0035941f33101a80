# SPDX-License-Identifier: Apache-2.0
"""Taking part with a model and a training loop of one's own."""
from __future__ import annotations

import contextlib
import os
import pathlib
from typing import Any, Callable, Iterable, Iterator, Literal

from anabranch._training.join.options import SiteOptions
from anabranch._training.join.ranks import run_site
from anabranch._training.join.result import Result as Result
from anabranch._training.join.rounds import take_part
from anabranch._training.join.site import Backend
from anabranch._training.loop.score import Metric
from anabranch._training.client.client import Client
from anabranch._training.client.state import State, default_folder
from anabranch._training.client.training import Fit
from anabranch._protocol.transport.idle_readers import IdleReaders
from anabranch._protocol.transport.topics import Topics
from anabranch._protocol.wire.notices import Notice
from anabranch._protocol.invitation import Invitation, invitation
from anabranch._training.methods.method_api import ClientMethod
from anabranch._protocol.privacy.floor import PrivacyFloor
from anabranch._protocol.privacy.model_key import ModelKey


def join(invite: str | os.PathLike[str] | Invitation, model: Any, fit: Fit | None, *, data: Any = None,
         test: Any = None, samples: int | None = None, alone: bool | Literal["live"] | None = None,
         evaluate: Fit | None = None, rounds: int | None = None,
         state: str | os.PathLike[str] | None = None, quiet: bool = False,
         memory: int | str | None = None, floor: PrivacyFloor = PrivacyFloor(), metric: Metric = None,
         on_notice: Callable[[Notice], None] | None = None, methods: Iterable[ClientMethod] = (),
         max_memory: int | str | None = None) -> Result:
    """Trains in a federation until it finishes.

        result = anabranch.join("hospital-1.invite", Readmission(), fit, test=(x_test, y_test))

    On Ctrl-C, the site leaves the federation cleanly and `join` returns. Under torchrun, the ranks that pass
    the same invitation form one site, and `samples` is their total; see docs/gpus.md.

    Args:
        invite: The invitation from the federation's operator, or the path of its file.
        model: A `torch.nn.Module` or a dict of NumPy arrays with the operator's architecture, or a function
            that returns one. It receives the federation's weights before each round and at the end.
        fit: Your training loop, called as `fit(model, ask)` with the round's settings in an `Ask`. It may
            return a dict of metrics, which round reports average over the sites. With None, the site only
            answers evaluation rounds, and does not count towards the quorum of a training round.
        data: Further arguments for `fit`. With `data=(x, y)`, it is called as `fit(model, ask, x, y)`.
        test: Held-out data, as `(x, y)`, a Dataset, a DataLoader or a dict with "labels". It can also be a
            function that takes the model and returns a score for which higher is better.
        samples: The number of training rows, which is this site's weight in the average. The default is the
            number of rows in `data`. If that is unclear, the site counts the rows that reach the model in the
            first round.
        alone: When to train the local-only baseline, which needs `test` and calls `fit` once more for each
            round. By default, it is trained when you read `Result.alone`. True trains it before `join`
            returns, and False turns it off. "live" trains it round by round, and reports its score to the
            dashboard.
        evaluate: A function `evaluate(model, ask)` that returns metrics for evaluation rounds, in addition to
            those of `test`. Its metric "heldOutSamples" is the site's weight when they are averaged.
        rounds: The number of updates after which the site leaves, whether or not they were aggregated. By
            default, it stays until the federation finishes.
        state: The folder for the site's state, by default one below `~/.local/state/anabranch`. After a
            crash, call `join` with the same folder to resume. If `fit` uses `Ask.each_epoch`, training
            resumes in the middle of the round.
        quiet: Whether to suppress progress messages.
        memory: The memory available for training, such as "200mb", not counting the copies of the weights
            that are sent and received. The site trains only the blocks that fit, which requires the `example`
            of `publish`. It has no local-only baseline then, because that would train the whole model.
        floor: The site's minimum privacy policy, as a `PrivacyFloor`. By default, it accepts any round.
        metric: How to score the test data: "auc", "accuracy", "dice", "r2", or a function of
            `(y_true, y_pred)` for which higher is better. By default, it is inferred from the model's output
            and the targets.
        on_notice: A function that is called with each `Notice` for this site when it arises.
        methods: Instances of your own `ClientMethod` classes, which the federation can then select with
            `training.method`. The site skips a round whose method is neither built in nor listed here.
        max_memory: An upper bound on how much this process's resident memory grows during the call, such as
            "256mb"; see docs/memory.md. Pass a function as `model`, so that the weights are never all in
            memory. The site first measures `fit` in dry runs, which it undoes.

    Returns:
        A `Result` with the trained model and its scores.

    Raises:
        AnabranchError: If there is a problem that you must fix, such as a model with the wrong shapes.
    """
    options, invited = SiteOptions.of(locals()), invitation(invite)
    folder = pathlib.Path(state) if state else default_folder(invited.federation, invited.client)
    return run_site(invited, model, fit, data, options, _backend(invited, folder, options), rounds)


@contextlib.contextmanager
def _backend(invited: Invitation, folder: pathlib.Path, options: SiteOptions) -> Iterator[Backend]:
    with contextlib.ExitStack() as stack:
        def connect() -> Topics:
            topics = Topics(invited, ModelKey(options.floor.model_key))
            if not options.max_memory:  # a budget's plans leave no room for a consumer during training
                topics.idle_readers = stack.enter_context(contextlib.closing(IdleReaders(topics.cluster)))
            return topics

        kept = stack.enter_context(contextlib.closing(State(folder, invited.federation, invited.client)))
        yield Backend(kept, connect, Client, take_part)
