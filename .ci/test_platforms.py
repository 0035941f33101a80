# SPDX-License-Identifier: Apache-2.0
"""Sites on several platforms train together with one `serve --address`.

PLATFORMS has the names of the server and the sites, which .ci/platforms has installed in PLATFORMS_FOLDER.
"""

import os
import pathlib
import re
import signal
import subprocess
import sys
import tempfile

import numpy as np
import pytest
from safetensors.numpy import load_file

ROOT = pathlib.Path(__file__).resolve().parents[1]
sys.path.append(str(ROOT / "python/tests"))
from consortium import PATIENCE, REGRESSION, Consortium, table_of, write_app  # noqa: E402

SERVER, *SITES = os.environ["PLATFORMS"].split()
ROUNDS, SIZE = 3, 300_000
MODEL = f"import anabranch, numpy as np, sys\nmodel = dict(w=np.zeros({SIZE}, np.float32))\n"
JOIN = MODEL + """
import platform
print(sys.platform, platform.machine(), platform.python_version(), np.__version__, sys.stdout.encoding)
logs = []

def fit(model, ask):
    logs.append(open(ask.folder / "log", "x"))
    model["w"] += int(sys.argv[1]) * (np.arange(len(model["w"])) % 7)

np.save("joined", anabranch.join("own.invite", model, fit, samples=10).model["w"])
last, = anabranch.follow("own.invite", dict(w=np.zeros_like(model["w"])))
np.save("followed", last.model["w"])
"""
# These compare with Java's bytes and with published vectors, which a platform's arithmetic must not change.
UNIT_TESTS = "vectors", "envelope", "signature"
WINDOWS_TESTS = "standing_site", "portability"


def python_of(name):
    return pathlib.Path(os.environ["PLATFORMS_FOLDER"], name if name in SITES else SERVER, "run")


class Platforms(Consortium):
    """Each member runs its own installation. Output goes through pipes, which Python under Wine needs."""

    def _options(self, name):
        environment = {key: value for key, value in os.environ.items() if not key.startswith("PYTHON")}
        state = ("Z:" if name == "windows" else "") + str(self.home(name) / "xdg")
        return {"cwd": self.home(name), "stdin": subprocess.DEVNULL, "stdout": subprocess.PIPE,
                "stderr": subprocess.STDOUT,
                "env": {**environment, "XDG_STATE_HOME": state, "OMP_NUM_THREADS": "1"}}

    def python(self, name, *arguments):
        done = subprocess.run([python_of(name), *map(str, arguments)], timeout=2 * PATIENCE,
                              **self._options(name))
        output = done.stdout.decode("cp1252" if name == "windows" else "utf-8")
        assert done.returncode == 0, output
        return output

    def command(self, name, *arguments):
        return self.python(name, "-m", "anabranch", *arguments)

    def start(self, name, *arguments, program=("-m", "anabranch"), at=None):
        command = [python_of(at or name), *program, *map(str, self._with_consent(name, arguments))]
        self.processes[name] = process = subprocess.Popen(command, **self._options(at or name))
        with process.stdout, (self.home(name) / "output.txt").open("wb") as log:
            subprocess.Popen(["cat"], stdin=process.stdout, stdout=log)

    def output(self, name):
        return (self.home(name) / "output.txt").read_text("utf-8", "replace")


@pytest.fixture(scope="module")
def folder():
    # pytest's own folder has a double quote here, which Windows does not allow.
    with tempfile.TemporaryDirectory(prefix="Łódź [ü] 100% #1 O'Neil & ", dir="/tmp") as name:
        yield pathlib.Path(name)


@pytest.fixture(scope="class")
def study(folder):
    with Platforms(folder) as study:
        study.serve(f"--set=cohort.size={len(SITES)}", f"--set=round.limit={ROUNDS}")
        for site in SITES:
            study.invite(site)
        if "windows" in SITES:
            study.start("scanner", program=[ROOT / ".ci/file_scanner.py"], at="windows")
            study.said("scanner", "own.invite")
        yield study


class TestFederation:
    def test_join_and_follow_end_with_the_exact_weights(self, study):
        study.python("operator", "-c", MODEL + "anabranch.publish(model, 'runs/default/operator.invite')")
        steps = range(1, len(SITES) + 1)
        for step, site in zip(steps, SITES, strict=True):
            study.start(site, step, program=["-c", JOIN])

        def have_ended():
            for site in study.processes.keys() & SITES:
                if study.processes[site].poll() == 0:
                    study.kill(site)
            return not study.processes.keys() & SITES

        study.until(have_ended)
        for site in SITES:
            print(study.output(site))
            for file in "joined.npy", "followed.npy":
                np.testing.assert_array_equal(np.load(study.home(site) / file),
                                              ROUNDS * np.mean(steps) * (np.arange(SIZE) % 7))
        assert "WARNING:" not in study.output("operator")
        if "windows" in SITES:
            assert re.search("win32 .* cp1252", study.output("windows"))
            assert "cannot" not in study.output("windows")
            assert "state.json" in study.output("scanner")

    def test_standing_sites_approve_an_app_and_survive_a_kill(self, study):
        from_zero = REGRESSION.replace("np.random.normal(0, 0.1, 3)", "np.zeros(3)")
        app = write_app(study.folder / "app", from_zero + "    print('ε')\n")
        for site in SITES:
            # qemu lists its own root folder, so the sandbox would lack the loader that qemu itself needs.
            study.start_site(site, "sandbox: {read: [/lib64], write: [.]}" if site == "aarch64" else "")
        run = study.runs.submit(app, {"training.extra": {"batches": 1, "hold": 2}, "cohort.size": len(SITES),
                                      "training.learning-rate": 0.2})
        for site in SITES:
            study.said(site, "awaits approval")
            code, = re.findall(r"site approve (\w{64})", study.command(site, "site", "review"))
            study.command(site, "site", "approve", code)
        study.until(lambda: all((study.home(site) / "holding").exists() for site in SITES))
        study.kill(SITES[0])
        study.start(SITES[0], "site", "own.invite")
        study.said(SITES[0], ": running")
        for site in SITES:
            (study.home(site) / "go").touch()
        run = study.ended(run)
        assert (run.state, run.version) == ("finished", 4), run.reason

        # With one batch, the weighted mean of the sites' steps is a step on the pooled rows.
        pooled = np.vstack([table_of(site) for site in SITES]).astype(float)
        x, y, expected = pooled[:, :-1], pooled[:, -1], np.zeros(3)
        for _ in range(4):
            expected -= 0.2 * x.T @ (x @ expected - y) / len(x)
        final = load_file(run.model_file())["w"]
        np.testing.assert_allclose(final, expected, rtol=1e-5)
        for site in SITES:
            study.said(site, ": finished")
            kept, = study.home(site).glob("site-state/runs/*/model.npz")
            np.testing.assert_array_equal(np.load(kept)["w"], final)
        if "windows" in SITES:
            study.processes["windows"].send_signal(signal.SIGINT)  # Wine turns it into Ctrl-C
            assert study.processes["windows"].wait(PATIENCE) == 128 + signal.SIGINT


@pytest.mark.parametrize("site", SITES)
def test_unit_tests_pass(folder, site):
    names = UNIT_TESTS + WINDOWS_TESTS * (site == "windows")
    files = [ROOT / f"python/tests/test_{name}.py" for name in names]
    files += [ROOT / ".ci/test_windows.py"] * (site == "windows")
    paths = (f"Z:{file}" if site == "windows" else file for file in files)
    print(Platforms(folder).python(site, "-m", "pytest", "-q", "--tb=short", "-pno:cacheprovider", *paths))
