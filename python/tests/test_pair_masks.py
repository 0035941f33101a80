# SPDX-License-Identifier: Apache-2.0
"""A site's side of masks between sites, with this test in the role of an honest or dishonest job."""

import contextlib
import copy
import hashlib
import hmac
import pathlib
import random
import shutil
import struct
from unittest import mock

import numpy as np
import pytest
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey
from cryptography.hazmat.primitives.asymmetric.x25519 import X25519PrivateKey, X25519PublicKey
from cryptography.hazmat.primitives.ciphers import Cipher, algorithms, modes
from streamed_site import DENSE, NOISE, VECTORS, Ramp, announcement_of, manifest_of, protection
from tiers import size

from anabranch import AnabranchError, Invitation, PrivacyFloor
from anabranch._base.shareable import RefusalError
from anabranch._protocol.codec import UpdateEncoder
from anabranch._protocol.privacy import _pair_masks, _stored_masks, exact_sums, masks, ring_words
from anabranch._protocol.privacy._shortening import METRIC, Shortening
from anabranch._protocol.privacy.envelope import ExchangeKey
from anabranch._protocol.privacy.hidden import pack, unpack
from anabranch._protocol.transport.topics import Topics
from anabranch._protocol.wire.records import Records
from anabranch._protocol.wire.signature import Signer
from anabranch._training.client.client import Client
from anabranch._training.client.state import State
from anabranch._training.client.trainer import Trained
from anabranch.errors import Away, SitOut

NAMES = "anna", "bo", "cy", "di"
BETWEEN = {**protection("MASKED"), "openers": None}
JOB_KEY = ExchangeKey(bytes([1]) * 32)
SMALL, PRIME = manifest_of(1, length=640), masks.prime(28)
SUMS = {
    **manifest_of(1, length=32),
    "blocks": [
        {
            "index": 0,
            "name": "sums",
            "tensors": [
                {
                    "name": exact_sums.TENSOR,
                    "shape": [32],
                    "role": "PARAMETER",
                    "offset": 0,
                    "dtype": "F32",
                    "aliases": [],
                }
            ],
        }
    ],
}
FIXTURE = pathlib.Path(__file__).parent / "fixtures/pair-masks-1"
RECORDS = Records()


def signer_for(name):
    key = Ed25519PrivateKey.from_private_bytes(hashlib.sha256(name.encode()).digest())
    return Signer(
        key.private_bytes(
            serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption()
        ).decode()
    )


CONFIRMED = {name: signer_for(name).public.hex() for name in NAMES}


class Site:
    """Its `fit` adds a ramp that depends on its name and its `table`."""

    def __init__(self, folder, name, manifest, **floor):
        self.folder, self.name, self.manifest, self.floor = folder / name, name, manifest, floor
        self.table, self.trainings, self.state = NAMES.index(name), 0, None
        self.restart()

    def restart(self):
        if self.state:
            self.state.close()
        self.state = State(self.folder, "f", self.name)
        self.state.samples = 60
        invitation = Invitation("f", ["localhost:1"], self.name)
        floor = PrivacyFloor("masked", job_key=BETWEEN["jobKey"], sites=CONFIRMED, **self.floor)
        with mock.patch("anabranch._training.client.client.Uplink") as uplink:
            uplink.return_value.signer = signer_for(self.name)
            self.client = Client(invitation, Topics(invitation), self.state, self, mock.Mock(), floor=floor)
        self.client.manifest = lambda announcement: self.manifest
        self.client.bring_up_to_date = lambda announcement, blocks: self.vectors(0)

    def vectors(self, seed):
        ends = {each["block"]: each["offset"] + each["length"] for each in self.manifest["segments"]}
        return {block: Ramp(end, seed)[:] for block, end in ends.items()}

    def train(self, announcement, manifest, received, encoder):
        self.trainings += 1
        return Trained(received, self.vectors(50 + self.table), {})

    @property
    def key(self):
        offer = self.client._mask_key()
        return {"clientId": self.name, "maskKey": offer["key"], "signature": offer["signature"]}

    def answer(self, announcement):
        """Returns the parts as the job reads them, or None if the site sends nothing."""
        self.client.uplink.deliver.reset_mock()
        self.client.take(copy.deepcopy(announcement))
        self.client.advance()
        return self.parts() if self.client.uplink.deliver.called else None

    def parts(self):
        pending = self.state.pending
        envelopes = [
            RECORDS.decode(_stored_masks.sealed(self.state.record(part), pending.masks, "f", RECORDS))
            for part in range(len(pending.lengths))
        ]
        return [RECORDS.decode(JOB_KEY.open("f", each["sealed"]), branches=True) for each in envelopes]

    @property
    def skipped(self):
        return self.client.uplink.skip.call_args[0][0]["reason"]


@pytest.fixture
def sites_of(tmp_path):
    made = []

    def make(count=3, manifest=SMALL, **floor):
        made.extend(Site(tmp_path / str(len(made)), name, manifest, **floor) for name in NAMES[:count])
        return made[-count:]

    yield make
    for site in made:
        site.state.close()


def plan_for(sites, number=1, reopens=None, **asked):
    """reopens: the announcement whose round this one repeats"""
    if reopens:
        plan = reopens["plan"]
        extra = {"anabranch.reopens": str(plan["planId"]), **plan["training"]["extra"]}
        return {
            **reopens,
            "sequence": reopens["sequence"] + 1,
            "maskKeys": [site.key for site in sites],
            "plan": {
                **plan,
                "planId": plan["planId"] + 1000,
                "previousPlanId": plan["planId"],
                "training": {**plan["training"], "extra": extra},
            },
        }
    announcement = announcement_of(sites[0].manifest, number, protected=BETWEEN, **asked)
    announcement["plan"]["cohort"] = [site.name for site in sites]
    return RECORDS.decode(
        RECORDS.encode("Announcement", {**announcement, "maskKeys": [site.key for site in sites]})
    )


def words(parts):
    return unpack(parts[0]["segments"][0]["values"], 640, 28)


def total(answers):
    return masks.opened(sum(map(words, answers)), {}, 28)


def units(site):
    return np.rint(60 * 2.0**12 * (site.vectors(50 + site.table)[0] - site.vectors(0)[0]).astype(np.float64))


def is_uniform(numbers):
    return 0.15 < np.mean(np.abs(masks.opened(numbers, {}, 28)) <= PRIME // 8) < 0.35


def test_the_masks_cancel_only_in_the_sum_of_all(sites_of):
    sites = sites_of(4)
    answers = [site.answer(plan_for(sites)) for site in sites]
    np.testing.assert_array_equal(total(answers), sum(map(units, sites)))
    assert all(is_uniform(sum(map(words, answers[:count]))) for count in (1, 2, 3))


def test_the_masks_are_those_of_the_protocol_page(sites_of):
    anna, *_ = sites = sites_of()
    others = {name: X25519PrivateKey.generate() for name in ("a", "bo")}  # one on each side of "anna"
    announcement = plan_for(sites)
    announcement["plan"]["cohort"] = ["a", "anna", "bo"]
    announcement["maskKeys"] = [
        anna.key
        if name == "anna"
        else {"clientId": name, "maskKey": others[name].public_key().public_bytes_raw(), "signature": b""}
        for name in announcement["plan"]["cohort"]
    ]
    anna.client._writer.pairs._confirmed = None
    found = words(anna.answer(announcement))

    keys = hashlib.sha256(
        b"".join(hashlib.sha256(each["maskKey"]).digest() for each in announcement["maskKeys"])
    )
    for name, pair, sign in ("a", b"a/anna", -1), ("bo", b"anna/bo", 1):
        shared = others[name].exchange(X25519PublicKey.from_public_bytes(anna.key["maskKey"]))
        seed = hmac.digest(
            shared, b"anabranch pair" + keys.digest() + masks.context(announcement, RECORDS) + pair, "sha256"
        )
        key = hmac.digest(seed, b"mask" + struct.pack("<qq", 1, 0), "sha256")
        stream = Cipher(algorithms.AES(key), modes.CTR(bytes(16))).encryptor().update(bytes(4000))
        drawn = [word for word in np.frombuffer(stream, "<u4") % 2**28 if word < 2**28 - 57]
        found = found - sign * np.array(drawn[:640], np.int64)
    np.testing.assert_array_equal(masks.opened(found, {}, 28), units(anna))


def test_a_restored_folder_gets_new_masks(sites_of, tmp_path):
    anna, *_ = sites = sites_of()
    first = plan_for(sites)
    shutil.copytree(anna.folder, tmp_path / "backup")
    sent = anna.answer(first)
    anna.state.close()
    shutil.rmtree(anna.folder)
    (tmp_path / "backup").rename(anna.folder)
    anna.table = 9
    anna.restart()
    assert anna.answer(first) is None
    assert anna.client._mask_key()["blockedPlan"] == 1
    assert is_uniform(words(anna.answer(plan_for(sites, reopens=first))) - words(sent))


def test_a_request_for_a_new_plan_is_not_lost_behind_an_interrupted_check_in(sites_of):
    anna, *_ = sites = sites_of()
    first = plan_for(sites)
    anna.restart()
    anna.client.uplink.check_in.side_effect = [Away("no answer"), None, None]
    with pytest.raises(Away):
        anna.client.check_in()
    anna.answer(first)
    anna.client.check_in()  # only waits for the first one
    assert anna.client._offered != anna.client._mask_key()
    anna.client.check_in()
    assert anna.client._offered["blockedPlan"] == 1


def test_a_plan_that_comes_again_gets_a_new_key(sites_of):
    anna, *_ = sites = sites_of()
    first, key = plan_for(sites), anna.key
    anna.answer(first)
    anna.answer(plan_for(sites, 2))
    anna.table = 9
    assert anna.answer({**first, "sequence": 3}) is None
    assert anna.key != key


@pytest.mark.parametrize("asked", [{}, {"noise": {**NOISE, "honest": 3}}])
def test_a_reopened_round_gets_the_same_values_without_training_or_spending(sites_of, asked):
    sites = sites_of()
    first = plan_for(sites, **asked)
    before = [site.answer(first) for site in sites]
    sites[0].restart()
    second = plan_for(sites, reopens=first)
    sites[1].answer(second)
    sites[2].restart()
    after = [site.answer(plan_for(sites, reopens=second)) for site in sites]
    np.testing.assert_array_equal(total(after), total(before))
    assert all(is_uniform(words(new) - words(old)) for new, old in zip(after, before, strict=True))
    assert [(site.trainings, len(site.client._protector._spent())) for site in sites] == [(1, len(asked))] * 3


def test_the_receipt_for_a_plan_that_the_site_has_missed_ends_its_update(sites_of):
    anna, *_ = sites = sites_of()
    anna.answer(first := plan_for(sites))
    anna.client.take(
        {
            **first,
            "sequence": 5,
            "plan": None,
            "receipts": {
                "planId": 77,
                "round": 1,
                "outcome": "QUORUM_MISSED",
                "apart": False,
                "receipts": [],
                "earlier": [],
            },
        }
    )
    assert anna.client.listener.receipt.call_args[0][2] == "NOT LISTED"


def test_wide_buffers_and_words_of_other_lengths_are_masked_again(sites_of):
    sites = sites_of(manifest=VECTORS["manifest"])
    assert any(each["role"] == "BUFFER" for each in sites[0].manifest["segments"])
    first = plan_for(sites, extra={"anabranch.buffer-range": "auto"})
    first["plan"]["protection"]["bits"] = 23
    before = [site.answer(first) for site in sites]
    sites[0].restart()
    after = [site.answer(plan_for(sites, reopens=first)) for site in sites]
    for segment in sites[0].manifest["segments"]:

        def opened(answers, segment=segment):
            values = [
                each["values"]
                for parts in answers
                for part in parts
                for each in part["segments"]
                if each["segment"] == segment["index"]
            ]
            if segment["role"] == "BUFFER":
                return _stored_masks.MaskedBuffers(first["plan"], sites[0].manifest, segment).mean(
                    values, {}, np.zeros(segment["length"], np.float32), 180
                )
            return masks.opened(sum(unpack(each, segment["length"], 23) for each in values), {}, 23)

        np.testing.assert_array_equal(opened(after), opened(before))
        assert opened(after).any()


@pytest.mark.parametrize(("length", "extra"), [
    (640, {}), (5000, {}), (5000, {ring_words.WORDS: "wide"}), (16_000, {ring_words.WORDS: "wide"})])
def test_wide_parameters_cancel_after_a_round_is_reopened(sites_of, length, extra):
    sites = sites_of(manifest=manifest_of(1, length=length))
    first = plan_for(sites, extra=extra)
    first["plan"]["protection"] |= {"bits": 0, "totalWeight": 60 * len(sites)}
    for site in sites:
        site.answer(first)
    sites[0].restart()
    second = plan_for(sites, reopens=first)
    values = [site.answer(second)[0]["segments"][0]["values"] for site in sites]
    encoding = ring_words.encoding_of(second["plan"], sites[0].manifest["segments"][0])
    changes = [site.vectors(50 + site.table)[0] - site.vectors(0)[0] for site in sites]
    np.testing.assert_allclose(encoding.mean(values, {}, length, 60 * len(sites)),
                               np.mean(changes, axis=0, dtype=float), atol=1e-7 * np.abs(changes).max())
    assert np.median(np.abs(encoding.mean(values[1:], {}, length, 120))) > 2.0**(encoding.max_exponent - 2)
    assert [site.trainings for site in sites] == [1] * len(sites)


def write_sum(site, announcement):
    site.client._writer.admit(announcement, SUMS)
    parts = [exact_sums.Part(np.array([10**20 + site.table, -5], object), 80)]
    site.client._writer.write_sum(announcement, SUMS, exact_sums.residues(parts), {})


def test_an_exact_sum_is_masked_again(sites_of):
    sites = sites_of(manifest=SUMS)
    first = plan_for(sites)
    for site in sites:
        write_sum(site, first)
    sites[1].restart()
    second = plan_for(sites, reopens=first)
    runs = [exact_sums.runs_of(site.answer(second)[0]["segments"][0]["values"]) for site in sites]
    summed = [
        np.sum(each, axis=0, dtype=np.int64) % masks.prime(31, word)
        for word, each in enumerate(zip(*runs, strict=True), 1)
    ]
    assert exact_sums.integers(summed, [exact_sums.Part(np.zeros(2), 80)])[0].tolist() == [
        3 * 10**20 + 3,
        -15,
    ]


def test_an_exact_sum_without_a_site_is_refused_also_after_a_restart(sites_of):
    anna, *_ = sites = sites_of(4, SUMS)
    write_sum(anna, plan_for(sites))
    anna.restart()
    later = plan_for(sites[:3], 2)
    later["blocks"][0]["digest"] = bytes([7]) * 32
    with pytest.raises(RefusalError, match="the difference of two sums"):
        write_sum(anna, later)


def test_a_second_attempt_without_a_site_does_not_reveal_its_late_update(sites_of):
    *rest, absent = sites = sites_of(4)
    first = total([site.answer(plan_for(sites)) for site in sites])
    for site in rest:
        site.restart()
    answers = [site.answer(plan_for(rest, 2)) for site in rest]
    assert all(parts[0]["metrics"][METRIC] == 1 for parts in answers)
    assert np.linalg.norm(first - total(answers) - units(absent)) > 0.5 * np.linalg.norm(units(absent))
    next_model = plan_for(rest, 3)
    next_model["blocks"][0]["digest"] = bytes([7]) * 32
    np.testing.assert_array_equal(total([site.answer(next_model) for site in rest]), sum(map(units, rest)))


def test_a_residual_is_shortened_too_and_does_not_come_back():
    plan = announcement_of(SMALL, encoding={**DENSE, "errorFeedback": True})["plan"]
    encoder, zeros = UpdateEncoder("anna", plan, SMALL), {0: np.zeros(640, np.float32)}
    encoder._shorten = Shortening()
    part, left = encoder.encode_one(SMALL["segments"][0], zeros, zeros, {0: np.ones(640, np.float32)})
    assert np.frombuffer(part["values"], "<f4").std() > 0.2 and not left.any()


def test_a_shortened_value_lies_between_the_received_and_the_trained_one():
    old = np.float32([4, 1e-30, -np.inf, 3e38, 0.1] * 2000)
    new = np.float32([1e-9, 7, -np.inf, -3e38, 0.1] * 2000)
    found = Shortening()(3, new, old)
    assert np.all((np.minimum(old, new) <= found) & (found <= np.maximum(old, new)))
    changes = Shortening()(3, np.ones(10_000, np.float32), None)
    assert changes.mean() == pytest.approx(0.5, abs=0.02) and len(set(changes)) > 9900


def replaced_key(announcement):
    announcement["maskKeys"][1]["maskKey"] = ExchangeKey().public


def resigned(name, signer, federation="f"):
    key = ExchangeKey().public
    return {
        "clientId": name,
        "maskKey": key,
        "signature": signer_for(signer).header("/mask-key", f"{federation}/{name}".encode(), key, 0),
    }


def invented_site(announcement):
    announcement["plan"]["cohort"][2], announcement["maskKeys"][2] = "eve", resigned("eve", "eve")


def two_sites(announcement):
    del announcement["plan"]["cohort"][2], announcement["maskKeys"][2]


def site_twice(announcement):
    announcement["plan"]["cohort"][2], announcement["maskKeys"][2] = "bo", announcement["maskKeys"][1]


@pytest.mark.parametrize(
    ("change", "reason"),
    [
        (replaced_key, "key of bo is not signed with a key that this site has confirmed"),
        (lambda each: each["maskKeys"].__setitem__(1, resigned("bo", "cy")), "key of bo is not signed"),
        (
            lambda each: each["maskKeys"].__setitem__(1, resigned("bo", "bo", "another")),
            "key of bo is not signed",
        ),
        (invented_site, "key of eve is not signed"),
        (two_sites, "has 2 sites, and at least 3"),
        (site_twice, "one mask key for each site"),
        (lambda each: each["maskKeys"].pop(), "one mask key for each site"),
        (lambda each: each.update(maskKeys=None), "one mask key for each site"),
        (
            lambda each: (
                each["plan"]["training"].update(noise={**NOISE, "honest": 4})
                or each["plan"].update(maxSamples=1)
            ),
            "has 3 sites, and at least 4",
        ),
        (lambda each: each["plan"].update(protection=protection("MASKED")), "expects masks between sites"),
        (lambda each: each["plan"].update(protection=protection("SEALED")), "requires at least masked"),
    ],
)
def test_a_dishonest_plan_gets_nothing(sites_of, change, reason):
    anna, *_ = sites = sites_of()
    change(announcement := plan_for(sites))
    assert (anna.answer(announcement), anna.trainings) == (None, 0)
    assert reason in anna.skipped


def test_a_site_that_was_shown_another_model_spoils_the_sum(sites_of):
    anna, *rest = sites = sites_of()
    other = plan_for(sites)
    other["blocks"][0]["digest"] = bytes([7]) * 32
    assert is_uniform(sum(map(words, [anna.answer(other), *(site.answer(plan_for(sites)) for site in rest)])))


def test_values_are_never_written_without_seeds(sites_of):
    anna, *_ = sites = sites_of()
    announcement, old = plan_for(sites), anna.vectors(0)
    encoder = UpdateEncoder("anna", announcement["plan"], SMALL)
    with (
        mock.patch.object(_pair_masks.PairMasks, "seeds", return_value=_pair_masks.NO_SEEDS),
        pytest.raises(SitOut, match="neither unmasking servers nor mask keys"),
    ):
        anna.client._prepare(announcement, announcement["plan"], encoder, Trained(old, old, {}), old)


def test_a_damaged_announcement_gives_an_error_or_seeds_of_confirmed_keys(sites_of):
    anna, *_ = sites = sites_of()
    announcement, chance, outcomes = plan_for(sites), random.Random(3), set()
    intact = RECORDS.encode("Announcement", announcement)
    for _ in range(size(300, full=30_000)):
        value = bytearray(intact)
        for _ in range(chance.randint(1, 3)):  # the keys are the last field
            at = len(value) - chance.randint(1, 450)
            value[at : at + chance.choice([0, 1, 1, 1, 9])] = chance.randbytes(chance.choice([0, 1, 1, 1, 9]))
        outcome = "refused"
        with contextlib.suppress(AnabranchError, SitOut):
            damaged = RECORDS.decode(bytes(value))
            if anna.client._writer.pairs.seeds(damaged).each:
                outcome = [(each["clientId"], each["maskKey"]) for each in damaged["maskKeys"]] == [
                    (site.name, site.key["maskKey"]) for site in sites
                ]
        outcomes.add(outcome)
    assert outcomes == {"refused", True}


@pytest.mark.parametrize(
    ("floor", "problem"),
    [
        ({"openers": "ab"}, "remove one"),
        ({"sites": {"a": "12"}}, "64 hexadecimal digits"),
        ({"sites": {"a": "ab" * 32, "b": "AB" * 32}}, "same public key"),
        ({"protection": "sealed"}, "remove one"),
    ],
)
def test_a_floor_with_unusable_keys_is_refused(floor, problem):
    with pytest.raises(AnabranchError, match=problem):
        PrivacyFloor(**{"protection": "masked", "job_key": "ab", "sites": CONFIRMED, **floor})


def test_a_stored_update_and_its_journal_stay_usable(sites_of):
    """The fixture is anna's folder after she has answered `plan_for` of four sites."""
    anna, *_ = sites = sites_of(4)
    anna.state.close()
    shutil.copytree(FIXTURE, anna.folder, dirs_exist_ok=True)
    anna.restart()
    second = plan_for(sites, reopens=plan_for(sites))
    np.testing.assert_array_equal(total([site.answer(second) for site in sites]), sum(map(units, sites)))
    assert anna.trainings == 0
    assert METRIC in anna.answer(plan_for(sites[:3], 5000))[0]["metrics"]


@pytest.mark.parametrize("bits", [8, 9, 12, 20, 28, 31])
def test_words_are_masked_and_packed_as_with_whole_numbers(bits):
    chance, p = np.random.default_rng(bits), masks.prime(bits)
    for length, limit in (0, p), (1, p), (9001, p), (20_000, 2**62):
        numbers = chance.integers(-limit, limit, length)
        numbers[:2] = [-p, p - 1][:length]
        stream = masks.KeyStream(masks.derive(b"seed", "mask", 5, 6)).take(2 * length + 9, "<u4") % 2**bits
        drawn = stream[stream < p][:length].astype(np.int64)
        for seed, sign in (b"seed", 1), (masks._Subtracted(b"seed"), -1):
            np.testing.assert_array_equal(
                masks.masked(numbers, [seed], bits, 5, 6), (numbers + sign * drawn) % p
            )
        text = "".join(f"{int(each) % 2**bits:0{bits}b}" for each in numbers[::-1])
        assert pack(numbers, bits) == int(text or "0", 2).to_bytes((len(text) + 7) // 8, "little")
