# SPDX-License-Identifier: Apache-2.0
"""The server and the six sites of study.ipynb, as processes on this machine."""

from __future__ import annotations

import atexit
import pathlib
import sys
import tempfile

import pandas as pd

ROOT = pathlib.Path(__file__).resolve().parents[1]
sys.path.append(str(ROOT / "python/tests"))
from consortium import Consortium  # noqa: E402

TABLE = ROOT / "tools/training/src/main/resources/anabranch/training/data/hospital/hospital.csv.gz"
# All are known before the year whose admissions are predicted.
NUMERIC = ["xage", "income", "educdec", "num", "coins", "mhi", "disea", "physlm", "ghindx"]
CATEGORIES = {name: [0, 1] for name in ("female", "child", "fchild", "hlthf", "hlthp", "admitted")}
*TRAINERS, EVALUATOR = SITES = [f"site-{number}" for number in range(1, 7)]


class Study:
    """Its methods do what each site's administrator would."""

    def __init__(self) -> None:
        self._temporary = tempfile.TemporaryDirectory(ignore_cleanup_errors=True)
        self.folder = pathlib.Path(self._temporary.name)
        self.state = self.folder / "operator/runs/default"
        self._all = Consortium(self.folder)
        atexit.register(self.close)
        self._all.serve()
        # The public file has all sites' rows. It is only divided here.
        for number, rows in pd.read_csv(TABLE).groupby("site"):
            self._start_site(f"site-{number}", rows.assign(admitted=(rows["totadm"] > 0).astype(int)))

    def _start_site(self, site: str, rows: pd.DataFrame) -> None:
        home, columns = self._all.home(site), [*NUMERIC, *CATEGORIES]
        if site == EVALUATOR:
            rows[columns].to_csv(home / "test.csv", index=False)
            config = ("data: {test: test.csv}\nprivacy: {min_rows: 20}\n"
                      f"analyses:\n  test:\n    evaluation: [{', '.join(columns)}]\n")
        else:
            held_out = rows["zper"] % 5 == 0  # by person, who has a row for each year
            rows.loc[held_out, columns].to_csv(home / "test.csv", index=False)
            rows.loc[~held_out, columns].to_csv(home / "train.csv", index=False)
            config = ("data: {train: train.csv, test: test.csv}\n"
                      "privacy: {protection: masked, min_rows: 20, allow_small_tree_cells: true}\n"
                      f"statistics:\n  train: &columns [{', '.join(columns)}]\n"
                      "analyses:\n  train: {glm: *columns, boosting: *columns}\n")
        (home / "site.yaml").write_text(config)
        self._all.invite(site, "--role=evaluator" if site == EVALUATOR else "--role=site")
        self._all.start(site, "site", "own.invite")

    def config_of(self, site: str) -> str:
        return (self.folder / site / "site.yaml").read_text()

    def confirm_keys(self) -> None:
        self._all.decide(*TRAINERS)

    def approve(self, code: str) -> None:
        for site in SITES:
            self._all.command(site, "site", "approve", code)

    def close(self) -> None:
        self._all.__exit__()
        self._temporary.cleanup()
