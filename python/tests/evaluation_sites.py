# SPDX-License-Identifier: Apache-2.0
"""Runs the sums of an evaluation in this process, and gives the scores of the pooled rows to compare with."""

import dataclasses
import functools
from typing import NamedTuple

import numpy as np
from analysis_sites import added, seats

from anabranch._protocol.privacy.exact_sums import MAX_RUNS
from anabranch._questions import site
from anabranch._questions.analyses.rows import Rows
from anabranch._questions.disclosure.limits import Limits
from anabranch._questions.evaluations import fitted_models
from anabranch._questions.evaluations.outcomes import Outcomes
from anabranch._questions.evaluations.program import program
from anabranch._questions.evaluations.report import report
from anabranch._training.data.metrics import auc


class Evaluated(NamedTuple):
    """result: as in result.json. sums: as the job publishes them. requests: by sum and site"""

    result: dict
    sums: list
    requests: list

    @property
    def row(self):
        return dict(self.result["row"])

    @property
    def notes(self):
        return "\n".join(self.result["notes"])

    def sent(self, about):
        """Each part of the sums with this in their description, by site and value."""
        return [np.array([each.parts[part].values for each in requests])
                for requests in self.requests if about in requests[0].about
                for part in range(1, len(requests[0].parts))]


def binary(scores, positive, **more):
    """A site's outcomes, with its own AUC if it has one."""
    scores, positive = np.asarray(scores, float), np.asarray(positive, bool)
    metrics = {"heldOutAuc": auc(scores, positive)} if 0 < positive.sum() < len(scores) else {}
    return dataclasses.replace(Outcomes(len(scores), 0, 0, scores, positive, metrics=metrics), **more)


def drawn(seed, sites, output=np.asarray, spread=1.3, are_logits=True):
    """The outcomes of a calibrated model. sites: the rows and the mean logit of each"""
    random = np.random.default_rng(seed)
    risks = [random.normal(mean, spread, rows) for rows, mean in sites]
    return [binary(output(z), random.logistic(size=len(z)) < z, are_logits=are_logits) for z in risks]


def answered(asks, without_rows, limits=None, seed=0):
    """asks: each site's function from limits to a program. limits: for all sites, or by name"""
    by_site = limits if isinstance(limits, dict) else dict.fromkeys(asks, limits or Limits())
    steps = [site.start(asks[name], by_site[name], seat) for name, seat in seats(asks, seed).items()]
    sums, requests = [], []
    while steps[0].request:
        requests.append([each.request for each in steps])
        sums.append(added(requests[-1]))
        assert len(sums[-1]) <= MAX_RUNS
        for each in steps:
            each.take(sums[-1])
    outcome = site.observer(without_rows, list(asks)).outcome_of(sums)
    assert all(each.outcome == outcome for each in steps)
    return Evaluated(report(outcome["result"], list(asks), "model"), sums, requests)


def evaluated(sites, limits=None, seed=0):
    """sites: the `Outcomes` of each, by name or as a list of the sites "a", "b" and so on"""
    named = sites if isinstance(sites, dict) else dict(zip("abcdefghijklmnop", sites, strict=False))
    return answered({name: functools.partial(program, each) for name, each in named.items()},
                    functools.partial(program, Outcomes()), limits, seed)


def evaluated_fit(model, tables, limits=None, floors=None, memories=None, seed=0):
    """model: a `FittedModel`. tables, floors, memories: by site"""
    rows = {name: model.rows(table, site=name) for name, table in tables.items()}
    rows |= {name: dataclasses.replace(rows[name], memory=each) for name, each in (memories or {}).items()}
    ask = functools.partial(fitted_models.program, model)
    return answered({name: functools.partial(ask, each, floor=(floors or {}).get(name))
                     for name, each in rows.items()},
                    functools.partial(ask, Rows.empty(model.analysis)), limits, seed)


def joined(sites):
    return np.concatenate([each.scores for each in sites]), np.concatenate([each.positive for each in sites])


def reference(sites, are_logits=True):
    """The scores of the pooled rows, from scikit-learn and from all pairs of rows."""
    from scipy.special import expit
    from scipy.stats import rankdata
    from sklearn import metrics

    scores, truth = joined(sites)
    chances, predicted = (expit(scores), scores > 0) if are_logits else (scores, scores > 0.5)
    ranks, value = rankdata(scores), metrics.roc_auc_score(truth, rankdata(scores))
    error = np.sqrt(sum(((ranks[own] - rankdata(scores[own])) / (~own).sum()).var(ddof=1) / own.sum()
                        for own in (truth, ~truth)))
    return {"rows": len(truth), "events": truth.sum(), "auc": value, "standard_error": error,
            "auc_interval": np.clip(value + np.array([-1.959964, 1.959964]) * error, 0, 1),
            "average_precision": metrics.average_precision_score(truth, ranks),
            "accuracy": np.mean(predicted == truth), "sensitivity": predicted[truth].mean(),
            "specificity": (~predicted[~truth]).mean(), "brier": metrics.brier_score_loss(truth, chances),
            "observed_over_expected": truth.sum() / chances.sum()}
