# SPDX-License-Identifier: Apache-2.0
"""Calls between a worker and its app's process. Either side can call back while it handles a call.

The worker sends pickles. The app's process sends only JSON and the bytes of numeric arrays, because reading a
pickle would run its code in the worker.
"""

from __future__ import annotations

import abc
import json
import math
import os
import pickle
import struct
from collections.abc import Callable, Mapping, Sequence
from typing import Any, BinaryIO, NoReturn

import numpy as np

from anabranch._base.memory.errors import TrainAgain
from anabranch._base.shareable import ShareableError
from anabranch._base.vectors import Array
from anabranch.errors import Away, SitOut

type Handlers = Mapping[str, Callable[..., Any]]

RETURN = "return"
# The exceptions that reach the caller, subclasses first. Any other ends the process that has met it.
PASSED: dict[str, type[Exception]] = {"train again": TrainAgain, "sit out": SitOut, "away": Away}
LENGTH = struct.Struct("<I")
MAX_TEXT_BYTES, MAX_ARRAY_BYTES = 16 << 20, 1 << 30  # of one message from the app's process
DTYPES = {each.str: each for each in map(np.dtype, "?bBhHiIqQefdg")}


class InvalidAnswer(ShareableError):
    """The app's process has sent something that Anabranch's own code there never sends."""

    def __init__(self, what: str) -> None:
        super().__init__(f"the app's process has sent {what}. The app must not change Anabranch's code, and "
                         "a launch command must lead to the site's own release")


class Channel(abc.ABC):
    """Not for several threads."""

    def __init__(self, reading: BinaryIO, writing: BinaryIO) -> None:
        self._reading, self._writing = reading, writing

    def call(self, name: str, *arguments: Any, serving: Handlers | None = None) -> Any:
        """serving: the calls that the other side may make until it returns"""
        self.send(name, arguments)
        return self.wait(serving or {})

    def wait(self, serving: Handlers) -> Any:
        """Handles the other side's calls until it returns a value."""
        while True:
            name, arguments = self._receive()
            if name == RETURN:
                return arguments[0]
            if name in PASSED:
                raise PASSED[name](arguments[0])
            if name not in serving:
                raise InvalidAnswer("a request that it may not make now")
            self._handle(serving[name], arguments)

    def _handle(self, handler: Callable[..., Any], arguments: Sequence[Any]) -> None:
        try:
            result = handler(*arguments)
        except (SitOut, Away) as problem:
            self.send(next(name for name, kind in PASSED.items() if isinstance(problem, kind)),
                      [str(problem)])
        else:
            self.send(RETURN, [result])

    @abc.abstractmethod
    def send(self, name: str, arguments: Sequence[Any]) -> None: ...

    @abc.abstractmethod
    def _receive(self) -> tuple[str, Sequence[Any]]: ...

    @abc.abstractmethod
    def _on_close(self) -> NoReturn:
        """The other side has gone."""

    def _write(self, head: bytes, arrays: Sequence[Array] = ()) -> None:
        try:
            self._writing.write(LENGTH.pack(len(head)))
            self._writing.write(head)
            for array in arrays:
                self._writing.write(array.reshape(-1).view(np.uint8).data)
            self._writing.flush()
        except OSError:
            self._on_close()

    def _read_into[T: (bytearray, memoryview)](self, buffer: T) -> T:
        try:
            is_whole = self._reading.readinto(buffer) == len(buffer)  # type: ignore[attr-defined]
        except OSError:
            is_whole = False
        if not is_whole:
            self._on_close()
        return buffer

    def _read_length(self) -> int:
        return int(LENGTH.unpack(self._read_into(bytearray(LENGTH.size)))[0])


class WorkerEnd(Channel):
    def _on_close(self) -> NoReturn:
        raise EOFError from None

    def send(self, name: str, arguments: Sequence[Any]) -> None:
        self._write(pickle.dumps((name, arguments)))

    def _receive(self) -> tuple[str, Sequence[Any]]:
        if (length := self._read_length()) > MAX_TEXT_BYTES:
            raise InvalidAnswer("a message that is too long")
        room = MAX_ARRAY_BYTES

        def decode(fields: dict[str, Any]) -> Any:
            """An object is an array's description or a dict's items, so no key of a dict is special."""
            nonlocal room
            if "items" in fields:
                return dict(fields["items"])
            dtype, shape = DTYPES[fields["dtype"]], [whole(each, 0, room) for each in fields["shape"]]
            room -= whole(dtype.itemsize * math.prod(shape), 0, room)
            array = np.empty(shape, dtype)
            self._read_into(array.reshape(-1).view(np.uint8).data)
            return array.view(np.uint8) != 0 if dtype.kind == "b" else array

        try:
            name, first, *others = json.loads(self._read_into(bytearray(length)), object_hook=decode)
        except (ValueError, TypeError, KeyError, RecursionError):
            raise InvalidAnswer("a damaged message") from None
        return of_type(name, str), [first, *others]


class AppEnd(Channel):
    def _on_close(self) -> NoReturn:
        """Cleaning up could undo a training whose update the worker has stored since its last call."""
        os._exit(0)

    def send(self, name: str, arguments: Sequence[Any]) -> None:
        """A message has at least one argument."""
        arrays: list[Array] = []

        def encode(value: Any) -> Any:
            if isinstance(value, np.ndarray):
                arrays.append(np.asarray(value, value.dtype.newbyteorder("="), order="C"))
                return {"dtype": arrays[-1].dtype.str, "shape": value.shape}
            if isinstance(value, Mapping):
                return {"items": [[key, encode(each)] for key, each in value.items()]}
            if isinstance(value, (list, tuple, set)):
                return [encode(each) for each in value]
            return value.item() if isinstance(value, np.generic) else value

        self._write(json.dumps(encode([name, *arguments])).encode(), arrays)

    def _receive(self) -> tuple[str, Sequence[Any]]:
        name, arguments = pickle.loads(self._read_into(bytearray(self._read_length())))
        return name, arguments


def of_type[T](value: Any, kind: type[T]) -> T:
    if type(value) is not kind:
        raise InvalidAnswer(f"another value in place of a {kind.__name__}")
    return value


def whole(value: Any, lowest: int, highest: int) -> int:
    if not lowest <= of_type(value, int) <= highest:
        raise InvalidAnswer("a number that is out of range")
    return int(value)


def vector(value: Any, dtype: type[np.generic], length: int | None = None) -> Array:
    array: Array = of_type(value, np.ndarray)
    if array.dtype != dtype or array.ndim != 1 or length not in (None, len(array)):
        raise InvalidAnswer("an array with another size or type")
    return array
