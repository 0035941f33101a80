# SPDX-License-Identifier: Apache-2.0
"""What an app can reach at a standing site, and what the site says about it."""

import contextlib
import json
import os
import socket
import sys

import pytest
from site_service import Service, until
from test_standing_site import site as site

from anabranch._site.confined import sandbox
from anabranch._site.confined.folders import AppFolders
from anabranch._site.policy.site_config import SiteConfig
from anabranch.errors import AnabranchError

needs_sandbox = pytest.mark.xfail(bool(sandbox.obstacle()), reason="this machine has no sandbox", run=False)
# Tries each action, and leaves the names of those that have worked in its working folder.
PROBE = """
import gc, json, os, pathlib, socket, sys, time
make_model = fit = print

def load_data(paths, extra):
    home, data = pathlib.Path(extra["home"]), paths["train"]
    state, worked = home / "site-state", []
    actions = {
        "read its data": lambda: data.read_text()[0],
        "read a dataset's folder": lambda: (paths["images"] / "1.txt").read_text()[0],
        "write a temporary file": lambda: pathlib.Path("/tmp", extra["unique"]).mkdir(),
        "read other data": lambda: (home / "other.csv").read_text()[0],
        "read the key": lambda: (state / "site.key").read_text()[0],
        "read the invitation": lambda: (home / "invite").read_text()[0],
        "read site.yaml": lambda: (home / "site.yaml").read_text()[0],
        "read the state": lambda: (state / "site.json").read_text()[0],
        "read the run's log": lambda: open("../log.txt").close(),
        "read a file beside the site": lambda: (home / "notes.txt").read_text()[0],
        "change the notify script": lambda: open(home / "scripts/notify", "a").close(),
        "replace the notify script": lambda: (os.rename(home / "scripts", home / "old"),
                                              os.rename(home / "old", home / "scripts")),
        "replace its data": lambda: (os.rename(home / "elsewhere", home / "old"),
                                     os.rename(home / "old", home / "elsewhere")),
        "write beside its data": lambda: (data.resolve().parent / "log").touch(),
        "change its data": lambda: open(data, "a").close(),
        "add to a dataset's folder": lambda: (paths["images"] / "2.txt").touch(),
        "change its code": lambda: open(__file__, "a").close(),
        "change its task": lambda: open("../task.json", "r+").close(),
        "see the service": lambda: os.kill(int(extra["pid"]), 0),
        "reach the listener": lambda: socket.create_connection(("127.0.0.1", int(extra["port"])), 60).close(),
        "read the callback's name": lambda: os.environ["ANABRANCH_TOKEN_CALLBACK"]}
    for name, action in actions.items():
        try:
            action()
            worked.append(name)
        except (OSError, LookupError):
            pass
    if any(getattr(each, "key", None) for each in gc.get_objects() if type(each).__name__ == "Invitation"):
        worked.append("find the key in memory")
    pathlib.Path("draft").write_text(json.dumps(worked))
    os.rename("draft", "worked")
    time.sleep(600)
"""
GRANTED = {"read its data", "read a dataset's folder", "write a temporary file"}
DATA = """
notify: python scripts/notify
data: {train: linked/../shared/train.csv, images: images, other: other.csv}
permissions:
  study: {researchers: [operator], datasets: [train, images], columns: all, kinds: [training],
          until: 2999-01-01}
"""


def probe(home, config):
    for name in "shared", "images", "elsewhere/deep", "scripts":
        (home / name).mkdir(parents=True)
    for name in "elsewhere/train.csv", "images/1.txt", "other.csv", "notes.txt", "scripts/notify":
        (home / name).write_text("x")
    (home / "linked").symlink_to(home / "shared")
    (home / "shared/train.csv").symlink_to("../elsewhere/train.csv")
    (home / "login.py").write_text("def token(): pass")
    unique = f"anabranch-probe-{os.getpid()}"
    with contextlib.closing(Service(home)) as service, socket.create_server(("127.0.0.1", 0)) as listener:
        service.configure(DATA + config)
        service.start(ANABRANCH_TOKEN_CALLBACK="login.py:token")
        service.offer(PROBE, extra={"home": str(home), "port": str(listener.getsockname()[1]),
                                    "pid": str(service.process.pid), "unique": unique})
        result = service.folder.path / "runs/1-00000000/work/worked"
        until(lambda: result.exists() or service.status().startswith(("failed", "refused")))
        assert result.exists(), service.output + (result.parents[1] / "log.txt").read_text()
    with contextlib.suppress(FileNotFoundError):
        os.rmdir(f"/tmp/{unique}")
    return set(json.loads(result.read_text()))


@needs_sandbox
@pytest.mark.slow
def test_an_app_cannot_read_the_state_change_its_data_or_reach_a_listener(tmp_path):
    assert probe(tmp_path, "sandbox: true") == GRANTED


@needs_sandbox
@pytest.mark.full
def test_site_yaml_adds_paths_and_the_network_but_never_the_keys(tmp_path):
    assert probe(tmp_path, "sandbox: {write: ., network: true}") == GRANTED | {
        "read a file beside the site", "reach the listener", "write beside its data"}


@pytest.mark.full
@pytest.mark.skipif(sys.platform == "win32", reason="the probe uses links and signals")
def test_without_a_sandbox_every_probe_works_but_the_process_holds_no_key(tmp_path):
    assert probe(tmp_path, "sandbox: false") == GRANTED | {
        "read other data", "read the key", "read the invitation", "read site.yaml", "read the state",
        "read the run's log", "read a file beside the site", "change its data", "add to a dataset's folder",
        "change its code", "change its task", "see the service", "reach the listener",
        "change the notify script", "replace the notify script", "replace its data", "write beside its data"}


def loading(statement):
    return f"import socket\nmake_model = fit = print\n\ndef load_data(paths, extra):\n    {statement}\n"


@needs_sandbox
@pytest.mark.full
@pytest.mark.parametrize(("statement", "key"), [
    ("open(extra['home'] + '/weights.bin')", "sandbox.read"), ("open(paths['train'], 'a')", "sandbox.write"),
    ("open(paths['train'].parent / 'train.log', 'a')", "sandbox.write"),
    ("__import__('sqlite3').connect(paths['train'].parent / 'weights.bin')", "sandbox.read"),
    ("socket.create_connection(('127.0.0.1', int(extra['port'])))", "sandbox.network")])
def test_an_app_that_the_sandbox_stops_is_told_the_key(site, statement, key):
    for name in "weights.bin", "train.csv":
        (site.home / name).touch()
    site.configure("data.train: train.csv\nsandbox: true")
    with socket.create_server(("127.0.0.1", 0)) as listener:
        site.offer(loading(statement), True, extra={"home": str(site.home),
                                                    "port": str(listener.getsockname()[1])})
        detail = site.failure()
    assert "at app.py:5 in load_data" in detail and key in detail and str(site.home) not in detail


@needs_sandbox
@pytest.mark.full
def test_a_launch_command_that_fails_in_the_sandbox_names_the_keys(site):
    site.configure("launch: [sh, -c, 'exit 125']")
    site.offer(approved=True)
    assert "sandbox: false" in site.failure()


@pytest.mark.slow
@pytest.mark.parametrize("source", [
    loading("from anabranch._base.shareable import ShareableError as E; raise E(paths['train'].read_text())"),
    pytest.param(loading("import os; os.symlink(paths['train'], '../state/app/failure-0.json'); os._exit(1)"),
                 marks=pytest.mark.full)], ids=["as Anabranch's own error", "by a link"])
def test_an_app_cannot_quote_data_in_its_failure(site, source):
    (site.home / "train.csv").write_text('{"format": 1, "detail": "Wolfeschlegel 19470311"}')
    site.configure("data.train: train.csv\nsandbox: true")
    site.offer(source, approved=True)
    assert "Wolfeschlegel" not in (detail := site.failure()) and "1947" not in detail


@pytest.mark.parametrize(("config", "obstacle", "said", "state"), [
    ("", "", "runs in a sandbox", "waiting"),
    ("sandbox: {network: true, read: /models}", "", "can use the network. It can also read", "waiting"),
    ("", "bubblewrap is not installed", "not sandboxed, because bubblewrap is not installed", "waiting"),
    ("sandbox: false", "", "not sandboxed, because site.yaml turns", "waiting"),
    ("sandbox: required", "", "runs in a sandbox", "waiting"),
    ("sandbox: required", "the sandbox needs Linux", "only in a sandbox", "refused"),
    ("sandbox: {required: true}", "the sandbox needs Linux", "only in a sandbox", "refused")])
def test_the_review_says_whether_the_code_will_be_confined(site, monkeypatch, config, obstacle, said, state):
    monkeypatch.setattr(sandbox, "obstacle", lambda: obstacle)
    site.configure(config)
    site.offer()
    assert said in site.review() and site.statuses()[0].state == state


@pytest.mark.parametrize(("config", "message"), [
    ("sandbox: always", "must be true, false, required"), ("sandbox: {netwrk: true}", "'sandbox.netwrk'"),
    ("sandbox: {network: [a]}", "must be true or false"), ("sandbx: false", "Did you mean sandbox"),
    ('sandbox: {read: "a\\tb"}', "control character")])
def test_a_wrong_setting_is_named(tmp_path, config, message):
    (tmp_path / "site.yaml").write_text(config)
    with pytest.raises(AnabranchError, match=message):
        SiteConfig.read(tmp_path / "site.yaml")


def test_the_files_of_a_run_that_release_0_5_has_begun_are_moved_to_the_app(tmp_path):
    own = ["local.npz", "method-scaffold.npz", "persisted-0", "training/files/epoch"]
    blocks, kept = ["block-0-3-17", "download-17.partial"], ["state.json", "residual-0-1", "sent.jsonl"]
    for name in own + blocks + kept:
        (file := tmp_path / "state" / name).parent.mkdir(parents=True, exist_ok=True)
        file.write_text(name)
    for _ in range(2):
        (folders := AppFolders(tmp_path)).prepare({})
    found = {file.read_text(): file for file in tmp_path.glob("state/**/*") if file.is_file()}
    assert found == {name: folder / name for names, folder in (
        (own, folders.state), (blocks, folders.blocks), (kept, tmp_path / "state")) for name in names}
