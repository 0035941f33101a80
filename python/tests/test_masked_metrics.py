# SPDX-License-Identifier: Apache-2.0
"""A standing site's metrics in masked training. Run this file to write the vectors of the job's tests."""

from __future__ import annotations

import base64
import copy
import dataclasses
import json
import pathlib
import random
from typing import Any
from unittest import mock

import numpy as np
import pytest
from test_pair_masks import BETWEEN, CONFIRMED, JOB_KEY, NAMES, RECORDS, SMALL, Site, plan_for
from test_simulate import built

import anabranch
from anabranch._protocol.privacy import masked_metrics, masks, pooled_count
from anabranch._protocol.privacy._schemes import SCHEMES
from anabranch._protocol.privacy._shared_floor import SharedFloor
from anabranch._protocol.privacy.hidden import unpack
from anabranch._protocol.privacy.masked_metrics import Term
from anabranch._protocol.privacy.protector import Protector
from anabranch._training.client import sent_log
from anabranch._training.client.trainer import Trained

VECTORS = pathlib.Path(__file__).parents[2] / "udf/src/test/resources/hidden-weights.txt"
ROWS = pooled_count.ROWS


def counted(rows: int, **held_out: int) -> dict[str, Term]:
    return {ROWS: Term(0, rows, 0), "loss": Term(2, rows, rows),
            **{name: Term(1, count, count) for name, count in held_out.items()}}


CASES: dict[str, list[dict[str, Term]]] = {
    "hidden weights": [
        {ROWS: Term(0, rows, 0), "loss": Term(loss, rows, rows), "equal": Term(-2, 1, 4)}
        for rows, loss in ((2, -0.5), (30, 0.25), (2 * 10**9, -2.0**53))],
    "nine rows": [counted(2), counted(3), counted(4)],
    "twelve rows": [counted(3, ofFour=1, ofFive=1), counted(4, ofFour=1, ofFive=2),
                    counted(5, ofFour=2, ofFive=2)],
}
SCALES = np.resize(np.float32([3e-7, 0.02, 4000]), 6000)
METRICS = {"loss": 0.25, "heldOutAuc": 0.75, "heldOutSamples": 17.0, "seconds": 2.0}


def vectors() -> str:
    lines = []
    for case, sites in CASES.items():
        for own, terms in enumerate(sites):
            seeds = [(bytes if own < other else masks._Subtracted)(bytes(sorted([own, other])) * 16)
                     for other in range(len(sites)) if other != own]
            with mock.patch("secrets.randbelow", random.Random(own).randrange):
                sent = masked_metrics.between_sites(terms, seeds, 1, own)
            entries = (f"{each['name']},{each['weight']},{base64.b64encode(each['content']).decode()}"
                       for each in sent["entries"])
            lines.append(";".join([case, base64.b64encode(sent["table"]).decode(), *entries]) + "\n")
    return "".join(lines)


def test_the_job_is_tested_with_what_sites_send() -> None:
    assert VECTORS.read_text(encoding="ascii") == vectors()


def test_the_sum_of_the_tables_does_not_show_a_metric_of_one_site() -> None:
    seeds = [[b"a" * 32, b"b" * 32], [masks._Subtracted(b"a" * 32), b"c" * 32],
             [masks._Subtracted(b"b" * 32), masks._Subtracted(b"c" * 32)]]

    def first_row(terms: dict[str, Term]) -> int:
        sent = [masked_metrics.between_sites({} if own else terms, seeds[own], 1, own)
                for own in range(3)]
        return sum(int(unpack(each["table"], 1, 31)[0]) for each in sent) % masks.prime(31, 1)

    assert first_row({}) == 0
    alone = {"loss": Term(1, 1, 1)}
    assert len({first_row(alone), first_row(alone), masked_metrics._residues(alone["loss"])[0]}) == 3


class StandingSite(Site):  # type: ignore[misc]
    shows_own = hides_rows = False
    min_pooled: int | None = None

    def restart(self) -> None:
        floor = SharedFloor("masked", job_key=BETWEEN["jobKey"], sites=CONFIRMED, shows_own=self.shows_own,
                            hides_rows=self.hides_rows, min_pooled=self.min_pooled,
                            journal=self.folder / "releases")
        with mock.patch("test_pair_masks.PrivacyFloor", return_value=floor):
            super().restart()

    def train(self, *arguments: Any) -> Trained:
        trained = super().train(*arguments)
        return Trained(trained.old, trained.new, dict(METRICS))

    def evaluate(self, *arguments: Any) -> dict[str, float]:
        return {name: METRICS[name] for name in ("heldOutAuc", "heldOutSamples")}

    def parts(self) -> Any:
        if self.state.pending.masks:
            return super().parts()
        return [RECORDS.decode(JOB_KEY.open("f", RECORDS.decode(self.state.record(0))["sealed"]))]


@pytest.fixture
def sites(tmp_path: pathlib.Path) -> Any:
    made = [StandingSite(tmp_path, name, SMALL) for name in NAMES]
    yield made
    for site in made:
        site.state.close()


def evaluation_for(sites: list[StandingSite]) -> Any:
    announcement = copy.deepcopy(plan_for(sites))
    announcement["plan"]["assignment"] |= {"trainBlocks": [], "holdBlocks": [0]}
    return announcement


def weights(parts: Any) -> dict[str, int]:
    """As the entries state them, which is -1 for one under the masks."""
    return {each["name"]: each["weight"] for each in parts[-1]["masked"]["entries"]}


def pooled_plan(sites: list[StandingSite], total: int, number: int) -> Any:
    announcement = copy.deepcopy(plan_for(sites, number))
    announcement["plan"]["training"]["extra"][pooled_count.EXTRA] = str(total)
    announcement["plan"]["maxSamples"] = max(1, -(-total // len(sites)))
    return announcement


@pytest.fixture
def hiding(sites: Any) -> Any:
    for site in sites:
        site.hides_rows = True
        site.restart()
    return sites


def test_no_record_of_a_site_that_hides_its_rows_has_a_count(hiding: Any) -> None:
    site = hiding[0]
    check_in = site.client._check_in("READY", "Python")
    assert check_in["samples"] == 1 and check_in["agent"].endswith(",hidden-count")
    count = site.answer(pooled_plan(hiding, 0, 1))
    assert weights(count) == {ROWS: -1} and len(count) == 1 and not site.trainings
    update = site.answer(pooled_plan(hiding, 240, 2))
    assert weights(update) == {ROWS: -1, "loss": -1, "heldOutAuc": -1}
    assert not site.client.listener.receipt.called and site.client.listener.sent.call_count == 1
    evaluation = hiding[1].answer(evaluation_for(hiding))
    for part in *count, *update, *evaluation:
        assert part["samples"] == 1 and part["metrics"].keys() <= {"seconds"}


def test_the_count_is_repeated_under_new_masks(hiding: Any) -> None:
    first = pooled_plan(hiding, 0, 1)
    hiding[0].answer(first)
    hiding[0].restart()
    again = plan_for(hiding, reopens=first)
    words = sum(unpack(site.answer(again)[0]["masked"]["entries"][0]["content"], 8, 31) for site in hiding)
    assert list(words % masked_metrics.PRIMES) == list(masked_metrics._residues(Term(0, 240, 0)))


def test_a_site_skips_a_plan_that_needs_its_hidden_count_or_has_no_room_for_it(hiding: Any) -> None:
    assert hiding[0].answer(plan_for(hiding)) is None and "has not consented" in hiding[0].skipped
    assert hiding[0].answer(pooled_plan(hiding, 40, 2)) is None and "counted again" in hiding[0].skipped


def test_a_site_states_its_minimum_and_masks_what_rests_on_fewer_rows_despite_consent(sites: Any) -> None:
    sites[0].min_pooled, sites[0].shows_own = 30, True
    sites[0].restart()
    parts = sites[0].answer(plan_for(sites))
    assert parts[0]["metrics"]["anabranch.min-rows"] == 30 and "heldOutAuc" not in parts[0]["metrics"]
    assert weights(parts) == {"loss": 0, "heldOutAuc": -1}


def test_the_stated_minimum_fits_beside_as_many_metrics_as_an_update_holds(sites: Any) -> None:
    sites[0].min_pooled, sites[0].shows_own = 10, True
    sites[0].restart()
    with mock.patch.dict(METRICS, {f"class{number}": 1.0 for number in range(64)}, clear=True):
        shown = sites[0].answer(plan_for(sites))[0]["metrics"]
    assert len(shown) == 64 and "anabranch.min-rows" in shown


def test_only_counts_and_times_leave_openly_also_when_the_round_is_reopened(sites: Any) -> None:
    first = plan_for(sites)
    before = sites[0].answer(first)
    sites[0].restart()
    after = sites[0].answer(plan_for(sites, reopens=first))
    for parts in before, after:
        assert [part["metrics"] for part in parts] == [{"heldOutSamples": 17, "seconds": 2}, {}]
        assert weights(parts) == {"loss": -1, "heldOutAuc": -1}
    assert after[-1]["planId"] != before[-1]["planId"] and after[-1]["masked"] != before[-1]["masked"]
    logged = [json.loads(line) for line in (sites[0].folder / sent_log.FILE).read_bytes().splitlines()]
    assert [each["maskedMetrics"] for each in logged] == [{"loss": 0.25, "heldOutAuc": 0.75}] * 2


def test_a_site_that_consents_sends_its_own_values_and_counts_as_a_sender(sites: Any) -> None:
    sites[0].shows_own = True
    sites[0].restart()
    parts = sites[0].answer(plan_for(sites))
    assert parts[0]["metrics"] == METRICS and weights(parts) == {"loss": 0, "heldOutAuc": 0}


@pytest.mark.parametrize(("trainers", "expected"), [(4, {"loss", "heldOutAuc"}), (3, {"loss"})])
def test_a_model_is_scored_with_one_cohort_only(sites: Any, trainers: int, expected: set[str]) -> None:
    evaluated = sites[0].answer(evaluation_for(sites))
    assert evaluated[0]["metrics"] == {"heldOutSamples": 17} and weights(evaluated) == {"heldOutAuc": -1}
    assert weights(sites[0].answer(plan_for(sites[:trainers], 2))).keys() == expected


def test_an_evaluation_by_two_sites_gets_no_scores(sites: Any) -> None:
    (part,) = sites[0].answer(evaluation_for(sites[:2]))
    assert part["metrics"] == {"heldOutSamples": 17} and "masked" not in part


def test_an_evaluation_waits_for_the_key_of_a_restarted_site(sites: Any) -> None:
    announcement = evaluation_for(sites)
    sites[0].restart()
    assert sites[0].answer(announcement) is None
    assert sites[0].client._mask_key()["blockedPlan"] == announcement["plan"]["planId"]


@dataclasses.dataclass(frozen=True)
class SimulatedStandingFloor(SharedFloor):
    def _confirmed_sites(self) -> None:
        return None


def standing(floor: anabranch.PrivacyFloor, folder: pathlib.Path) -> Protector:
    hiding = SimulatedStandingFloor(**vars(floor), journal=folder / "releases", hides_rows=True)
    return Protector(hiding, folder)


@pytest.mark.slow
@pytest.mark.skipif(bool(built()), reason=built() or "")
@pytest.mark.parametrize("scheme", SCHEMES)
def test_reports_have_the_weighted_means_and_no_sites_values_or_rows(scheme: str) -> None:
    from test_frozen import SIMULATE, Auditor, ExchangeKey, Topics

    rows, run, auditors = [6, 40, 41, 3000], SIMULATE.run, []

    def fit(model: dict[str, Any], ask: anabranch.Ask, data: Any) -> dict[str, float]:
        model["w"] += np.float32(1)
        model["scales"] += SCALES * np.float32(len(data) % 7)
        return {"loss": 1 / len(data)} | ({"ofThree": len(data)} if len(data) > 6 else {}) | (
            {"ofTwo": 1} if len(data) < 41 else {})

    def evaluate(model: dict[str, Any], ask: anabranch.Ask) -> dict[str, float]:
        return {"error": (float(model["w"][0]) - 1) ** 2 + ask.samples}

    def run_and_audit(simulated: Any, jvm: Any, *arguments: Any) -> Any:
        results = run(simulated, jvm, *arguments)
        key = ExchangeKey.read(str(next(jvm.folder.rglob("job.key"))))
        auditors.append(Auditor(Topics(anabranch.Invitation(jvm.federation, [jvm.brokers])), key=key))
        assert all(auditors[0].check_all())
        return results

    with (mock.patch("anabranch._training.client.client.Protector", standing),
          mock.patch.object(SIMULATE, "run", run_and_audit)):
        results = anabranch.simulate(
            {"w": np.zeros(3, np.float32), "scales": np.zeros(len(SCALES), np.float32)}, fit,
            [(np.zeros(count),) for count in rows], rounds=2,
            evaluate=evaluate, test=lambda _: 0.0, quiet=True, alone=False,
            settings={"protection.kind": "masked", "protection.scheme": scheme, "evaluation.every": 1,
                      "kafka.keep-updates": "true", "model.ring": 8})
    reports = auditors[0].reports
    trained = [each for each in reports if each["outcome"] == "COMPLETED"]
    errors = {each["modelVersion"]: each["metrics"]["error"]
              for each in reports if each["outcome"] == "EVALUATED"}
    assert [each["round"] for each in trained] == [1, 3]
    np.testing.assert_allclose(next(iter(results.values())).model["scales"],
                               2 * SCALES * np.average(np.mod(rows, 7), weights=rows), rtol=1e-4)
    for report in trained:
        assert report["metrics"]["samples"] == sum(rows)
        assert [site["weight"] for site in report["contributions"]] == [0] * len(rows)
        assert report["metrics"]["loss"] == pytest.approx(4 / sum(rows), rel=1e-9)
        assert report["metrics"]["ofThree"] == pytest.approx(np.average(rows[1:], weights=rows[1:]), rel=1e-9)
        assert "ofTwo" not in report["metrics"] and "ofTwo" in report["note"]
    for version in 1, 2:
        assert errors[version] == pytest.approx((version - 1) ** 2 + np.average(rows, weights=rows), rel=1e-9)
    assert {name for report in reports for site in report["contributions"] for name in site["metrics"]} <= {
        "seconds"}


@pytest.mark.full
@pytest.mark.skipif(bool(built()), reason=built() or "")
@pytest.mark.parametrize(("preset", "tolerance"), [("dense-f32", 1e-6), ("shared-grid", 0.1)])
def test_hidden_weights_give_fedavg_of_weights_and_buffers(preset: str, tolerance: float) -> None:
    torch = pytest.importorskip("torch")
    rows, rounds = [100, 300, 640], 8
    used = [100, 300, 400]  # the largest site trains on a part of its rows
    changes = {count: np.random.default_rng(count).normal(0, 0.01, (64, 200)) for count in rows}

    def fit(model: Any, ask: anabranch.Ask, data: Any) -> dict[str, float]:
        with torch.no_grad():
            model[0].weight += torch.from_numpy(changes[len(data)]).float()
            model[1].running_mean += len(data)
        return {"samples": min(len(data), 400)}

    model = torch.nn.Sequential(torch.nn.Linear(200, 64), torch.nn.BatchNorm1d(64))
    torch.nn.init.zeros_(model[0].weight)
    with mock.patch("anabranch._training.client.client.Protector", standing):
        results = anabranch.simulate(
            model, fit, [(torch.zeros(count, 200),) for count in rows], rounds=rounds, quiet=True,
            samples=rows, test=lambda _: 0.0, alone=False,
            settings={"protection.kind": "masked", "protection.scheme": "between-sites",
                      "encoding.preset": preset})
    trained = next(iter(results.values())).model
    expected = rounds * np.average(list(changes.values()), axis=0, weights=used)
    error = np.linalg.norm(trained[0].weight.detach().numpy() - expected) / np.linalg.norm(expected)
    print(preset, error)
    assert error < tolerance
    np.testing.assert_allclose(trained[1].running_mean, rounds * np.average(rows, weights=used), rtol=1e-6)


if __name__ == "__main__":
    VECTORS.write_text(vectors(), encoding="ascii")
