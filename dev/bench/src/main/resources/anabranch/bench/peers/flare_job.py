# SPDX-License-Identifier: Apache-2.0
"""Has NVIDIA FLARE average a model over clients that train nothing, for a number of rounds.

Arguments: clients, parameters, rounds, a folder for everything, the clients' script, the file of marks.
"""

import os
import sys

import numpy
from nvflare.app_common.np.recipes.fedavg import NumpyFedAvgRecipe
from nvflare.recipe.sim_env import SimEnv

clients, parameters, rounds = (int(argument) for argument in sys.argv[1:4])
folder, client, marks = sys.argv[4:]

model = os.path.join(folder, "model.npy")
numpy.save(model, numpy.zeros(parameters, numpy.float32))
recipe = NumpyFedAvgRecipe(
    name="rounds",
    initial_ckpt=model,
    min_clients=clients,
    num_rounds=rounds,
    train_script=client,
    train_args=marks,
)
# A process for each client; all of them reach the server by way of the loopback interface.
recipe.execute(SimEnv(num_clients=clients, num_threads=clients, workspace_root=folder))
