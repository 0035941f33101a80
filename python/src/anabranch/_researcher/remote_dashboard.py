# SPDX-License-Identifier: Apache-2.0
"""Shows the server's dashboard on a researcher's own machine, by relaying each request."""

from __future__ import annotations

import contextlib
import hmac
import http.server
import json
import re
import secrets
import urllib.parse
from typing import Any

from anabranch.errors import AnabranchError
lazy from anabranch._protocol.invitation import Invitation
lazy from anabranch._researcher.channel import Channel, Request

_PAGE = re.compile(r"/|/runs|/run/\d+/")  # these hold no data, and a link can carry no token
_RUN_WITHOUT_SLASH = re.compile(r"/run/\d+")
_LOCAL = re.compile(r"(localhost|127\.0\.0\.1)(:\d+)?")
MAX_FORM_BYTES = 256
HEADERS = {"Cache-Control": "no-store", "Referrer-Policy": "no-referrer", "X-Frame-Options": "DENY"}


class RemoteDashboard(http.server.ThreadingHTTPServer):
    """Listens on this machine only. Its token keeps other users of the machine out."""

    def __init__(self, invitation: Invitation, channel: Channel, port: int) -> None:
        try:
            super().__init__(("127.0.0.1", port), _Handler)
        except (OSError, OverflowError) as problem:
            raise AnabranchError(f"the dashboard cannot listen on port {port} ({problem}): choose another "
                                 "--port") from None
        self.invitation, self.channel, self.token = invitation, channel, secrets.token_hex(16)

    @property
    def address(self) -> str:
        return f"http://localhost:{self.server_address[1]}/#{self.token}"


class _Handler(http.server.BaseHTTPRequestHandler):
    server: RemoteDashboard

    def do_GET(self) -> None:
        if not _LOCAL.fullmatch(self.headers.get("Host", "")):
            self._refuse(403, "open the dashboard as localhost")
        elif _RUN_WITHOUT_SLASH.fullmatch(self.path):
            self._begin(302, {"Location": f"{self.path}/"})
        elif not (self.command == "GET" and _PAGE.fullmatch(self.path) or self._has_token()):
            self._refuse(403, "this request requires the access token: open the URL that the command printed")
        elif "/model" in self.path:  # a download would keep the pages waiting
            with contextlib.closing(Channel(self.server.invitation)) as channel:
                self._relay(channel)
        else:
            self._relay(self.server.channel)

    do_POST = do_GET

    def _has_token(self) -> bool:
        """A browser's download can send it only in a form."""
        length = self.headers.get("Content-Length", "0")
        form = self.rfile.read(min(int(length), MAX_FORM_BYTES)) if length.isdecimal() else b""
        shown = (self.headers.get("Authorization", "").removeprefix("Bearer ")
                 or dict(urllib.parse.parse_qsl(form.decode("latin-1"))).get("token", ""))
        return hmac.compare_digest(shown.encode(), self.server.token.encode())

    def _relay(self, channel: Channel) -> None:
        """After an error in the middle, the connection closes before the stated length."""
        status = None
        try:
            for part in channel.parts([Request(self.command, self.path)]):
                if status is None and part.status != 200 and _PAGE.fullmatch(self.path):
                    self._refuse(404, json.loads(part.content)["error"])  # a browser would show the JSON
                    return
                if status is None:
                    # The page would take 403 for a missing token.
                    self._begin(409 if part.status == 403 else part.status, part.headers)
                    status = part.status
                elif part.number == 0 or part.status != status:
                    break
                self.wfile.write(part.content)
        except AnabranchError as problem:
            if status is None:
                self._refuse(502, str(problem))
        except ConnectionError:
            pass  # the browser has left

    def _refuse(self, status: int, reason: str) -> None:
        self._begin(status, {"Content-Type": "text/plain; charset=utf-8"})
        self.wfile.write(reason.encode())

    def _begin(self, status: int, headers: dict[str, str]) -> None:
        self.send_response(status)
        for name, value in (headers | HEADERS).items():
            self.send_header(name, value)
        self.end_headers()

    def log_message(self, format: str, *args: Any) -> None:
        pass
