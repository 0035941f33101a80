# SPDX-License-Identifier: Apache-2.0
"""Deletes the models, logs and working files of runs that are over."""

from __future__ import annotations

import pathlib
import shutil

from anabranch._base import held_files
from anabranch._daemon import provenance
from anabranch._daemon.past_runs import SiteRun
from anabranch._daemon.site_folder import SiteFolder
from anabranch._site import sent_log
from anabranch.errors import AnabranchError

# These say what the run was, and keep a restored server from having the site answer it a second time.
_MARKERS = "task.json", "finished.json", "closed", provenance.FILE
# The records of what has left the site.
_ACCOUNTS = sent_log.FILE, "releases"


def obstacle(run: SiteRun, folder: SiteFolder) -> str | None:
    """Returns why the run's files must stay, or None."""
    if not folder.has_inbox:
        return "the site has lost the server's list of runs, so it may still continue"
    if run.is_open:
        return "the server has not closed it yet" if run.state == "finished" else "it may still continue"
    return "a process is still using it" if run.is_in_use else None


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
