# SPDX-License-Identifier: Apache-2.0
"""JSON objects with a format number, in files and records."""

from __future__ import annotations

import json
import pathlib
from collections.abc import Mapping
from typing import Any

from anabranch._base import held_files
from anabranch._base._durable import replacing
from anabranch._base.formats import require_format
from anabranch.errors import AnabranchError

Document = dict[str, Any]


def encode(fields: Mapping[str, Any]) -> bytes:
    return json.dumps({"format": 1, **fields}).encode()


def decode(source: object, content: bytes) -> Document:
    """Raises AnabranchError, which names the source, if the content is damaged or has a later format."""
    try:
        fields = dict(json.loads(content))
        require_format(source, fields.pop("format"))
    except AnabranchError:
        raise
    except (ValueError, TypeError, KeyError, RecursionError):
        raise AnabranchError(f"{source} is damaged: it is not a JSON object with a format number") from None
    return fields


def read(file: pathlib.Path) -> Document:
    return decode(file, held_files.read_bytes(file))


def write(file: pathlib.Path, fields: Mapping[str, Any]) -> None:
    with replacing(file) as stream:
        stream.write(encode(fields) + b"\n")
