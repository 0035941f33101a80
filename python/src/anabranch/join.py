# SPDX-License-Identifier: Apache-2.0
"""Taking part with a model and a training loop of one's own."""
from __future__ import annotations

import contextlib
import os
import pathlib
from typing import Any, Callable, Iterable, Iterator, Literal

from anabranch._join.distributed.follower import Follower
from anabranch._join.distributed.leader import Leader
from anabranch._join.distributed.rendezvous import meeting
from anabranch._join.options import SiteOptions
from anabranch._join.result import Result as Result
from anabranch._join.rounds import take_part
from anabranch._join.site import Backend, Site
from anabranch._loop.score import Metric
from anabranch._site.client import Client
from anabranch._site.state import State, default_folder
from anabranch._site.training import Fit
from anabranch._transport.console import Console
from anabranch._transport.idle_readers import IdleReaders
from anabranch._transport.topics import Topics
from anabranch._wire.notices import Notice
from anabranch.errors import AnabranchError
from anabranch.invitation import Invitation, invitation
from anabranch.methods import ClientMethod
from anabranch.privacy.floor import PrivacyFloor
from anabranch.privacy.model_key import ModelKey

# Earlier releases defined these names here.
from anabranch._join.rounds import bring_home
from anabranch._join.site import behind_ask, declare_memory
from anabranch._site.trial import TRIAL, count_samples


def join(invite: str | os.PathLike[str] | Invitation, model: Any, fit: Fit | None, *, data: Any = None,
         test: Any = None, samples: int | None = None, alone: bool | Literal["live"] | None = None,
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
        metrics, which round reports average over the clients. With None the site only answers evaluation
        rounds, and counts in no training quorum
    data: further arguments of fit: with data=(x, y) it is called as fit(model, ask, x, y)
    test: held-out data, as (x, y), a Dataset, a DataLoader or a dict with "labels"; or a function that takes
        the model and returns its score, higher is better
    metric: for test data: "auc", "accuracy", "dice", "r2", or a function of (y_true, y_pred) for which higher
        is better. By default it is inferred from the model's output and the targets
    samples: the number of training rows, which is this client's weight. The default is the rows of `data`;
        if these are unclear, the rows that reach the model in the first round are counted
    alone: when to train the local-only baseline, which needs `test` and calls fit once more for each round.
        By default only when `result.alone` is read; with True before join returns; with False never. With
        "live" it is trained round by round, and its score is reported to the dashboard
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
        To plan, fit is first called with ask.purpose == "plan" in dry runs, which are undone
    floor: this client's minimum privacy policy; without one it accepts any plan
    on_notice: called with each entry of `Result.notices` when it arises
    methods: client methods that the federation may ask for with `training.method`, in addition to the
        built-in ones. The site skips rounds that ask for any other

    Under torchrun, the ranks that pass the same invitation form one site, and `samples` is their total; see
    docs/gpus.md.

    On Ctrl-C the client leaves the federation cleanly and `join` returns. Problems that you must fix raise
    AnabranchError.
    """
    options, invited = SiteOptions.of(locals()), invitation(invite)
    folder = pathlib.Path(state) if state else default_folder(invited.federation, invited.client)
    opening = _backend(invited, folder, options)
    with meeting(invited, Console(quiet).say) as channel:
        if channel and fit is None:
            raise AnabranchError("a site that only evaluates is one process: start it without torchrun")
        if channel and channel.position:
            return Follower(channel, model, fit, data, options).run()
        if channel:
            return Leader(channel, model, fit, data, options).run(invited, opening, rounds)
        site = Site(invited, model, fit, data, options)
        with opening as backend:
            return site.run(backend, rounds)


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
