# SPDX-License-Identifier: Apache-2.0
"""Runs the README's study as it is written, in an empty environment without PyTorch and pandas."""

import os
import pathlib
import re
import signal
import tempfile
import unittest
import urllib.request

import numpy as np
import pandas as pd
import statsmodels.formula.api as smf
from safetensors.numpy import load_file
from test_install import ROOT, Machine, Process

README = (ROOT / "README.md").read_text(encoding="utf-8")
FIRST, AGAIN = re.findall(r"```sh\n(.*?)```", README, re.S)[:2]
SHOWN, = re.findall(r"```text\n(.*?)```", README, re.S)
ROUNDS, LEARNING_RATE, BATCH_SIZE = 5, 0.05, 50


def plain_fedavg(tables):
    """The app's training without Anabranch. The last weight is the bias."""
    model, total = np.zeros(5), sum(map(len, tables))
    for _ in range(ROUNDS):
        mean = np.zeros(5)
        for table in tables:
            x = np.column_stack([(table.age - 60) / 20, table.sex == "M", np.log(table.creatinine) / 0.4,
                                 table.treated, np.ones(len(table))])
            own = model.copy()
            for rows in np.arange(len(table)).reshape(-1, BATCH_SIZE):
                errors = 1 / (1 + np.exp(-x[rows] @ own)) - table.died.to_numpy()[rows]
                own -= LEARNING_RATE * x[rows].T @ errors / BATCH_SIZE
            mean += own * len(table) / total
        model = mean
    return model


class ReadmeTest(unittest.TestCase):
    def test_it_has_at_most_a_thousand_words(self) -> None:
        self.assertLessEqual(len(README.split()), 1000)

    def test_its_commands_give_the_pooled_results_and_leave_no_process(self) -> None:
        folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        machine, (install, start) = Machine(self, folder / "home"), FIRST.splitlines()
        machine.install(f"python3 -m venv venv; . venv/bin/activate; cd '{ROOT}'; {install}")
        borrowed, = machine.folder.glob("venv/lib/python*/site-packages/pytorch.pth")
        borrowed.unlink()
        demo = machine.start(f"exec env --default-signal=INT {start}")  # a background job ignores Ctrl-C
        demo.await_output("in a second terminal")
        self.assertNotRegex(demo.output, "warning|anabranch:")
        for line in SHOWN.splitlines():
            self.assertRegex(demo.output, " +".join(".*" if word == "..." else re.escape(word)
                                                    for word in line.split()))
        link = re.findall(r"dashboard is at (\S+)", demo.output)[-1]
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(link) as page:
            self.assertEqual(page.status, 200)
        self.check_results(machine, demo)
        self.assertIn("run 4 finished", machine.run(AGAIN))

        os.killpg(demo.process.pid, signal.SIGINT)
        demo.finish(128 + signal.SIGINT)
        remaining = [each for each in pathlib.Path("/proc").glob("[0-9]*")
                     if os.path.realpath(each / "cwd").startswith(str(machine.folder))]
        self.assertEqual(remaining, [])

    def check_results(self, machine: Machine, demo: Process) -> None:
        tables = [pd.read_csv(file) for file in machine.folder.glob("demo/sites/*/train.csv")]
        pooled = pd.concat(tables)
        for name, age in ("main", 18), ("older", 65):
            cohort = pooled[pooled.age >= age]
            fit = smf.logit("died ~ treated + age + sex + np.log(creatinine)", cohort).fit()
            printed = re.search(rf"(?s)==== {name}\n.*?\ntreated\S+ +(\S+) +(\S+)", demo.output)
            np.testing.assert_allclose([float(each) for each in printed.groups()],
                                       [fit.params["treated"], fit.bse["treated"]], rtol=1e-3)

        machine.run("cd demo; anabranch run export 2 --output result")
        result = machine.folder / "demo/result"
        self.assertIn("with masks between sites", (result / "report.html").read_text("utf-8"))
        model = load_file(result / "final.safetensors")
        np.testing.assert_allclose([*model["weights"], *model["bias"]], plain_fedavg(tables), atol=1e-5)


if __name__ == "__main__":
    unittest.main()
