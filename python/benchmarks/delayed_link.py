# SPDX-License-Identifier: Apache-2.0
"""Loopback relays that add a round-trip time and limit no bandwidth."""

from __future__ import annotations

import contextlib
import queue
import socket
import socketserver
import threading
import time
from collections.abc import Iterator


class DelayedBytes(socketserver.ThreadingTCPServer):
    """Relays any protocol to a port. `round_trip` can be changed at any time."""

    daemon_threads = True

    def __init__(self, port: int, round_trip: float = 0, host: str = "127.0.0.1") -> None:
        super().__init__(("127.0.0.1", 0), socketserver.BaseRequestHandler)
        self._target, self.round_trip, self.port = (host, port), round_trip, self.server_address[1]
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def server_close(self) -> None:
        self.shutdown()  # or its thread would spin on the closed socket
        super().server_close()

    def finish_request(self, request: socket.socket, client_address: object) -> None:
        time.sleep(self.round_trip)  # TCP's handshake
        with contextlib.suppress(ConnectionRefusedError), socket.create_connection(self._target) as server:
            threading.Thread(target=self._relay, args=(server, request, False), daemon=True).start()
            self._relay(request, server, True)

    def _frames(self, source: socket.socket, is_upload: bool) -> Iterator[bytes]:
        return iter(lambda: source.recv(1 << 16), b"")

    def _sent_at(self, client: socket.socket, size: int, is_upload: bool) -> float:
        """When the last byte of a frame leaves, on the monotonic clock."""
        return time.monotonic()

    def _relay(self, source: socket.socket, target: socket.socket, is_upload: bool) -> None:
        target.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        frames: queue.SimpleQueue[tuple[float, bytes] | None] = queue.SimpleQueue()

        def deliver() -> None:
            with contextlib.suppress(OSError):
                for due, frame in iter(frames.get, None):
                    time.sleep(max(0, due - time.monotonic()))
                    target.sendall(frame)
                target.shutdown(socket.SHUT_RDWR)

        threading.Thread(target=deliver, daemon=True).start()
        with contextlib.suppress(OSError):
            for frame in self._frames(source, is_upload):
                sent = self._sent_at(source if is_upload else target, len(frame), is_upload)
                frames.put((sent + self.round_trip / 2, frame))
        frames.put(None)


class DelayedLink(DelayedBytes):
    """To a plaintext broker. Its address is replaced, so that clients keep to `address`.

    uploaded, downloaded: the size of each request, and of each answer
    """

    def __init__(self, broker: str, round_trip: float) -> None:
        host, _, port = broker.rpartition(":")
        super().__init__(int(port), round_trip, host)
        self.uploaded: list[int] = []
        self.downloaded: list[int] = []
        self.address = f"{host}:{self.port}"
        self._theirs, self._ours = (host.encode() + each.to_bytes(4, "big")
                                    for each in (int(port), self.port))

    def _frames(self, source: socket.socket, is_upload: bool) -> Iterator[bytes]:
        with source.makefile("rb") as stream:
            while size := stream.read(4):
                frame = size + stream.read(int.from_bytes(size, "big"))
                (self.uploaded if is_upload else self.downloaded).append(len(frame))
                yield frame.replace(self._theirs, self._ours)
