# SPDX-License-Identifier: Apache-2.0
"""Arguments: FEDERATION BROKER publish [RING], or FEDERATION BROKER join SITE."""

import sys
import time
from typing import Any

import workload

import anabranch


def join(federation: str, broker: str, number: int) -> None:
    site = workload.Site(number)

    def fit(model: workload.Weights, ask: anabranch.Ask) -> None:
        model.update(site.fit(model, ask.round))

    while (workload.FOLDER / "starting").exists():
        time.sleep(0.02)
    key = workload.FOLDER / f"site-{number}.key"
    invitation = anabranch.Invitation(federation, [broker], key.stem,
                                      key=key.read_text() if key.exists() else None)
    keys = {file.stem: file.read_text() for file in workload.FOLDER.glob("*.public")}
    floor = (anabranch.PrivacyFloor("masked", job_key=keys.pop("job"), sites=keys) if "job" in keys
             else anabranch.PrivacyFloor())
    anabranch.join(invitation, workload.zeros(), fit, samples=1, state=workload.FOLDER / f"state-{number}",
                   floor=floor)


if __name__ == "__main__":
    federation, broker, action, *number = sys.argv[1:]
    if action == "publish":
        options: dict[str, Any] = {"ring": int(number[0])} if number else {}
        if workload.COMPRESSION in ("bounded-error", "shared-grid", "shared-low-rank"):
            options["rounding"] = 0.01 if workload.PRETRAINED else 0.07
        anabranch.publish(workload.initial(), anabranch.Invitation(federation, [broker]), **options)
    else:
        join(federation, broker, int(number[0]))
