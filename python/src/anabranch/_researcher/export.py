# SPDX-License-Identifier: Apache-2.0
"""Writes a run's folder of results."""

from __future__ import annotations

import contextlib
import pathlib
import secrets
import shutil
from collections.abc import Iterator, Sequence

from anabranch._base import documents
from anabranch._base.documents import Document
from anabranch._base.presence import exists
from anabranch._researcher.run import ENDED, Run
from anabranch.errors import AnabranchError
lazy from anabranch._researcher import analyses, baselines, comparison
lazy from anabranch._researcher.report import write_report


def require_new(target: pathlib.Path) -> None:
    if exists(target) and (not target.is_dir() or any(target.iterdir())):
        raise AnabranchError(f"{target} already exists and is not empty: choose another output")


@contextlib.contextmanager
def new_folder(target: pathlib.Path) -> Iterator[pathlib.Path]:
    """Yields a draft, whose files appear in the target only if all could be written."""
    require_new(target)
    is_new, draft = not exists(target), target / f".unfinished-{secrets.token_hex(4)}"
    draft.mkdir(parents=True)
    try:
        yield draft
        for file in list(draft.iterdir()):
            file.rename(target / file.name)
    except BaseException:
        shutil.rmtree(target if is_new else draft, ignore_errors=True)
        raise
    draft.rmdir()


def export_folder(run: Run, result: Document, target: pathlib.Path, compared: Sequence[Document] = ()
                  ) -> None:
    """result: empty unless the run has a decoded one. compared: those of its model and its baselines"""
    unfinished = ["checkpoints", "*.unfinished", *([] if run.state in ENDED else ["*.safetensors"])]
    with new_folder(target) as draft:
        shutil.copytree(run.folder, draft, dirs_exist_ok=True, ignore=shutil.ignore_patterns(*unfinished))
        draft.chmod(0o700)  # it has got the mode of the store, which may be a read-only backup
        if "outdated" in result or result and not exists(draft / "result.json"):
            documents.write(draft / "result.json", result)
        if result and run.task == "analysis":
            analyses.export_beside(result, draft)
        if compared:
            documents.write(draft / baselines.FILE, {"evaluations": compared})
        write_report(draft, run, comparison.rounds(run))
