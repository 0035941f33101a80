# SPDX-License-Identifier: Apache-2.0
"""A TCP relay on loopback that can cut connections."""

import contextlib
import itertools
import select
import socket
import threading
import time


class Relay:
    """target: the port to forward to, or None for an outage
    is_cut: tells by a connection's number whether to close it at the client's first message
    rewrites: whether to put the relay's port in place of the one that a plaintext broker advertises
    bytes_per_second: of each connection, or None for no limit
    edit: changes what the server sends
    """

    def __init__(self, target, port=0, rewrites=False):
        self.target, self.is_cut, self._rewrites = target, lambda number: False, rewrites
        self.bytes_per_second, self.edit = None, lambda data: data
        self._server, self._open = socket.create_server(("127.0.0.1", port)), set()
        self.port, self.connections = self._server.getsockname()[1], 0
        threading.Thread(target=self._accept, daemon=True).start()

    def _accept(self):
        with contextlib.suppress(OSError):
            for number in itertools.count():
                client, self.connections = self._server.accept()[0], number + 1
                self._open.add(client)  # now, or it could outlive a cut that comes while it connects
                threading.Thread(target=self._relay, args=(client, self.is_cut(number)), daemon=True).start()

    def _relay(self, client, is_cut):
        with client, contextlib.suppress(OSError):
            if not (target := self.target) or is_cut:
                client.recv(1)
                return
            advertised, own = (b"127.0.0.1" + port.to_bytes(4, "big") for port in (target, self.port))
            with socket.create_connection(("127.0.0.1", target)) as server:
                while True:
                    for source in select.select([client, server], [], [])[0]:
                        if not (data := source.recv(1 << 16)):
                            return
                        data = data.replace(advertised, own) if self._rewrites else data
                        data = self.edit(data) if source is server else data
                        if rate := self.bytes_per_second:
                            time.sleep(len(data) / rate)
                        (server if source is client else client).sendall(data)

    def cut_all(self):
        for client in list(self._open):
            with contextlib.suppress(OSError):
                client.shutdown(socket.SHUT_RDWR)
            self._open.discard(client)

    def close(self):
        with contextlib.suppress(OSError):
            self._server.shutdown(socket.SHUT_RDWR)
        self._server.close()
        self.cut_all()
