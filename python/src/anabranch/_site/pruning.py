# SPDX-License-Identifier: Apache-2.0
"""Deletes the models, logs and working files of runs that are over, or that the site has declined."""

from __future__ import annotations

import pathlib
import shutil

from anabranch._base import documents, held_files
from anabranch._base.presence import exists
from anabranch._site import provenance, status_file
from anabranch._site.past_runs import NO_RESULT, SiteRun
from anabranch._site.site_folder import SiteFolder
from anabranch._training.client import sent_log
from anabranch.errors import AnabranchError

# These say what the run was, and keep a restored server from having the site answer it a second time.
_MARKERS = "task.json", "finished.json", "closed", NO_RESULT, provenance.FILE, provenance.INPUTS
# The records of what has left the site.
_ACCOUNTS = sent_log.FILE, "releases"
# Every start creates these, and `prune` deletes them before anything in "state".
_SIGNS_OF_STATE = "launch", "log.txt"


def obstacle(run: SiteRun, folder: SiteFolder, is_named: bool) -> str | None:
    """Returns why the run's files must stay, or None.

    is_named: whether the user has asked for this very run. Only then is a decline made final
    """
    if not folder.has_inbox:
        return "the site has lost the server's list of runs, so it may still continue"
    if run.is_open and run.is_complete:
        return "the server has not closed it yet"
    if run.is_open and not (is_named and run.state == "declined"):
        decline = f"'anabranch site decline {run.name}' and then " * (run.state != "declined")
        return (f"it may still continue. To leave it for good, use {decline}"
                f"'anabranch site prune {run.name}'")
    if run.is_open and _may_miss_decline(run, folder):
        return "the running site has not stopped it yet: try again in a minute, or stop the site first"
    return "a process is still using it" if run.is_in_use else None


def _may_miss_decline(run: SiteRun, folder: SiteFolder) -> bool:
    """The site may be about to start the run's process, or be of release 0.3, which ignores a decline."""
    link = status_file.connection(folder)
    if link["state"] == "stopped" or run.folder not in map(folder.run, folder.offers()):
        return link == status_file.UNKNOWN
    entry = folder.path / status_file.HISTORY / f"{run.folder.name}.json"
    return not exists(entry) or documents.read(entry).get("state") not in ("refused", "failed")


def is_pruned(run: SiteRun) -> bool:
    """Whether the run has started here, and may have lost some of its state since."""
    return (exists(run.folder / "task.json")
            and not any(exists(run.folder / name) for name in _SIGNS_OF_STATE))


def disposable(run: SiteRun) -> list[pathlib.Path]:
    state = run.folder / "state"
    return sorted([*(each for each in run.folder.glob("*") if each.name not in (*_MARKERS, state.name)),
                   *(each for each in state.glob("*") if each.name not in _ACCOUNTS)])


def prune(run: SiteRun) -> None:
    """The caller has checked for an obstacle. A link is deleted, and not what it leads to."""
    for path in disposable(run):
        try:
            if path.is_dir() and not path.is_symlink():
                shutil.rmtree(path)
            else:
                held_files.remove(path)
        except OSError as problem:
            raise AnabranchError(f"run {run.name} is only partly pruned, because {path} cannot be deleted "
                                 f"({problem.strerror}): delete it yourself, and prune again") from None
