# SPDX-License-Identifier: Apache-2.0
"""Runs a study in this process, or its analyses one after the other."""

import itertools
import json

import numpy as np
from analysis_sites import memories_of, pd, run, seats, statistics_of, sums_of

from anabranch._protocol.privacy.floor import PrivacyFloor
from anabranch._questions import site
from anabranch._questions.analyses.reports import report
from anabranch._questions.disclosure.answered_rows import AnsweredRows
from anabranch._questions.disclosure.limits import Limits
from anabranch._questions.studies import program, results
from anabranch._questions.studies.definition import Study
from anabranch._questions.studies.given import read_question

SIZES = {"east": 150, "north": 420, "south": 260, "west": 90}
MODEL = {"kind": "glm", "family": "binomial", "outcome": "died", "terms": ["treated", "age"]}
_RUNS = itertools.count()


def patients(seed=0, sizes=None):
    """Each has a number, by which a criterion can exclude exactly so many of them."""
    random, total = np.random.default_rng(seed), sum((sizes or SIZES).values())
    frame = pd.DataFrame({"number": random.permutation(total), "age": random.normal(62, 12, total).round(),
                          "creatinine": random.lognormal(0, 0.4, total).round(2),
                          "treated": random.integers(0, 2, total), "sex": random.choice(["F", "M"], total)})
    risk = 0.03 * (frame.age - 60) + 0.5 * frame.treated + np.log(frame.creatinine)
    frame["died"] = (random.logistic(size=total) < risk).astype(int)
    frame["days"] = np.ceil(random.exponential(60 / np.exp(risk / 2)))
    ends = np.cumsum([0, *(sizes or SIZES).values()])
    return {name: frame[start:end].copy()
            for name, start, end in zip(sizes or SIZES, ends, ends[1:], strict=False)}


def saved(sites, folder):
    folder.mkdir(parents=True, exist_ok=True)
    for name, table in sites.items():
        table.to_csv(folder / f"{name}.csv", index=False)
    return {name: folder / f"{name}.csv" for name in sites}


def steps_of(sites, study, folder=None, limits=None, seed=0, tests=None, **more):
    """folder: for the sites' memories. limits and more: for all sites, or by site"""
    def own(value, name):
        return value.get(name) if isinstance(value, dict) else value

    def start(name, seat):
        tables = {"train": sites[name], **({"test": tests[name]} if tests else {})}
        holdings = program.Holdings(
            tables,
            lambda dataset: folder and AnsweredRows(tables[dataset], dataset, folder / f"{name}.json"),
            own(limits, name) or Limits(), PrivacyFloor(),
            **{key: own(value, name) for key, value in more.items() if own(value, name)})
        prepared = program.study_site(study, holdings)
        return site.start(prepared.ask, prepared.limits, seat)

    return [start(name, seat) for name, seat in seats(sites, f"study {seed}").items()]


def studied(sites, given, folder=None, limits=None, **more):
    """Returns the result, on which the sites and a replay without data must agree."""
    study, requests = read_question(given, False), []
    sums = run(steps := steps_of(sites, study, folder, limits, next(_RUNS), **more), requests=requests)
    outcome = program.replay(Study.read(json.loads(json.dumps(study.run_input()))), sums, list(sites))
    assert all(each.outcome == outcome for each in steps)
    result = results.StudyResult(results.report(study, outcome, list(sites)))
    result.sums, result.requests = sums, requests
    result.documents = {each["name"]: each["result"] for each in result._document["analyses"]}
    return result


def alone(sites, given, folder, limits=None):
    """Returns the document of each analysis and statistics run by name, when they are asked in order."""
    found = {}
    for name, entry in read_question(given, False).entries.items():
        memories, fields = memories_of(sites, folder), entry.fields()
        if entry.task == "analysis":
            outcome, _ = sums_of(sites, fields, limits, None, memories)
            found[name] = report(entry.question, outcome, list(sites))
        elif entry.task == "statistics":
            columns = entry.question.columns
            found[name] = statistics_of(
                sites, [each.name for each in columns if not each.categories],
                {each.name: each.categories for each in columns if each.categories}, limits,
                derive=fields.get("derive"), where=fields.get("where"), memories=memories)
            del found[name]["sums"]
    return found
