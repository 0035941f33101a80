# SPDX-License-Identifier: Apache-2.0
"""Reads site.yaml again when it changes."""

from __future__ import annotations

import dataclasses
from collections.abc import Callable
from time import monotonic

from anabranch._site.policy.site_config import SiteConfig
from anabranch.errors import AnabranchError

# The first half of a file is often valid, and may lack the limits. So a file must stay the same for a while.
SETTLE_SECONDS = 2
PATIENCE_SECONDS = 10  # with a file that keeps changing
_UNDER_PRIVACY = {"protection", "min_cell", "min_pooled_cell", "trees", "shares_provenance", "scheme",
                  "allows_site_totals", "shares_catalog"}


def _changed_keys(old: SiteConfig, new: SiteConfig) -> list[str]:
    """Names them as the file does, which some fields of the settings do not."""
    names = ["privacy" if each.name in _UNDER_PRIVACY else each.name for each in dataclasses.fields(new)
             if each.name not in ("opt_ins", "prepared", "queries")
             and getattr(new, each.name) != getattr(old, each.name)]
    names += sorted(set(old.opt_ins) ^ set(new.opt_ins))
    names += [section for section, columns in new.prepared.items() if columns != old.prepared[section]]
    return list(dict.fromkeys(names))


class ConfigWatch:
    """Tells the site's administrator what each change does.

    config: the last settings that were valid
    is_changing: whether the file is being written, so that no run may start
    is_broken: whether the site cannot tell what is permitted, so that no run may continue
    """

    def __init__(self, config: SiteConfig, say: Callable[[str], None]) -> None:
        self.config, self._say, self._problem = config, say, ""
        self._content = self._read()
        self._was_empty = not self._content.strip() if self._content is not None else False
        self._changed_at, self._changing_since = 0.0, 0.0
        self.is_changing = False
        self._load()  # the file may have changed since the caller has read it

    @property
    def is_broken(self) -> bool:
        return bool(self._problem)

    def refresh(self) -> None:
        content, now = self._read(), monotonic()
        if content != self._content:
            self._changing_since = self._changing_since if self.is_changing else now
            self._content, self._changed_at, self.is_changing = content, now, True
            if now > self._changing_since + PATIENCE_SECONDS:
                self._note(f"{self.config.file} keeps changing")
        elif now >= self._changed_at + SETTLE_SECONDS and (self.is_changing or self.is_broken):
            self._load()

    def _read(self) -> bytes | None:
        try:
            return self.config.file.read_bytes()
        except OSError:
            return None

    def _load(self) -> None:
        old, is_empty = self.config, self._content is not None and not self._content.strip()
        try:
            if is_empty and not self._was_empty:
                raise AnabranchError(f"{old.file} is empty")
            new = SiteConfig.read(old.file)
            if new.state.resolve() != old.state.resolve():  # `site reject` would write to the new folder
                raise AnabranchError(f"{old.file}: state has changed, so restart the site or change it back")
            for name in new.queries:
                if not new.data[name].exists():  # a long query would interrupt the site's heartbeats
                    raise AnabranchError(f"data.{name} has no snapshot: run 'anabranch site refresh'")
        except (AnabranchError, OSError) as problem:
            self.is_changing = False
            self._note(str(problem))
            return
        if self._read() != self._content:
            self.is_changing = True
            return
        if changed := _changed_keys(old, new):
            self._say(f"{old.file} has changed: {', '.join(changed)}")
        elif self._problem:
            self._say(f"{old.file} is valid again")
        self.config, self._problem, self.is_changing, self._was_empty = new, "", False, is_empty

    def _note(self, problem: str) -> None:
        if problem != self._problem:
            self._say(f"all runs are paused: {problem}".replace("\n", " "))
        self._problem = problem
