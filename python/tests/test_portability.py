# SPDX-License-Identifier: Apache-2.0
"""What differs on Windows and can be checked anywhere. See also .ci/test_windows.py."""

import ast
import contextlib
import io
import pathlib
import socket
import sys
import urllib.request

import pytest
from connect_proxy import ConnectProxy

from anabranch import AnabranchError, launcher
from anabranch._protocol.proxy import system, tunnel
from anabranch._protocol.transport.console import Console
from anabranch._simulation.server import jvm
from anabranch._site import analysis_runs
from anabranch._site.policy.site_config import SiteConfig


def imports_at_the_top(file):
    for node in ast.parse(file.read_text("utf-8")).body:
        if getattr(node, "is_lazy", False):  # it runs at its first use, like an import in a function
            continue
        if isinstance(node, ast.Import):
            yield from (each.name for each in node.names)
        elif isinstance(node, ast.ImportFrom):
            yield from (node.module, *(f"{node.module}.{each.name}" for each in node.names))


def test_only_the_parts_of_a_memory_budget_import_what_needs_linux():
    source = pathlib.Path(launcher.__file__).parents[1]
    imports = {".".join(file.relative_to(source).with_suffix("").parts).removesuffix(".__init__"):
               set(imports_at_the_top(file)) for file in source.glob("anabranch/**/*.py")}
    unavailable = {"anabranch._base.memory.allocator", "fcntl", "grp", "pwd", "resource", "termios"}
    while more := {name for name, used in imports.items() if used & unavailable} - unavailable:
        unavailable |= more

    assert "anabranch._training.budget.site" in unavailable
    assert not {name for name in unavailable & imports.keys()
                if not name.startswith(("anabranch._base.memory.", "anabranch._training.budget."))}


def test_a_budget_that_cannot_be_measured_is_refused(monkeypatch):
    monkeypatch.setattr(sys, "platform", "darwin")
    with pytest.raises(AnabranchError, match="max_memory requires Linux"):
        analysis_runs.meter_of(1 << 30)


@pytest.mark.parametrize(("encoding", "expected"), [
    ("cp1252", "epsilon of 8 in Köln, \\u0141"), ("ascii", "K\\xf6ln"), ("utf-8", "ε of 8 in Köln, Ł")])
def test_the_console_prints_in_any_encoding(encoding, expected):
    stream = io.TextIOWrapper(io.BytesIO(), encoding)
    stream.isatty = lambda: True  # as the device NUL claims
    with contextlib.redirect_stdout(stream):
        Console().progress("Ł", 1, 2)
        Console().say("ε of 8 in Köln, Ł")
    assert expected in stream.buffer.getvalue().decode(encoding)


def test_a_site_needs_no_standard_output():
    with contextlib.redirect_stdout(None):
        console = Console()
        console.receipt(1, {}, "FOLDED")
    assert len(console.rounds) == 1


def test_windows_paths_survive_in_commands(monkeypatch, tmp_path):
    file = tmp_path / "site.yaml"
    file.write_text(r"""launch: '"C:\Program Files\py.exe" -X a=C:\O''Neil\#1'""")
    monkeypatch.setattr(sys, "platform", "win32")
    monkeypatch.setenv("ANABRANCH_JAVA_OPTS", r'-Da=C:\new -Db="D:\a b"')
    assert SiteConfig.read(file).launch == [r"C:\Program Files\py.exe", "-X", r"a=C:\O'Neil\#1"]
    assert jvm.java_arguments(jvm.Build("", file))[:2] == [r"-Da=C:\new", r"-Db=D:\a b"]


def test_a_backslash_between_double_quotes_is_explained(tmp_path):
    (tmp_path / "site.yaml").write_text(r'data.train: "D:\tables\new.csv"')
    with pytest.raises(AnabranchError, match="data.train .* single quotes"):
        SiteConfig.read(tmp_path / "site.yaml")


@pytest.mark.parametrize("command", ["serve", "run-manager", "run", "simulate", "quickstart"])
def test_server_commands_name_wsl_before_they_look_for_java(monkeypatch, command):
    monkeypatch.setattr(launcher, "typed_name", str)
    monkeypatch.delattr(launcher, "java_command")
    monkeypatch.setattr(sys, "argv", ["anabranch", command])
    monkeypatch.setattr(sys, "platform", "win32")
    with pytest.raises(SystemExit, match="use WSL"):
        launcher.main()


def test_the_systems_proxy_is_only_a_fallback(monkeypatch):
    for module in system, tunnel:
        monkeypatch.setattr(module, "is_exempt", lambda *_: False)
    with socket.socket() as direct, socket.create_server(("127.0.0.1", 0)) as behind:
        direct.bind(("127.0.0.1", 0))
        broker = tunnel.Address(*direct.getsockname())
        with contextlib.closing(ConnectProxy({str(broker): behind.getsockname()[1]})) as server:
            monkeypatch.setattr(urllib.request, "getproxies", lambda: {"https": f"http://{server.address}"})
            monkeypatch.setattr(urllib.request, "proxy_bypass", lambda host: True)
            assert system.system_proxy([broker]) is None
            monkeypatch.setattr(urllib.request, "proxy_bypass", lambda host: False)
            proxy = system.system_proxy([broker])
            proxy.connect(broker).close()
            assert server.tunnels == [str(broker)]

            server.routes.clear()
            with pytest.raises(OSError, match=r"\(system settings\) does not allow"):
                proxy.connect(broker)
            direct.listen()
            with proxy.connect(broker) as connection:
                assert connection.getpeername() == broker
            assert system.system_proxy([broker]) is None
