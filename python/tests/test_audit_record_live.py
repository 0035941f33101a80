# SPDX-License-Identifier: Apache-2.0
"""The audit record of a small study on a real server, after its runs are deleted."""

import urllib.error

import numpy as np
import pytest
from consortium import PATIENCE, Consortium, get_json

import anabranch
from anabranch import AnabranchError

pytestmark = pytest.mark.full
GLM = {"kind": "glm", "family": "gaussian", "outcome": "stay", "terms": ["age", "größe"]}
RULES = "  train: rows.csv\nanalyses: {train: {glm: [stay, age, größe]}}\nstatistics: {train: [age]}\n"


def test_the_record_says_who_has_asked_what_and_who_has_seen_each_answer(tmp_path, request):
    with Consortium(tmp_path) as study:
        study.serve()
        study.invite("east")
        np.savetxt(study.home("east") / "rows.csv", np.random.default_rng(1).uniform(20, 80, (200, 4)),
                   delimiter=",", header="stay,age,größe,hiv", comments="", encoding="utf-8")
        study.start_site("east", f"{RULES}\nprivacy.catalog: false")  # so that the site itself refuses
        study.invite("alice", "--role=researcher")
        study.invite("victor", "--role=viewer")
        alice, victor = (anabranch.Runs(invitation=study.home(name) / "own.invite")
                         for name in ("alice", "victor"))
        # Open connections would go on logging errors, which later tests of memory use would count.
        for runs in alice, victor:
            request.addfinalizer(runs._remote.channel.close)

        def entries(action):
            return [row for row in study.runs.audit_log() if row["action"] == action]

        summary = alice.wait(alice.submit_statistics("train", ["age"]), PATIENCE)
        assert victor._remote.get(f"{summary.id}/result") == {}  # has the server decode it
        study.until((study.runs.show(summary).folder / "result.json").exists)
        assert not entries("downloaded")
        for who in "operator", "victor", "victor":
            study.command(who, "run", "show", summary.id, *["--invitation=own.invite"] * (who == "victor"))
        assert [(row["who"], row["detail"]) for row in entries("downloaded")] == [
            ("operator", "result.json"), ("victor", "result.json")]

        fit = alice.submit_analysis(GLM)
        alice.analysis(fit)
        refused = alice.wait(alice.submit_analysis(GLM | {"terms": ["hiv"]}), PATIENCE)
        for _ in range(3):
            with pytest.raises(AnabranchError, match="victor is a viewer"):
                victor.delete(fit)
        with pytest.raises(AnabranchError):
            alice.submit_analysis(GLM, sites=["=1+1\x1b[2J"])
        with pytest.raises(urllib.error.HTTPError):
            get_json(f"http://localhost:{study.page}/runs/{fit.id}/result")
        for run in summary, fit, refused:
            alice.delete(run)
        study.processes["operator"].terminate()
        study.processes["operator"].wait(PATIENCE)

        assert [(row["who"], row["run"], row["count"]) for row in entries("refused")] == [
            ("server", refused.id, None), ("victor", fit.id, None), ("alice", None, None),
            ("(anonymous)", fit.id, None), ("victor", fit.id, 2)]
        assert ("alice", fit.id) in [(row["who"], row["run"]) for row in entries("downloaded")]
        asked = [row["asked"] for row in entries("submitted")]
        assert [each["columns"] for each in asked] == [["age"], ["stay", "age", "größe"], ["stay", "hiv"]]
        assert GLM.items() <= asked[1]["model"].items() and asked[1]["protection"] == "plain"
        assert not entries("described") and not study.runs.list()
