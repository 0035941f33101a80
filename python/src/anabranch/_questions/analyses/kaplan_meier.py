# SPDX-License-Identifier: Apache-2.0
"""The sums of Kaplan-Meier curves, and those of the log-rank test, which is stratified by site."""

from __future__ import annotations

import functools
from collections.abc import Iterator
from typing import Any

import numpy as np

from anabranch._base.documents import Document
from anabranch._base.vectors import Array
from anabranch._questions.analyses import coarse_grid, competing_risks, weighted_curves
from anabranch._questions.analyses.curve_statistics import log_rank_terms
from anabranch._questions.analyses.curve_summaries import hazards_of, last_of
from anabranch._questions.analyses.definition import Analysis
from anabranch._questions.analyses.hazards import FollowUp, widths_of
from anabranch._questions.analyses.rows import Memory, Rows
from anabranch._questions.analyses.table_one import groups_of
from anabranch._questions.disclosure.close_cuts import Ordered, apart, up_to
from anabranch._questions.disclosure.life_tables import life_tables, resolution
from anabranch._questions.disclosure.limits import Limits, listed
from anabranch._questions.disclosure.time_intervals import Timed
from anabranch._questions.totals.program import WIDE_BITS, Program, add_reals, together
from anabranch._questions.totals.small_cells import DEFAULT_MIN_CELL
from anabranch._tables.derivations import SCALE
from anabranch._tables.preparation import SITE
from anabranch._tables.tables import CHUNK_CELLS
from anabranch.errors import AnabranchError

MAX_CELLS = 100_000  # times × groups
CELL_BYTES = 2500  # mostly for the pooled tests
TIME_BITS = 36  # that `in_source_unit` keeps, which drops the rounding errors of scaling


def memory(analysis: Analysis) -> Memory:
    if (cells := len(analysis["times"]) * len(groups_of(analysis))) > MAX_CELLS:
        raise AnabranchError(f"the times multiplied by the groups exceed {MAX_CELLS:,}: choose fewer")
    copies = len(groups_of(analysis)) * (len(analysis.causes) + 8 * ("weights" in analysis.options))
    return Memory(8 * (2 * len(analysis.columns) + 7 + copies), CELL_BYTES * cells)


def follow_up(analysis: Analysis, rows: Rows) -> tuple[Array, Array]:
    """Returns each row's time, and whether it ends with the event: that of `cause`, or else any."""
    rows.require(analysis["time"], rows[analysis["time"]] >= 0, "0 or more")
    if not analysis.causes:
        return rows[analysis["time"]], rows.indicator(analysis["event"])
    codes, cause = rows[analysis["event"]], analysis.options.get("cause")
    return rows[analysis["time"]], 1.0 * (codes == 1 + analysis.causes.index(cause) if cause else codes > 0)


def on_grid(times: Array, events: Array, grid: Array) -> tuple[Array, Array]:
    """Rounds each time up to the grid, and censors later ones at its end. Returns indices and events."""
    return np.minimum(np.searchsorted(grid, times), len(grid) - 1), events * (times <= grid[-1])


def in_source_unit(analysis: Analysis, times: Array) -> Array:
    """Undoes any `scale` of the times, so that the sites compare a curve in months with one in days."""
    name, derived = analysis["time"], analysis.preparation.derived
    while name in derived and derived[name].function == SCALE:
        fields = derived[name].fields
        if (factor := fields.get("divide", 1) / fields.get("multiply", 1)) < 0:
            break
        times, name = times * factor + fields.get("subtract", 0), derived[name].inputs[0].name
    fractions, exponents = np.frexp(times)
    return np.asarray(np.ldexp(np.round(fractions * 2**TIME_BITS), exponents - TIME_BITS))


def program(analysis: Analysis, rows: Rows, limits: Limits) -> Program[Document]:
    """The fit's "censored" and "events" are estimates for each time, and its "counts" are exact."""
    grid, names = np.array(analysis["times"]), groups_of(analysis)
    times, observed = follow_up(analysis, rows)
    slots, events = on_grid(times, observed, grid)
    group = rows[analysis["group"]].astype(np.intp) if analysis["group"] else np.zeros(len(rows), np.intp)
    # A further time has the rows that outlast the grid. Without it, they could not be told from those that
    # leave during the last step, and the error at the last time would have no useful bound.
    slots += (times >= grid[-1]) & (events == 0)
    cells = np.bincount((group * 2 + events.astype(np.intp)) * (len(grid) + 1) + slots,
                        minlength=len(names) * 2 * (len(grid) + 1)).reshape(len(names), 2, -1)
    is_rounded = np.array([(times < grid[np.minimum(slots, len(grid) - 1)]).any()])
    has_test = bool(names[1:]) and analysis["group"] != SITE and not analysis.causes
    *terms, compared = _log_rank(times, (events > 0) & has_test, group, len(names))
    recorded, ends = in_source_unit(analysis, times), in_source_unit(analysis, grid)
    cuts = np.append(up_to(ends[:-1]), [ends[-1], up_to(ends[-1])])
    # The tests of two ends would differ by the terms of the events between them.
    tested = Ordered.of(lambda: recorded[observed > 0], b"log-rank")
    timed = [Timed.of(cuts, recorded, observed > 0, group == index) for index in range(len(names))]
    steps: list[Program[Any]] = [
        limits.terms.test.any_site(is_rounded), limits.passes(compared),
        apart(tested, cuts[-1:][:int(has_test)], limits),
        life_tables(cells, timed, Timed.of(cuts, recorded, observed > 0), limits)]
    (rounded,), may_compare, end_of_test, (tables, is_moved) = yield from together(steps)
    spread, counted = np.stack([each.spread for each in tables], axis=1), [each.counts for each in tables]
    fit: Document = dict(zip(("censored", "events"), folded(spread).tolist(), strict=True)) | {
        "groups": names, "nobs": sum(each["rows"] for each in counted), "rounded": bool(rounded),
        "is_exact": limits.is_off, "outlasting": spread[0, :, -1].tolist(), "counts": counted, "notes": [],
        "margins": [each.margins[:-1].tolist() for each in tables]}
    if is_moved:
        fit["notes"].append("the rows are counted at fewer times, because the difference from an earlier "
                            f"answer, or from the whole follow-up, would show {limits.rule}. In the second "
                            "case, end the times after the follow-up")
    if rounded:
        yield from coarse_grid.require_fine(
            grid, fit, functools.partial(_leaving_early, grid, times, observed > 0, group, limits))
    outweighed, causes = [], (rows[analysis["event"]] * events).astype(np.intp)

    def members(index: int) -> FollowUp:
        return FollowUp(slots, causes, (group == index) * (rows.weighting.values if rows.weighting else 1.0))

    if rows.weighting:
        fit["weighted"] = yield from together(weighted_curves.curve(table, members(index), rows.weighting)
                                              for index, table in enumerate(tables))
        if outweighed := [name for name, own, found in zip(names, counted, fit["weighted"], strict=True)
                          if own["shown"] and not found]:
            fit["notes"].append(f"there is no curve of {listed(outweighed)}{', and no test' * has_test}, "
                                "because one row outweighs the other events or censored rows: "
                                f"{rows.weighting.guard.remedy}")
        if horizon := analysis.options.get("restricted_mean"):
            widths = widths_of(grid, horizon, fit["rounded"])
            fit["mean_covariance"] = yield from weighted_curves.mean_covariance([
                hazards_of(fit, index).restricted_mean_influence(members(index), widths) * bool(own)
                for index, own in enumerate(fit["weighted"])], rows.weighting)
    if analysis.causes:
        fit["causes"] = yield from competing_risks.program([
            competing_risks.Group.of(members(index), fit, index)
            for index in range(len(names))], competing_risks.Causes(
                len(analysis.causes), rows[analysis["event"]], recorded, cuts), limits, rows.weighting)
        fit["notes"] += _notes_on_causes(analysis, fit, limits)
    # A group's observed less expected events and their variance would roughly show its few events.
    if failing := [name for name, each in zip(names, tables, strict=True)
                   if each.counts["rows"] and not each.spread.any()]:
        fit["notes"].append(f"there is no curve of {listed(failing)}{', and no log-rank test' * has_test}, "
                            f"because the number of events would show {limits.rule}: merge groups, or "
                            "choose later times" + ". Until then, the other groups have no exact counts"
                            * (len(failing) < len(names)))
    elif has_test and not len(end_of_test):
        fit["notes"].append("there is no log-rank test, because its difference from an earlier one would "
                            f"show {limits.rule}: use the same last time as that one, in the same unit")
    elif has_test and may_compare.all() and not outweighed:
        if rows.weighting:
            terms = yield from weighted_curves.score_terms(times, events > 0, group, len(names),
                                                           rows.weighting)
        excess, variance = yield from add_reals("observed less expected events, and their covariance", terms)
        fit["logrank"] = {"excess": excess.tolist(), "variance": variance.tolist()}
    elif has_test and not outweighed:
        fit["logrank"] = None
    if vague := [name for index, name in enumerate(names)
                 if counted[index]["rows"] and not last_of(fit, index) and name not in failing + outweighed]:
        fit["notes"].append(f"there is no curve of {listed(vague)}, because counts that do not show "
                            f"{limits.rule} are too coarse for so few rows: merge groups")
    return fit


def _notes_on_causes(analysis: Analysis, fit: Document, limits: Limits) -> Iterator[str]:
    for part in fit["causes"]["parts"]:
        if part[1:]:
            yield (f"the causes {listed([analysis.causes[each] for each in part])} are merged, because one "
                   f"of them would show {limits.rule}")
    if absent := [name for index, name in enumerate(fit["groups"])
                  if last_of(fit, index) and not fit["causes"]["groups"][index]]:
        yield (f"there is no incidence in {listed(absent)}, because a cause would show a few rows, alone or "
               "beside an earlier answer")


def folded(cells: Array) -> Array:
    """Counts the rows that outlast the grid at its last time."""
    return np.concatenate([cells[..., :-2], cells[..., -2:].sum(axis=2, keepdims=True)], axis=2)


def _log_rank(times: Array, is_event: Array, group: Array, size: int) -> tuple[Array, Array, Array]:
    """Returns each group's observed less expected events at this site, and their covariance.

    The last value is the number of events on which each group's terms rest.
    """
    ordered = [(np.sort(times[group == each]), np.sort(times[is_event & (group == each)]))
               for each in range(size)]
    excess, variance, compared = np.zeros(size), np.zeros((size, size)), np.zeros(size, np.int64)
    distinct, step = np.unique(times[is_event]), CHUNK_CELLS // size + 1
    for start in range(0, len(distinct), step):
        at = distinct[start:start + step]
        at_risk = np.array([len(own) - np.searchsorted(own, at) for own, _ in ordered])
        events = np.array([np.searchsorted(own, at, "right") - np.searchsorted(own, at)
                           for _, own in ordered])
        more = log_rank_terms(at_risk, events)
        excess, variance = excess + more[0], variance + more[1]
        compared += ((at_risk > 0) & (at_risk < at_risk.sum(axis=0))) @ events.sum(axis=0)
    return excess, variance, compared


def _leaving_early(grid: Array, times: Array, is_event: Array, group: Array, limits: Limits, step: int,
                   early: Array) -> Program[Array]:
    """Of the rows in the last step, estimates by group those that may leave before one of its events.

    Many studies follow all patients equally long. A site tells that time only if enough rows share it.
    """
    in_step = np.searchsorted(grid, times) == step
    times, is_event, group = times[in_step], is_event[in_step], group[in_step]
    end = times.max(initial=0)
    staying = np.count_nonzero(~is_event & (times == end))
    tells = staying >= max(limits.pooled, limits.own, DEFAULT_MIN_CELL)
    if not (yield from limits.passes(np.array([staying * tells]), if_empty=False))[0]:
        return early
    (sites, ends), = yield from add_reals("the end of the follow-up", [[tells, tells * end]], bits=WIDE_BITS)
    low, high = ends / sites * (1 - 1e-12), ends / sites * (1 + 1e-12)  # the mean of equal times is rounded
    if (yield from limits.terms.test.any_site(np.array([(times[is_event] > high).any()])))[0]:
        return early
    own = np.bincount(group[~is_event & (times < low)], minlength=len(early))
    most = np.ceil(early).astype(np.int64)
    _, highest = yield from limits.rough(own, most, resolution(int(most.max()), limits))
    return np.asarray(np.minimum(early, highest))
