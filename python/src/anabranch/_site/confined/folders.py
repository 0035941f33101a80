# SPDX-License-Identifier: Apache-2.0
"""The parts of a run's folder that its app's process can see."""

from __future__ import annotations

import pathlib

from anabranch._base import documents, held_files
from anabranch._base._durable import make_private_folder, sync_folder
from anabranch._site import worker_config

FAILURES = "failure-*.json"
# Up to release 0.5, these lay beside the worker's own files.
_OF_THE_APP = ("local.npz", "local.staged", "local-unused-*.npz", "training", "initial", "persisted-*",
               "method-*.npz", "method.staged", "rank*")
_DOWNLOADS = "block-*", "download-*"


class AppFolders:
    """state: the app's checkpoints, local tensors and client methods' state
    blocks: the downloaded versions, which the worker writes
    scratch: temporary files
    hidden: lists the site's "secrets" and all its "data", whose paths the app must not learn from its task,
        and the "programs" that the site runs outside the sandbox
    """

    def __init__(self, run: pathlib.Path) -> None:
        self.run, self.code, self.work, self.launch = run, run / "code", run / "work", run / "launch"
        self.state, self.blocks = run / "state" / "app", run / "state" / "blocks"
        self.scratch, self.hidden = run / "scratch", run / "hidden.json"

    @property
    def readable(self) -> list[pathlib.Path]:
        return [self.code, self.launch, self.blocks, self.run / worker_config.FILE]

    @property
    def writable(self) -> list[pathlib.Path]:
        return [self.work, self.state]

    def prepare(self, hidden: documents.Document) -> None:
        """Call it while the run has no process."""
        old = self.run / "state"
        for folder in old, self.scratch:
            make_private_folder(folder)
        documents.write(self.hidden, hidden)
        for folder, patterns in (self.state, _OF_THE_APP), (self.blocks, _DOWNLOADS):
            make_private_folder(folder)
            if earlier := [file for pattern in patterns for file in old.glob(pattern)]:
                for file in earlier:
                    held_files.replace(file, folder / file.name)
                sync_folder(folder)
                sync_folder(old)
            for file in *folder.glob("*.unfinished"), *folder.glob(FAILURES):
                held_files.discard(file)
