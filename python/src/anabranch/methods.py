# SPDX-License-Identifier: Apache-2.0
"""The interface for client methods, and the methods that every site has."""
from __future__ import annotations

import dataclasses
import re
from collections.abc import Iterable, Mapping, MutableMapping
from typing import NoReturn

from anabranch.errors import AnabranchError, SitOut
from anabranch.model import Array

NAME = re.compile(r"[a-z][a-z0-9]*(-[a-z0-9]+)*")


@dataclasses.dataclass
class MethodRound:
    """One round at one site, as a client method sees it.

    number: of the round, from 1
    model_version: completed rounds behind the received model
    parameters: of the method, as in `training.method: name(rate=0.1)`
    learning_rate: that the plan asks for
    samples: that the site joined with
    seed: of this site in this round; the same if the round is resumed
    extra: the plan's `training.extra`
    received: the global values of the parameters that this round trains, read-only. Buffers and local
        tensors are not included
    weights: the same tensors. Training starts from them, and afterwards the update is computed from them
    metrics: sent with the update. In `after_training` they include those of `fit`, and `steps`
    state: arrays that the method keeps between rounds and across restarts, empty at first. Changes count
        only if the server aggregates this round's update
    uploads: set it to False to send an update without changes, which still counts in the round
    """

    number: int
    model_version: int
    parameters: Mapping[str, float]
    learning_rate: float
    samples: int
    seed: int
    extra: Mapping[str, str]
    received: Mapping[str, Array]
    weights: MutableMapping[str, Array]
    metrics: MutableMapping[str, float]
    state: MutableMapping[str, Array]
    uploads: bool = True

    def skip(self, reason: str) -> NoReturn:
        """Skips the round: nothing is sent, the state stays as it was, and the operator sees the reason."""
        raise SitOut(reason)


class ClientMethod:
    """Changes how a site trains or what it uploads. Pass instances to `join(methods=...)`.

    Set `name` and override any of the hooks, which are called in the order below. One instance can serve
    several sites and a round can be repeated after a crash, so keep everything in `round.state`.

    name: the value of `training.method` that selects it, in kebab case
    mirrors_server: whether the state is valid only if it reflects every update in the global model. If so,
        it is cleared after a rollback, and when the site cannot learn whether its update was aggregated
    """

    name: str
    mirrors_server: bool = False

    def before_training(self, round: MethodRound) -> None:
        """Called before `fit`. Change `round.weights` to start from other values than the received ones."""

    def adjust_gradients(self, round: MethodRound, gradients: dict[str, Array]) -> None:
        """Called before each optimizer step, to change the gradients in place.

        The round is read-only here, because a resumed round does not repeat its earlier steps. A loop over
        NumPy arrays must call `ask.adjust`.
        """

    def after_training(self, round: MethodRound) -> None:
        """Called after `fit`, with the trained values in `round.weights`. Change them to upload others."""

    def after_encoding(self, round: MethodRound, sent: Mapping[str, Array]) -> None:
        """Called with the update after lossy encoding, but before any clipping or noise.

        Only `round.state` can still change.

        sent: deltas, or weights under `encoding.reference: weights`; 0 where nothing is sent
        """


class PlainTraining(ClientMethod):
    """A method that the server's settings implement, so that sites only have to train."""

    def __init__(self, name: str) -> None:
        self.name = name


BUILT_IN = tuple(map(PlainTraining, ("fedavg", "fedcom", "sign-sgd", "ditto", "personal-top-k")))


def by_name(methods: Iterable[ClientMethod] = ()) -> dict[str, ClientMethod]:
    """The built-in methods and the given ones. AnabranchError if one is invalid or a name is taken."""
    if not isinstance(methods, Iterable) or isinstance(methods, str):
        raise AnabranchError(f"methods must be a list of ClientMethod instances, not {methods!r}")
    found: dict[str, ClientMethod] = {}
    for method in (*BUILT_IN, *methods):
        if not isinstance(method, ClientMethod):
            hint = f": write {method.__name__}()" if isinstance(method, type) else ""
            raise AnabranchError(f"methods must contain ClientMethod instances, not {method!r}{hint}")
        name, kind = getattr(method, "name", None), type(method).__name__
        if not isinstance(name, str) or not NAME.fullmatch(name):
            raise AnabranchError(f"the client method {kind} has the name {name!r}: set `name` to lower-case "
                                 "words joined by hyphens, such as 'my-method'")
        if name in found:
            other = type(found[name]).__name__
            raise AnabranchError(
                f"the client method {kind} has the same name, '{name}', as "
                f"{'a built-in method' if found[name] in BUILT_IN else other}: rename it or remove it")
        found[name] = method
    return found
