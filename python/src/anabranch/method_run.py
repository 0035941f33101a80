# SPDX-License-Identifier: Apache-2.0
"""Selects the client method that a plan asks for, and calls its hooks for one round."""
from __future__ import annotations

import contextlib
import dataclasses
import math
import traceback
import types
from collections.abc import Iterator, Mapping, MutableMapping
from typing import Any, cast

import numpy as np

from anabranch.codec import UpdateEncoder, decode_segment, place
from anabranch.errors import AnabranchError, SitOut
from anabranch.features import users_extras
from anabranch.finite import value_problem
from anabranch.manifest import Layout, some
from anabranch.methods import ClientMethod, MethodRound
from anabranch.model import Array, Arrays
from anabranch.records import Fields

HOOKS = "before_training", "adjust_gradients", "after_training", "after_encoding"
CUSTOM = "custom"  # the server's name for a method that only sites implement


def requested(plan: Fields, methods: Mapping[str, ClientMethod]) -> tuple[ClientMethod, dict[str, float]]:
    """The plan's method and its parameters. SitOut if this site does not have it."""
    extra, key = plan["training"]["extra"], "training.method"
    text = extra.get(key) or "fedavg"
    if text == CUSTOM:
        key, text = "training.extra.method", extra.get("method")
        if not text:
            raise SitOut(f"training.method is {CUSTOM}, but {key} does not name a method")
    name, _, inside = (part.strip() for part in text.partition("("))
    if name not in methods:
        raise SitOut(f"{key} {name} is not available at this site, which has {', '.join(methods)}: pass an "
                     "implementation as methods=, use the Java client, or choose another method")
    try:
        pairs = (each.split("=") for each in inside.removesuffix(")").split(",") if each.strip())
        parameters = {parameter.strip(): float(value) for parameter, value in pairs}
        if all(map(math.isfinite, parameters.values())):
            return methods[name], parameters
    except ValueError:
        pass
    raise SitOut(f"{key} is '{text}', but parameters must be named numbers, as in {name}(rate=0.1)")


def overrides(method: ClientMethod, *hooks: str) -> bool:
    """Whether a method has its own version of any of these hooks."""
    return any(getattr(getattr(method, hook), "__func__", None) is not getattr(ClientMethod, hook)
               for hook in hooks)


class MethodRun:
    """Calls the hooks of one method in one round, and checks what they leave behind."""

    _round: MethodRound
    _frozen: MethodRound
    _layout: Layout

    def __init__(self, method: ClientMethod, parameters: Mapping[str, float], announcement: Fields,
                 samples: int, state: dict[str, Array]) -> None:
        self.method, self._parameters, self._announcement = method, parameters, announcement
        self._samples, self._loaded = samples, state
        self.adjusts = overrides(method, "adjust_gradients")
        self._adjusted = False

    @property
    def uploads(self) -> bool:
        """Whether the update is to contain changes."""
        return self._round.uploads

    def before_training(self, layout: Layout, received: Arrays, seed: int) -> Arrays:
        """Returns the values from which training starts."""
        plan, self._layout = self._announcement["plan"], layout
        self._round = MethodRound(
            plan["round"], self._announcement["modelVersion"], dict(self._parameters),
            plan["training"]["learningRate"], self._samples, seed % 2**63,
            users_extras(plan["training"]["extra"]), _read_only(received),
            {name: array.copy() for name, array in received.items()}, {}, self._loaded)
        with self._calling("before_training"):
            self.method.before_training(self._round)
            self._check_round()
        self._frozen = _sealed(self._round, _read_only(self._round.state))
        return self._round.weights

    def adjust(self, gradients: dict[str, Array]) -> dict[str, Array]:
        """Returns the gradients as the method wants them."""
        self._adjusted = True
        shared = {name: np.array(array) for name, array in gradients.items() if name in self._round.received}
        given = dict(shared)
        with self._calling("adjust_gradients"):
            self.method.adjust_gradients(self._frozen, shared)
            return {**gradients, **_like("gradients", shared, given)}

    def after_training(self, trained: Arrays, metrics: Mapping[str, float], resumed: bool
                       ) -> tuple[Arrays, Mapping[str, float]]:
        """Returns the values and the metrics to upload.

        resumed: whether an earlier process may have taken all optimizer steps
        """
        if self.adjusts and not self._adjusted and not resumed:
            raise SitOut(f"the client method '{self.method.name}' adjusts gradients, but fit took no step "
                         "with a torch.optim optimizer and did not call ask.adjust")
        round_ = self._round
        round_.weights = {name: trained[name].reshape(like.shape) for name, like in round_.received.items()}
        round_.metrics = {**round_.metrics, **metrics}
        with self._calling("after_training"):
            self.method.after_training(round_)
            self._check_round()
        return round_.weights if round_.uploads else round_.received, round_.metrics

    def after_encoding(self, coded: list[Fields], encoder: UpdateEncoder, like: Mapping[int, Array]
                       ) -> Arrays:
        """Returns the state to store with the update. like: flat vectors of the trained blocks."""
        if not overrides(self.method, "after_encoding"):
            return self._round.state
        vectors = {block: np.zeros(len(vector), np.float32) for block, vector in like.items()}
        for segment, part in zip(encoder.segments, coded, strict=True):
            transform = encoder.transform(segment)
            elements, values = decode_segment(part, transform.coefficients)
            coefficients = np.zeros(transform.coefficients)
            coefficients[elements] = values
            vectors[segment["block"]][place(segment)] = transform.inverse(coefficients)
        sent = self._layout.arrays(vectors)
        final = _sealed(self._round, self._round.state)
        with self._calling("after_encoding"):
            self.method.after_encoding(final, {name: sent[name] for name in final.received})
            return _storable(final.state)

    def _check_round(self) -> None:
        self._round.weights = _like("round.weights", self._round.weights, self._round.received)
        self._round.state = _storable(self._round.state)
        for name, array in self._round.weights.items():
            if problem := value_problem(name, array, None):
                raise SitOut(f"it has left {problem}")

    @contextlib.contextmanager
    def _calling(self, hook: str) -> Iterator[None]:
        try:
            yield
        except SitOut as reason:
            raise SitOut(f"client method '{self.method.name}': {reason}") from None
        except Exception as error:
            # An uncaught AnabranchError prints no traceback, so the message has to locate the error.
            frames = traceback.extract_tb(error.__traceback__)
            where = "".join(f" ({frame.filename}, line {frame.lineno})" for frame in frames
                            if frame.name == hook and frame.filename != __file__)
            raise AnabranchError(
                f"the client method '{self.method.name}' failed in {hook}{where} in round "
                f"{self._announcement['plan']['round']}: {type(error).__name__}: {error}. Nothing was sent "
                "and its state is unchanged: fix the method and join again") from error


class _SealedRound(MethodRound):
    """Refuses assignments that would have no effect."""

    def __setattr__(self, name: str, value: Any) -> None:
        if name in vars(self):
            raise AttributeError(f"round.{name} cannot be assigned in this hook")
        super().__setattr__(name, value)


def _sealed(round_: MethodRound, state: MutableMapping[str, Array]) -> MethodRound:
    fields = {field.name: getattr(round_, field.name) for field in dataclasses.fields(round_)}
    fields.update(weights=_read_only(round_.weights), metrics=types.MappingProxyType(round_.metrics),
                  state=state)
    return _SealedRound(**fields)


def _read_only(arrays: Arrays) -> MutableMapping[str, Array]:
    views = {name: array.view() for name, array in arrays.items()}
    for view in views.values():
        view.flags.writeable = False
    return cast(MutableMapping[str, Array], types.MappingProxyType(views))


def _like(what: str, arrays: Arrays, expected: Arrays) -> dict[str, Array]:
    """The arrays in the expected types. ValueError unless they have the expected names and shapes."""
    if differing := arrays.keys() ^ expected.keys():
        raise ValueError(f"{what} must keep its names, but {some(sorted(map(str, differing)))} changed")
    for name, like in expected.items():
        if np.shape(arrays[name]) != like.shape:
            raise ValueError(f"{what}['{name}'] has shape {np.shape(arrays[name])} instead of {like.shape}")
    return {name: np.array(arrays[name], like.dtype) for name, like in expected.items()}


def _storable(state: Arrays) -> dict[str, Array]:
    """Copies, so that later changes to the weights do not alter what the method has stored."""
    arrays = {name: np.array(value) for name, value in state.items()}
    for name, array in arrays.items():
        if not isinstance(name, str) or array.dtype.kind not in "biufc":
            raise TypeError(f"round.state[{name!r}] must be a number or a numeric array under a string key")
    return arrays
