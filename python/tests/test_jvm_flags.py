# SPDX-License-Identifier: Apache-2.0
"""The JVM's flags follow its workload."""
import pathlib
import re
import subprocess
from unittest import mock

import pytest
from test_simulate import built

from anabranch import launcher
from anabranch._simulation.server import jvm

pytestmark = pytest.mark.slow
OPTIONS = pathlib.Path(__file__).parents[2] / "tools/cli/src/main/launcher/jvm.options"
SERVE = OPTIONS.with_name("jvm-serve.options")


@pytest.mark.parametrize(("kind", "size", "optimizes"), [
    ("plain", 26e6, False), ("plain", 3e9, True), ("masked", 26e6, True), ("masked", 1e5, False)])
def test_a_protected_simulation_is_optimized_sooner(kind, size, optimizes):
    process = mock.Mock(side_effect=InterruptedError)
    build = jvm.Build("", OPTIONS)
    with mock.patch.multiple(jvm, JvmProcess=process, find_java=str, find_build=lambda: build):
        pytest.raises(InterruptedError, jvm.Jvm, {"protection.kind": kind}, sites=3, run_bytes=size)
    assert ("-XX:TieredStopAtLevel=4" in process.call_args.args[1].flags) == optimizes


@pytest.mark.parametrize(("command", "own"), [("serve", ["serve"]), ("config", ["short"]), ("model", [])])
def test_a_command_gets_the_flags_of_its_workload(monkeypatch, command, own):
    monkeypatch.setattr(launcher, "_find_jars", lambda: (jvm.Build("", OPTIONS), ""))
    monkeypatch.setattr(jvm, "find_java", str)
    monkeypatch.setattr("sys.argv", ["anabranch", command])
    with mock.patch("os.execve", side_effect=InterruptedError) as started:
        pytest.raises(InterruptedError, launcher.main)
    assert re.findall(r"/jvm-(\w+)\.options", " ".join(started.call_args.args[1])) == own


@pytest.mark.parametrize("script", ["anabranch", "deploy/anabranch"])
def test_all_launchers_have_the_same_short_commands(script):
    text = (pathlib.Path(__file__).parents[2] / script).read_text("utf-8").replace("\\\n", "")
    listed = re.findall(r"[a-z-]+", re.search(r"(.*)\) workload=short", text)[1])
    assert listed == [name for name, workload in launcher._WORKLOADS.items() if workload == "short"]


@pytest.mark.skipif(bool(built()), reason="needs Java")
@pytest.mark.parametrize(("own", "collector"), [([], "UseSerialGC"), (["-XX:+UseG1GC"], "UseG1GC")])
def test_serve_keeps_both_compilers_and_accepts_another_collector(own, collector):
    said = subprocess.check_output([jvm.find_java(), f"@{SERVE}", *own, "-XX:+PrintFlagsFinal", "--version"],
                                   text=True)
    assert re.search(f"{collector} += true", said)
    assert "emulated-client" not in said
    assert set(jvm.OPTIMIZING[1:]) < set(SERVE.read_text().split())


@pytest.mark.parametrize(("command", "own"), [
    ("serve", ["serve"]), ("opener", ["serve"]), ("quickstart", ["quickstart"]), ("invite", ["short"]),
    ("status", [])])
def test_the_container_passes_the_flags_of_the_command(tmp_path, command, own):
    (tmp_path / "java").symlink_to("/bin/echo")
    script = pathlib.Path(__file__).parents[2] / "deploy/anabranch"
    said = subprocess.check_output(["/bin/sh", script, command], env={"PATH": f"{tmp_path}:/usr/bin"},
                                   cwd=tmp_path, text=True)
    assert re.findall(rf"@{re.escape(str(script.resolve().parent))}/lib/jvm-(\w+)\.options", said) == own
