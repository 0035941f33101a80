# SPDX-License-Identifier: Apache-2.0
"""A running site follows its site.yaml."""

import contextlib
import dataclasses
import hashlib
import sys

import pytest
from site_service import WAITS, Service, has_ended, until
from test_standing_site import site as supervised  # noqa: F401

from anabranch._apps import signatures
from anabranch._apps.archive import Archive
from anabranch._base import documents
from anabranch._protocol.wire.signature import Signer
from anabranch._protocol.wire.signing_key import generate_signing_key, read_signing_key
from anabranch._questions.totals.query import Query
from anabranch._site import config_watch, run_process
from anabranch._site.gate import RUNNING
from anabranch._site.policy.site_config import SiteConfig

pytestmark = pytest.mark.skipif(sys.platform != "linux", reason="reads /proc")


@pytest.fixture
def site(tmp_path):
    with contextlib.closing(Service(tmp_path)) as site:
        yield site


@pytest.mark.slow
def test_a_removed_reviewer_stops_a_run_and_a_removed_column_is_refused(site):
    key, code = generate_signing_key(site.home / "reviewer"), Archive.of({"app.py": WAITS}).sha256
    site.configure(f"reviewers: [{key}]\ndata.train: .\nstatistics.train: [age, sex]")
    signer = Signer(read_signing_key(site.home / "reviewer"))
    site.offer(approved=False, signatures=[signatures.signed(signer, signatures.APP, code)])
    query = documents.encode(dataclasses.asdict(Query.of("train", ["age"], None)))
    (site.home / (digest := hashlib.sha256(query).hexdigest())).write_bytes(query)
    site.offer("", approved=False, task="statistics", state="waiting", input=digest)
    site.start()
    site.reports("ready", 2)
    pid = until(lambda: site.starts)[0][0]
    site.configure("data.train: .\nstatistics.train: [sex]")
    site.reports("refused: statistics.train in site.yaml lacks age", 2)
    assert "awaits approval" in site.status(1) and has_ended(pid)
    assert "site.yaml has changed: reviewers, statistics" in site.output


@pytest.mark.slow
def test_a_broken_file_pauses_a_run_until_it_is_repaired(site):
    site.offer()
    site.start()
    pid = until(lambda: site.starts)[0][0]
    site.configure("privacy:\n  min_row: 20")
    site.reports("waiting: the site's settings")
    assert has_ended(pid) and "unknown key 'privacy.min_row'" in site.output
    site.configure("data.train: .")
    assert until(lambda: site.starts[1:])[0][1:] == ["train"]


class Watched:
    """Each look takes a second."""

    def __init__(self, folder, monkeypatch):
        self.file, self.now, self.said = folder / "site.yaml", 0, []
        monkeypatch.setattr(config_watch, "monotonic", lambda: self.now)
        self.file.write_text("max_runs: 3\nprivacy.min_rows: 20\n")
        self.watch = config_watch.ConfigWatch(SiteConfig.read(self.file), self.said.append)
        self.look(5)

    def look(self, times=1):
        for _ in range(times):
            self.now += 1
            self.watch.refresh()
        return self.watch


@pytest.mark.parametrize("text, reason", [
    (None, "there is no"), ("", "is empty"), ("a: b: c", "line 1"), ("state: other", "restart the site")])
def test_a_file_that_cannot_be_followed_is_a_problem_until_it_changes(tmp_path, monkeypatch, text, reason):
    watched = Watched(tmp_path, monkeypatch)
    watched.file.unlink() if text is None else watched.file.write_text(text)
    assert watched.look(20).is_broken and len(watched.said) == 1 and reason in watched.said[0]
    watched.file.write_text("privacy.min_rows: 30")
    assert not watched.look(5).is_broken and watched.watch.config.privacy["min_rows"] == 30


def test_a_file_is_not_used_while_it_is_being_written(tmp_path, monkeypatch):
    watched = Watched(tmp_path, monkeypatch)
    for part in "", "max_runs: 3\n", "max_runs: 3\nprivacy.min_rows: 2", "max_runs: 3\nprivacy.min_rows: 25":
        watched.file.write_text(part)
        watch = watched.look()
        assert watch.is_changing and not watch.is_broken and watch.config.privacy["min_rows"] == 20
    assert watched.look(3).config.privacy["min_rows"] == 25 and not watch.is_changing
    for rows in range(30, 50):
        watched.file.write_text(f"privacy.min_rows: {rows}")
        watched.look()
    assert watch.is_broken


BEFORE = {"data.a": ".", "data.b": ".", "privacy.min_rows": 10, "privacy.metrics": "[loss, auc]",
          "privacy.noise": "clients", "privacy.epsilon": 4, "privacy.delta": 1e-5,
          "privacy.allow_signs": True, "share_errors": True, "max_memory": "2gb", "max_runs": 2}


@pytest.mark.parametrize("key, value, restarts", [
    ("data.c", ".", False), ("data.b", None, True), ("data.b", "..", True), ("max_runs", 1, False),
    ("privacy.min_rows", 5, False), ("privacy.min_rows", 11, True), ("privacy.metrics", None, False),
    ("privacy.metrics", "[auc, loss, f1]", False), ("privacy.metrics", "[loss]", True),
    ("privacy.epsilon", 3, True), ("privacy.epsilon", 5, True), ("privacy.delta", 1e-6, True),
    ("privacy.allow_signs", None, True), ("share_errors", None, True), ("max_memory", None, True),
    ("max_memory", "1gb", True), ("max_memory", "3gb", True), ("launch", "other", True)])
def test_only_a_change_that_concerns_a_run_restarts_it(supervised, monkeypatch, key, value, restarts):  # noqa: F811
    started = []

    class Process:
        def __init__(self, *_, **__):
            started.append(self)

        pid = 0
        poll = stop = lambda *_: None

    def configure(settings):
        supervised.configure("\n".join(f"{key}: {each}" for key, each in settings.items() if each))

    monkeypatch.setattr(run_process, "ProcessTree", Process)
    monkeypatch.setattr(run_process.watchdog, "watch", lambda *_: None)
    supervised.offer(approved=True, noise="clients")
    for settings in BEFORE, {**BEFORE, key: value}:
        configure(settings)
        assert supervised.statuses() == [RUNNING]
    assert len(started) == 1 + restarts


def test_a_failed_run_is_tried_again_after_a_change(supervised):  # noqa: F811
    supervised.offer("make_model = fit = print\nload_data = lambda paths, _: paths['train']", approved=True)
    assert "the app needs data.train" in supervised.failure()
    supervised.configure("data.train: .")
    assert supervised.statuses() == [RUNNING]


@pytest.mark.parametrize("added, named", [
    ("where.train: [age]", "where"), ("derive.train: [age]\nwhere.train: [age]", "derive, where"),
    ("statistics: {}", "statistics"), ("statistics.train: [age]", "statistics"),
    ("privacy: {max_tree_depth: 2, provenance: false, allow_site_totals: true, min_cell: 9}", "privacy")])
def test_a_change_is_named_by_the_keys_of_the_file(tmp_path, added, named):
    (file := tmp_path / "site.yaml").write_text("data.train: .\n")
    config, said = SiteConfig.read(file), []
    file.write_text(f"data.train: .\n{added}\n")
    config_watch.ConfigWatch(config, said.append)
    assert said == [f"{file} has changed: {named}"]
