# SPDX-License-Identifier: Apache-2.0
"""A loopback relay to a plaintext Kafka broker that adds a round-trip time and limits no bandwidth."""

from __future__ import annotations

import contextlib
import queue
import socket
import socketserver
import threading
import time


class DelayedLink(socketserver.ThreadingTCPServer):
    """Clients that bootstrap from `address` keep to it, because the broker's own address is replaced.

    uploaded, downloaded: the size of each request, and of each answer
    """

    daemon_threads = True

    def __init__(self, broker: str, round_trip: float) -> None:
        super().__init__(("127.0.0.1", 0), socketserver.BaseRequestHandler)
        host, _, port = broker.rpartition(":")
        self._broker, self._round_trip = (host, int(port)), round_trip
        self.uploaded: list[int] = []
        self.downloaded: list[int] = []
        self.address = f"{host}:{self.server_address[1]}"
        self._theirs, self._ours = (host.encode() + each.to_bytes(4, "big")
                                    for each in (int(port), self.server_address[1]))
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def finish_request(self, request: socket.socket, client_address: object) -> None:
        time.sleep(self._round_trip)  # TCP's handshake
        with socket.create_connection(self._broker) as broker:
            threading.Thread(target=self._relay, args=(broker, request, self.downloaded), daemon=True).start()
            self._relay(request, broker, self.uploaded)

    def _relay(self, source: socket.socket, target: socket.socket, sizes: list[int]) -> None:
        target.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        frames: queue.SimpleQueue[tuple[float, bytes] | None] = queue.SimpleQueue()

        def deliver() -> None:
            with contextlib.suppress(OSError):
                for due, frame in iter(frames.get, None):
                    time.sleep(max(0, due - time.monotonic()))
                    target.sendall(frame)
                target.shutdown(socket.SHUT_RDWR)

        threading.Thread(target=deliver, daemon=True).start()
        with contextlib.suppress(OSError), source.makefile("rb") as stream:
            while size := stream.read(4):
                frame = size + stream.read(int.from_bytes(size, "big"))
                sizes.append(len(frame))
                frames.put((time.monotonic() + self._round_trip / 2, frame.replace(self._theirs, self._ours)))
        frames.put(None)
