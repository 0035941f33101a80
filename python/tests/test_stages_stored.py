# SPDX-License-Identifier: Apache-2.0
"""A federation that was published with stages in format 1 trains on."""
import json
import pathlib
import unittest

import numpy as np
from offline_site import needs, optional

if torch := optional("torch"):
    from staged_site import Federation, Net, StagedSite, images, loop

FOLDER = pathlib.Path(__file__).parent / "fixtures" / "stages-1"


def stored_versions():
    with np.load(FOLDER / "versions.npz") as arrays:
        return [{int(key.split("/")[1]): arrays[key] for key in arrays if key.startswith(f"{name}/")}
                for name in ("first", "last")]


@needs("torch")
class StoredStagesTest(unittest.TestCase):
    def test_each_stage_trains_as_when_it_was_stored(self):
        x, y = images()
        federation = Federation(Net(), x[:2], 3)
        federation.manifest = json.loads((FOLDER / "manifest.json").read_text(encoding="utf-8"))
        federation.version, expected = stored_versions()
        site = StagedSite(self, federation, loop(x, y))
        for stage in 1, 2, 3:
            site.train(stage, 0.7, 0.3)
        self.assertEqual(federation.version.keys(), expected.keys())
        for block, vector in expected.items():
            np.testing.assert_allclose(federation.version[block], vector, atol=1e-4)


if __name__ == "__main__":
    unittest.main()
