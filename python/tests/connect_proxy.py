# SPDX-License-Identifier: Apache-2.0
"""An HTTP CONNECT proxy for tests. It connects only to the loopback ports that it is given."""

from __future__ import annotations

import base64
import contextlib
import http.server
import select
import socket
import ssl
import threading
from collections.abc import Callable
from typing import Any


class ConnectProxy(http.server.ThreadingHTTPServer):
    """Listens on a free port, by default on loopback.

    routes: the loopback port for each allowed HOST:PORT; other targets get 403
    login: USER:PASSWORD, if one is required
    tls: if set, the proxy ends TLS itself, which puts TLS in front of a plaintext broker
    tunnels: the target of every tunnel that was opened
    uploaded: the bytes that clients have sent through tunnels
    """

    def __init__(self, routes: dict[str, int], login: str = "", tls: ssl.SSLContext | None = None,
                 host: str = "127.0.0.1") -> None:
        super().__init__((host, 0), _Handler)
        self.routes, self.login, self.tls = routes, login, tls
        self.address = f"{host}:{self.server_port}"
        self.tunnels: list[str] = []
        self.uploaded = 0
        threading.Thread(target=self.serve_forever, args=(0.05,), daemon=True).start()

    def close(self) -> None:
        self.shutdown()
        self.server_close()


class _Handler(http.server.BaseHTTPRequestHandler):
    server: ConnectProxy

    def do_CONNECT(self) -> None:
        proxy = self.server
        expected = "Basic " + base64.b64encode(proxy.login.encode()).decode()
        if proxy.login and self.headers["Proxy-Authorization"] != expected:
            return self.send_error(407)
        if self.path not in proxy.routes:
            return self.send_error(403)
        try:
            broker = socket.create_connection(("127.0.0.1", proxy.routes[self.path]))
        except OSError:
            return self.send_error(502)
        proxy.tunnels.append(self.path)
        with broker, contextlib.suppress(OSError):
            self.send_response(200)
            self.end_headers()
            client = (
                proxy.tls.wrap_socket(self.connection, server_side=True) if proxy.tls else self.connection
            )
            with client:
                copy_both_ways(client, broker, self._count)

    def _count(self, size: int) -> None:
        self.server.uploaded += size

    def log_message(self, format: str, *args: Any) -> None:
        pass


def copy_both_ways(
    client: socket.socket, broker: socket.socket, on_upload: Callable[[int], None] = lambda size: None
) -> None:
    """Returns when either side closes its connection."""
    while True:
        for source in select.select([client, broker], [], [])[0]:
            if not (data := source.recv(1 << 16)):
                return
            if source is client:
                on_upload(len(data))
            (broker if source is client else client).sendall(data)
