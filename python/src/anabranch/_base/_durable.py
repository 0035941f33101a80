# SPDX-License-Identifier: Apache-2.0
"""Writes files so that they survive a power loss.

Syncing a file stores its content but not its name, which belongs to the folder. Every function here syncs
both before it returns, so changes reach the disk in the order of the calls.
"""

from __future__ import annotations

import contextlib
import contextvars
import errno
import os
import pathlib
import sys
from collections.abc import Iterator
from typing import BinaryIO

from anabranch._base import held_files
from anabranch.errors import AnabranchError

# Windows cannot open a folder, and some network file systems cannot sync one.
_UNSUPPORTED = errno.EACCES, errno.EINVAL, errno.ENOTSUP, errno.EBADF
_WINDOWS_LONG_PATH = 248  # the default limit for a folder; that for a file is 260

_syncing = contextvars.ContextVar("syncing", default=True)


@contextlib.contextmanager
def without_syncing() -> Iterator[None]:
    """Turns syncing off in this thread, for state that is deleted when the process ends."""
    token = _syncing.set(False)
    try:
        yield
    finally:
        _syncing.reset(token)


@contextlib.contextmanager
def writing_to(folder: pathlib.Path) -> Iterator[None]:
    """Turns a failed write to the state folder into an AnabranchError."""
    try:
        yield
    except OSError as problem:
        remedy = "give this user access" if isinstance(problem, PermissionError) else "free some space"
        if sys.platform == "win32" and isinstance(problem, FileNotFoundError) and (
                len(os.path.abspath(problem.filename or folder)) >= _WINDOWS_LONG_PATH):
            remedy = "enable long paths in Windows"
        raise AnabranchError(
            f"the client's state in {folder} cannot be written ({problem.strerror}): {remedy}, or "
            "choose another folder with state="
        ) from None


@contextlib.contextmanager
def replacing(file: pathlib.Path, *, durable: bool = True) -> Iterator[BinaryIO]:
    """Yields a stream whose content replaces the file. A crash leaves the old content or the new.

    Args:
        file: The file to create or replace.
        durable: False for content that can be recomputed. A power loss may then leave the file empty or
            truncated, and its reader must detect that.

    Raises:
        AnabranchError: If the file cannot be written.
    """
    draft = file.with_name(f"{file.name}.unfinished")
    try:
        with writing_to(file.parent):
            with open(draft, "wb", opener=held_files.opener) as stream:
                yield stream
            rename(draft, file, durable=durable)
    except BaseException:
        with contextlib.suppress(OSError):
            draft.unlink()
        raise


def rename(source: pathlib.Path, target: pathlib.Path, *, durable: bool = True) -> None:
    """Gives a complete file its final name in the same folder. See `replacing`."""
    with writing_to(target.parent):
        if durable:
            with open(source, "r+b", opener=held_files.opener) as stream:
                sync_file(stream)
        held_files.replace(source, target)
        if durable:
            sync_folder(target.parent)


def append(file: pathlib.Path, content: bytes) -> None:
    """Appends to a journal, which is created if necessary. A crash may leave a part of the content."""
    with writing_to(file.parent):
        with open(file, "ab", opener=held_files.opener) as stream:
            stream.write(content)
            sync_file(stream)
        sync_folder(file.parent)


def write_at(file: pathlib.Path, offset: int, content: bytes, *, durable: bool = True) -> None:
    """Replaces the end of a file whose name is on the disk already. A crash may damage that end."""
    with writing_to(file.parent), open(file, "r+b", opener=held_files.opener) as stream:
        stream.seek(offset)
        stream.write(content)
        stream.truncate()
        if durable:
            sync_file(stream)


def delete(file: pathlib.Path) -> None:
    """Deletes a file that must not come back."""
    with writing_to(file.parent):
        held_files.remove(file)
        sync_folder(file.parent)


def make_private_folder(folder: pathlib.Path) -> None:
    """Creates a folder for its owner only. Parents and an existing folder keep their modes.

    Raises:
        OSError: If the folder cannot be created.
    """
    folder = folder.absolute()
    created = [each for each in (folder, *folder.parents) if not each.exists()]
    folder.mkdir(0o700, parents=True, exist_ok=True)
    if sys.platform == "win32" and created:
        from anabranch._base.windows import make_private

        make_private(folder)
    for each in created:
        sync_folder(each.parent)


def sync_file(stream: BinaryIO) -> None:
    """Stores what has been written to an open file. Raises OSError if that fails."""
    stream.flush()
    if _syncing.get():
        _sync(stream.fileno())


def sync_folder(folder: pathlib.Path) -> None:
    """Stores the names in a folder. Raises OSError if that is supported and fails."""
    if not _syncing.get():
        return
    try:
        descriptor = os.open(folder, os.O_RDONLY)
        try:
            _sync(descriptor)
        finally:
            os.close(descriptor)
    except OSError as problem:
        if problem.errno not in _UNSUPPORTED:
            raise


def _sync(descriptor: int) -> None:
    os.fsync(descriptor)
    if sys.platform == "darwin":  # fsync leaves the data in the drive's cache there
        import fcntl

        with contextlib.suppress(OSError):  # not all file systems have it
            fcntl.fcntl(descriptor, fcntl.F_FULLFSYNC)
