# SPDX-License-Identifier: Apache-2.0
"""Lets a client answer plans in another way than by training."""

from __future__ import annotations

from typing import Protocol

from anabranch._protocol.wire.records import Fields


class MayBeOutdated(Exception):
    """The work on a plan has taken so long that the client should read the announcements before going on."""


class RoundHandler(Protocol):
    def answer(self, announcement: Fields, manifest: Fields) -> None:
        """Writes the site's answer."""

    def follow_restore(self) -> None:
        """Forgets what it has read, because the server was restored from a backup."""

    def close(self) -> None:
        """Is called when the client closes."""
