# SPDX-License-Identifier: Apache-2.0
"""What a standing site runs and reports. The apps here end before they would need a broker."""

import dataclasses
import hashlib
import json
import pathlib
import sys
import time

import pytest
from consortium import consenting, with_markers
from test_apps import tar_with
from test_privacy import plan

import anabranch
from anabranch import AnabranchError
from anabranch._apps import signatures
from anabranch._apps.archive import Archive
from anabranch._protocol.privacy._shared_floor import SharedFloor
from anabranch._protocol.privacy.protector import Protector
from anabranch._protocol.wire.signature import Signer
from anabranch._protocol.wire.signing_key import generate_signing_key, read_signing_key
from anabranch._questions.totals.query import LAYOUT
from anabranch._site import review, run_process
from anabranch._site.gate import OTHER_KEY, READY, RUNNING, UNAPPROVED, UNCONFIRMED
from anabranch._site.offers import offers_of
from anabranch._site.policy.site_config import SiteConfig
from anabranch._site.site_folder import SiteFolder
from anabranch._site.supervisor import Supervisor
from anabranch._training.client.state import default_folder
from anabranch.errors import SitOut

RAISES = "make_model = fit = print\n\ndef load_data(paths, extra):\n    int('patient ' + extra['text'])\n"


class Site:
    def __init__(self, home):
        self.home, self.served, self.runs, self.groups = home, {}, [], {}
        (home / "invite").write_text(json.dumps(
            {"anabranch": 1, "federation": "f", "client": "me", "brokers": [], "kafka": {}}))
        self.configure("")
        self.folder = SiteFolder(self.config.state)
        self.folder.enter(anabranch.Invitation.read(home / "invite"))
        self.supervisor = Supervisor(
            self.home / "invite", "f", self.folder, lambda offer, sha256: self.served[sha256], print)

    def configure(self, text, consents=True):
        (self.home / "site.yaml").write_text(with_markers(consenting(text) if consents else text, self.home))
        self.config = SiteConfig.read(self.home / "site.yaml")

    def offer(self, source=RAISES, approved=False, files=(), **fields):
        """Returns the code's hash. source: the text of app.py, or the bytes of an archive"""
        if isinstance(source, str):
            source = Archive.of({"app.py": source, **dict(files)}).content
        code, number = hashlib.sha256(source).hexdigest(), len(self.runs) + 1
        self.served[code] = source
        self.runs.append({"id": number, "uid": f"{number:016x}", "state": "running", "app": "risk",
                          "code": code, "signatures": [], "extra": {"text": "4711"}, "protection": "plain",
                          "noise": "none", "seed": 1, "group": None, "sites": ["me", "x", "y"], **fields})
        self.folder.keep_inbox({"runs": self.runs, "groups": self.groups})
        if approved:
            self.folder.decide(code, True)
        return code

    def statuses(self):
        self.supervisor.has_news()
        return list(self.supervisor.update(self.folder.offers(), self.config).values())

    def failure(self):
        deadline = time.monotonic() + 120
        while (status := self.statuses()[-1]).state != "failed":
            assert time.monotonic() < deadline, status
            time.sleep(0.05)
        return status.detail

    def has_run_nothing(self):
        return not any((self.folder.path / "runs").iterdir())

    def review(self):
        self.statuses()
        return "\n".join(review.pending(self.config, self.folder, "site"))


@pytest.fixture
def site(tmp_path, monkeypatch):
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "xdg"))
    monkeypatch.setenv("PYTHONPATH", str(pathlib.Path(anabranch.__file__).resolve().parents[1]))
    site = Site(tmp_path)
    yield site
    site.supervisor.close()


def test_code_runs_only_after_approval_and_its_error_is_reported_without_the_message(site):
    code = site.offer()
    assert site.statuses() == [UNAPPROVED] and site.has_run_nothing()
    assert "   4      int('patient ' + extra['text'])" in site.review()
    site.folder.decide(code, True)
    assert site.failure() == "ValueError at app.py:4 in load_data"

    site.configure("share_errors: true")
    site.offer(extra={"text": "$(id); ../x"})
    assert site.failure().endswith("'patient $(id); ../x'")


def test_changed_code_needs_a_new_approval_and_is_shown_as_a_difference(site):
    site.offer(approved=True, state="waiting")
    site.offer(RAISES + "x = 1  # \x1b[2K\u202e\n", files={"empty.py": ""})
    assert site.statuses() == [READY, UNAPPROVED] and site.has_run_nothing()
    assert [line for line in site.review().splitlines() if line.startswith(("+", "-", "="))] == [
        "==== app.py (changed)", "+x = 1  # \\x1b[2K\\u202e", "==== empty.py (added)"]


def test_review_compares_only_with_code_that_is_trusted_now(site):
    key = generate_signing_key(site.home / "reviewer")
    site.configure(f"reviewers: [{key}]")
    files = {"util.py": "UNCHANGED = 1"}
    code = Archive.of({"app.py": RAISES, **files}).sha256
    signature = signatures.signed(Signer(read_signing_key(site.home / "reviewer")), signatures.APP, code)
    site.offer(files=files, state="waiting", signatures=[signature])
    assert site.statuses() == [READY]
    site.offer(files=files, state="waiting")
    assert "UNCHANGED = 1" in site.review()  # the same code, without its signature

    site.runs.clear()
    site.offer(RAISES + "x = 1\n", files=files)
    review = site.review()
    assert "==== util.py (unchanged)" in review and f"review {code}" in review and "UNCHANGED" not in review
    site.configure("")
    review = site.review()
    assert "UNCHANGED = 1" in review and "   4      int(" in review and "Changes since" not in review


def test_review_names_the_task_and_the_data_of_each_run(site):
    def sent(fields):
        content = json.dumps({"format": 1, **fields}).encode()
        site.served[hashlib.sha256(content).hexdigest()] = content
        return hashlib.sha256(content).hexdigest()

    site.configure("data: {train: ., labs: .}\nstatistics.labs: [age]")
    site.offer(input=sent({"rows": 90, "sites": ["a", "b"], "columns": [{"column": "crp"}, {"column": "x"}]}))
    site.offer(task="evaluation")
    site.offer(task="statistics", input=sent({"dataset": "labs", "layout": LAYOUT, "columns": [
        {"name": "age"}, {"name": "sex\x1b", "categories": ["F", "M"]}]}))
    site.offer(input=sent({"columns": 3}))
    training, evaluation, statistics, invalid = site.review().split("Run ")[1:]
    assert "training" in training and "data.train" in training and "data.labs" in training
    assert "statistics of crp, x" in training and "a, b" in training and "4711" in training
    assert "evaluation" in evaluation and "data.labs" in evaluation and "statistics" not in evaluation
    assert "data.labs" in statistics and "data.train" not in statistics
    assert "age, sex\\x1b (F, M)" in statistics and "lacks sex" in statistics
    assert "cannot be read" in invalid and "site approve" in invalid


def test_other_code_under_an_approved_hash_never_runs(site):
    code = site.offer(approved=True)
    site.served[code] = Archive.of({"app.py": "print()"}).content
    site.folder.archive_file(code).write_bytes(site.served[code])
    assert "does not have the SHA-256" in site.failure() and site.has_run_nothing()


@pytest.mark.parametrize("entry", [("../../x.py", b"", {}), ("x.py", b"", {"type": b"2", "linkname": "y"})])
def test_even_an_approved_archive_cannot_leave_its_folder(site, entry):
    site.offer(tar_with(entry), approved=True)
    assert "x.py" in site.failure() and site.has_run_nothing() and not list(site.home.rglob("x.py"))


@pytest.mark.parametrize("field", ["id", "uid", "code"])
def test_the_server_cannot_choose_a_path(site, field):
    site.offer(**{field: "../" * 4})
    with pytest.raises(AnabranchError, match="list of runs is invalid"):
        offers_of({"runs": site.runs, "groups": {}})


def test_only_a_pinned_reviewers_signature_of_this_code_counts(site):
    keys = [generate_signing_key(site.home / name) for name in ("pinned", "other")]
    site.configure(f"reviewers: [{keys[0].upper()}]")
    code = Archive.of({"app.py": RAISES}).sha256
    for name, purpose, content in [("pinned", signatures.APP, code), ("other", signatures.APP, code),
                                   ("pinned", signatures.APP, "0" * 64), ("pinned", "/site-key", code)]:
        signer = Signer(read_signing_key(site.home / name))
        site.offer(state="waiting", signatures=["junk", signatures.signed(signer, purpose, content)])
    assert site.statuses() == [READY, UNAPPROVED, UNAPPROVED, UNAPPROVED]
    site.folder.decide(code, False)
    assert site.statuses()[0].state == "refused"


def test_missing_packages_are_reported(site):
    site.offer(approved=True, files={"requirements.txt": "numpy<1  # old\nabsent-package\npytest"})
    status, = site.statuses()
    assert "numpy<1 (found" in status.detail and status.detail.endswith("absent-package")
    assert site.has_run_nothing()
    site.offer("\nimport absent_module", approved=True)
    assert site.failure().endswith("app.py:2 in <module>: the module absent_module is not installed")


def test_the_launch_command_is_used_and_one_that_keeps_dying_fails_the_run(site, monkeypatch):
    monkeypatch.setattr(run_process, "RETRY_SECONDS", 0)
    launch = json.dumps([sys.executable, "-c", "print('started'); exit(7)"])
    site.configure(f"launch: {launch}\nsandbox: false")
    site.offer(approved=True)
    assert site.failure() == "the run's process has ended with status 7"
    assert next(site.home.rglob("log.txt")).read_text().split() == ["started"] * 3


def test_a_memory_budget_admits_one_run_at_a_time_and_rejecting_code_stops_it(site):
    site.configure("max_memory: 1gb")
    first, _ = (site.offer(f"import time; time.sleep({seconds})", approved=True) for seconds in (100, 101))
    assert site.statuses() == [RUNNING, READY]
    site.folder.decide(first, False)
    assert [status.state for status in site.statuses()] == ["refused", "running"]


def test_keys_are_confirmed_once_and_again_if_any_changes(site):
    site.configure("privacy.protection: masked")
    members = f"job {'a' * 64}\nopener law ab:cd\nsite me {site.folder.public_key}"
    variants = {"same": members, "invented site": f"{members}\nsite ghost {'b' * 64}",
                "other job": members.replace("job a", "job c"), "not me": members[:-64] + "d" * 64}
    site.groups = {name: {"members": text, "openers": "1/ab/ef"} for name, text in variants.items()}
    site.groups["other servers"] = {"members": members, "openers": "1/ab/00"}
    for group in "same", *site.groups:
        site.offer(approved=True, state="waiting", protection="masked", group=group)
    site.offer()
    with pytest.raises(AnabranchError, match="do not confirm"):
        review.confirm(site.folder, "0" * 32)
    review.confirm(site.folder, site.folder.offers()[0].group.fingerprint)
    assert [each if each.state != "refused" else None for each in site.statuses()] == [
        READY, READY, UNCONFIRMED, UNCONFIRMED, OTHER_KEY, UNCONFIRMED, None]


def test_a_site_accepts_both_schemes_of_masks_unless_it_insists_on_one(site):
    job, sites = f"job {'a' * 64}", f"site me {site.folder.public_key}\nsite you {'b' * 64}"
    site.groups = {"sites": {"members": f"{job}\n{sites}", "openers": None},
                   "servers": {"members": f"{job}\nopener law ab:cd\n{sites}", "openers": "1/ab/ef"}}
    for group, scheme in ("sites", "between-sites"), ("sites", "between-sites"), ("servers", None):
        site.offer(approved=True, state="waiting", protection="masked", group=group, scheme=scheme)
    site.offer(approved=True, state="waiting", protection="masked", group="sites", scheme="later")
    site.configure("privacy.protection: masked")
    assert "the sum over the sites with masks between sites" in site.review()
    between, _, servers, _ = site.folder.offers()
    assert between.group.floor()["sites"] == {"me": site.folder.public_key, "you": "b" * 64}
    review.confirm(site.folder, between.group.fingerprint)
    *known, unknown = site.statuses()
    assert known == [READY, READY, UNCONFIRMED] and "needs a newer release" in unknown.detail
    review.confirm(site.folder, servers.group.fingerprint)
    for scheme, states in [("between-sites", ["ready", "ready", "refused"]),
                           ("unmasking-servers", ["refused", "refused", "ready"])]:
        site.configure(f"privacy: {{protection: masked, scheme: {scheme}}}")
        assert [each.state for each in site.statuses()[:3]] == states
        assert f"submit the run with protection.scheme={scheme}" in {each.remedy for each in site.statuses()}
    with pytest.raises(AnabranchError, match="privacy.scheme needs privacy.protection: masked"):
        site.configure("privacy.scheme: between-sites")


def test_runs_and_join_draw_on_one_budget_even_at_the_same_time(site):
    # At delta = 1e-5 and a multiplier of 2, three rounds cost epsilon = 3.71 and four 4.38.
    noised, floor = plan("CLIENTS"), anabranch.PrivacyFloor(noise="clients", epsilon=4)
    noised["training"]["noise"].update(multiplier=2, honest=1)
    shared = SharedFloor(**dataclasses.asdict(floor), journal=site.folder.journal)
    clients = [Protector(floor, default_folder("f", "me")),
               *(Protector(shared, site.home / name) for name in "abc")]
    for client in clients:
        client.admit(noised, 100)
    for client in clients[:3]:
        client.release(noised, 100, {})
    with pytest.raises(SitOut, match="beyond its ε"):
        clients[3].release(noised, 100, {})

    site.folder.journal.unlink()
    site.configure("privacy: {noise: clients, epsilon: 4}\nshare_errors: yes")
    site.offer(approved=True, noise="clients")
    assert "the spent privacy budget is unknown" in site.failure()
