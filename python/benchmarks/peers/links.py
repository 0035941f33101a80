# SPDX-License-Identifier: Apache-2.0
"""A relay on which each site has its own bandwidth."""

from __future__ import annotations

import collections
import pathlib
import socket
import threading
import time
from collections.abc import Iterator

from delayed_link import DelayedBytes
from process_tree import open_files

QUEUE_SECONDS = 0.02
FRAME_SECONDS, SMALLEST_FRAME, LARGEST_FRAME = 0.005, 8 << 10, 64 << 10


class SiteLinks(DelayedBytes):
    """A Kafka broker advertises one address to all sites, so their processes tell their connections apart.

    sites: the process ids of the sites. Connections of other processes are not limited
    bits_per_second: in each direction, or 0 for no limit. It can be changed at any time
    carried: the bytes of all sites, by whether they went up
    """

    request_queue_size = 128

    def __init__(self, port: int) -> None:
        self.sites: list[int] = []
        self.bits_per_second = 0.0
        self.carried: collections.Counter[bool] = collections.Counter()
        self._site_of: dict[socket.socket, int | None] = {}
        self._free_at: dict[tuple[int, bool], float] = collections.defaultdict(float)
        self._lock = threading.Lock()
        super().__init__(port)

    def finish_request(self, request: socket.socket, client_address: tuple[str, int]) -> None:
        self._site_of[request] = self._owner(client_address[1])
        super().finish_request(request, client_address)

    def _owner(self, port: int) -> int | None:
        ends = f":{port:04X}", f":{self.port:04X}"
        rows = (line.split() for table in pathlib.Path("/proc/net").glob("tcp*")
                for line in table.read_text().splitlines())
        sockets = {f"socket:[{row[9]}]" for row in rows if (row[1][-5:], row[2][-5:]) == ends}
        return next((site for site in self.sites if not sockets.isdisjoint(open_files(site))), None)

    def _frames(self, source: socket.socket, is_upload: bool) -> Iterator[bytes]:
        # Short frames keep one connection from holding up the site's others.
        def size() -> int:
            return max(SMALLEST_FRAME, int(self.bits_per_second / 8 * FRAME_SECONDS) or LARGEST_FRAME)

        return iter(lambda: source.recv(size()), b"")

    def _sent_at(self, client: socket.socket, size: int, is_upload: bool) -> float:
        now, site, rate = time.monotonic(), self._site_of[client], self.bits_per_second
        if site is None or not rate:
            return now
        with self._lock:
            self.carried[is_upload] += size
            sent = self._free_at[site, is_upload] = max(now, self._free_at[site, is_upload]) + 8 * size / rate
        time.sleep(max(0, sent - QUEUE_SECONDS - now))
        return sent
