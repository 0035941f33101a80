# SPDX-License-Identifier: Apache-2.0
"""Submits a job of FedAvg for NumPy.

Arguments: the administrator's startup kit, sites, parameters, rounds, seconds of training in a round,
when the run began in milliseconds since 1970, folder of the run.
"""

import os
import sys
import time

import numpy
from nvflare.app_common.np.recipes.fedavg import NumpyFedAvgRecipe
from nvflare.recipe import ProdEnv

kit = sys.argv[1]
sites, parameters, rounds = (int(argument) for argument in sys.argv[2:5])
training, zero, folder = sys.argv[5:]

model = os.path.join(folder, "model.npy")
numpy.save(model, numpy.zeros(parameters, numpy.float32))
recipe = NumpyFedAvgRecipe(
    name="outage",
    initial_ckpt=model,
    min_clients=sites,
    num_rounds=rounds,
    train_script=os.path.join(folder, "flare_site.py"),
    train_args=f"{training} {zero} {folder}",
)
for attempt in range(30):
    try:
        recipe.execute(ProdEnv(startup_kit_location=kit))
        break
    except Exception as e:  # The server takes some seconds to start.
        print(e)
        time.sleep(2)
else:
    sys.exit(1)
