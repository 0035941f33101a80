# SPDX-License-Identifier: Apache-2.0
"""The dashboard's port gives results only to those who have its token."""

import contextlib
import http.client
import json
import pathlib
import shutil
import urllib.parse

import pytest
from consortium import Consortium, free_ports

pytestmark = pytest.mark.full
STORE = pathlib.Path(__file__).parent / "fixtures/runs-1/run-store"
RESULTS = {"/runs/list": "logistic", "/runs/4/metrics": "heldOutAuc", "/runs/3/result": "dose",
           "/state/0": "rounds"}


def ask(port, path, token=None, method="GET"):
    with contextlib.closing(http.client.HTTPConnection("localhost", port, timeout=60)) as connection:
        connection.request(method, path, headers={"Authorization": f"Bearer {token}"} if token else {})
        answer = connection.getresponse()
        return answer.status, answer.read().decode()


def printed_token(study, name, line):
    return urllib.parse.urlsplit(study.said(name, rf"{line} +(http\S+)\s")[1]).fragment


@pytest.fixture
def study(tmp_path):
    with Consortium(tmp_path) as study:
        study.store = study.home("operator") / "runs/default/run-store"
        shutil.copytree(STORE, study.store, ignore=lambda *_: ["10"])  # this run has no topics here
        yield study


def test_reading_needs_the_token(study):
    study.serve()
    token = printed_token(study, "operator", "page")
    of_commands = json.loads((study.store / "manager.json").read_text())["token"]
    for path, content in RESULTS.items():
        for method, shown in ("GET", None), ("GET", token[:-1]), ("PUT", None), ("POST", None):
            status, text = ask(study.page, f"{path}?token={token}", shown, method)
            assert status == 403 and content not in text, (path, method)
        for shown in token, of_commands:
            status, text = ask(study.page, path, shown)
            assert status == 200 and content in text
    assert printed_token(study, "operator", "runs") == token
    for path in "/", "/runs":
        status, text = ask(study.page, path)
        assert status == 200 and token not in text and "logistic" not in text
    assert ask(study.page, "/runs/9/delete", token, "POST")[0] == 403
    study.runs.delete(9)

    port, = free_ports(1)
    shutil.copy(study.home("operator") / "federation.yaml", study.home("page"))
    (study.home("page") / "xdg").symlink_to(study.home("operator") / "xdg")  # has the operator's login
    study.start("page", "page", f"--port={port}")
    own = printed_token(study, "page", "page")
    assert [ask(port, "/state/0", shown)[0] for shown in (None, token, own)] == [403, 403, 200]


def test_one_flag_opens_reading_but_not_models_or_commands(study):
    study.serve("--anonymous-read")
    for path, content in RESULTS.items():
        status, text = ask(study.page, path)
        assert status == 200 and content in text
    for path in "/model", "/pause", "/runs/9/delete":
        assert ask(study.page, path, method="POST")[0] == 403
