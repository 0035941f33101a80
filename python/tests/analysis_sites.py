# SPDX-License-Identifier: Apache-2.0
"""Unequal sites with awkward columns, and a stand-in for the job that adds their words in this process."""

import functools
import hashlib
import itertools

import numpy as np
import pytest

from anabranch._protocol.privacy import exact_sums, masks
from anabranch._questions import site, statistics
from anabranch._questions.analyses import kinds
from anabranch._questions.analyses.definition import Analysis
from anabranch._questions.analyses.reports import report
from anabranch._questions.analyses.results import result_from
from anabranch._questions.analyses.rows import Rows
from anabranch._questions.disclosure.answered_rows import AnsweredRows
from anabranch._questions.disclosure.limits import Limits
from anabranch._questions.disclosure.seat import Seat
from anabranch._questions.stored import analyses as stored
from anabranch._questions.totals.prepared_query import query_of

pd = pytest.importorskip("pandas")
SIZES = {"clinic": 9, "county": 140, "regional": 700, "university": 2600}
CATEGORIES = {"sex": ["F", "M"], "ward": ["medical", "surgical", "burns"]}
_RUNS = itertools.count()  # no two runs have the same secrets


def tables(seed, sizes=None):
    """The first site has no events, and only the third has a burns ward."""
    random, found = np.random.default_rng(seed), {}
    for number, (place, rows) in enumerate((sizes or SIZES).items()):
        frame = pd.DataFrame({
            "site": place, "age": random.normal(55 + 5 * number, 12, rows).round(),
            "sex": random.choice(CATEGORIES["sex"], rows),
            "ward": random.choice(CATEGORIES["ward"][:2 + (number == 2)], rows),
            "tiny": random.lognormal(0, 1, rows) * 1e-11, "huge": random.normal(3, 1, rows) * 1e13,
            "exposure": np.log(random.uniform(0.2, 4, rows)),
            "family": [f"{place} {each}" for each in random.integers(0, 1 + rows // 3, rows)]})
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
        found[place] = frame
    return found


def categories_of(*columns):
    return {name: values for name, values in CATEGORIES.items() if name in columns}


def added(requests):
    runs = zip(*(exact_sums.residues(each.parts) for each in requests), strict=True)
    return [sum(words) % masks.prime(31, run) for run, words in enumerate(runs, 1)]


def defined(given):
    return Analysis.read(given) if "version" in given else Analysis.of(given)


def seats(names, seed=0):
    """Each site's place in a run. Runs with different seeds have different secrets."""
    return {name: Seat(sorted(names), name, hashlib.sha256(f"{seed} {name}".encode()).digest())
            for name in names}


def run(steps, until=lambda request: False, requests=None):
    """Adds the sites' requests until they end, and returns the sums. requests: gets the first site's"""
    sums = []
    while steps[0].request and not until(steps[0].request):
        sums.append(added([each.request for each in steps]))
        if requests is not None:
            requests.append(steps[0].request)
        for each in steps:
            each.take(sums[-1])
    return sums


def pooled(program, rows, limits=None, seed=0):
    """Returns what `program(limits, rows)` gives at all sites, and at a party without rows, which must agree.

    rows: an array for each site. limits: for all sites, or a list
    """
    own = limits if isinstance(limits, list) else [limits or Limits()] * len(rows)
    names, found = [f"site {index:03}" for index in range(len(rows))], []

    def ask(values, agreed):
        found.append((yield from program(agreed, values)))
        return {}

    steps = [site.start(functools.partial(ask, np.asarray(values)), each, seat)
             for values, each, seat in zip(rows, own, seats(names, seed).values(), strict=True)]
    site.observer(functools.partial(ask, np.zeros_like(rows[0])), names).outcome_of(run(steps))
    for each in found:
        np.testing.assert_equal(each, found[-1])
    return found[-1]


def sums_of(sites, given, limits=None, analyze=None, memories=None):
    """Returns the outcome, on which the sites and a replay without data must agree, and the sums."""
    analysis = defined(given)
    by_site = limits if isinstance(limits, dict) else dict.fromkeys(sites, limits or Limits())
    steps = [kinds.start(analysis, kinds.rows_of(sites[name], analysis, None, (memories or {}).get(name)),
                         by_site[name], analyze, seat)
             for name, seat in seats(sites, next(_RUNS)).items()]
    sums = run(steps)
    outcome = stored.replay(Analysis.read(analysis.run_input()), sums, list(sites), analyze)
    assert all(each.outcome == outcome for each in steps)
    return outcome, sums


def fitted(sites, given, limits=None, analyze=None, memories=None):
    outcome, sums = sums_of(sites, given, limits, analyze, memories)
    result = result_from(report(defined(given), outcome, list(sites)))
    result.sums = sums
    return result


def statistics_of(sites, numeric=(), categories=None, limits=None, *, derive=None, where=None,
                  differs_by_site=None, min_rows=1, memories=None):
    """Returns the result, with its "sums". The sites and a replay without data must agree on it."""
    query = query_of("train", numeric, categories, derive, where, differs_by_site)
    by_site = limits if isinstance(limits, dict) else dict.fromkeys(sites, limits or Limits())
    steps = [site.start(statistics.Statistics(sites[name], query, by_site[name], min_rows,
                                              (memories or {}).get(name)).program, by_site[name], seat)
             for name, seat in seats(sites, next(_RUNS)).items()]
    result = statistics.replay(query, sums := run(steps), list(sites))
    assert all(statistics.document_of(each.outcome, sites) == result for each in steps)
    return result | {"sums": sums}


def memories_of(sites, folder):
    """What each site remembers of its answers. The tables must be files."""
    return {name: AnsweredRows(table, "train", folder / f"{name}.json") for name, table in sites.items()}


def checked(rows, given, limits):
    """Runs the sites up to the first sum with values. Returns the earlier sums by their names."""
    analysis, requests = defined(given), []
    own = limits if isinstance(limits, list) else [limits] * len(rows)
    places = seats([f"site {index:03}" for index in range(len(rows))]).values()
    steps = [kinds.start(analysis, Rows({name: np.asarray(table[name], float) for name in analysis.columns}),
                         each, None, seat)
             for table, each, seat in zip(rows, own, places, strict=True)]
    run(steps, lambda request: "sums and sums of squares" in request.about, requests)
    assert steps[0].outcome is None, steps[0].outcome
    return [each.about for each in requests]
