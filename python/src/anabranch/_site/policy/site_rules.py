# SPDX-License-Identifier: Apache-2.0
"""What a site's site.yaml alone says about a run. Standing sites and simulations both ask here."""

from __future__ import annotations

import dataclasses
import functools
import json
from collections.abc import Iterator, Mapping, Sequence
from typing import NamedTuple

from anabranch._base.documents import Document
from anabranch._base.shareable import RefusalError
from anabranch._protocol.privacy._pair_masks import FEWEST_SITES
from anabranch._protocol.privacy._schemes import SCHEMES
from anabranch._questions.analyses import versions
from anabranch._questions.analyses.definition import APP, BOOSTING, EVALUATION, PERMISSIONS, Analysis
from anabranch._questions.analyses.prediction import FittedModel
from anabranch._questions.disclosure.limits import Limits
from anabranch._questions.studies.definition import Study
from anabranch._questions.studies.stored import STUDY, is_study
from anabranch._questions.totals.prepared_query import preparation_of, read_query
from anabranch._questions.totals.query import LAYOUT
from anabranch._site.policy.permissions import STATISTICS, TRAINING, Permission, lacking
from anabranch._site.policy.site_config import SiteConfig
from anabranch._tables.preparation import NONE, Preparation
from anabranch.errors import AnabranchError

ANALYSIS = "analysis"
TASKS = TRAINING, STATISTICS, EVALUATION, ANALYSIS
UPGRADE = "ask the site to upgrade Anabranch"
MAX_LISTED = 300  # characters of names, because the server keeps 500 of a status


@dataclasses.dataclass(frozen=True)
class Use:
    """What a run uses at a site.

    kind: as a permission lists it
    dataset, columns: None and empty for an app that opens the files itself
    layout: of the totals of statistics
    entries: of a study, by name. Each is judged as a run of its own
    """

    kind: str
    dataset: str | None = None
    columns: Sequence[str] = ()
    analysis: Analysis | None = None
    preparation: Preparation = NONE
    layout: int | None = None
    entries: Mapping[str, Use] = dataclasses.field(default_factory=dict)

    @property
    def datasets(self) -> list[str]:
        return list(dict.fromkeys(filter(None, (each.dataset for each in [self, *self.entries.values()]))))

    @property
    def shows_site_totals(self) -> bool:
        return (bool(self.analysis and self.analysis.is_by_site and self.kind != EVALUATION)
                or any(each.shows_site_totals for each in self.entries.values()))

    @staticmethod
    def of(task: str, given: Document | None, has_app: bool) -> Use:
        """Raises AnabranchError if the run's input cannot be read."""
        if isinstance(use := _parsed(task, json.dumps(given), has_app), str):
            raise AnabranchError(use)
        return use

    @staticmethod
    def read(task: str, given: Document | None, has_app: bool) -> Use:
        if task == STATISTICS:
            query = read_query(given)
            preparation, names = preparation_of(query), [column.name for column in query.columns]
            return Use(task, query.dataset,
                       preparation.sources([*names, *preparation.selecting]) if preparation
                       else names, None, preparation, query.layout)
        if task == ANALYSIS and is_study(given) and not has_app:
            study = Study.read(given)
            return Use(STUDY, study.datasets[0], entries={name: Use.read(each.task, each.alone(), False)
                                                          for name, each in study.entries.items()})
        if task == ANALYSIS:
            analysis = Analysis.read(given)
            return Use(APP if has_app else analysis.permission, analysis.dataset, analysis.sources, analysis,
                       analysis.preparation)
        if has_app or task == TRAINING:
            return Use(task)
        analysis = FittedModel.read(given).analysis
        return Use(EVALUATION, str((given or {}).get("dataset")), analysis.sources, analysis,
                   analysis.preparation)


class Grant(NamedTuple):
    """The columns of a dataset that some kind of question may use. None stands for everybody, or for all."""

    dataset: str
    researchers: list[str] | None
    columns: list[str] | None


class Consent(NamedTuple):
    """why: the reason that a run shows the site's own sums, as in "it is not masked"; empty if it hides them

    is_given: whether site.yaml alone consents to the site's own totals in such a run
    """

    why: str
    is_given: bool

    @property
    def is_missing(self) -> bool:
        """Whether the run waits until the site approves it."""
        return bool(self.why) and not self.is_given


@functools.lru_cache(64)
def _parsed(task: str, text: str, has_app: bool) -> Use | str:
    """A site's main loop asks about each offer many times. Text says why the input cannot be read."""
    try:
        return Use.read(task, json.loads(text), has_app)
    except AnabranchError as problem:
        return str(problem)


def objection(config: SiteConfig, task: str, given: Document | None, submitter: str | None, protection: str,
              *, noise: str = "none", has_app: bool = False, scheme: str | None = None,
              sites: int = FEWEST_SITES) -> RefusalError | None:
    """Returns why the site refuses a run before it reads any data, or None.

    given: the run's input
    submitter: None leaves out the rules on who may submit
    protection, noise: the run's `protection.kind` and `noise.by`
    scheme: its `protection.scheme`; None leaves out the rule on that
    sites: how many the run has
    """
    if submitter is not None and config.researchers is not None and submitter not in config.researchers:
        return RefusalError(f"researchers in site.yaml lacks {submitter}",
                            f"ask the site to accept runs from {submitter}, or leave this site out",
                            "permission")
    if task not in TASKS:
        return RefusalError("the site needs a newer release for this kind of run", UPGRADE, "outdated")
    if below := _below_floor(config, task, protection, noise, sites):
        return below
    if scheme and scheme not in SCHEMES:
        return RefusalError("the site needs a newer release for this protection.scheme", UPGRADE, "outdated")
    if scheme and config.scheme not in (None, scheme):
        return RefusalError(f"the site requires protection.scheme={config.scheme}",
                            f"submit the run with protection.scheme={config.scheme}", "floor")
    try:
        use = Use.of(task, given, has_app)
        _require_current(task, given, use)
    except RefusalError as refusal:
        return refusal
    except AnabranchError as problem:
        what = "these statistics" if task == STATISTICS else "this analysis"
        return RefusalError(f"the site may need a newer release for {what}: {problem}", UPGRADE, "outdated")
    refusals = [_against(config, each, submitter, has_app) for each in use.entries.values() or [use]]
    return refusals[0] if all(refusals) else None


def _against(config: SiteConfig, use: Use, submitter: str | None, has_app: bool = False
             ) -> RefusalError | None:
    return (_without_permission(config, use, submitter) or (None if has_app else _not_opted_in(config, use))
            or _not_prepared(config, use) or _beyond_tree_limits(config, use))


def refused_entries(config: SiteConfig, given: Document | None, submitter: str | None
                    ) -> dict[str, list[str]]:
    """The cause and the remedy for each analysis of a study that the site refuses. It answers the others."""
    entries = Use.of(ANALYSIS, given, False).entries if is_study(given) else {}
    return {name: [refusal.cause, refusal.remedy] for name, use in entries.items()
            if (refusal := _against(config, use, submitter))}


def limits_of(config: SiteConfig, is_masked: bool) -> Limits:
    return Limits(config.min_cell, is_masked, config.min_pooled_cell,
                  shows_tree_cells=bool(config.trees["allow_small_tree_cells"]))


def consent_of(config: SiteConfig, use: Use, protection: str, sites: int) -> Consent:
    """protection: the run's `protection.kind`. sites: how many it has"""
    if sites < FEWEST_SITES:
        return Consent("it has fewer than three sites", config.consents_to_all)
    if protection != "masked":
        return Consent("it is not masked", config.consents_to_all)
    return Consent("it asks for results by site" if use.shows_site_totals else "", config.allows_site_totals)


def fitting(config: SiteConfig, use: Use, submitter: str | None) -> list[Permission]:
    """The permissions that cover the whole run now, in the order of site.yaml."""
    return [each for each in _of(config, submitter) if _covers(each, use) and not each.has_ended]


def grants(config: SiteConfig) -> list[Grant]:
    """A question that uses a column outside of these is refused. One that does not may be refused too."""
    if config.privacy["noise"]:
        return []
    found = [] if config.permissions else [
        Grant(dataset, config.researchers, _columns_for(config, dataset, (STATISTICS, *PERMISSIONS), None))
        for dataset in config.data]
    for each in (each for each in config.permissions if not each.has_ended):
        people = [name for name in each.researchers
                  if config.researchers is None or name in config.researchers]
        kinds = [kind for kind in each.kinds if kind != TRAINING]
        found += [Grant(dataset, people, _columns_for(config, dataset, kinds, each.columns))
                  for dataset in each.datasets]
    return [each for each in found if each.columns != [] and each.researchers != []]


def _columns_for(config: SiteConfig, dataset: str, kinds: Sequence[str], limit: list[str] | None
                 ) -> list[str] | None:
    lists = [None if kind == APP else _opt_in(config, kind, dataset)[1] for kind in kinds]
    if None in lists:
        return limit
    names = list(dict.fromkeys(name for each in lists for name in each or ()))
    return names if limit is None else [name for name in names if not lacking([name], limit)]


def conflicts(config: SiteConfig) -> Iterator[str]:
    """Yields what a permission states in vain, because it has ended, or another entry overrides it."""
    for each in config.permissions:
        start = f"the permission {each.name}"
        if each.has_ended:
            yield (f"{start} has ended, at {each.end}: extend it, or leave it in place. Without any "
                   "permission, the site would accept whatever its other keys permit")
            continue
        for other in config.permissions:
            if other is not each and not other.has_ended and _includes(other, each):
                yield f"{start} limits nothing while {other.name} lasts, which covers the same runs"
        if config.researchers is not None and (others := lacking(each.researchers, config.researchers)):
            yield f"{start} does not apply to {', '.join(others)}: add them to researchers too"
        if config.privacy["noise"] and (exact := [kind for kind in each.kinds if kind != TRAINING]):
            yield f"{start} does not apply to {', '.join(exact)}, because privacy.noise permits only training"
        for kind in each.kinds:
            for dataset in each.datasets if kind in (STATISTICS, *PERMISSIONS) else ():
                key, listed = _opt_in(config, kind, dataset)
                if listed is not None and (not each.columns or lacking(each.columns, listed)):
                    yield (f"{start} is limited by {key}, which lists {', '.join(listed) or 'no column'}: "
                           f"extend that list, or remove {key.partition('.')[0]} so that the permissions "
                           "decide alone")


def _require_current(task: str, given: Document | None, use: Use) -> None:
    for each in use.entries.values():
        if each.analysis:
            versions.require_current(each.analysis.version)
        else:
            versions.require_current(each.layout, LAYOUT)
    if task == STATISTICS:
        versions.require_current(use.layout, LAYOUT)
    elif use.analysis or use.entries:  # an evaluated model keeps the version that it was fitted with
        versions.require_current((given or {}).get("version"))


def _below_floor(config: SiteConfig, task: str, protection: str, noise: str, sites: int
                 ) -> RefusalError | None:
    """The client checks every plan's protection and noise again, whatever the offer says."""
    wanted = config.privacy["noise"]
    if task != TRAINING and wanted:
        return RefusalError("the site requires noise, which exact totals do not have", "leave this site out",
                            "floor")
    # A validation at one or two sites cannot have masks, so it waits for the site's approval instead.
    is_validation = task == EVALUATION and sites < FEWEST_SITES
    if config.protection == "masked" and protection != "masked" and not is_validation:
        return RefusalError("the site requires protection.kind=masked",
                            "submit the run with protection.kind=masked", "floor")
    if wanted not in (None, noise):
        return RefusalError(f"the site requires noise.by={wanted}", f"submit the run with noise.by={wanted}",
                            "floor")
    return None


def _of(config: SiteConfig, submitter: str | None) -> list[Permission]:
    return [each for each in config.permissions if submitter is None or submitter in each.researchers]


def _covers(permission: Permission, use: Use) -> bool:
    if use.kind not in permission.kinds:
        return False
    if use.dataset is None:
        return permission.columns is None
    return use.dataset in permission.datasets and not permission.lacking(use.columns)


def _includes(wide: Permission, narrow: Permission) -> bool:
    has_columns = not wide.lacking(narrow.columns) if narrow.columns else wide.columns is None
    return (has_columns and set(narrow.researchers) <= set(wide.researchers)
            and set(narrow.datasets) <= set(wide.datasets) and set(narrow.kinds) <= set(wide.kinds))


def _without_permission(config: SiteConfig, use: Use, submitter: str | None) -> RefusalError | None:
    """Looks only at the submitter's own permissions, and names none, because others can read a refusal."""
    if not config.permissions or fitting(config, use, submitter):
        return None
    own, who = _of(config, submitter), submitter or "any researcher"
    if any(_covers(each, use) for each in own):
        return RefusalError(f"the site's permission for this run of {who} has ended",
                            "ask the site to extend it", "permission")
    if not (own := [each for each in own if not each.has_ended]):
        return RefusalError(f"the site has no current permission for {who}",
                            "ask the site for a permission, or leave this site out", "permission")
    start = f"the site has no permission for {who} that covers"
    if not (own := [each for each in own if use.kind in each.kinds]):
        return RefusalError(f"{start} the kind {use.kind}", f"ask the site to permit the kind {use.kind}",
                            "permission")
    if use.dataset is None:
        return RefusalError(f"{start} {use.kind} with an app, which can read all columns",
                            f"ask the site to permit {use.kind} on all columns of a dataset", "permission")
    if not (own := [each for each in own if use.dataset in each.datasets]):
        return RefusalError(f"{start} {use.kind} on the dataset {use.dataset}",
                            f"ask the site to permit the dataset {use.dataset}, or choose another one",
                            "permission")
    others = min((each.lacking(use.columns) for each in own), key=len)
    together = " together with the run's other columns" if own[1:] else ""
    return RefusalError(f"{start} {use.kind} on {_listed(others)}{together}", _ask_for(others), "permission")


def _opt_in(config: SiteConfig, kind: str, dataset: str) -> tuple[str, Sequence[str] | None]:
    """Returns the key that lists the columns, and its list. None leaves the decision to the permissions."""
    if kind == STATISTICS:
        section, key, listed = STATISTICS, dataset, config.statistics.get(dataset, ())
    else:
        section, key, listed = "analyses", f"{dataset}.{kind}", config.analyses.get(dataset, {}).get(kind, ())
    return f"{section}.{key}", listed if section in config.opt_ins or not config.permissions else None


def _not_opted_in(config: SiteConfig, use: Use) -> RefusalError | None:
    """A run without an app has no code, so the site's list of columns takes the place of an approval."""
    if use.dataset is None:
        return None
    key, listed = _opt_in(config, use.kind, use.dataset)
    if listed is None or not (others := lacking(use.columns, listed)):
        return None
    remedy = (_ask_for(others) if listed
              else f"ask the site to permit {use.kind} on {_named(others)}, or leave this site out")
    return RefusalError(f"{key} in site.yaml lacks {_listed(others)}", remedy, "permission")


def _not_prepared(config: SiteConfig, use: Use) -> RefusalError | None:
    """These opt-ins apply to every question, also to that of an app, and whatever a permission covers."""
    preparation = use.preparation
    for section, names in ("derive", preparation.derived), ("where", preparation.selecting):
        if others := lacking(preparation.sources(names), config.prepared[section].get(str(use.dataset), ())):
            return RefusalError(f"{section}.{use.dataset} in site.yaml lacks {_listed(others)}",
                                f"ask the site to permit {_named(others)} under {section}, or change "
                                f"{section}", "permission")
    return None


def _beyond_tree_limits(config: SiteConfig, use: Use) -> RefusalError | None:
    if use.kind != BOOSTING or not use.analysis:
        return None
    for key, own in ("max_depth", "max_tree_depth"), ("max_bin", "max_tree_bins"):
        if use.analysis[key] > (most := config.trees[own]):
            return RefusalError(f"{key} exceeds {most}, this site's privacy.{own}",
                                f"set {key} to at most {most}", "permission")
    return None


def _listed(names: Sequence[str]) -> str:
    text = ", ".join(names)
    return text if len(text) <= MAX_LISTED else f"{text[:MAX_LISTED]}... ({len(names)} in all)"


def _named(columns: Sequence[str]) -> str:
    names = " and ".join(columns) if len(columns) == 2 else ", ".join(columns)
    return names if len(names) <= MAX_LISTED else "these columns"


def _ask_for(columns: Sequence[str]) -> str:
    return f"ask the site to permit {_named(columns)}, or leave {'them' if columns[1:] else 'it'} out"
