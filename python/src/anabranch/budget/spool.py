# SPDX-License-Identifier: Apache-2.0
"""Tensors that are backed by temporary files, so that their pages can be dropped at any time.

The mappings are shared, not private: a write goes to the file, and dropping a page cannot lose it. The
files have no name, and disappear with the last tensor that uses them.
"""
from __future__ import annotations

import collections
import contextlib
import ctypes
import mmap
import os
import pathlib
import tempfile
import weakref
from collections.abc import Iterable, Iterator
from typing import Any

import numpy as np

from anabranch._memory.allocator import libc
from anabranch._memory.process import FOLIO, MIB, PAGE, drop_clean_pages
from anabranch.budget.pytorch import extent_of, is_dense, storage_key, torch, view_of
from anabranch.errors import AnabranchError

SMALLEST = 32 << 10  # bytes; a smaller tensor stays in memory
COPIED = 4 * MIB  # bytes at a time
MAP_FAILED = ctypes.c_void_p(-1).value


class Spool:
    """Creates mapped storages, and moves tensors into them."""

    def __init__(self, folder: pathlib.Path) -> None:
        self._folder = folder
        self._sizes: dict[int, int] = {}  # by address
        self._pinned: dict[int, list[tuple[int, int]]] = {}  # page-aligned ranges, by the storage's address

    def allocate(self, size: int) -> Any:
        """A storage of zeros."""
        try:
            self._folder.mkdir(mode=0o700, parents=True, exist_ok=True)
            with tempfile.TemporaryFile(dir=self._folder) as file:
                os.posix_fallocate(file.fileno(), 0, size)  # a full disk would otherwise raise SIGBUS later
                # Python's mmap would keep a file descriptor open for each tensor.
                address = libc.mmap(None, size, mmap.PROT_READ | mmap.PROT_WRITE, mmap.MAP_SHARED,
                                    file.fileno(), 0)
                if address == MAP_FAILED:
                    raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))
        except OSError as problem:
            raise AnabranchError(f"the weights cannot be mapped from {self._folder} ({problem.strerror}): "
                                 "free some disk space, or choose another folder with state=") from None
        pages = (ctypes.c_ubyte * size).from_address(address)
        self._sizes[address] = size
        weakref.finalize(pages, _unmap, self._sizes, address).atexit = False
        return torch.frombuffer(pages, dtype=torch.uint8).untyped_storage()

    def owns(self, tensor: Any) -> bool:
        """Whether the tensor is mapped."""
        return is_dense(tensor) and tensor.untyped_storage().data_ptr() in self._sizes

    def drop(self, tensor: Any) -> None:
        """Drops the pages of a mapped tensor's whole storage."""
        self.drop_at(tensor.untyped_storage().data_ptr())

    def drop_at(self, address: int) -> None:
        """Drops the pages of the mapped storage at an address, except for pinned ones."""
        begin, last = address, address + self._sizes.get(address, 0)
        for end, following in (*sorted(self._pinned.get(address, ())), (last, last)):
            if begin < end:
                libc.madvise(begin, end - begin, mmap.MADV_DONTNEED)
            begin = max(begin, following)

    def drop_all(self) -> None:
        """Drops the pages of all mapped tensors."""
        for address in list(self._sizes):
            self.drop_at(address)

    def maps(self, storage: Any) -> bool:
        """Whether the storage is mapped."""
        return storage.data_ptr() in self._sizes

    @contextlib.contextmanager
    def pinned(self, storage: Any, begin: int, size: int) -> Iterator[None]:
        """Makes a range of a mapped storage resident, so that reading it cannot add to the memory in use."""
        address, pages = storage.data_ptr(), (begin // PAGE * PAGE, -(-(begin + size) // PAGE) * PAGE)
        ranges = self._pinned.setdefault(address, [])
        ranges.append(pages)
        try:
            content = (ctypes.c_ubyte * (pages[1] - pages[0])).from_address(pages[0])
            np.frombuffer(memoryview(content), np.uint8)[::PAGE].max()
            yield
        finally:
            ranges.remove(pages)
            if not ranges:
                self._pinned.pop(address, None)

    def adopt(self, tensors: Iterable[Any]) -> None:
        """Maps large tensors and copies small ones, so that none keeps another file mapped.

        The tensors keep their identity, and those that overlap in memory still do afterwards.
        """
        movable = {id(each): each for each in tensors
                   if is_dense(each) and each.numel() and not self.owns(each)}
        for group in _overlapping(movable.values()):
            begin = group[0].data_ptr()
            size = max(each.data_ptr() + extent_of(each) for each in group) - begin
            if size < SMALLEST and group[0].untyped_storage().resizable():
                continue
            storage = self.allocate(size) if size >= SMALLEST else torch.UntypedStorage(size)
            self._copy(storage.data_ptr(), begin, size)
            for each in group:
                offset = (each.data_ptr() - begin) // each.element_size()
                each.data = view_of(storage, each.dtype, each.shape, each.stride(), offset)

    def _copy(self, target: int, source: int, size: int) -> None:
        for done in range(0, size, COPIED):
            length = min(COPIED, size - done)
            ctypes.memmove(target + done, source + done, length)
            for address in target, source:
                if address in self._sizes:
                    libc.madvise(address, self._sizes[address], mmap.MADV_DONTNEED)
            if source not in self._sizes:
                drop_clean_pages(source + done, length)

    def movable(self, tensors: Iterable[Any]) -> list[Any]:
        """The mapped tensors among a model's that require gradients and have a storage to themselves."""
        mapped = {id(each): each for each in tensors if self.owns(each)}.values()
        users = collections.Counter(map(storage_key, mapped))
        return [each for each in mapped if each.requires_grad and users[storage_key(each)] == 1
                and extent_of(each) == each.untyped_storage().nbytes()]

    @contextlib.contextmanager
    def in_memory(self, tensors: Iterable[Any]) -> Iterator[None]:
        """Gives movable tensors ordinary memory for a while: each optimizer step would dirty their files."""
        def move(tensor: Any, storage: Any) -> None:
            self._copy(storage.data_ptr(), tensor.data_ptr(), storage.nbytes())
            tensor.data = view_of(storage, tensor.dtype, tensor.shape, tensor.stride())

        moved = []
        try:
            for tensor in tensors:
                home = tensor.untyped_storage()
                move(tensor, torch.UntypedStorage(home.nbytes()))
                moved.append((tensor, home))
            yield
        finally:
            for tensor, home in moved:
                if is_dense(tensor) and extent_of(tensor) == home.nbytes():  # unless the loop has resized it
                    move(tensor, home)


def touched_by(tensor: Any) -> int:
    """The most bytes that become resident when a mapped tensor is read."""
    return min(extent_of(tensor) + 2 * FOLIO, int(tensor.untyped_storage().nbytes()))


def _unmap(sizes: dict[int, int], address: int) -> None:
    libc.munmap(address, sizes.pop(address))


def _overlapping(tensors: Iterable[Any]) -> list[list[Any]]:
    groups: list[list[Any]] = []
    end = 0
    for tensor in sorted(tensors, key=lambda each: each.data_ptr()):
        if tensor.data_ptr() >= end:
            groups.append([])
        groups[-1].append(tensor)
        end = max(end, tensor.data_ptr() + extent_of(tensor))
    return groups
