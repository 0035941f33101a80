# SPDX-License-Identifier: Apache-2.0
"""Which runs wait for a site's consent, and what that consent covers. No run's process starts."""

import concurrent.futures
import re
import shutil

import pytest
from site_service import until
from test_privacy import plan
from test_site_permissions import FITTED, FIXTURES, LISTS, hospital, supervised  # noqa: F401
from test_site_rules import glm, query

from anabranch import AnabranchError
from anabranch._protocol.privacy._shared_floor import SharedFloor
from anabranch._questions.analyses.definition import Analysis
from anabranch._site import site_sets
from anabranch._site.gate import CONSENT, RUNNING, UNLISTED, UNTOLD
from anabranch.errors import SitOut

PLAIN, TOTALS = "privacy.protection: plain\n", "privacy.allow_site_totals: true\n"
MASKED = "privacy.protection: masked\n"


class Asked:
    """The site "me" with confirmed keys. Each of the other sites has a letter as its name."""

    def __init__(self, hospital):  # noqa: F811
        self.hospital, self.site, self.folder = hospital, hospital.site, hospital.site.folder
        members = f"job {'a' * 64}\nsite me {self.folder.public_key}"
        self.site.groups["keys"] = {"members": members, "openers": None}
        self.configure()

    def configure(self, text=""):
        self.site.configure("data: {train: train.csv, labs: labs.csv}\nmax_runs: 9\nstatistics.labs: [age]\n"
                            "analyses.train.table1: [age]\n"
                            + LISTS + text, consents=False)

    def ask(self, others, task="statistics", given=None, masked=True, **fields):
        """Returns the site's status in a new run."""
        masks = {"protection": "masked", "scheme": "between-sites", "group": "keys"} if masked else {}
        fields |= {"sites": ["me", *others], **masks}
        if task == "training":
            self.site.offer(approved=True, **fields)
        else:
            self.hospital.ask(task, given or query("age"), **fields)
        if group := self.folder.offers()[-1].group:
            self.folder.confirm(group.fingerprint)
        return self.status

    @property
    def status(self):
        return self.site.statuses()[-1]

    def change(self, **fields):
        self.site.runs[-1].update(fields)
        self.folder.keep_inbox({"runs": self.site.runs, "groups": self.site.groups})

    def approve(self):
        self.hospital.command("approve", re.findall(r"approve (\d+-\w+)", self.hospital.review())[-1])
        return self.status

    def roll_call(self, contributing):
        """Returns whether the newest run's process may send values."""
        run = self.folder.run(self.folder.offers()[-1])
        with concurrent.futures.ThreadPoolExecutor(1) as pool:
            waiting = pool.submit(site_sets.clearance_in(run), contributing)
            until(lambda: site_sets.is_requested(run))
            assert self.site.supervisor.has_news() and not waiting.done()
            self.site.statuses()
            if is_held := site_sets.is_requested(run):  # the service has ended the process, but not a thread
                with pytest.MonkeyPatch.context() as patch:
                    patch.setattr(site_sets, "is_requested", lambda _: False)
                    waiting.result()
        return not is_held

    def answer(self, others, empty="", **fields):
        assert self.ask(others, **fields) == RUNNING
        assert self.roll_call(["me", *(site for site in others if site not in empty)])


@pytest.fixture
def asked(hospital):  # noqa: F811
    return Asked(hospital)


@pytest.mark.parametrize("task, given", [
    ("training", None), ("statistics", query("age")), ("analysis", glm("age")), ("evaluation", FITTED)])
@pytest.mark.parametrize("others, masked, why", [
    ("ab", False, "it is not masked"), ("a", False, "it has fewer than three sites"), ("ab", True, None)])
def test_a_run_that_shows_own_sums_waits_for_an_approval(asked, task, given, others, masked, why):
    status = asked.ask(others, task, given, masked)
    if why:
        assert (status.state, status.code) == ("waiting", CONSENT) and why in status.detail
        assert not asked.hospital.started
        review = asked.hospital.review()
        assert f"its sites are {', '.join(others)}, me" in review
        assert f"because {why}, the run shows this site's own" in review
        status = asked.approve()
    assert status == RUNNING and asked.hospital.started[0]["shows_own"] == bool(why)


@pytest.mark.parametrize("text, unmasked, by_site", [
    ("", "waiting", "waiting"), (PLAIN, "waiting", "waiting"), (TOTALS, "waiting", "running"),
    (PLAIN + TOTALS, "running", "running"), (MASKED, "refused", "waiting"),
    (MASKED + TOTALS, "refused", "running")])
def test_what_site_yaml_consents_to(asked, text, unmasked, by_site):
    asked.configure(text)
    assert asked.ask("ab", masked=False).state == unmasked
    table = Analysis.of({"kind": "table1", "columns": ["age"], "group": "@site"}).run_input()
    assert asked.ask("ab", "analysis", table).state == by_site
    assert all(task["shows_own"] for task in asked.hospital.started)


def test_a_site_that_requires_masks_can_approve_only_a_validation_at_few_sites(asked):
    asked.configure(MASKED + TOTALS)
    assert asked.ask("", masked=False).state == "refused"
    assert asked.ask("ab", "evaluation", FITTED, masked=False).state == "refused"
    assert asked.ask("", "evaluation", FITTED, masked=False).code == CONSENT
    assert asked.approve() == RUNNING and asked.hospital.started[0]["shows_own"]


def test_an_approval_of_a_masked_question_is_no_consent_to_own_totals(asked):
    asked.configure("analyses_need_approval: true")
    assert asked.ask("ab").state == "waiting" and asked.approve() == RUNNING
    assert not asked.hospital.started[0]["shows_own"]


def test_an_approval_is_bound_to_the_sites_and_the_process_checks_each_plan(asked, tmp_path):
    def accepts(*cohort):
        try:
            SharedFloor(**asked.hospital.started[-1]["floor"], journal=tmp_path).require(
                plan(None) | {"cohort": list(cohort), "protection": None})
        except SitOut:
            return False
        return True

    asked.ask("ab", "training", masked=False)
    assert asked.approve() == RUNNING and accepts("me", "a") and not accepts("me", "a", "c")
    asked.ask("ab", masked=False)
    old = asked.hospital.approval()
    assert asked.approve() == RUNNING and accepts("me", "a", "b") and not accepts("me", "a")
    asked.change(sites=["me", "a", "c"])
    assert asked.status.code == CONSENT and asked.hospital.stopped
    with pytest.raises(AnabranchError, match="does not name the question"):
        asked.hospital.command("approve", old)
    asked.change(sites=None)
    assert asked.status == UNLISTED


def test_a_run_under_way_waits_when_the_consent_ends_and_keeps_its_state(asked):
    asked.configure(PLAIN + TOTALS)
    assert asked.ask("ab", "training", masked=False) == RUNNING
    (kept := asked.folder.run(asked.folder.offers()[0]) / "work" / "own").touch()
    asked.configure()
    assert asked.status.code == CONSENT and asked.hospital.stopped
    assert asked.approve() == RUNNING and kept.exists()


@pytest.mark.parametrize("others, left", [("abcde", ""), ("abcd", "e"), ("abc", "d, e"), ("ab", "")])
def test_the_remaining_sites_decide_for_one_or_two_that_have_left(asked, others, left):
    asked.configure(TOTALS)
    asked.answer("abcde")
    asked.hospital.restart()
    assert asked.ask(others, given=query("age", dataset="labs")) == RUNNING
    assert asked.ask(others, "training") == RUNNING
    status = asked.ask(others, "analysis", glm("age"))
    if left:
        assert status.code == CONSENT and status.detail.endswith(f"the totals of {left}")
        assert "together with run 1-" in asked.hospital.review()
        status = asked.approve()
    assert status == RUNNING and asked.roll_call(["me", *others])
    assert asked.site.statuses() == [RUNNING] * 4  # the earlier run is not held up by the later one


def test_a_run_that_has_sent_nothing_is_not_remembered(asked):
    assert asked.ask("abc") == RUNNING and asked.ask("ab") == RUNNING
    assert asked.roll_call(["me", "a", "b"])
    assert asked.site.statuses()[0] == UNTOLD._replace(exposes=("c",))


def test_a_site_that_joins_is_asked_through_the_server(asked):
    asked.answer("ab")
    assert asked.ask("abc") == UNTOLD._replace(exposes=("c",))
    asked.change(exposed=["c"])
    assert asked.status == RUNNING._replace(exposes=("c",)) and asked.roll_call(["me", *"abc"])
    assert asked.status.exposes == ("c",)  # or the server would no longer ask that site


@pytest.mark.parametrize("text, waits", [("", True), (TOTALS, False)])
def test_the_site_that_joins_decides_for_itself(asked, text, waits):
    asked.configure(text)
    assert (asked.ask("abc", exposed=["me"]).code == CONSENT) == waits
    if waits:
        assert "an earlier run without this site" in asked.hospital.review()
        assert asked.approve() == RUNNING and not asked.hospital.started[0]["shows_own"]


def test_the_roll_call_decides_with_the_sites_that_have_rows(asked):
    asked.answer("abc")
    asked.answer("abc", empty="c")  # that site knows of both runs, and decides for itself
    asked.configure("analyses_need_approval: true")
    asked.ask("abc")
    assert asked.approve() == RUNNING and not asked.roll_call([*"abc"])
    assert asked.status.code == CONSENT and asked.status.detail.endswith("the totals of me")
    asked.hospital.restart()
    assert asked.status.code == CONSENT
    assert asked.approve() == RUNNING and asked.roll_call([*"abc"])


def test_a_site_that_stays_empty_asks_nobody(asked):
    for others in "abc", "abc", "ab":
        assert asked.ask(others) == RUNNING and asked.roll_call(["me", "a", "b"])


def test_stored_sets_of_sites_and_approvals_open(asked):
    shutil.copytree(FIXTURES / "site-sets-1/site-state", asked.folder.path, dirs_exist_ok=True)
    assert asked.ask("ab", "training", masked=False) == RUNNING
    assert asked.ask("abc") == RUNNING
    assert asked.ask("ab").detail.endswith("the totals of c")


@pytest.mark.parametrize("text, hides", [("", True), (TOTALS, False)])
def test_masked_training_hides_the_row_count_without_consent(asked, text, hides):
    asked.configure(text + "privacy.min_pooled_cell: 12\n")
    assert asked.ask("ab", "training") == RUNNING
    floor = asked.hospital.started[0]["floor"]
    assert (floor["hides_rows"], floor["min_pooled"]) == (hides, 12)


def test_a_setting_that_needs_the_row_counts_waits_for_consent_to_only_those(asked):
    status = asked.ask("ab", "training", countsNeededBy="cohort.sampling")
    assert status.code == CONSENT and "its cohort.sampling needs each site's row count" in status.detail
    assert "shows this site's own row counts, but no other sums" in asked.hospital.review()
    assert asked.approve() == RUNNING
    started = asked.hospital.started[0]
    assert not started["floor"]["hides_rows"] and not started["shows_own"]
