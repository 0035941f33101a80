# SPDX-License-Identifier: Apache-2.0
"""Unequal sites with awkward columns, and a stand-in for the job that adds their words in this process."""

import numpy as np
import pytest

from anabranch._protocol.privacy import exact_sums, masks
from anabranch._questions.analyses import kinds
from anabranch._questions.analyses.definition import VERSION, Analysis
from anabranch._questions.analyses.reports import report
from anabranch._questions.analyses.results import result_from
from anabranch._questions.analyses.rows import Rows
from anabranch._questions.disclosure.limits import Limits
from anabranch._questions.stored import analyses as stored

pd = pytest.importorskip("pandas")
SIZES = {"clinic": 9, "county": 140, "regional": 700, "university": 2600}
CATEGORIES = {"sex": ["F", "M"], "ward": ["medical", "surgical", "burns"]}


def tables(seed, sizes=None):
    """The first site has no events, and only the third has a burns ward."""
    random, found = np.random.default_rng(seed), {}
    for number, (site, rows) in enumerate((sizes or SIZES).items()):
        frame = pd.DataFrame({
            "site": site, "age": random.normal(55 + 5 * number, 12, rows).round(),
            "sex": random.choice(CATEGORIES["sex"], rows),
            "ward": random.choice(CATEGORIES["ward"][:2 + (number == 2)], rows),
            "tiny": random.lognormal(0, 1, rows) * 1e-11, "huge": random.normal(3, 1, rows) * 1e13,
            "exposure": np.log(random.uniform(0.2, 4, rows)),
            "family": [f"{site} {each}" for each in random.integers(0, 1 + rows // 3, rows)]})
        risk = (0.03 * (frame["age"] - 60) + 0.4 * (frame["sex"] == "M") + 0.6 * (frame["ward"] == "burns")
                + 0.1e11 * frame["tiny"] - 0.2e-13 * frame["huge"]).to_numpy()
        lifetime, observed = random.exponential(300 / np.exp(risk)), random.uniform(1, 700, rows)
        frame = frame.assign(
            died=(random.logistic(size=rows) < risk - 0.5).astype(int) * bool(number),
            visits=random.poisson(np.exp(risk + frame["exposure"])) * bool(number),
            cost=random.gamma(2, 4000 * np.exp(risk)), pressure=1e6 + 10 * risk + random.standard_t(4, rows),
            days=np.ceil(np.minimum(lifetime, observed)), relapse=(lifetime < observed) * int(number > 0),
            grade=np.take(["low", "middle", "high"], np.digitize(risk + random.normal(size=rows), [-1, 0.5])))
        for name in "age", "sex":
            frame.loc[random.random(rows) < 0.03, name] = None
        found[site] = frame
    return found


def categories_of(*columns):
    return {name: values for name, values in CATEGORIES.items() if name in columns}


def added(requests):
    runs = zip(*(exact_sums.residues(each.parts) for each in requests), strict=True)
    return [sum(words) % masks.prime(31, run) for run, words in enumerate(runs, 1)]


def defined(given):
    return Analysis.read(given) if "version" in given else Analysis.of(given)


def sums_of(sites, given, limits=None, analyze=None):
    """Returns the outcome, on which the sites and a replay without data must agree, and the sums."""
    analysis, sums = defined(given), []
    by_site = limits if isinstance(limits, dict) else dict.fromkeys(sites, limits or Limits())
    rows = {name: kinds.rows_of(each, analysis) for name, each in sites.items()}
    analysis = analysis.at_sites([name for name in sites if len(rows[name])])
    start = stored.start if analysis.version < VERSION else kinds.start  # for the sums of an older release
    steps = [start(analysis, each.at_site(analysis, name), by_site[name], analyze)
             for name, each in rows.items()]
    while steps[0].request:
        sums.append(added([each.request for each in steps]))
        for each in steps:
            each.take(sums[-1])
    outcome = stored.replay(Analysis.read(analysis.run_input()), sums, analyze)
    assert all(each.outcome == outcome for each in steps)
    return outcome, sums


def fitted(sites, given, limits=None, analyze=None):
    outcome, sums = sums_of(sites, given, limits, analyze)
    result = result_from(report(defined(given), outcome, list(sites)))
    result.sums = sums
    return result


def checked(rows, given, limits):
    """Runs the sites up to the first sum with values. Returns the earlier sums by their names."""
    analysis, sums = defined(given), []
    own = limits if isinstance(limits, list) else [limits] * len(rows)
    steps = [kinds.start(analysis, Rows({name: np.asarray(site[name], float) for name in analysis.columns}),
                         each) for site, each in zip(rows, own, strict=True)]
    while steps[0].request.about != "sums and sums of squares":
        assert steps[0].outcome is None, steps[0].outcome
        sums.append(steps[0].request.about)
        total = added([each.request for each in steps])
        for each in steps:
            each.take(total)
    return sums
