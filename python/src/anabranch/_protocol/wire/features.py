# SPDX-License-Identifier: Apache-2.0
"""What a site states in its check-in, and the reserved keys of a plan."""
from __future__ import annotations

lazy from anabranch._protocol.wire.records import Fields

PROTOCOL = 7  # in check-ins, reports and submissions; see docs/protocol.md
FEATURES = "tensor-lists", "link-rates"
PROVISIONAL = "provisional-count"  # a feature only of a site that has not counted its rows yet
_EVALUATOR = "evaluator"  # a feature only of a site that does not train
PREFIX = "anabranch."  # of the keys in a plan's training.extra that are reserved for the protocol


def declare_all(agent: str) -> str:
    """Returns the check-in's agent string with this client's features appended."""
    return f"{agent} features={','.join(FEATURES)}"


def transferring(agent: str, plan_id: int) -> str:
    """Returns an agent string that tells the job of training or an advancing transfer for a plan."""
    return f"{agent} transfer={plan_id}"


def max_deadline_millis(plan: Fields) -> int:
    """Returns how long training and transfers can keep a plan open, or 0 if its deadline is fixed."""
    millis = plan["training"]["extra"].get(PREFIX + "max-deadline", "")
    return int(millis) if millis.isdecimal() else 0


def rollbacks(plan: Fields) -> int:
    """Returns the number of rollbacks and rewinds before this plan."""
    count = plan["training"]["extra"].get(PREFIX + "rollbacks", "")
    return int(count) if count.isdecimal() else 0


def users_extras(extra: dict[str, str]) -> dict[str, str]:
    """Returns training.extra without the keys that are reserved for the protocol."""
    return {key: value for key, value in extra.items() if not key.startswith(PREFIX)}
