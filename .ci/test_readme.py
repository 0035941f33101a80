# SPDX-License-Identifier: Apache-2.0
"""Runs the README's study as it is written, in an empty environment. It borrows this Python's PyTorch."""

import copy
import hashlib
import pathlib
import re
import runpy
import struct
import tempfile
import types
import unittest

import torch
from safetensors.torch import load_file
from test_install import ROOT, Machine

README = (ROOT / "README.md").read_text(encoding="utf-8")
FIRST, SUBMIT, TRAIN = re.findall(r"```sh\n(.*?)```", README, re.S)[:3]
EXTRA, SEED = {"hidden": "16"}, 42
ASK = types.SimpleNamespace(learning_rate=0.05, momentum=0.9, batch_size=20, each_epoch=lambda *kept: [0])


def seed_of(site, number):
    """A site's seed in a round: the plan's, which is an output of SplitMix64, hashed with the site's name."""
    z = (SEED + (number + 1) * 0x9E3779B97F4A7C15) % 2**64
    for shift, factor in (30, 0xBF58476D1CE4E5B9), (27, 0x94D049BB133111EB), (31, 1):
        z = (z ^ z >> shift) * factor % 2**64
    return int.from_bytes(hashlib.sha256(struct.pack(">Q", z) + site.encode()).digest()[:8], "big") % 2**63


def plain_fedavg(code, sites):
    """The template's ten rounds with the run's seeds, without Anabranch."""
    torch.manual_seed(SEED)
    model, total = code["make_model"](EXTRA), sum(len(y) for _, y in sites.values())
    for number in range(1, 11):
        mean = dict.fromkeys(model.state_dict(), 0)
        for site, (x, y) in sites.items():
            torch.manual_seed(seed_of(site, number))
            code["fit"](own := copy.deepcopy(model), ASK, x, y)
            mean = {name: mean[name] + each * len(y) / total for name, each in own.state_dict().items()}
        model.load_state_dict(mean)
    return model.eval()


def weights(model):
    return {name: each for name, each in model.state_dict().items() if each.is_floating_point()}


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
        x, _ = code["read_rows"](app / "sites/site-3/test.csv")
        risks = torch.tensor([float(risk) for risk in re.findall(r"(?m)^\d+,([\d.e-]+)$", terminal.output)])
        model = code["make_model"](EXTRA).eval()
        model.load_state_dict(load_file(app.parent / "result/final.safetensors"), strict=False)
        torch.testing.assert_close(risks, model(x).sigmoid(), rtol=0, atol=1e-5)

        self.assertIn("with masks between sites", (app.parent / "result/report.html").read_text("utf-8"))
        sites = {site.name: code["read_rows"](site / "train.csv") for site in app.glob("sites/site-?")}
        # Only the rounding of each mean differs. Other seeds give differences of about 0.03.
        torch.testing.assert_close(weights(model), weights(plain_fedavg(code, sites)), rtol=0, atol=1e-4)


if __name__ == "__main__":
    unittest.main()
