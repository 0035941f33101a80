# SPDX-License-Identifier: Apache-2.0
"""Today's server and sites finish the masked runs that release 0.4 has left, with its algorithms."""

import json
import pathlib
import shutil
import tarfile

import pytest
from consortium import Consortium
from release_0_4 import MixedConsortium, built_release
from test_released_analyses import stored_fit
from test_released_study import replace

FIXTURE = pathlib.Path(__file__).parent / "fixtures/fd2abbff"
SITES, OPENER, ADDRESS = ("north", "south", "west"), "notary", "localhost:43857"


def unpacked(name, folder):
    with tarfile.open(FIXTURE / name) as archive:
        archive.extractall(folder, filter="data")
    return folder


@pytest.fixture
def undisturbed_cox(tmp_path_factory):
    """The digest and the fit that release 0.4 reaches here for the queued run.

    Recorded values will not do: the last bits of the sums depend on NumPy's build and on the processor.
    """
    stored = unpacked("study.tar.xz", tmp_path_factory.mktemp("stored"))
    older = built_release(tmp_path_factory)
    question = json.loads((stored / "operator/runs/default/run-store/3/input.json").read_text())
    del question["format"]
    programs = dict.fromkeys(["operator", OPENER, *SITES], older)
    with MixedConsortium(tmp_path_factory.mktemp("reference"), **programs) as study:
        study.serve()
        study.invite(OPENER, "--role=opener")
        study.start(OPENER, "opener", "--invitation=own.invite")
        for site in SITES:
            for name in "site.yaml", "table.npy", "trial.csv", "doses.csv":
                shutil.copy(stored / site / name, study.home(site))
            study.invite(site)
            study.start(site, "site", "own.invite")
        study.analyze(question)
        study.confirm_keys(SITES, OPENER)
        run = study.ended(1)
        assert run.state == "finished", run.reason
        study.command("operator", "run", "export", 1, "--output", study.folder / "export")
        return run.digest, stored_fit(study.folder / "export")


@pytest.mark.full
def test_a_low_rank_run_and_analyses_end_as_they_do_undisturbed(tmp_path, undisturbed_cox):
    cox_digest, cox_fit = undisturbed_cox
    exports = unpacked("analyses.tar.xz", tmp_path / "exports")
    with Consortium(unpacked("study.tar.xz", tmp_path / "study")) as study:
        assert [run.state for run in study.runs.list()] == ["running", "running", "queued"]
        earlier = [run.reports() for run in study.runs.list()]
        assert list(map(len, earlier)) == [2, 4, 0]
        study.serve()
        for name in OPENER, *SITES:
            replace(study.home(name) / "own.invite", ADDRESS, f"localhost:{study.public}")
        study.start(OPENER, "opener", "--invitation=own.invite")
        for site in SITES:
            # The folder names the site's privacy journal by its absolute path.
            replace(study.home(site) / "site-state/site.json", "/tmp/study",
                    json.dumps(str(study.folder))[1:-1])
            study.start(site, "site", "own.invite")

        ended = [study.ended(run) for run in study.runs.list()]
        assert [run.state for run in ended] == ["finished"] * 3, [run.reason for run in ended]
        digests = json.loads((FIXTURE / "digests.json").read_text())
        assert {str(run.id): run.digest for run in ended} == digests | {"3": cox_digest}
        for run, reports in zip(ended, earlier, strict=True):
            assert run.reports()[:len(reports)] == reports
            # The server's folder, and with it the job's key file, is not where release 0.4 has left it.
            assert {each["outcome"] for each in run.reports()} == {"COMPLETED"}
        assert study.runs.analysis(2)._fit == stored_fit(exports / "boosting-binary")
        assert study.runs.analysis(3)._fit == cox_fit
