# SPDX-License-Identifier: Apache-2.0
"""Follows "A study in containers" of deploy/README.md, and compares the result with the pooled fit."""
from __future__ import annotations

import functools
import json
import re
import shlex
from pathlib import Path

import pandas as pd
import statsmodels.formula.api as smf
from services import Container, Project

DEPLOY = Path(__file__).resolve().parents[2] / "deploy"
SITES = "hospital-1", "hospital-2", "hospital-3"
PAGE = (DEPLOY / "README.md").read_text()


def typed(container: Container, command: str, fields: dict[str, str] | None = None) -> str:
    """Runs a command of the page as `docker compose exec` does, and returns its output."""
    assert command in PAGE, f"deploy/README.md lacks: {command}"
    done = container.enter(*((fields or {}).get(word, word) for word in shlex.split(command)))
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


def check(project: Project) -> None:
    [server], sites = project.containers("server"), [project.containers(site)[0] for site in SITES]
    project.up("server")
    project.await_service("server", "service_healthy")
    store = "sh -c 'umask 077; cat > site.invite'"
    assert store in PAGE
    for site in sites:
        names = {"$site": site.service, "$site.invite": f"{site.service}.invite"}
        typed(server, "anabranch invite $site", names)
        site.execute(*shlex.split(store), text=typed(server, "cat $site.invite", names)).check_returncode()
    project.up()
    project.wait("the catalogs", lambda: typed(server, "anabranch run sites --columns").count("mg/dl") == 3)

    analysis = server.enter_in_background("anabranch", "run", "analyze", "study.yaml")
    for site in sites:
        project.wait(f"the keys at {site.service}", functools.partial(fingerprints, site))
        typed(site, "anabranch site confirm FINGERPRINT", {"FINGERPRINT": fingerprints(site)[0]})
    project.wait("the study", lambda: analysis.poll() is not None)
    assert analysis.returncode == 0, f"the study has failed: {server.enter('anabranch', 'run', 'show', '1')}"
    require_pooled_fit(server, 1)

    print("killing the server and a site, and running 'up' again", flush=True)
    server.kill()
    sites[0].kill()
    project.up()
    project.await_service("server", "service_healthy")
    print(typed(server, "anabranch run analyze study.yaml"))
    require_pooled_fit(server, 2)


def fingerprints(site: Container) -> list[str]:
    return re.findall(r"site confirm (\w+)", typed(site, "anabranch site review"))


def require_pooled_fit(server: Container, run: int) -> None:
    code = f"import anabranch; print(list(map(float, anabranch.Runs().analysis({run})['main'].params)))"
    done = server.enter("python", "-c", code)
    assert done.returncode == 0, done.stderr
    found = json.loads(done.stdout)
    pooled = pd.concat(pd.read_csv(DEPLOY / "study" / f"{site}.csv") for site in SITES)
    expected = smf.logit("died ~ treated + age + sex + creatinine", pooled).fit(disp=0, tol=1e-12).params
    error = max(abs(own - other) for own, other in zip(sorted(found), sorted(expected), strict=True))
    print(f"run {run}: the coefficients differ from the pooled ones by at most {error:.0e}", flush=True)
    assert error < 1e-8
