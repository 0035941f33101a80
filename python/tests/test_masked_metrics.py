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
from anabranch._protocol.privacy import masked_metrics, masks
from anabranch._protocol.privacy._schemes import SCHEMES
from anabranch._protocol.privacy._shared_floor import SharedFloor
from anabranch._protocol.privacy.hidden import unpack
from anabranch._protocol.privacy.protector import Protector
from anabranch._training.client import sent_log
from anabranch._training.client.trainer import Trained

VECTORS = pathlib.Path(__file__).parents[2] / "udf/src/test/resources/masked-metrics.txt"
# Each site's weight, which is 0 if it consents, and its metrics.
CASES: dict[str, list[tuple[int, dict[str, float]]]] = {
    "three sites": [(2, {"loss": 0.5, "two": 1, "one": 1}), (30, {"loss": 0.25, "two": 2}),
                    (968, {"loss": 4})],
    "two consent": [(1, {"three": -2.0**-30, "twoAndOne": 2.0**80}), (2, {"three": 2.0**-29, "oneAndTwo": 1}),
                    (3, {"three": 2.0**-28, "twoAndOne": -2.0**79}), (0, {"oneAndTwo": 1}),
                    (0, {"twoAndOne": 7, "oneAndTwo": 1})],
}
METRICS = {"loss": 0.25, "heldOutAuc": 0.75, "heldOutSamples": 17.0, "seconds": 2.0}


def vectors() -> str:
    lines = []
    for case, sites in CASES.items():
        for own, (weight, values) in enumerate(sites):
            seeds = [(bytes if own < other else masks._Subtracted)(bytes(sorted([own, other])) * 16)
                     for other in range(len(sites)) if other != own]
            with mock.patch("secrets.randbelow", random.Random(own).randrange):
                sent = masked_metrics.between_sites(values, dict.fromkeys(values, weight), seeds, 1, own)
            entries = (f"{each['name']},{each['weight']},{base64.b64encode(each['content']).decode()}"
                       for each in sent["entries"])
            lines.append(";".join([case, base64.b64encode(sent["table"]).decode(), *entries]) + "\n")
    return "".join(lines)


def test_the_job_is_tested_with_what_sites_send() -> None:
    assert VECTORS.read_text(encoding="ascii") == vectors()


def test_the_sum_of_the_tables_does_not_show_a_metric_of_one_site() -> None:
    seeds = [[b"a" * 32, b"b" * 32], [masks._Subtracted(b"a" * 32), b"c" * 32],
             [masks._Subtracted(b"b" * 32), masks._Subtracted(b"c" * 32)]]

    def first_row(weights: dict[str, int]) -> int:
        sent = [masked_metrics.between_sites({"loss": 1}, {} if own else weights, seeds[own], 1, own)
                for own in range(3)]
        return sum(int(unpack(each["table"], 1, 31)[0]) for each in sent) % masks.prime(31, 1)

    assert first_row({}) == 0
    assert len({first_row({"loss": 1}), first_row({"loss": 1}), 2**64 % masks.prime(31, 1)}) == 3


class StandingSite(Site):  # type: ignore[misc]
    shows_own = False

    def restart(self) -> None:
        floor = SharedFloor("masked", job_key=BETWEEN["jobKey"], sites=CONFIRMED, shows_own=self.shows_own,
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
    return {each["name"]: each["weight"] for each in parts[-1]["masked"]["entries"]}


def test_only_counts_and_times_leave_openly_also_when_the_round_is_reopened(sites: Any) -> None:
    first = plan_for(sites)
    before = sites[0].answer(first)
    sites[0].restart()
    after = sites[0].answer(plan_for(sites, reopens=first))
    for parts in before, after:
        assert [part["metrics"] for part in parts] == [{"heldOutSamples": 17, "seconds": 2}, {}]
        assert weights(parts) == {"loss": 60, "heldOutAuc": 17}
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
    assert evaluated[0]["metrics"] == {"heldOutSamples": 17} and weights(evaluated) == {"heldOutAuc": 17}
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


@pytest.mark.slow
@pytest.mark.skipif(bool(built()), reason=built() or "")
@pytest.mark.parametrize("scheme", SCHEMES)
def test_reports_have_the_weighted_means_and_no_sites_values(scheme: str) -> None:
    from test_frozen import SIMULATE, Auditor, ExchangeKey, Topics

    rows, run, auditors = [6, 40, 41, 3000], SIMULATE.run, []

    def standing(floor: anabranch.PrivacyFloor, folder: pathlib.Path) -> Protector:
        return Protector(SimulatedStandingFloor(**vars(floor), journal=folder / "releases"), folder)

    def fit(model: dict[str, Any], ask: anabranch.Ask, data: Any) -> dict[str, float]:
        model["w"] += np.float32(1)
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
        anabranch.simulate(
            {"w": np.zeros(3, np.float32)}, fit, [(np.zeros(count),) for count in rows], rounds=2,
            evaluate=evaluate, test=lambda _: 0.0, quiet=True, alone=False,
            settings={"protection.kind": "masked", "protection.scheme": scheme, "evaluation.every": 1,
                      "kafka.keep-updates": "true", "model.ring": 8})
    reports = auditors[0].reports
    trained = [each for each in reports if each["outcome"] == "COMPLETED"]
    errors = {each["modelVersion"]: each["metrics"]["error"]
              for each in reports if each["outcome"] == "EVALUATED"}
    assert len(trained) == 2
    for report in trained:
        assert report["metrics"]["loss"] == pytest.approx(4 / sum(rows), rel=1e-9)
        assert report["metrics"]["ofThree"] == pytest.approx(np.average(rows[1:], weights=rows[1:]), rel=1e-9)
        assert "ofTwo" not in report["metrics"] and "ofTwo" in report["note"]
    for version in 1, 2:
        assert errors[version] == pytest.approx((version - 1) ** 2 + np.average(rows, weights=rows), rel=1e-9)
    assert {name for report in reports for site in report["contributions"] for name in site["metrics"]} <= {
        "seconds", "steps", "heldOutSamples"}


if __name__ == "__main__":
    VECTORS.write_text(vectors(), encoding="ascii")
