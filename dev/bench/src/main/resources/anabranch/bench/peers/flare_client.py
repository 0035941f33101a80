# SPDX-License-Identifier: Apache-2.0
"""A client of NVIDIA FLARE that adds its number to every parameter.

The first client writes a line into the file of marks when it has a round's model: the time, and the
model's first value.
"""

import sys
import time

import nvflare.client as flare

flare.init()
number = int(flare.get_site_name().removeprefix("site-"))
while flare.is_running():
    model = flare.receive()
    if model is None:
        break
    if number == 1:
        value = next(iter(model.params.values())).flat[0]
        with open(sys.argv[1], "a") as marks:
            marks.write(f"{time.time()} {value}\n")
    update = {name: values + number for name, values in model.params.items()}
    flare.send(flare.FLModel(params=update))
