# SPDX-License-Identifier: Apache-2.0
"""Applies a fitted GLM or boosted model to rows, with NumPy alone."""

from __future__ import annotations

import dataclasses
import itertools
from collections.abc import Sequence
from typing import Any

import numpy as np

from anabranch._base.documents import Document
from anabranch._base.shareable import ShareableError
from anabranch._base.vectors import Array
from anabranch._questions.analyses import boosting, glm, unit_check
from anabranch._questions.analyses.bins import feature_names, features
from anabranch._questions.analyses.definition import BINARY, BOOSTING, GLM, MULTICLASS, Analysis
from anabranch._questions.analyses.design import regressors
from anabranch._questions.analyses.families import Family
from anabranch._questions.analyses.rows import Memory, Rows, read_new_rows, read_rows
from anabranch._questions.analyses.site_intercepts import without_intercepts
from anabranch._tables.preparation import SITE
from anabranch._tables.scored_table import Predictions
from anabranch.errors import AnabranchError

# The keys that no prediction needs.
OF_THE_FIT = "weights", "marginal", "missing", "random", "meta_analysis", "penalty"
LEAST_RISK = 1e-12  # the log and the identity link can predict impossible ones
_NODE_KEYS = "left_children", "split_indices", "split_conditions", "default_left"


@dataclasses.dataclass(frozen=True)
class FittedModel:
    """fit: a GLM's "params", or the "base_score" and the "trees". From version 5 on, also "profiles" """

    analysis: Analysis
    fit: Document

    @staticmethod
    def of(analysis: Analysis, fit: Document) -> FittedModel:
        """Keeps only what predictions and evaluations need."""
        profiles = {key: fit[key] for key in [unit_check.PROFILES] if key in fit}
        if "intercepts" in fit:
            raise AnabranchError(f"this model cannot predict, because {without_intercepts(fit)}. Fit it "
                                 f"without {SITE} to predict with one intercept")
        if analysis.kind == GLM:
            plain = {**analysis.options, "cluster": None, "errors": "classical"}
            model = dataclasses.replace(analysis, options={
                key: value for key, value in plain.items() if key not in OF_THE_FIT})
            model = dataclasses.replace(model, categories={
                name: values for name, values in model.categories.items() if name in model.columns})
            return FittedModel(dataclasses.replace(model,
                                                   preparation=model.preparation.for_columns(model.columns)),
                               {"params": fit["params"], **profiles})
        if analysis.kind != BOOSTING:
            raise AnabranchError(f"only glm and boosting predict an outcome, and {analysis.kind} does not")
        trees = [{key: tree[key] for key in _NODE_KEYS} for tree in fit["trees"]]
        return FittedModel(analysis, {"base_score": fit["base_score"], "trees": trees, **profiles})

    def fields(self) -> Document:
        return {"analysis": self.analysis.run_input(), "fit": self.fit}

    @staticmethod
    def read(fields: Any) -> FittedModel:
        try:
            return FittedModel.of(Analysis.read(fields["analysis"]), fields["fit"])
        except (KeyError, TypeError):
            raise AnabranchError("the run's model is invalid, or from a newer release") from None

    @property
    def is_binary(self) -> bool:
        return self.analysis.options.get("family", self.analysis.options.get("objective")) in (
            "binomial", BINARY)

    def predict(self, source: Any, missing: Sequence[int] = ()) -> Predictions:
        """Gives NaN for a row that cannot be scored. missing: in training, by feature of the trees"""
        names = [name for name in self.analysis.columns if name != self.analysis["outcome"]]
        preparation = self.analysis.preparation
        unknown = set(preparation.sources([self.analysis["outcome"]])) - set(preparation.sources(names))
        known = dataclasses.replace(preparation, criteria=[  # new rows need no outcome
            each for each in preparation.criteria if not unknown & set(preparation.sources([each.column]))])
        rows, table = read_new_rows(source, dataclasses.replace(self.analysis, preparation=known), names)
        values = self.predictions(self.margins(rows))
        values[table.rejected_rows()] = np.nan
        if not all(each.fields.get("missing") for each in known.criteria):
            values[table.indices < 0] = np.nan  # the criteria have not seen the empty rows
        is_unscored = np.isnan(values if values.ndim == 1 else values[:, 0])
        found = Predictions.of(values, table, is_unscored, "the model's result is not a number")
        columns = [name for name in names for _ in self.analysis.categories.get(name, [None])]
        unseen = {name: int((np.isnan(rows[name]) & ~is_unscored).sum())
                  for name, count in zip(columns, missing, strict=False) if not count}
        if listed := ", ".join(f"{name!r} ({count:,} {'row' if count == 1 else 'rows'})"
                               for name, count in unseen.items() if count):
            return dataclasses.replace(found, notes=[
                *found.notes, "values are missing in columns that were hardly missing in training, so the "
                              f"trees take them for high or low ones: {listed}"])
        return found

    def rows(self, source: Any, max_memory: int | None = None, site: str = "") -> Rows:
        """The rows of an evaluation, without those that lack the outcome or cannot be scored."""
        analysis, names = self.analysis, self.analysis.columns
        required = names if analysis.kind == GLM else analysis.responses
        count = len(feature_names(analysis)) if analysis.kind == BOOSTING else 0
        memory = Memory(8 * len(names) + 4 * count + 32 * analysis.options.get("num_class", 1) + 200)
        if analysis.has_site and site not in analysis.categories[SITE]:
            raise ShareableError(f"the model has {SITE}, and no effect for this site: leave this site out")
        rows = read_rows(source, analysis, names, required, memory, max_memory)
        if profiles := self.fit.get(unit_check.PROFILES):
            unit_check.require_as_fitted(source, analysis, rows, profiles)
        return rows.at_site(analysis, site)

    def outcome(self, rows: Rows) -> Array:
        return (glm.outcome_of if self.analysis.kind == GLM else boosting.labels_of)(self.analysis, rows)

    def margins(self, rows: Rows) -> Array:
        """The outputs before the link function, by class and row. A binary outcome always gets log-odds."""
        if self.analysis.kind != GLM:
            return self._of_trees(rows)
        found = self._of_glm(rows)[None]
        if self.is_binary and "link" in self.analysis.options:
            risks = np.clip(Family.of(self.analysis).means(found)[0], LEAST_RISK, 1 - LEAST_RISK)
            return np.asarray(np.log(risks) - np.log1p(-risks))
        return found

    def predictions(self, margins: Array) -> Array:
        if self.analysis.kind == BOOSTING:
            found = boosting.predictions(self.analysis["objective"], margins)
            return found.T if self.analysis["objective"] == MULTICLASS else found[0]
        family = Family("binomial", "logit") if self.is_binary else Family.of(self.analysis)
        return family.means(margins[0])[0]

    def _of_glm(self, rows: Rows) -> Array:
        intercept, *params = self.fit["params"]
        offset = self.analysis["offset"]
        total = np.full(len(rows), intercept) + (rows[offset] if offset else 0)
        for regressor, param in zip(regressors(self.analysis), params, strict=True):
            total += param * regressor.values(rows)
        for name in self.analysis.categories.keys() & set(itertools.chain(*self.analysis.terms)):
            total[np.isnan(rows[name])] = np.nan
        return np.asarray(total)

    def _of_trees(self, rows: Rows) -> Array:
        analysis, classes = self.analysis, self.analysis.options.get("num_class", 1)
        values = np.empty((len(feature_names(analysis)), len(rows)), np.float32)
        for index, column in enumerate(features(analysis, rows)):
            values[index] = column
        margins = np.full((classes, len(rows)),
                          boosting.base_margin(analysis["objective"], self.fit["base_score"]), np.float32)
        for number, tree in enumerate(self.fit["trees"]):
            left, feature, limit, missing_left = (np.array(tree[key]) for key in _NODE_KEYS)
            limit, nodes = limit.astype(np.float32), np.zeros(len(rows), np.intp)
            for _ in range(analysis["max_depth"]):
                own = values[feature[nodes], np.arange(len(rows))]
                goes_right = np.where(np.isnan(own), missing_left[nodes] == 0, own >= limit[nodes])
                nodes = np.where(left[nodes] < 0, nodes, left[nodes] + goes_right)
            margins[number % classes] += limit[nodes]
        return margins
