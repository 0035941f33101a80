# SPDX-License-Identifier: Apache-2.0
"""What the service gives the process of one run, in the run's `task.json`."""

from __future__ import annotations

import dataclasses
import os
import pathlib
from collections.abc import Callable, Mapping, Sequence
from typing import Any

from anabranch._base import documents
from anabranch._base.documents import Document

FILE = "task.json"
COMPLETE = "sums-complete"  # a file by which the service tells the process that the server has all sums
Rules = Mapping[str, Callable[[Any, Any], bool]]


@dataclasses.dataclass(frozen=True, kw_only=True)
class WorkerConfig:
    """The run as the server has offered it, and the part of site.yaml that applies to it.

    data: the path of each dataset that the run may read
    floor: the arguments of the site's privacy floor
    min_cell, min_pooled_cell: as in site.yaml
    shows_own: whether the site has consented to its own totals in this run, in site.yaml or by an approval
    refused: the cause and the remedy for each analysis of a study that site.yaml does not permit
    subsets: the file of remembered subsets
    place: from `copies.place_of`
    sandbox: what site.yaml adds to the sandbox of the run's app; None if there is no sandbox
    secret_variables: those of the environment that an app does not get
    holds_round: whether the round waits while the site retries after an error
    shared_run: if the run shares a job, a text that tells it and its question from all others
    turn: in that job, as the offer has it; None once the server has all sums
    """

    task: str
    input: Document | None = None
    code: str = ""
    extra: Mapping[str, str] = dataclasses.field(default_factory=dict)
    seed: int = 0
    federation: str = ""
    invitation: str = ""
    key: str = ""
    token_callback: str | None = None
    data: Mapping[str, str] = dataclasses.field(default_factory=dict)
    tables: Mapping[str, Document] = dataclasses.field(default_factory=dict)
    floor: Mapping[str, Any] = dataclasses.field(default_factory=dict)
    journal: str = ""
    min_cell: int | None = None
    min_pooled_cell: int | None = None
    shows_own: bool = False
    shows_tree_cells: bool = False
    refused: Mapping[str, Sequence[str]] = dataclasses.field(default_factory=dict)
    subsets: str | None = None
    place: str = ""
    max_memory: int | None = None
    launch: Sequence[str] = ()
    sandbox: Document | None = None
    secret_variables: Sequence[str] = ()
    share_errors: bool = False
    holds_round: bool = False
    shared_run: str | None = None
    turn: Document | None = None

    @staticmethod
    def read(folder: pathlib.Path) -> WorkerConfig:
        stored = documents.read(folder / FILE)
        return WorkerConfig(**{each.name: stored[each.name] for each in dataclasses.fields(WorkerConfig)
                               if each.name in stored})

    def write(self, folder: pathlib.Path) -> None:
        documents.write(folder / FILE, vars(self))

    @property
    def paths(self) -> dict[str, pathlib.Path]:
        return {name: pathlib.Path(path) for name, path in self.data.items()}

    @property
    def app_data(self) -> list[str]:
        """The paths that the run's app reads itself. An analysis gets its columns from the worker."""
        return [] if self.task == "analysis" else list(self.data.values())

    def may_continue_as(self, wanted: WorkerConfig) -> bool:
        """Whether a process that was started with this configuration need not restart."""
        return _permits(vars(self), vars(wanted), _CONFIG)


def is_first_rank() -> bool:
    return os.environ.get("RANK", "0") == "0"


def leave_ranks() -> bool:
    """For a task that needs only one process. Returns whether this is that one."""
    is_first = is_first_rank()
    for name in "RANK", "LOCAL_RANK", "WORLD_SIZE":
        os.environ.pop(name, None)
    return is_first


# Whether the new value permits all that the old one did. Any change of another key restarts the process.
_FLOOR: Rules = {
    "min_rows": lambda old, new: new <= old,
    "metrics": lambda old, new: new is None or old is not None and set(old) <= set(new),
    "allow_signs": lambda old, new: new,
    "allow_shared_low_rank": lambda old, new: new}
_CONFIG: Rules = {
    "data": lambda old, new: old.items() <= new.items(),
    "floor": lambda old, new: _permits(old, new, _FLOOR),
    "secret_variables": lambda old, new: True,
    "share_errors": lambda old, new: new,
    "turn": lambda old, new: new is None}


def _permits(old: Document, new: Document, rules: Rules) -> bool:
    return old.keys() == new.keys() and all(
        old[key] == new[key] or key in rules and rules[key](old[key], new[key]) for key in old)
