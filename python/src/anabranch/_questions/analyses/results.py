# SPDX-License-Identifier: Apache-2.0
"""The results of analyses, as users get them."""

from __future__ import annotations

import json
import os
import pathlib
import warnings
from collections.abc import Sequence
from typing import Any

import numpy as np

from anabranch._base.documents import Document
from anabranch._base.optional import optional
from anabranch._base.printable import printable
from anabranch._base.tabulation import aligned, write_csv
from anabranch._base.vectors import Array
from anabranch._questions.analyses import curve_summaries, forest_plot, model_tests, plots
from anabranch._questions.analyses.bins import feature_names
from anabranch._questions.analyses.curve_statistics import median
from anabranch._questions.analyses.definition import (
    APP,
    BOOSTING,
    KAPLAN_MEIER,
    MULTICLASS,
    TABLE_ONE,
    Analysis,
)
from anabranch._questions.analyses.distributions import critical_value
from anabranch._questions.analyses.prediction import FittedModel
from anabranch._questions.analyses.reports import (
    SECTIONS,
    analysis_of,
    csv_lines,
    printed_lines,
    require_result,
    with_current_notes,
)
from anabranch._tables.scored_table import Predictions
from anabranch.errors import AnabranchError, AnabranchWarning

_BRACKETS = str.maketrans("[]<", "()_")  # which XGBoost does not allow in names


class _Text(str):
    """A notebook shows it without quotes and escapes."""

    def __repr__(self) -> str:
        return str(self)


class AnalysisResult:
    """What `simulate_analysis`, `Runs.analysis` and `replay_analysis` return. See docs/analyses.md.

    Attributes:
        analysis: The analysis as a dict, with its defaults.
        sites: The names of the sites whose rows it rests on.
        value: What the generator of an app has returned, or the unrounded numbers of Table 1 by column. It is
            None for any other analysis.
        nobs: The number of rows that were used.
        dropped: The number of incomplete rows that were left out, or None if it is suppressed.
        notes: The warnings about the result, as a list of texts.
    """

    def __init__(self, document: Document) -> None:
        self._document, self._fit = document, document["fit"]
        self.analysis: dict[str, Any] = document["analysis"]
        self.sites: list[str] = document["sites"]
        self.value: Any = document.get("values") or self._fit.get("value")
        counted = self._fit.get("selection", {})
        self.nobs: int | None = self._fit.get("nobs", counted.get("rows"))
        self.dropped: int | None = self._fit.get("dropped", [counted.get("dropped")])[0]
        self.notes: list[str] = document["notes"]

    @property
    def table(self) -> Any:
        """The coefficients, the curves, the features' importances or Table 1, as a pandas DataFrame."""
        return optional("pandas", "tables").DataFrame(self._document["table"])

    @property
    def flow(self) -> Any:
        """With `where`, a pandas DataFrame of the rows that each criterion excludes; otherwise None."""
        return self._section("flow")

    @property
    def effective_sizes(self) -> Any:
        """With weights, a pandas DataFrame with the effective sample size of each group; otherwise None."""
        return self._section("effective_sizes")

    @property
    def balance(self) -> Any:
        """With propensity weights, a pandas DataFrame that compares the arms before and after weighting."""
        return self._section("balance")

    @property
    def overlap(self) -> Any:
        """With propensity weights, a pandas DataFrame with the histogram of each arm's scores."""
        return self._section("overlap")

    @property
    def propensity_model(self) -> Any:
        """With propensity weights, a pandas DataFrame with the coefficients of their model."""
        return self._section("propensity_model")

    def save_plots(self, folder: str | os.PathLike[str]) -> None:
        """Writes those of forest.svg, curves.svg, balance.svg and overlap.svg that the result has.

        Args:
            folder: Where to create or replace the files. It is created if it is missing.
        """
        pathlib.Path(folder).mkdir(parents=True, exist_ok=True)
        for name, svg in plots.of(self._document).items():
            pathlib.Path(folder, f"{name}.svg").write_text(svg, "utf-8")

    def _section(self, name: str) -> Any:
        return optional("pandas",
                        "tables").DataFrame(self._document[name]) if name in self._document else None

    def summary(self) -> str:
        """Returns the result as a table to print."""
        document = self._document
        return _Text("\n".join([
            printable(document["title"]), *aligned([["sites", ", ".join(self.sites)], *document["facts"]]),
            "", *aligned(printed_lines(document.get("overview") or document["table"])),
            *(line for name, title in SECTIONS.items() if name in document
              for line in ("", title, *aligned(printed_lines(document[name])))),
            *(f"\nWarning: {printable(note)}" for note in self.notes)]))

    def __repr__(self) -> str:
        return self.summary()

    def to_csv(self, path: str | os.PathLike[str]) -> None:
        """Writes `table` to a CSV file.

        Args:
            path: The file to create or replace.
        """
        with open(path, "w", encoding="utf-8", newline="") as stream:
            write_csv(csv_lines(self._document["table"]), stream)

    def predict(self, table: Any) -> Array:
        """Returns the means or probabilities that a GLM or boosted trees predict for the rows of a table.

        There is one for each row, in the table's order. Trees for several classes give a column for each.
        A row that cannot be scored gets NaN, and an `AnabranchWarning` says how many there are and why.

        Args:
            table: A pandas DataFrame, or the path of a CSV or Parquet file. It needs no outcome.
        """
        return np.asarray(self._predict(table).reported())

    def _predict(self, table: Any) -> Predictions:
        return FittedModel.of(analysis_of(self._document), self._fit).predict(
            table, self._fit.get("missing", ()))


class RegressionResult(AnalysisResult):
    """The result of `glm` or `cox`, with the names of statsmodels. Tests and intervals are Wald's.

    Attributes:
        params: The coefficients, as a pandas Series by term.
        bse: Their standard errors.
        tvalues: Their z statistics, or for the Gaussian family and with imputations their t statistics.
        pvalues: Their two-sided p-values.
        llf: The log-likelihood, which for `cox` is the partial one.
        aic: Akaike's information criterion.
        deviance: The deviance of a GLM, or None.
        pearson_chi2: The sum of its squared Pearson residuals, or None.
        scale: Its dispersion, or None.
        site_variance: The variance of a random intercept, or None.
        times: The merged times of a shared baseline, or None.
        concordance: Harrell's index of a stratified Cox model, from the pairs within its strata, or None.
    """

    def __init__(self, document: Document) -> None:
        super().__init__(document)
        self.llf: float | None = document["llf"]
        self.aic: float | None = document["aic"]
        self.deviance: float | None = self._fit.get("deviance")
        self.pearson_chi2: float | None = self._fit.get("pearson_chi2")
        self.scale: float | None = self._fit.get("scale")
        self.site_variance: float | None = self._fit.get("site_variance")
        self.times: list[float] | None = self._fit.get("times")
        self.concordance: float | None = document.get("concordance")
        self._df: int | None = document.get("df")
        self._dfs = [row.get("df", self._df) for row in document["table"]]  # imputations give each its own

    def _column(self, title: str) -> Any:
        values = [row[title] for row in self._document["table"]]
        return optional("pandas", "tables").Series(values, self._fit["names"], float)

    params = property(lambda self: self._column("coef"))
    bse = property(lambda self: self._column("std err"))
    tvalues = property(lambda self: self._column("t" if self._dfs[0] else "z"))
    pvalues = property(lambda self: self._column("P>|t|" if self._dfs[0] else "P>|z|"))

    def conf_int(self, alpha: float = 0.05) -> Any:
        """Returns a pandas DataFrame with the lower and upper limit of each coefficient.

        Args:
            alpha: One minus the confidence level.
        """
        half = self.bse * [critical_value(alpha, each) for each in self._dfs]
        return optional("pandas", "tables").DataFrame({0: self.params - half, 1: self.params + half})

    def cov_params(self) -> Any:
        """Returns the covariance matrix of the coefficients, as a pandas DataFrame."""
        names = self._fit["names"]
        return optional("pandas", "tables").DataFrame(self._fit["covariance"], names, names)

    @property
    def marginal_effects(self) -> Any:
        """With `marginal` or propensity weights, a GLM's adjusted risks or means and their contrasts."""
        return self._section("marginal_effects")

    @property
    def imputed(self) -> Any:
        """With imputations, a pandas DataFrame with each imputed column and its number of missing values."""
        return self._section("imputed")

    @property
    def site_effects(self) -> Any:
        """If the sites have shown their effects of "@site", a pandas DataFrame with them; otherwise None."""
        return self._section("site_effects")

    @property
    def heterogeneity(self) -> Any:
        """With those effects, a pandas DataFrame that tests whether each effect is the same at all sites."""
        return self._section("heterogeneity")

    @property
    def meta_analysis(self) -> Any:
        """With that key, a pandas DataFrame with each effect's mean, tau2, I2 and prediction interval."""
        return self._section("meta_analysis")

    @property
    def proportional_hazards(self) -> Any:
        """For a stratified Cox model, a pandas DataFrame that tests coefficients and terms for a trend."""
        return self._section("proportional_hazards")

    def wald_test_terms(self) -> Any:
        """Tests whether all coefficients of a term are 0. Returns a pandas DataFrame by term.

        The statistic is chi-squared, or F for the Gaussian family.
        """
        return optional("pandas", "tables").DataFrame(model_tests.of_terms(self._document)).set_index("term")

    def compare_lr_test(self, restricted: RegressionResult) -> tuple[float, float, int]:
        """Returns the statistic, the p-value and the degrees of freedom of a likelihood-ratio test.

        Args:
            restricted: The result of the same analysis on the same rows, with fewer terms.
        """
        return model_tests.likelihood_ratio(self._document, restricted._document)

    def save_forest_plot(self, path: str | os.PathLike[str]) -> None:
        """Writes a forest plot of the coefficients, and of the effects by site, as an SVG file.

        Args:
            path: The file to create or replace.
        """
        pathlib.Path(path).write_text(forest_plot.svg(self._document), "utf-8")
        if pathlib.Path(path).suffix.lower() != ".svg":
            warnings.warn(f"{os.fspath(path)} is an SVG file despite its name: use the suffix .svg, and "
                          "convert the file if you need another format", AnabranchWarning, stacklevel=2)


class PenalizedResult(AnalysisResult):
    """The result of `glm` or `cox` with a penalty. It has no standard errors.

    Attributes:
        strength: The penalty's lambda, as it was stated or as the cross-validation has chosen it.
    """

    def __init__(self, document: Document) -> None:
        super().__init__(document)
        self.strength: float = self._fit["lambda"]

    @property
    def params(self) -> Any:
        """The coefficients, as a pandas Series by term."""
        return optional("pandas", "tables").Series(self._fit["params"], self._fit["names"], float)

    @property
    def cross_validation(self) -> Any:
        """A pandas DataFrame with the held-out deviance per row by lambda, or None if that was stated."""
        return self._section("cross_validation")


class SurvivalResult(AnalysisResult):
    """The result of `kaplan-meier`. Its `table` has each group's curve with a 95% interval.

    Events and censored rows are counted in intervals, and each count is in the row at which its interval
    ends. The rows in between are marked "interpolated". A number that is absent is NaN, and `summary` says
    at which times each curve has a value. The plain tables of a simulation give exact counts at every time.

    Attributes:
        medians: The median survival time of each group. It is None if the curve stays above one half, or
            has no value where it passes one half.
        median_intervals: The limits of each median's 95% interval, each of which can be None in the same way.
        logrank: A dict with the "statistic", "df" and "pvalue" of the log-rank test, which is stratified by
            site. It is None unless two groups can be compared.
        grouped_sites: In a stored result whose sites have grouped their times, the names of those sites. Its
            table then has the range of the exact curve in the columns "exact_min" and "exact_max".
        error_bounds: In such a result, the most by which each group's curve can differ from the exact one.
        median_bounds: In such a result, the earliest and the latest that each exact median can be, with None
            for a limit that is not reached.
    """

    def __init__(self, document: Document) -> None:
        super().__init__(document)
        self.medians: dict[str, float | None] = {row["group"]: row["median"] for row in document["overview"]}
        curves: dict[str, list[Document]] = {group: [] for group in self.medians}
        for row in document["table"]:
            curves[row["group"]].append(row)
        self.median_intervals: dict[str, tuple[float | None, float | None]] = {
            group: (median(curve, "low"), median(curve, "high")) for group, curve in curves.items()}
        self.logrank: dict[str, float] | None = document["logrank"]
        self.grouped_sites: list[str] = document.get("grouped_sites", [])
        bounds = document.get("bounds", {})
        self.error_bounds: dict[str, float] = {group: own["error"] for group, own in bounds.items()}
        self.median_bounds: dict[str, tuple[float | None, float | None]] = {
            group: (own["earliest median"], own["latest median"]) for group, own in bounds.items()}

    @property
    def table(self) -> Any:
        """The curves, as a pandas DataFrame with a row for each group and time at which something changes."""
        table = super().table
        return table.astype({name: float for name in table if table[name].isna().all()})

    @property
    def incidence(self) -> Any:
        """With competing events, a pandas DataFrame with the last incidence of each group and cause."""
        return self._section("incidence")

    @property
    def restricted_means(self) -> Any:
        """With `restricted_mean`, a pandas DataFrame with that of each group, and their differences."""
        return self._section("restricted_means")

    def at_risk(self, times: Sequence[float] | None = None) -> Any:
        """Returns a pandas DataFrame with the rows of each group that are at risk at some times.

        It has an "estimate", and the "fewest" and the "most" that the counts allow. These can be equal.

        Args:
            times: By default, a few round ones.
        """
        if "counts" not in self._fit:
            raise AnabranchError("this result is from an earlier release: see at_risk in its table")
        return optional("pandas", "tables").DataFrame(
            curve_summaries.at_risk(self.analysis["times"], self._fit, times))


class BoostingResult(AnalysisResult):
    """The result of `boosting`.

    Attributes:
        feature_names: The model's inputs, in order. A categorical column has one for each category.
        bin_edges: A list in the same order, with the lowest value of each bin but the first.
        losses: The pooled loss on the held-out rows after each round, if there are any.
        best_iteration: With early stopping, the index of the last round that the model has; otherwise None.
    """

    def __init__(self, document: Document) -> None:
        super().__init__(document)
        self.feature_names = [name.translate(_BRACKETS) for name in feature_names(Analysis.of(self.analysis))]
        self.bin_edges = [np.array(each, np.float32) for each in self._fit["edges"]]
        self.losses: list[float] = self._fit["losses"]
        self.best_iteration: int | None = self._fit["best_iteration"]

    def save_model(self, path: str | os.PathLike[str]) -> None:
        """Writes the model as a file that `xgboost.Booster(model_file=path)` loads.

        Args:
            path: The file to create or replace. XGBoost needs the suffix `.json`.
        """
        trees, objective = self._fit["trees"], self.analysis["objective"]
        classes = self.analysis.get("num_class", 1)
        forest = {"gbtree_model_param": {"num_parallel_tree": "1", "num_trees": str(len(trees))},
                  "iteration_indptr": list(range(0, len(trees) + 1, classes)), "trees": trees,
                  "tree_info": [number % classes for number in range(len(trees))]}
        loss = ({"softmax_multiclass_param": {"num_class": str(classes)}} if objective == MULTICLASS
                else {"reg_loss_param": {"scale_pos_weight": "1"}})
        learner = {
            "attributes": {}, "feature_names": self.feature_names, "feature_types": [],
            "gradient_booster": {"name": "gbtree", "model": forest}, "objective": {"name": objective, **loss},
            "learner_model_param": {
                # Nine digits identify a float32. With more, XGBoost before 3.1 silently takes 0.5 instead.
                "base_score": f"{self._fit['base_score']:.8E}", "boost_from_average": "0", "num_target": "1",
                "num_class": str(classes * (classes > 1)), "num_feature": str(len(self.feature_names))}}
        # XGBoost does not decode escaped characters.
        pathlib.Path(path).write_text(
            json.dumps({"learner": learner, "version": [2, 1, 0]}, ensure_ascii=False), "utf-8")


def result_from(document: Document) -> AnalysisResult:
    """Raises the analysis' error if it has no result."""
    classes = {KAPLAN_MEIER: SurvivalResult, BOOSTING: BoostingResult, TABLE_ONE: AnalysisResult,
               APP: AnalysisResult}
    analysis = require_result(document)["analysis"]
    regression = PenalizedResult if "penalty" in analysis else RegressionResult
    return classes.get(analysis["kind"], regression)(with_current_notes(document))


def announced(document: Document, prefix: str = "") -> AnalysisResult:
    """Like `result_from`, but also raises the notes as warnings, at the caller of a public function."""
    result = result_from(document)
    for note in result.notes:
        warnings.warn(prefix + note, AnabranchWarning, stacklevel=3)
    return result
