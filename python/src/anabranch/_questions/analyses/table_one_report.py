# SPDX-License-Identifier: Apache-2.0
"""Table 1 as a paper prints it, with its tests and standardized differences."""

from __future__ import annotations

import itertools
import math
from collections.abc import Iterator, Sequence
from typing import Any

import numpy as np

from anabranch._base.documents import Document
from anabranch._base.vectors import Array
from anabranch._questions.analyses.definition import Analysis
from anabranch._questions.analyses.distributions import chi2_tail, f_tail
from anabranch._questions.analyses.forest_plot import p_text
from anabranch._questions.analyses.table_one import groups_of
from anabranch._questions.disclosure.flow_chart import shown
from anabranch._questions.disclosure.limits import FEWEST_SITES, listed
from anabranch._questions.totals.small_cells import DEFAULT_MIN_CELL
from anabranch._questions.totals.summary import SUPPRESSED
from anabranch._tables.preparation import SITE

ALL = "all"
FEWEST_EXPECTED, SPARSE_SHARE = 5, 0.2  # Cochran's rule for the chi-squared test
NO_TESTS: Document = {"smd": None, "statistic": None, "pvalue": None}
MEDIAN = "median [Q1, Q3]"


def report(analysis: Analysis, fit: Document) -> Document:
    groups = fit.get("selection", {}).get("groups", groups_of(analysis)) if analysis["group"] else []
    titles = [*(f"{analysis['group']} = {each}" for each in groups), ALL]
    sizes = [*fit["sizes"][:len(groups)], fit["nobs"]]
    table: list[Document] = [{"variable": "rows", **dict(zip(titles, map(str, sizes), strict=True))}]
    if weighted := fit.get("weighting", {}).get("groups"):
        totals = [each["weights"] for each in weighted]
        table.append({"variable": "sum of weights", **dict(zip(
            titles, map(_count, [*totals[:len(groups)], math.fsum(totals)]), strict=True))})
    values, sparse, exact, marks = {}, [], [], [_changes(fit, {}, False)] * len(table)
    for name, stored in fit["columns"].items():
        column = _with_all(stored) if analysis.version < 6 else stored

        def entries(key: str, column: Document = column) -> list[Any]:
            return list(column.get(key, [None] * len(titles))[-len(titles):])

        known, tests = entries("present"), NO_TESTS
        is_whole = None not in known and not column.get("merged")  # or else a test would have other counts
        if name in analysis.categories:
            if is_whole and groups and weighted:
                tests = NO_TESTS | {"smd": _smd_of_counts(np.array(column["counts"][:-1]))}
            elif is_whole and groups:
                tests, is_sparse = _of_counts(np.array(column["counts"][:-1]), analysis.version)
                if column.get("is_selective"):
                    tests, is_sparse = NO_TESTS | {"smd": tests["smd"]}, False
                sparse += [name] * is_sparse
                exact += [name] * (tests["statistic"] is None and tests["pvalue"] is not None)
            numbers, lines = _categorical(name, analysis.categories[name], column.get("merged", []),
                                          entries("counts"), entries("together"),
                                          entries("totals") if weighted else known)
        else:
            if is_whole and groups and not any(count and mean is None
                                               for count, mean, _ in column["moments"]):
                tests = _of_moments([each for each in column["moments"][:-1] if each[0] > 1])
                tests = NO_TESTS | {"smd": tests["smd"]} if weighted else tests
            numbers = [dict(zip(("count", "mean", "std", "25%", "50%", "75%"),
                                [*moments, *quartiles] if moments else [None] * 6, strict=True))
                       for moments, quartiles in zip(entries("moments"), entries("quartiles"), strict=True)]
            lines = list(_numeric_lines(name, numbers, analysis.version))
        missing = [None if count is None else size - count for size, count in zip(sizes, known, strict=True)]
        if any(each != 0 for each in missing):
            lines.append((f"{name}, missing", list(map(_share, missing, sizes, strict=True))))
        compared = {"SMD": "" if tests["smd"] is None
                    else f"{tests['smd']:.3f}", **({} if weighted else {"p": p_text(tests["pvalue"])})}
        table += [{"variable": label, **dict(zip(titles, cells, strict=True)),
                   **(compared if groups and not at else {})}
                  for at, (label, cells) in enumerate(lines)]
        marks += [_changes(fit, stored, label == f"{name}, {MEDIAN}") for label, _ in lines]
        *own, overall = ({"missing": absent, **each} for absent, each in zip(missing, numbers, strict=True))
        values[name] = {**tests, "groups": dict(zip(groups, own, strict=True)), ALL: overall}
        if name in analysis.categories and analysis.version > 5:  # which a criterion may have narrowed
            values[name]["categories"] = analysis.categories[name]
        if changes := _changes(fit, stored, "moments" in stored):
            values[name]["approximate"] = changes
    blank = dict.fromkeys(["variable", *titles, *["SMD", "p"][:1 if weighted else 2] * bool(groups)], "")
    if any(marks):  # an exported table is read without the warnings
        table = [row | {"approximate": mark} for row, mark in zip(table, marks, strict=True)]
    facts = [["rows", fit["nobs"]], *([["rows without a group", shown(fit["dropped"][0])],
                                       ["tests", "Pearson's chi-squared, and Welch's test of means"]]
                                      * bool(groups))]
    if weighted:
        facts = [facts[0], *[["incomplete rows dropped", shown(fit["dropped"][0])]],
                 ["tests", "none, because they would take the weights for rows"]]
    facts += [["Fisher's exact test", listed(exact)]] if exact else []
    return {"title": "Table 1" + f" by {analysis['group']}" * bool(groups), "facts": facts, "values": values,
            "table": [blank | row for row in table],
            "notes": [*(_notes_on_limits(fit, values) if "left_out" in fit else ()), *_notes(values, sparse)]}


def _with_all(column: Document) -> Document:
    """Up to version 5, the counts had no entry for all rows."""
    if "counts" not in column:
        return column | {"present": [*column["present"], sum(column["present"])]}
    counts = [*column["counts"], np.sum(column["counts"], axis=0).tolist()]
    return column | {"counts": counts, "present": list(map(sum, counts))}


def _categorical(name: str, categories: Sequence[str], merged: Sequence[int], counts: Sequence[Any],
                 together: Sequence[Any], known: Sequence[int | None]
                 ) -> tuple[list[Document], list[tuple[str, list[str]]]]:
    """Returns the numbers of each group and of all rows, and the lines. Merged categories share a line."""
    numbers: list[Document] = [{"counts": own or [None] * len(categories)} for own in counts]
    lines, joined = [(f"{name}, n (%)", [""] * len(counts))], [categories[each] for each in merged]
    for index, category in enumerate(categories):
        if index not in merged[1:]:
            cells = together if index in merged else [each["counts"][index] for each in numbers]
            lines.append((f"{name}: {' or '.join(joined) if index in merged else category}",
                          list(map(_share, cells, known, strict=True))))
    return [own | ({"merged": {"categories": joined, "count": count}} if merged else {})
            for own, count in zip(numbers, together, strict=True)], lines


def notes_on_masks(analysis: Analysis, fit: Document, sites: int) -> list[str]:
    """The sums tell how many sites have withheld something, but not whether they have sent the rest."""
    names = [name for name, column in fit["columns"].items()
             if sites - column["reduced"] - fit["left_out"] < FEWEST_SITES <= sites]
    return [f"the numbers of {listed(names)} may come from fewer than {FEWEST_SITES} sites, in some or all "
            "groups, because of what the others withheld. Secure aggregation does not hide so few sites"
            ] if names and analysis["group"] != SITE else []


def _changes(fit: Document, column: Document, has_quartiles: bool) -> str:
    """Says how the sites' limits have changed one row of a table up to version 5."""
    if "left_out" not in fit:
        return ""
    changes = {"rows left out": fit["left_out"], "values withheld": column.get("reduced") or _has_few(column),
               "values grouped": has_quartiles and column["grouped"]}
    return ", ".join(text for text, applies in changes.items() if applies)


def _has_few(column: Document) -> bool:
    """Whether a group has so few values of a numeric column that no site has sent them."""
    return "moments" in column and any(0 < count < DEFAULT_MIN_CELL for count in column["present"])


def _count(count: float) -> str:
    """A sum of weights is a float."""
    return str(count) if isinstance(count, int) else f"{count:.1f}" if 1 <= count < 1e12 else f"{count:.3g}"


def _share(count: float | None, whole: float | None) -> str:
    if count is None:
        return SUPPRESSED
    return f"{_count(count)} ({100 * count / whole:.1f})" if whole else "0"


def _numeric_lines(name: str, numbers: Sequence[Document], version: int
                   ) -> Iterator[tuple[str, list[str]]]:
    """All cells of a column have the same decimals, which show two or three digits of its spread."""
    overall = numbers[-1]
    spread = min(filter(None, [overall["std"], (overall["75%"] or 0) - (overall["25%"] or 0)]),
                 default=abs(overall["mean"] or 0) or 1)
    digits = max(0, 1 - math.floor(math.log10(spread)), int(spread < 100))

    def cell(own: Document, form: str, *keys: str) -> str:
        if None not in (values := [own[key] for key in keys]):
            return form.format(*(_number(each, digits) for each in values))
        if version < 6 or own["count"] == 0 or own["count"] == 1:  # the numbers are undefined
            return ""
        return SUPPRESSED if values[0] is None else f"{_number(values[0], digits)} [{SUPPRESSED}]"

    yield f"{name}, mean (SD)", [cell(own, "{} ({})", "mean", "std") for own in numbers]
    yield f"{name}, {MEDIAN}", [cell(own, "{} [{}, {}]", "50%", "25%", "75%") for own in numbers]


def _number(value: float, digits: int) -> str:
    """A spreadsheet would take a cell that begins with a hyphen for a formula, unlike with a minus sign."""
    size = abs(value)
    text = f"{size:.{digits}f}" if digits < 9 and size < 1e12 else f"{size:.3g}"
    return "\N{MINUS SIGN}" * (value < 0 < float(text)) + text


def _of_counts(counts: Array, version: int) -> tuple[Document, bool]:
    """Also returns whether the expected counts are too small for any of the tests."""
    counts = counts[counts.any(axis=1)][:, counts.any(axis=0)].astype(float)
    if min(counts.shape) < 2:
        return NO_TESTS, False
    expected = np.outer(counts.sum(axis=1), counts.sum(axis=0)) / counts.sum()
    statistic = float((np.square(counts - expected) / expected).sum())
    found: Document = {"smd": _smd_of_counts(counts), "statistic": statistic,
                       "pvalue": chi2_tail(statistic, (len(counts) - 1) * (len(counts.T) - 1))}
    is_small = expected < FEWEST_EXPECTED
    if version < 5:  # a stored result keeps its numbers
        return found, bool(is_small.any())
    if is_small.mean() <= SPARSE_SHARE and expected.min() >= 1:
        return found, False
    pvalue = _fisher(counts) if counts.shape == (2, 2) else None
    return found | {"statistic": None, "pvalue": pvalue}, pvalue is None


def _smd_of_counts(counts: Array) -> float | None:
    counts = counts[counts.any(axis=1)]
    return _mean([_distance(*pair)
                  for pair in itertools.combinations(counts / counts.sum(axis=1, keepdims=True), 2)])


def _fisher(counts: Array) -> float:
    """The probability of the 2 x 2 tables with these margins that are no likelier than this one."""
    (first, second), column = counts.sum(axis=1), counts[:, 0].sum()
    cells = np.arange(max(0, column - second), min(first, column))  # each but the last possible corner
    ratios = (first - cells) * (column - cells) / ((cells + 1) * (second - column + cells + 1))
    logs = np.append(0, np.cumsum(np.log(ratios)))
    weights = np.exp(logs - logs.max())
    return float(weights[logs <= logs[int(counts[0, 0] - cells[0])] + 1e-7].sum() / weights.sum())


def _distance(one: Array, other: Array) -> float:
    """Yang and Dalton's standardized difference of two distributions over categories.

    With m and h as half their sum and half their difference, the mean covariance is diag(m) - mm' - hh'. The
    term mm' has no effect because h adds up to 0, and the Sherman-Morrison formula removes hh'.
    """
    if not (one * other).any():
        return math.inf
    total = np.where(one + other > 0, one + other, 1)
    # These are h'diag(m)^-1 h and 1 minus that, each times 2.
    return 2 * math.sqrt((np.square(one - other) / total).sum() / (4 * one * other / total).sum())


def _of_moments(moments: Sequence[Sequence[float]]) -> Document:
    """With two groups, Welch's F is the square of his t."""
    distances = [abs(one[1] - other[1]) / spread if (spread := math.hypot(one[2], other[2]) / math.sqrt(2))
                 else math.inf for one, other in itertools.combinations(moments, 2)]
    found: Document = {"smd": _mean(distances), "statistic": None, "pvalue": None}
    sizes, means, deviations = np.array(moments, float).reshape(-1, 3).T
    errors, groups = np.square(deviations) / sizes, len(moments)
    if groups == 2 and errors.any():
        statistic = (means[0] - means[1]) ** 2 / errors.sum()
        df = 1 / (np.square(errors / errors.sum()) / (sizes - 1)).sum()
    elif groups > 2 and errors.all():
        shares = 1 / errors / (1 / errors).sum()
        noise = (np.square(1 - shares) / (sizes - 1)).sum() / (groups**2 - 1)
        statistic = (np.square(means - shares @ means) / errors).sum() / (groups - 1) / (
            1 + 2 * (groups - 2) * noise)
        df = 1 / (3 * noise)
    else:
        return found
    return found | {"statistic": float(statistic), "pvalue": f_tail(float(statistic), groups - 1, float(df))}


def _mean(distances: Sequence[float]) -> float | None:
    return math.fsum(distances) / len(distances) if distances and math.inf not in distances else None


def _notes_on_limits(fit: Document, values: Document) -> Iterator[str]:
    """Up to version 5, sites changed their own counts."""
    def having(key: str) -> str:
        return listed([name for name, column in fit["columns"].items() if column.get(key)])

    if fit["left_out"]:
        yield (f"{fit['left_out']} of the sites left out one or more whole groups, which have fewer rows "
               "there than the site's limit. No count includes these rows")
    if names := having("reduced"):
        yield (f"sites withheld some values of {names} to keep their limits. The table describes the other "
               "values, and its counts of missing values may be too high")
    compared = [name for name, own in values.items() if (own["smd"], own["pvalue"]) != (None, None)]
    if names := listed([name for name in compared if fit["left_out"] or fit["columns"][name]["reduced"]]):
        yield (f"the p-value and SMD of {names} can be biased, because sites withhold more from small "
               "groups. That can create or hide a difference, so merge rare groups or categories before "
               "you report them")
    if names := having("grouped"):
        yield (f"sites grouped values of {names} to keep their limits, so each such site can move a quartile "
               "by fewer rows than its limit for each group")
    if names := listed([name for name, column in fit["columns"].items() if _has_few(column)]):
        yield f"a group has fewer than {DEFAULT_MIN_CELL} values of {names}, so the table leaves them out"


def _notes(values: Document, sparse: Sequence[str]) -> Iterator[str]:
    if names := listed([name for name in sparse if values[name]["pvalue"] is not None]):
        yield f"an expected count of {names} is below {FEWEST_EXPECTED}, so its p-value is inexact"
    if names := listed([name for name in sparse if values[name]["pvalue"] is None]):
        yield (f"there is no p-value for {names}, because the expected counts are too small for the "
               "chi-squared test: merge rare categories or groups")
