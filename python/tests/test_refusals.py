# SPDX-License-Identifier: Apache-2.0
"""A site reports what its rules do not permit as refused, with a remedy."""

import json
import pickle
import sys
import threading
from unittest import mock

import pytest
from site_service import Service, until
from test_privacy import plan
from test_standing_site import site as site

from anabranch import PrivacyFloor
from anabranch._base.shareable import RefusalError
from anabranch._protocol.privacy._disclosure import TooFewRows, require_rows
from anabranch._protocol.privacy._shared_floor import SharedFloor
from anabranch._protocol.privacy.protector import Protector
from anabranch._site import failure, past_runs
from anabranch._site.gate import Status
from anabranch._site.status_log import as_reported
from anabranch._training.client import client
from anabranch._training.join.distributed.channel import Channel, RankFailed

# The disk error in its context must not make the site try again.
REFUSES = """
from anabranch._base.shareable import RefusalError
make_model = fit = print

def load_data(paths, extra):
    try:
        open("absent")
    except OSError as problem:
        raise RefusalError("a ward has too few rows", "merge the wards") from problem
"""
NINE_ROWS = """
import torch
fit = print

def make_model(extra):
    return torch.nn.Linear(2, 1)

def load_data(paths, extra):
    return {"data": torch.ones(9, 2)}
"""


@pytest.mark.slow
def test_a_refusal_is_reported_with_its_remedy_also_after_a_restart(tmp_path):
    def reported():
        service.start()
        until(lambda: service.status().startswith(("refused", "failed", "waiting")))
        service.close()
        return json.loads((tmp_path / "report").read_text())["runs"][f"{1:016x}"]

    service = Service(tmp_path)
    service.configure(f"launch: {json.dumps([sys.executable, '-u'])}")
    service.offer(REFUSES)
    try:
        assert reported() == reported() == {
            "state": "refused", "detail": "a ward has too few rows: merge the wards",
            "remedy": "merge the wards", "code": "limit"}
    finally:
        service.close()
    assert service.output.count("run 1 (risk): refused: a ward has too few rows: merge the wards") == 2
    history, = (service.folder.path / "history").iterdir()
    assert json.loads(history.read_text())["state"] == "refused"


@pytest.mark.full
@pytest.mark.parametrize("sandbox", ["true", "false"])
def test_a_site_under_torchrun_refuses_too_few_rows(site, sandbox):
    pytest.importorskip("torch")
    torchrun = [sys.executable, "-m", "torch.distributed.run", "--standalone", "--nproc-per-node=2"]
    site.configure(f"launch: {json.dumps(torchrun)}\nprivacy.min_rows: 10\nsandbox: {sandbox}")
    site.offer(NINE_ROWS, approved=True)
    status = until(lambda: (own := site.statuses()[0]).state != "running" and own)
    assert status.state == "refused" and "fewer than 10 rows" in status.detail and status.remedy


def test_a_rank_that_ends_first_reports_the_refusal_of_its_leader(tmp_path):
    def lead():
        with pytest.raises(RefusalError), Channel(store, 0, [0, 1]).connected():
            raise RefusalError("the budget is spent", "raise it")

    store = pytest.importorskip("torch.distributed").HashStore()
    leader, follower = threading.Thread(target=lead), Channel(store, 1, [0, 1])
    leader.start()
    with pytest.raises(RankFailed) as caught, follower.connected():
        follower.receive()
    leader.join()
    assert failure.report(caught.value, tmp_path, False) == {
        "detail": "the budget is spent: raise it", "temporary": False,
        "refusal": {"cause": "the budget is spent", "remedy": "raise it", "code": "limit"}}


def test_a_long_cause_leaves_room_for_the_remedy():
    entry = as_reported(Status("refused", "x" * 900, "merge the wards"))
    assert len(entry["detail"]) == 500 and entry["detail"].endswith("x: merge the wards")
    assert as_reported(Status("ready")) == {"state": "ready", "detail": ""}


def test_too_few_rows_are_a_refusal_that_can_pass_between_processes():
    with pytest.raises(RefusalError) as caught:
        require_rows(9, 10, "the table")
    copy = pickle.loads(pickle.dumps(caught.value))
    assert (type(copy), str(copy), copy.remedy) == (TooFewRows, str(caught.value), caught.value.remedy)


def answer(floor, folder, asked, blocks, versions=(0,)):
    """Returns the skips that a client sends. versions: of the model in each announcement"""
    own = mock.Mock(_protector=Protector(floor, folder), _only_evaluates=False)
    own.state.samples, own._writer.can_repeat.return_value = 100, False
    asked |= {"planId": 1, "round": 1, "assignment": {"trainBlocks": blocks}}
    own._method_for.return_value = None, {}
    for version in versions:
        client.Client._train(own, {"plan": asked, "modelVersion": version})
    return [call.args[0]["reason"] for call in own.uplink.skip.call_args_list]


@pytest.mark.parametrize("limits, noise, cause", [
    ({"noise": "clients"}, "JOB", "no noise by clients"),
    ({"protection": "sealed", "job_key": "ab"}, None, "requires at least sealed"),
    ({"min_rows": 101}, None, "cover fewer than 101 rows")])
def test_a_standing_site_refuses_a_run_below_its_floor_where_join_skips_a_round(
        tmp_path, limits, noise, cause):
    with pytest.raises(RefusalError) as caught:
        answer(SharedFloor(**limits, journal=tmp_path / "releases"), tmp_path, plan(noise), [0])
    assert cause in caught.value.cause and caught.value.remedy
    assert answer(PrivacyFloor(**limits), tmp_path, plan(noise), [0]) == [caught.value.cause]


def test_a_spent_budget_is_a_refusal_only_if_the_run_cannot_go_on_without_the_site(tmp_path):
    """Otherwise the site would lose the final model, to which it has contributed."""
    floor = SharedFloor(noise="clients", epsilon=0.1, journal=tmp_path / "releases")
    assert len(answer(floor, tmp_path, plan("CLIENTS"), [0], versions=(7, 8, 9))) == 3
    with pytest.raises(RefusalError, match="beyond its ε of 0.1 .*: leave this site out"):
        answer(floor, tmp_path, plan("CLIENTS"), [0], versions=(7, 8, 8))


def test_an_evaluation_round_below_the_floor_is_only_skipped(tmp_path):
    floor = SharedFloor("sealed", "ab", journal=tmp_path / "releases")
    assert len(answer(floor, tmp_path, plan(), [])) == 1


@pytest.mark.parametrize("state, shown", [
    ("refused", ("refused", "why")), ("failed", ("suspended", "failed: why")), ("ready", ("suspended", ""))])
def test_a_site_lists_a_run_that_it_has_refused_as_refused_while_it_can_be_resumed(state, shown):
    assert past_runs._state({"state": state, "detail": "why"}, {}, False, True) == shown
