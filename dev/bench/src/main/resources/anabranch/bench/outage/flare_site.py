# SPDX-License-Identifier: Apache-2.0
"""A site of NVIDIA FLARE that sleeps as long as training would take, and adds its number to every parameter.

Arguments: seconds of training in a round, when the run began in milliseconds since 1970, folder of the run.
"""

import json
import sys
import time

import nvflare.client as flare

EPOCHS = 3
training, zero, folder = int(sys.argv[1]), int(sys.argv[2]), sys.argv[3]

flare.init()
name = flare.get_site_name()
site = int(name.removeprefix("site-"))


def tell(kind, round_number):
    event = {"at": time.time() - zero / 1e3, "kind": kind, "site": site, "round": round_number}
    with open(f"{folder}/{name}.events", "a") as events:
        events.write(json.dumps(event) + "\n")


while flare.is_running():
    model = flare.receive()
    if model is None:
        break
    round_number = model.current_round + 1
    value = next(iter(model.params.values())).flat[0]
    with open(f"{folder}/{name}.received", "a") as received:
        received.write(f"{value}\n")
    for _ in range(EPOCHS):
        time.sleep(training / EPOCHS)
        tell("EPOCH_TRAINED", round_number)
    flare.send(flare.FLModel(params={key: values + site for key, values in model.params.items()}))
    tell("UPDATE_SENT", round_number)
