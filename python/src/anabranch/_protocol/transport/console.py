# SPDX-License-Identifier: Apache-2.0
"""What a person sees while a client takes part."""
from __future__ import annotations

import shutil
import sys
import time
from typing import Mapping

from anabranch._base.printable import encodable
from anabranch._protocol.wire.records import Fields
from anabranch._protocol.privacy._pair_masks import is_between_sites

OUTCOMES = {
    "FOLDED": "update aggregated", "SURPLUS": "update not needed: the round had enough updates",
    "LATE": "update too late", "EXPIRED": "update expired: it was incomplete, or the round failed",
    "REJECTED": "update rejected", "DUPLICATE": "duplicate update", "EVALUATED": "model evaluated",
    "NOT LISTED": "not counted: the round had already closed",
    "LOST": "outcome unknown: the receipt is no longer available"}
PROTECTIONS = {
    "PLAIN": "not protected from the job", "SEALED": "sealed: only the job can decrypt them",
    "MASKED": "masked (secure aggregation)", "ENCRYPTED": "homomorphically encrypted",
    "BETWEEN_SITES": "masked (secure aggregation) between the sites"}
BAR = 20


class Console:
    """Prints lines that stay; on a terminal also one at the bottom that says what goes on now."""

    def __init__(self, quiet: bool = False) -> None:
        self._quiet = quiet or sys.stdout is None  # as under pythonw.exe
        self._live = not self._quiet and sys.stdout.isatty()
        self._status, self._reason, self._round = "", "", 0
        self._sizes: dict[int, int] = {}  # of the updates that await a receipt, by round
        self._protection = "PLAIN"
        self.rounds: list[dict[str, object]] = []

    def say(self, text: str) -> None:
        """A line that stays."""
        if not self._quiet:
            self._show("")
            print(encodable(text), flush=True)

    def now(self, text: str) -> None:
        """What goes on now."""
        if self._live and text != self._status:
            self._show(text)

    def _show(self, text: str) -> None:
        if self._live:
            width = shutil.get_terminal_size().columns - 1
            line = encodable(text)[:width]
            # The classic console of Windows prints escape sequences as text.
            line = f"{line.ljust(width)}\r" if sys.platform == "win32" else f"{line}\x1b[K"
            print(f"\r{line}", end="", flush=True)
            self._status = text

    def progress(self, what: str, done: int, of: int) -> None:
        """A bar."""
        full = BAR * done // max(1, of)
        filled, empty = "█░" if encodable("█░") == "█░" else "#-"
        self.now(f"{what}  {filled * full}{empty * (BAR - full)}  {done} of {of}")

    def announced(self, announcement: Fields) -> None:
        """Says why nothing happens, and when something does."""
        reason, plan = announcement["stateReason"], announcement["plan"]
        if announcement["state"] == "PAUSED":
            reason = f"paused: {reason}"
        elif announcement["state"] == "FINISHED":
            reason = f"the federation has ended: {reason}"
        if reason and reason != self._reason:
            self.say(reason)
        self._reason = reason
        if plan:
            self.now(f"round {plan['round']}: other sites are training")
        elif announcement["state"] == "RUNNING":
            self.now("waiting for the next round")

    def sent(self, plan: Fields, metrics: Mapping[str, float], size: int) -> None:
        """An update is with the cluster."""
        self._sizes[plan["round"]] = size
        protection = plan["protection"]["kind"] if plan.get("protection") else "PLAIN"
        protection = "BETWEEN_SITES" if is_between_sites(plan) else protection
        if protection != self._protection:
            self.say(f"round {plan['round']}: updates are {PROTECTIONS[protection]}")
            self._protection = protection
        self.now(f"round {plan['round']}: {amount(size)} sent, waiting for the other sites")

    def receipt(self, round_: int, metrics: Mapping[str, float], outcome: str) -> None:
        """What became of an update."""
        self.rounds.append({"round": round_, "outcome": outcome, "metrics": dict(metrics),
                            "at": time.time(), "bytes": self._sizes.pop(round_, None)})
        self.say(f"round {round_}: {', '.join([OUTCOMES.get(outcome, outcome), *measured(metrics)])}")


def measured(metrics: Mapping[str, float]) -> list[str]:
    """Those metrics that a person wants to see."""
    return [f"{name} {metrics[key]:.{digits}f}" for name, key, digits in (
        ("AUC", "heldOutAuc", 3), ("accuracy", "heldOutAccuracy", 3), ("score", "heldOutScore", 3),
        ("training loss", "loss", 4)) if key in metrics]


def amount(size: int) -> str:
    """Bytes for people."""
    return f"{size / 1e6:.1f} MB" if size >= 1_000_000 else f"{max(1, round(size / 1000))} kB"
