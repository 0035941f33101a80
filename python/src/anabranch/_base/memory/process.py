# SPDX-License-Identifier: Apache-2.0
"""Measures the resident memory of this process, and returns unused pages to Linux."""
from __future__ import annotations

import contextlib
import gc
import mmap
import os
import weakref
from collections.abc import Iterator

import numpy as np

from anabranch._base.memory.allocator import libc, trim, unmapping_from
from anabranch._base.memory.context import worker_growth
from anabranch._base.memory.data_limit import DATA_LIMIT
from anabranch._base.memory.errors import OverBudget, mib
from anabranch.errors import AnabranchError

MIB = 1 << 20
PAGE = mmap.PAGESIZE
FOLIO = 2 * MIB  # the most that one page fault maps of a file
RESERVE = 10 * MIB  # kept free for what no check sees coming: library code, Python objects, Kafka's threads
LAST_RESERVE = 7 * MIB  # the part of it that no allocation may take
SMALL = 8 * MIB
PR_SET_THP_DISABLE, PR_GET_THP_DISABLE = 41, 42
# oneDNN keeps a generated kernel for each input shape. Its default of 1,024 can take 60 MiB.
KERNEL_CACHES = "ONEDNN_PRIMITIVE_CACHE_CAPACITY", "LRU_CACHE_CAPACITY"
PRESENT_FILE_PAGE = np.uint64(1 << 63 | 1 << 61)  # bits of an entry in /proc/self/pagemap


class Meter:
    """The growth of resident memory since its creation. In a shared process it always reads 0.

    planned: a lower limit, which `require` keeps only as far as returning free memory can
    """

    def __init__(self, limit: int, shared: bool) -> None:
        self.limit, self.shared = limit, shared
        self.planned: int | None = None
        try:
            self._file = os.open("/proc/self/statm", os.O_RDONLY)
        except OSError as problem:
            raise AnabranchError(f"max_memory cannot read /proc/self/statm ({problem.strerror}): mount /proc"
                                 ) from None
        weakref.finalize(self, os.close, self._file)
        self._start = self._resident()
        self.rebase()

    @property
    def _baseline(self) -> int:
        return self._start - int(worker_growth.size)

    def _resident(self) -> int:
        return int(os.pread(self._file, 128, 0).split()[1]) * PAGE

    def rebase(self) -> None:
        """Lowers the baseline by what has been freed, so that earlier garbage does not enlarge the budget."""
        if not self.shared:
            gc.collect()
            trim()
            self._start = min(self._start, self._resident())

    def used(self) -> int:
        """Bytes above the baseline, including those that the user's code has allocated but not touched."""
        return 0 if self.shared else (DATA_LIMIT.claimed() or self._resident()) - self._baseline

    def ceiling(self) -> int:
        """The resident bytes of the process beyond which allocations must fail."""
        return self._baseline + self.limit - LAST_RESERVE

    def highest(self) -> int:
        """The peak of `used`, or an earlier peak of the process if that was higher."""
        if self.shared:
            return 0
        with open("/proc/self/status", "rb") as status:
            sizes = (int(line.split()[1]) << 10 for line in status if line.startswith(b"VmHWM:"))
            return next(sizes, 0) - self._baseline

    def has_room(self, size: int) -> bool:
        """Whether so many more bytes fit."""
        return self.shared or self.used() + size + RESERVE <= self.limit

    def require(self, size: int, what: object) -> None:
        """OverBudget unless so many more bytes fit, if necessary after collecting garbage."""
        if self.planned is not None:
            if self.used() + size + RESERVE <= self.planned:
                return
            DATA_LIMIT.trim()
            if self.used() + size + RESERVE > self.planned:
                self.planned = None
        for free in DATA_LIMIT.trim, gc.collect, DATA_LIMIT.trim:
            if self.has_room(size):
                return
            free()
        if not self.has_room(size):
            raise OverBudget(f"{what} needs {mib(size + RESERVE)} while {mib(self.used())} are in use, which "
                             f"exceeds max_memory ({mib(self.limit)})")

    def require_large(self, size: int, what: object) -> None:
        """Lets small operations use half of the reserve, which is meant for them."""
        self.require(size if size > SMALL else size - RESERVE // 2, what)


@contextlib.contextmanager
def eager_free() -> Iterator[None]:
    """Makes resident memory follow the live allocations.

    By default glibc keeps freed blocks of up to 32 MiB in its heap, and huge pages round allocations up.
    """
    for name in KERNEL_CACHES:  # read when oneDNN is first used
        os.environ.setdefault(name, "128")
    were_disabled = libc.prctl(PR_GET_THP_DISABLE, 0, 0, 0, 0) > 0
    libc.prctl(PR_SET_THP_DISABLE, 1, 0, 0, 0)
    try:
        with unmapping_from(64 << 10):
            yield
    finally:
        libc.prctl(PR_SET_THP_DISABLE, were_disabled, 0, 0, 0)


def drop_clean_pages(address: int, size: int, within: tuple[int, int] | None = None) -> None:
    """Unmaps the pages of a range that equal their file. Written and anonymous pages stay.

    within: the bounds of the surrounding tensor, which save looking up the mapping
    """
    with contextlib.suppress(OSError):  # without these files the pages stay, and the meter counts them
        if not len(_clean_runs(address, address + size)):
            return
        # A fault also maps neighbouring pages, which nothing else would drop.
        first, last = within or _mapping_around(address, address + size)
        for begin, end in _clean_runs(max(first, address - FOLIO), min(last, address + size + FOLIO)):
            libc.madvise(int(begin), int(end - begin), mmap.MADV_DONTNEED)


def _clean_runs(begin: int, end: int) -> np.typing.NDArray[np.int64]:
    first, last = begin // PAGE, -(-end // PAGE)
    with open("/proc/self/pagemap", "rb", buffering=0) as pagemap:
        entries = np.frombuffer(os.pread(pagemap.fileno(), 8 * (last - first), 8 * first), np.uint64)
    clean = entries & PRESENT_FILE_PAGE == PRESENT_FILE_PAGE
    edges = np.flatnonzero(np.diff(clean, prepend=False, append=False)).astype(np.int64)
    return ((first + edges) * PAGE).reshape(-1, 2)


def _mapping_around(begin: int, end: int) -> tuple[int, int]:
    with open("/proc/self/maps", "rb") as maps:
        for line in maps:
            first, last = (int(each, 16) for each in line[:line.index(b" ")].split(b"-"))
            if first <= begin < last:
                return first, max(last, end)
    return begin, end
