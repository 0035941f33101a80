# SPDX-License-Identifier: Apache-2.0
"""What the operator learns of an exception at a site that does not set share_errors."""

import sys
import types

import numpy as np
import pytest

from anabranch import AnabranchError
from anabranch._apps.archive import Archive
from anabranch._apps.code import AppCode, imported
from anabranch._questions.evaluations.app_models import outcomes_of
from anabranch._site.failure import describe
from anabranch._training.data.inputs import to_numpy
from anabranch._training.loop.score import number_from, score
from anabranch._training.model.model import model_of


def told(action, folder):
    with pytest.raises(Exception) as caught:
        action()
    return describe(caught.value, folder, False)


def told_of_app(body, folder, **extra):
    source = f"import anabranch\nmake_model = fit = print\n\ndef load_data(paths, extra):\n    {body}\n"
    with imported(Archive.of({"app.py": source})) as module:
        return told(lambda: AppCode(module, extra, 1).load_data({"private": folder}), folder)


@pytest.mark.slow
@pytest.mark.parametrize("column, text", [(0, "output on the test set contains NaN"),
                                          (1, "the test targets contain NaN")])
def test_a_missing_value_among_the_test_rows_is_explained(tmp_path, column, text):
    torch = pytest.importorskip("torch")
    test = torch.ones(8, 1), torch.tensor([[0.0], [1.0]] * 4)
    test[column][3] = np.nan
    model = model_of(torch.nn.Linear(1, 1))
    training = types.SimpleNamespace(_test=test, score=lambda: score(model, test))
    assert text in told(lambda: outcomes_of(training, 0), tmp_path)


def test_values_are_left_out_of_the_products_messages(tmp_path):
    assert told(lambda: number_from("patient 4711", "test"), tmp_path).endswith(
        ": `...` must return a number, higher is better, not ...")
    assert told(lambda: to_numpy([["a"]], "patient 4711"), tmp_path).endswith(
        ": ... are not numbers in rows of equal length: encode or pad them first")


def test_a_computed_message_is_not_shared(tmp_path):
    for note in "patient 4711", "the model's output on the test set contains NaN for 4711", "accuracy":
        found = types.SimpleNamespace(answers=None, note=note)
        training = types.SimpleNamespace(_test=(), score=lambda found=found: found)
        assert note not in told(lambda training=training: outcomes_of(training, 0), tmp_path)


@pytest.mark.parametrize("body, text", [
    ("paths['train']", "the app needs data.train in site.yaml"),
    ("paths[extra['dataset']]", "the app needs data.labs in site.yaml"),
    ("paths[str(4700 + 11)]", "the app needs a dataset that site.yaml lacks"),
    ("return {}", "load_data must return the training data"),
    ("return {4700 + 11: 1}", "load_data must return a dict with some of the keys data, test"),
    ("open(str(4700 + 11))", "in load_data: No such file or directory"),
    ("raise OSError(4700 + 11, str(4700 + 11))", "OSError at app.py:5"),
    ("raise anabranch.AnabranchError('patient 4711')", "AnabranchError at app.py:5"),
])
def test_an_apps_mistake_is_explained_without_its_data(tmp_path, body, text):
    detail = told_of_app(body, tmp_path, dataset="labs")
    assert text in detail and "4711" not in detail and "private" not in detail


def test_the_site_itself_sees_the_whole_message(tmp_path):
    with imported(Archive.of({"app.py": "make_model = fit = print\nload_data = lambda p, _: p['x']"})) as app:
        with pytest.raises(AnabranchError, match="data.x in site.yaml.*private") as caught:
            AppCode(app, {}, 1).load_data({"private": tmp_path})
    assert "private" in describe(caught.value, tmp_path, True)


def test_an_app_that_parses_its_options_sees_none_of_the_commands(monkeypatch):
    monkeypatch.setattr(sys, "argv", ["anabranch", "run", "submit", "risk"])
    source = ("import argparse\nparser = argparse.ArgumentParser()\nparser.add_argument('--n', default=3)\n"
              "RATE = parser.parse_args().n")
    with imported(Archive.of({"app.py": source})) as module:
        assert module.RATE == module.parser.parse_args().n == 3
    assert sys.argv == ["anabranch", "run", "submit", "risk"]


@pytest.mark.skipif(sys.platform != "linux", reason="max_memory requires Linux")
def test_the_smallest_budget_of_any_model_is_shared(tmp_path):
    pytest.importorskip("torch")
    from anabranch._training.budget.floor import require_floor

    with pytest.raises(AnabranchError) as refused:
        require_floor(64 << 20)
    assert describe(refused.value, tmp_path, with_message=False) == str(refused.value)
