# SPDX-License-Identifier: Apache-2.0
"""A site that uses NVIDIA FLARE's Client API, as the FedAvg recipe expects."""

import nvflare.client as flare
import workload

flare.init()
site = workload.Site(int(flare.get_site_name().removeprefix("site-")))
while flare.is_running():
    model = flare.receive()
    if model is None:
        break
    flare.send(flare.FLModel(params=site.fit(model.params, model.current_round + 1)))
