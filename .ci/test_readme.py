# SPDX-License-Identifier: Apache-2.0
"""Runs the README's study as it is written, in an empty environment. It borrows this Python's PyTorch."""

import copy
import pathlib
import re
import runpy
import tempfile
import types
import unittest

import torch
from safetensors.torch import load_file
from test_install import ROOT, Machine

README = (ROOT / "README.md").read_text(encoding="utf-8")
FIRST, SUBMIT, TRAIN = re.findall(r"```sh\n(.*?)```", README, re.S)[:3]
EXTRA = {"hidden": "16"}
ASK = types.SimpleNamespace(learning_rate=0.05, momentum=0.9, batch_size=20, each_epoch=lambda *kept: [0])


def plain_fedavg(code, sites, seed):
    """The template's ten rounds, without Anabranch."""
    torch.manual_seed(seed)
    model, total = code["make_model"](EXTRA), sum(len(y) for _, y in sites)
    for _ in range(10):
        mean = dict.fromkeys(model.state_dict(), 0)
        for x, y in sites:
            code["fit"](own := copy.deepcopy(model), ASK, x, y)
            mean = {name: mean[name] + each * len(y) / total for name, each in own.state_dict().items()}
        model.load_state_dict(mean)
    return model.eval()


def accuracy(risks, labels):
    return float(((risks > 0.5) == (labels == 1)).float().mean())


class ReadmeTest(unittest.TestCase):
    def test_it_has_at_most_a_thousand_words(self) -> None:
        self.assertLessEqual(len(README.split()), 1000)

    def test_its_commands_lead_to_a_finished_run_and_predictions(self) -> None:
        folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        machine, (install, *serve) = Machine(self, folder / "home"), FIRST.splitlines()
        self.assertTrue(install.endswith(" torch"))
        machine.install(f"python3 -m venv venv; . venv/bin/activate; cd '{ROOT}'; {install[:-len(' torch')]}")
        machine.start("\n".join(serve)).await_output(r"(?m)^runs ")
        # The shell stays, as a terminal does, so that the test ends its sites with it.
        terminal = machine.start(f"cd study\n{SUBMIT}{TRAIN}echo done\nsleep infinity")
        terminal.await_output(r"(?m)^done$")
        self.assertRegex(terminal.output, r"(?m)^state +finished")
        app = machine.folder / "study/risk"
        code = runpy.run_path(str(app / "app.py"))
        x, y = code["read_rows"](app / "sites/site-3/test.csv")
        risks = torch.tensor([float(risk) for risk in re.findall(r"(?m)^\d+,([\d.e-]+)$", terminal.output)])
        model = code["make_model"](EXTRA).eval()
        model.load_state_dict(load_file(app.parent / "result/final.safetensors"), strict=False)
        torch.testing.assert_close(risks, model(x).sigmoid(), rtol=0, atol=1e-5)

        # The result depends on the initial weights and the batches, so the reference is a range.
        sites = [code["read_rows"](app / f"sites/site-{number}/train.csv") for number in (1, 2)]
        plain = [accuracy(plain_fedavg(code, sites, seed)(x).sigmoid(), y) for seed in range(12)]
        self.assertTrue(min(plain) <= accuracy(risks, y) <= max(plain), (accuracy(risks, y), plain))


if __name__ == "__main__":
    unittest.main()
