# SPDX-License-Identifier: Apache-2.0
"""Unequal sites at which sicker patients are treated more often, and references for standard errors."""

import numpy as np
import pytest
from analysis_sites import pd
from scipy.special import expit

sm = pytest.importorskip("statsmodels.api")
SIZES = {"clinic": 14, "county": 90, "regional": 260, "university": 700}
CATEGORIES = {"treated": [0, 1], "ward": ["medical", "surgical", "burns"]}
CONFOUNDERS = ["age", "lab", "ward"]
LOG_HAZARD_RATIO = LOG_ODDS_RATIO = -0.5


def tables(seed, sizes=None, site_effect=0.0):
    """Each row also has its true probabilities of the treatment, and of death without and with it."""
    random, found = np.random.default_rng(seed), {}
    for number, (place, rows) in enumerate((sizes or SIZES).items()):
        age, ward = random.normal(60, 12, rows).round(), random.choice(3, rows, p=[0.5, 0.3, 0.2])
        lab = 0.03 * (age - 60) + random.normal(size=rows)
        shift = site_effect * (number - 1.5)
        score = expit(0.02 * (age - 60) + 0.5 * lab + 0.4 * (ward == 1) - 0.4 + shift)
        risk = 0.02 * (age - 60) + 0.7 * lab - 0.5 * (ward == 2) + shift
        treated = (random.random(rows) < score).astype(int)
        lifetime = random.exponential(300 / np.exp(risk + LOG_HAZARD_RATIO * treated))
        observed = random.uniform(1, 900, rows)
        found[place] = pd.DataFrame({
            "site": place, "age": age, "lab": lab, "ward": np.take(CATEGORIES["ward"], ward),
            "treated": treated, "score": score, "risk0": expit(risk - 0.5),
            "risk1": expit(risk - 0.5 + LOG_ODDS_RATIO), "hazard": np.exp(risk) / 300,
            "died": (random.random(rows) < expit(risk - 0.5 + LOG_ODDS_RATIO * treated)).astype(int),
            "visits": random.poisson(np.exp(risk / 2 + 0.3 * treated)),
            "pressure": 120 + 5 * risk - 3 * treated + random.normal(0, 6, rows),
            "time": np.minimum(lifetime, observed), "days": np.ceil(np.minimum(lifetime, observed)),
            "relapse": (lifetime < observed).astype(int), "sampling": random.uniform(200, 1500, rows),
            "family": random.integers(0, 1 + rows // 3, rows)})
    return found


def with_gaps(sites, outcome="died"):
    """A fifth to a half of two columns is missing, depending on the treatment and the outcome."""
    found = {}
    for name, rows in sites.items():
        random = np.random.default_rng(int(1e6 * rows["score"].sum()))
        share = 0.1 + 0.4 * (rows[outcome] == 0) * rows["treated"] + 0.1 * rows[outcome]
        found[name] = rows.assign(lab=rows["lab"].mask(random.random(len(rows)) < share),
                                  ward=rows["ward"].mask(random.random(len(rows)) < 0.2))
    return found


def pooled(sites):
    return pd.concat(sites.values(), ignore_index=True)


def propensity(terms=CONFOUNDERS, **keys):
    return {"weights": {"propensity": {"treatment": "treated", "terms": terms, **keys}},
            "categories": CATEGORIES}


def matrix(rows, terms):
    """With a column of ones."""
    return np.column_stack([np.ones(len(rows)), *(
        rows[name] == value if value else rows[name] for name in terms
        for value in {"ward": CATEGORIES["ward"][1:],
                      "site": sorted(set(rows["site"]))[1:]}.get(name, [""]))])


def logistic(eta):
    """Unlike SciPy's, it takes complex numbers."""
    return 1 / (1 + np.exp(-eta))


def weights_of(estimand, treated, score, trim=0.0):
    """Returns the weights, and those of the target population."""
    clipped = np.where(treated, np.where(score.real < trim, trim, score),
                       np.where(score.real > 1 - trim, 1 - trim, score))
    return {"ate": (np.where(treated, 1 / clipped, 1 / (1 - clipped)), np.ones(len(score))),
            "att": (np.where(treated, 1, clipped / (1 - clipped)), treated),
            "overlap": (np.where(treated, 1 - score, score), score * (1 - score))}[estimand]


def derivatives(function, at):
    return np.array([function(at + 1e-30j * (np.arange(len(at)) == index)).imag * 1e30
                     for index in range(len(at))]).T


def influences(equations, solution, rows):
    """The infinitesimal jackknife: by row, the derivative of the solution by the row's multiplicity.

    equations: takes the parameters and the multiplicities
    """
    ones = np.ones(rows)
    assert np.abs(equations(solution, ones)).max() < 1e-5
    return -np.linalg.solve(derivatives(lambda each: equations(each, ones), solution),
                            derivatives(lambda each: equations(solution, each), ones)).T


class Reference:
    """The propensity model of the pooled rows."""

    def __init__(self, sites, estimand="ate", trim=0.0, terms=CONFOUNDERS):
        self.rows, self.estimand, self.trim = pooled(sites), estimand, trim
        self.x, self.treated = matrix(self.rows, terms), self.rows["treated"].to_numpy()
        self.alpha = sm.Logit(self.treated, self.x).fit(disp=0, tol=1e-12).params
        self.weights, self.target = self.weighting(self.alpha)

    def weighting(self, alpha):
        return weights_of(self.estimand, self.treated, logistic(self.x @ alpha), self.trim)

    def influences(self, equations, solution):
        """equations: takes the parameters, and the weights and the target times the multiplicities"""
        def stacked(theta, counts):
            alpha, rest = np.split(theta, [len(self.alpha)])
            return np.append(counts * (self.treated - logistic(self.x @ alpha)) @ self.x,
                             equations(rest, *(counts * each for each in self.weighting(alpha))))

        return influences(stacked, np.append(self.alpha, solution), len(self.rows))[:, len(self.alpha):]
