# SPDX-License-Identifier: Apache-2.0
"""Runs the README's study as it is written, in an empty environment. It borrows this Python's PyTorch."""

import pathlib
import re
import tempfile
import unittest

from test_install import ROOT, Machine

README = (ROOT / "README.md").read_text(encoding="utf-8")
FIRST, SUBMIT, TRAIN = re.findall(r"```sh\n(.*?)```", README, re.S)[:3]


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
        rows = (machine.folder / "study/risk/sites/site-3/test.csv").read_text().splitlines()[1:]
        risks = [float(risk) for risk in re.findall(r"(?m)^\d+,([\d.e-]+)$", terminal.output)]
        right = [(risk > 0.5) == (float(row.split(",")[-1]) == 1) for risk,
                 row in zip(risks, rows, strict=True)]
        self.assertGreater(sum(right) / len(right), 0.7)


if __name__ == "__main__":
    unittest.main()
