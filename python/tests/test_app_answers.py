# SPDX-License-Identifier: Apache-2.0
"""A worker checks whatever its app's process sends."""

import io
import json
import pickle
import types

import numpy as np
import pytest

from anabranch._base.vectors import CHUNK
from anabranch._protocol.privacy.floor import PrivacyFloor
from anabranch._site.confined import final_models
from anabranch._site.confined.channel import LENGTH, RETURN, AppEnd, InvalidAnswer, WorkerEnd
from anabranch._site.confined.remote_trainer import RemoteTrainer
from anabranch._site.confined.runs import _outcomes
from anabranch._site.confined.vocabulary import Vocabulary

LENGTH_OF_BLOCK = CHUNK + 1000
PLAN = {"assignment": {"trainBlocks": [0], "holdBlocks": [], "spans": [], "lambda": 0, "gamma": 0,
                       "stage": 0},
        "training": {"extra": {}, "noise": None}, "encoding": {"reference": "DELTA"},
        "protection": {"kind": "MASKED", "clip": 1.0}}
TRAINED = {"tensors": ["w"], "unrounded": [0], "metrics": {}, "hooks": None, "uploads": None}


def received(content, serving=None):
    return WorkerEnd(io.BytesIO(content), io.BytesIO()).wait(serving or {})


def framed(text):
    return LENGTH.pack(len(text)) + text


def test_values_arrive_as_they_were_sent():
    arrays = [np.arange(6, dtype=">i2").reshape(2, 3).T, np.array(2.5), np.zeros((0, 4), "f4"),
              np.array([True])]
    AppEnd(io.BytesIO(), stream := io.BytesIO()).send(RETURN, [{"dtype": arrays, 7: np.float32(0.5)}])
    value = received(stream.getvalue())
    assert value[7] == 0.5
    for found, sent in zip(value["dtype"], arrays, strict=True):
        assert (found.shape, found.dtype.kind, found.tolist()) == (sent.shape, sent.dtype.kind, sent.tolist())


class Touches:
    def __init__(self, file):
        self.file = file

    def __reduce__(self):
        return self.file.touch, ()


def test_a_pickle_is_never_loaded(tmp_path):
    with pytest.raises(InvalidAnswer):
        received(framed(pickle.dumps((RETURN, [Touches(tmp_path / "loaded")]))))
    assert not (tmp_path / "loaded").exists()


@pytest.mark.parametrize("content", [
    *(framed(json.dumps([RETURN, {"dtype": dtype, "shape": shape}]).encode())
      for dtype, shape in [("|O", [1]), ("<f4", [2**40]), ("<f4", [2**20, 2**20]), ("<f4", [-1])]),
    framed(b"[" * 100_000), framed(b'["return"]'), framed(b'["samples", 5]'), LENGTH.pack(2**32 - 1)],
    ids=range(8))
def test_a_damaged_large_or_unexpected_message_is_refused(content):
    with pytest.raises(InvalidAnswer):
        received(content)


def trainer_with(folder, floor=None, **answers):
    """answers: for each call its value, or a function of the callbacks and the arguments"""
    def call(name, facts, *arguments, serving):
        return answer(serving, *arguments) if callable(answer := answers.get(name)) else answer

    app = types.SimpleNamespace(call=call, vocabulary=Vocabulary(folder))
    trainer = RemoteTrainer(app, types.SimpleNamespace(folder=folder, facts=dict),
                            floor or PrivacyFloor(), "me")
    trainer.require_fit({"blocks": [{"index": 0, "tensors": [{"name": "w"}]}],
                         "segments": [{"index": 0, "block": 0, "offset": 0, "length": LENGTH_OF_BLOCK}]})
    return trainer


def train(trainer):
    block = types.SimpleNamespace(path=trainer._state.folder, identity=b"")
    vectors = {0: type("Block", (), {"__len__": lambda _: LENGTH_OF_BLOCK, **vars(block)})()}
    return trainer.train({"plan": PLAN}, vectors, types.SimpleNamespace(segments=[]))[0]


def test_an_app_cannot_show_one_vector_to_clipping_and_send_another(tmp_path):
    random = np.random.default_rng(0)
    trainer = trainer_with(tmp_path, train=TRAINED, read=lambda _, which, block, begin, end:
                           random.random(end - begin, np.float32))
    new = train(trainer).new[0]
    late, across = new[CHUNK + 5:], new[CHUNK - 7:CHUNK + 9]
    whole = new[:]
    trainer.close()
    assert len(whole) == LENGTH_OF_BLOCK and len(set(whole[:9])) == 9
    assert (whole[CHUNK + 5:] == late).all() and (whole[CHUNK - 7:CHUNK + 9] == across).all()


@pytest.mark.parametrize("values", [np.zeros(3, np.float32), np.zeros(CHUNK), [0.0]])
def test_a_vector_must_have_the_size_and_type_of_the_manifest(tmp_path, values):
    trainer = trainer_with(tmp_path, train=TRAINED, read=values)
    with pytest.raises(InvalidAnswer):
        train(trainer).new[0][:10]
    trainer.close()


def test_an_app_cannot_choose_which_values_a_masked_update_has(tmp_path):
    with pytest.raises(InvalidAnswer, match="plan needs all"):
        train(trainer_with(tmp_path, train=TRAINED | {"hooks": [[0], False, None]}))
    with pytest.raises(InvalidAnswer, match="does not offer"):
        trainer_with(tmp_path, narrow=[]).narrow(PLAN, {})


def test_an_app_cannot_steer_the_protocol_with_metrics(tmp_path):
    sent = {"loss": 1.5, "anabranch.min-rows": 1, "note": "Wolfeschlegel", "anabranch.untrained": 1}
    with pytest.warns(UserWarning, match="dropped"):
        kept = trainer_with(tmp_path, evaluate=sent).evaluate(PLAN, {})
    assert kept == {"loss": 1.5, "anabranch.untrained": 1}


@pytest.mark.parametrize(("floor", "digests"), [(PrivacyFloor(), "Wolfeschlegel"),
                                                (PrivacyFloor(noise="clients"), "0123abcd")])
def test_a_check_in_carries_only_digests_and_none_of_the_rows_with_noise(tmp_path, floor, digests):
    with pytest.raises(InvalidAnswer):
        trainer_with(tmp_path, floor, narrow=lambda serving, _: serving["declare"](None, digests)
                     ).narrow(PLAN, {})


def test_an_evaluation_cannot_claim_more_rows_than_it_has_scores():
    with pytest.raises(InvalidAnswer):
        _outcomes({"rows": 50, "scores": np.zeros(1)}, {})


@pytest.mark.parametrize("name", ["../../site.key", "task.json", "adapter/../task.json", "/model.npz"])
def test_an_app_cannot_choose_where_its_model_is_saved(name):
    with pytest.raises(InvalidAnswer):
        final_models.receive(types.SimpleNamespace(call=lambda *_: ["", [name]]))


def test_a_text_keeps_only_known_words_and_a_few_small_numbers(tmp_path):
    (tmp_path / "app.py").write_text("COLUMN = 'Blutdruck'")
    limit = Vocabulary(tmp_path).limit
    for own in ('training the whole model needs max_memory="312mb"', "the table has no column 'Blutdruck'",
                "QhullError at app.py:31 in fit: the module einops is not installed"):
        assert limit(own) == own
    assert limit("rows are Wolfeschlegel 19470311 1 2 3 4 5 6 7") == "rows are ... ... 1 2 3 4 5 6 ..."
