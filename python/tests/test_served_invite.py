# SPDX-License-Identifier: Apache-2.0
"""A running server executes `invite` for commands in its own folder."""

import json
import stat
import urllib.error
import urllib.request

import pytest
from consortium import THIS, Consortium
from test_simulate import built

from anabranch import Invitation

pytestmark = [pytest.mark.full, pytest.mark.skipif(bool(built()), reason="needs the jars")]
WITHOUT_JAVA = "env", "JAVA_HOME=nowhere", *THIS


@pytest.fixture(scope="module")
def server(tmp_path_factory):
    with Consortium(tmp_path_factory.mktemp("invite")) as consortium:
        consortium.serve()
        yield consortium


def invite(server, *arguments, status=0):
    return server.command("operator", "invite", *arguments, status=status, program=WITHOUT_JAVA)


def test_it_needs_no_jvm_and_says_what_the_java_command_says(server):
    served = invite(server, "north", "--max-upload=5mbit")
    file = server.home("operator") / "north.invite"
    assert Invitation.read(file).client == "north" and stat.S_IMODE(file.stat().st_mode) == 0o600

    own = server.command("operator", "invite", "south", "--max-upload=5mbit", "--config=federation.yaml")
    assert served.splitlines()[1:] == own.replace("south", "north").splitlines()[1:]  # the first has the key
    server.until(lambda: {"north", "south"} <= {site["site"] for site in server.runs.sites()})


def test_a_refusal_keeps_its_status_and_the_earlier_invitation(server):
    invite(server, "alice", "--role=researcher")
    before = (file := server.home("operator") / "alice.invite").read_bytes()
    assert "alice.invite already exists" in invite(server, "alice", "--role=researcher", status=2)
    assert file.read_bytes() == before

    invite(server, "alice", "--role=researcher", "--force")
    assert file.read_bytes() != before


@pytest.mark.parametrize("arguments", ["--output=../west.invite", "--config=/dev/stdin", "@options"])
def test_files_that_may_differ_for_the_server_need_a_jvm(server, arguments):
    assert "no java in JAVA_HOME" in invite(server, "west", arguments, status=1)


def test_the_token_of_the_dashboard_cannot_invite(server):
    token = server.said("operator", r"page .*#(\w+)")[1]
    body = {"format": 1, "folder": str(server.home("operator")), "typed": "anabranch", "arguments": ["east"]}
    request = urllib.request.Request(f"http://localhost:{server.page}/runs/invite", json.dumps(body).encode(),
                                     {"Authorization": f"Bearer {token}"})
    with pytest.raises(urllib.error.HTTPError, match="403") as refusal:
        urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request)
    refusal.value.close()
    assert not (server.home("operator") / "east.invite").exists()
