# SPDX-License-Identifier: Apache-2.0
"""`anabranch site decline` and `site prune`."""

from __future__ import annotations

import time
import warnings

from anabranch._base.printable import printable
from anabranch._commands.output import byte_count
from anabranch._site import decisions, pruning, status_file
from anabranch._site.past_runs import all_runs, run_named, size_of
from anabranch._site.site_folder import SiteFolder
from anabranch.errors import AnabranchError, AnabranchWarning

MAX_REASON = 300  # the server keeps 500 characters of a status
DEFAULT_DAYS = 30
DAY_SECONDS = 24 * 3600


def decline(folder: SiteFolder, name: str, reason: str, undo: bool) -> None:
    if len(reason := printable(reason.strip())) > MAX_REASON:
        raise AnabranchError(f"the reason has {len(reason)} characters: shorten it to {MAX_REASON}")
    run = run_named(folder, name)
    if undo:
        if folder.declined(run.folder.name) is None:
            raise AnabranchError(f"this site has not declined run {run.name}")
        if not run.is_open:
            raise AnabranchError(f"run {run.name} has ended, so the site cannot join it any more")
        if pruning.is_pruned(run):
            raise AnabranchError(f"run {run.name} has been pruned, so the site lacks the state to continue "
                                 "it: ask for a new run")
        decisions.undo_decline(folder, run.folder.name)
        print(f"run {run.name} is no longer declined. If that has suspended it, its researcher or the "
              "operator must resume it")
        return
    if is_withdrawn := decisions.withdraw_study(folder, run.folder.name):
        print(f"later runs of the study of run {run.name} need a new approval")
    if not run.is_open or run.is_complete:
        if is_withdrawn:
            return
        raise AnabranchError(f"run {run.name} has already ended, so there is nothing to decline")
    decisions.decline(folder, run.folder.name, reason)
    print(f"declined run {run.name}; the operator sees that" + (" and your reason" if reason else ""))
    if status_file.connection(folder) == status_file.UNKNOWN:
        warnings.warn("the running site may be of release 0.3, which ignores this: restart it",
                      AnabranchWarning, stacklevel=2)


def prune(folder: SiteFolder, name: str | None, days: float | None, dry_run: bool) -> None:
    """Without a run's name, it takes all that have not changed for so many days."""
    days = DEFAULT_DAYS if days is None else days
    runs = [run_named(folder, name)] if name else all_runs(folder)
    if name and (obstacle := pruning.obstacle(runs[0], folder, is_named=True)):
        raise AnabranchError(f"run {runs[0].name} cannot be pruned, because {obstacle}")
    freed, recent = 0, 0
    for run in runs:
        if not (paths := pruning.disposable(run)):
            continue
        if obstacle := pruning.obstacle(run, folder, is_named=bool(name)):
            print(f"kept run {run.name}, because {obstacle}")
        elif not name and days and run.changed_at > time.time() - days * DAY_SECONDS:
            recent += 1
        else:
            size = sum(map(size_of, paths))
            if not dry_run:
                pruning.prune(run)
            freed += size
            print(f"{'would prune' if dry_run else 'pruned'} run {run.name} ({byte_count(size)})")
    if recent:
        print(f"kept {recent} more from the last {days:g} days; see --older-than")
    print(f"{'would free' if dry_run else 'freed'} {byte_count(freed)}")
