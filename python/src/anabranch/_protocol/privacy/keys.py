# SPDX-License-Identifier: Apache-2.0
"""Keys in files, keys from keys, and numbers that nobody can tell from chance without their key."""
from __future__ import annotations

import hmac
import os
import re
import struct
from typing import Any, Callable, TypeVar

import numpy as np
import numpy.typing as npt
from cryptography.hazmat.primitives.ciphers import Cipher, algorithms, modes

from anabranch.errors import AnabranchError
from anabranch._base.formats import newer
from anabranch._base.text_file import read_text

KEY_BYTES = 32
_ZEROS = memoryview(bytes(1 << 16))
Key = TypeVar("Key")


def derive(key: bytes, label: str, *numbers: int) -> bytes:
    """A key for one purpose."""
    return hmac.digest(key, label.encode() + struct.pack(f"<{len(numbers)}q", *numbers), "sha256")


class KeyStream:
    """AES-256 in counter mode from 0; without a key, under a fresh one."""

    def __init__(self, key: bytes | None = None) -> None:
        self._aes = Cipher(algorithms.AES(key or os.urandom(KEY_BYTES)), modes.CTR(bytes(16))).encryptor()

    def take(self, count: int, dtype: str) -> npt.NDArray[Any]:
        """The next numbers."""
        return np.frombuffer(self._aes.update(bytes(count * np.dtype(dtype).itemsize)), dtype)

    def fill(self, numbers: npt.NDArray[Any]) -> None:
        """Like `take`, into an existing array of up to 64 KiB."""
        self._aes.update_into(_ZEROS[:numbers.nbytes], numbers.data.cast("B"))

    def gaussians(self, count: int) -> npt.NDArray[np.float64]:
        """Standard normal, by the transform of Box and Muller."""
        uniform = (self.take(count + count % 2, "<u8") >> np.uint64(11)) * 2.0**-53
        radius, angle = np.sqrt(-2 * np.log(uniform[0::2] + 2.0**-53)), 2 * np.pi * uniform[1::2]
        return np.stack([radius * np.cos(angle), radius * np.sin(angle)], axis=1).ravel()[:count]


def read_key(file: str | os.PathLike[str], kind: str, key: Callable[[list[str]], Key]) -> Key:
    """A key that ./anabranch keys has written; key: makes it of the lines below the first."""
    try:
        text = read_text(file)
    except OSError as problem:
        raise AnabranchError(f"the {kind} key {file} cannot be read: {problem.strerror}") from None
    except UnicodeError:
        text = ""
    try:
        title, *lines = map(str.strip, text.lstrip().splitlines())
        if title == f"anabranch {kind} key":
            return key(lines)
    except (ValueError, LookupError):
        raise AnabranchError(f"the {kind} key {file} is damaged: copy it again") from None
    later = re.fullmatch(rf"anabranch {kind} key, format ([0-9]+)", title)
    if later:
        raise newer(f"the {kind} key {file}", f"format {later[1]}, this release reads up to 1")
    raise AnabranchError(f"{file} is not a valid {kind} key: see 'anabranch keys --help'")
