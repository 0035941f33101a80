# SPDX-License-Identifier: Apache-2.0
"""Serves the site's page on loopback.

The script sends the steward's password in a header. A cookie would go to every port of this machine, and
with requests that other pages make.
"""

from __future__ import annotations

import contextlib
import http.server
import json
import pathlib
import re
import socketserver
import subprocess
import sys
import threading
from http import HTTPStatus
from typing import NamedTuple
from xml.etree.ElementTree import Element

from anabranch._commands.site_decisions import DECISIONS, decide
from anabranch._commands.site_page import record
from anabranch._commands.site_page.content import code_listing, content
from anabranch._commands.site_page.markup import html_of, resource, tag
from anabranch._site import review, stewards
from anabranch._site.pending import pending
from anabranch._site.policy.site_config import SiteConfig
from anabranch._site.site_folder import SiteFolder
from anabranch.errors import AnabranchError

HOST = "127.0.0.1"
MAX_BODY = 10_000
FILES = {"/": ("page.html", "text/html"), "/page.js": ("page.js", "text/javascript"),
         "/page.css": ("page.css", "text/css")}
HEADERS = {"Content-Security-Policy": "default-src 'none'; script-src 'self'; style-src 'self'; "
           "connect-src 'self'; img-src data:; base-uri 'none'; form-action 'none'; frame-ancestors 'none'",
           "Cache-Control": "no-store", "X-Content-Type-Options": "nosniff", "Referrer-Policy": "no-referrer"}
_LOCAL = re.compile(r"(localhost|127\.0\.0\.1|\[::1\])(:\d+)?")  # a tunnel may have another port


class _Answer(NamedTuple):
    text: str
    status: HTTPStatus = HTTPStatus.OK
    type: str = "text/plain"


class PageServer(socketserver.ThreadingTCPServer):
    daemon_threads = True
    allow_reuse_address = sys.platform != "win32"  # there, it would let another user take over the port

    def __init__(self, port: int, config_file: pathlib.Path, folder: SiteFolder) -> None:
        super().__init__((HOST, port), _Handler)
        self.config_file, self.folder, self.port = config_file, folder, int(self.server_address[1])
        self.deciding, self.checking = threading.Lock(), threading.Lock()

    @property
    def address(self) -> str:
        return f"http://{HOST}:{self.port}/"


class _Handler(http.server.BaseHTTPRequestHandler):
    server: PageServer
    timeout = 30

    def do_GET(self) -> None:
        try:
            answer = self._answer()
        except (AnabranchError, OSError) as problem:
            answer = _Answer(str(problem), HTTPStatus.CONFLICT)
        body = answer.text.encode(errors="replace")
        with contextlib.suppress(ConnectionError):
            self.send_response(answer.status)
            for name, value in {**HEADERS, "Content-Type": f"{answer.type}; charset=utf-8",
                                "Content-Length": str(len(body))}.items():
                self.send_header(name, value)
            self.end_headers()
            self.wfile.write(body)

    do_POST = do_GET

    def log_message(self, format: str, *args: object) -> None:
        """The site's output is for its runs and decisions."""

    def _answer(self) -> _Answer:
        if not _LOCAL.fullmatch(self.headers.get("Host", "")):
            return _Answer("open this page as localhost", HTTPStatus.MISDIRECTED_REQUEST)
        if self.path in FILES:
            return _Answer(resource(FILES[self.path][0]), type=FILES[self.path][1])
        folder = self.server.folder
        person = stewards.owner_of(folder, self.headers.get("Authorization", "").removeprefix("Bearer "))
        if not person:
            return _Answer("This password is not valid.", HTTPStatus.UNAUTHORIZED)
        config = SiteConfig.read(self.server.config_file)  # as each command does
        match self.command, self.path.split("/")[1:]:
            case "GET", ["pending"]:
                return _json([each.id for each in pending(config, folder)])
            case "GET", ["content"]:
                waiting = pending(config, folder)
                return _json({"site": folder.name, "person": person, "pending": [each.id for each in waiting],
                              "html": html_of(content(config, folder, waiting))})
            case "GET", ["code", code] if archive := folder.archive(code):
                return _Answer(html_of(code_listing(review.listing(archive))))
            case "GET", ["check"]:
                return _Answer(html_of(self._check()))
            case "GET", ["report"]:
                return _Answer(record.report(config, folder))
            case "POST", [action] if action in (*DECISIONS, "undo"):
                value, reason = self._fields()
                with self.server.deciding:
                    decide(config, person, action.replace("undo", "decline"), value, reason, action == "undo")
                return _Answer("")
        return _Answer("There is no such page.", HTTPStatus.NOT_FOUND)

    def _fields(self) -> tuple[str, str]:
        with contextlib.suppress(ValueError, RecursionError):
            if 0 < (length := int(self.headers.get("Content-Length", ""))) <= MAX_BODY:
                match json.loads(self.rfile.read(length)):
                    case {"value": str(value), **rest} if isinstance(reason := rest.get("reason", ""), str):
                        return value, reason
        raise AnabranchError("the request is not a decision")

    def _check(self) -> Element:
        """A process of its own keeps the tables out of the site's memory, and its heartbeats on time."""
        with self.server.checking:
            done = subprocess.run([sys.executable, "-P", "-X", "utf8", "-m", "anabranch", "site", "check",
                                   f"--config={self.server.config_file}"], capture_output=True, check=False)
        lines = (done.stdout + done.stderr).decode(errors="replace").splitlines()
        return tag("pre", *(tag("div", line or " ", class_=line.partition(":")[0] * line.startswith(
            ("problem:", "warning:"))) for line in lines))


def _json(value: object) -> _Answer:
    return _Answer(json.dumps(value), type="application/json")
