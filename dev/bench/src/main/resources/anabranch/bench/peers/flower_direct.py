# SPDX-License-Identifier: Apache-2.0
"""FedAvg with Flower's start_server and start_client, which are deprecated but do not poll.

Arguments: the server's address, and for a site its number.
"""

import sys
from typing import Any

import numpy as np
import workload
from flwr.client import NumPyClient, start_client
from flwr.common import NDArrays, ndarrays_to_parameters
from flwr.server import ServerConfig, start_server
from flwr.server.strategy import FedAvg

WIRE_TYPE = np.float16 if workload.COMPRESSION == "float16" else np.float32


def arrays(model: workload.Weights) -> NDArrays:
    return [values.astype(WIRE_TYPE, copy=False) for values in model.values()]


class Client(NumPyClient):
    def __init__(self, number: int) -> None:
        self._site = workload.Site(number)

    def fit(self, parameters: NDArrays, config: dict[str, Any]) -> tuple[NDArrays, int, dict[str, Any]]:
        received = dict(zip(workload.shapes(), parameters, strict=True))
        return arrays(self._site.fit(received, config["round"])), 1, {}


def strategy() -> FedAvg:
    return FedAvg(fraction_evaluate=0.0, min_fit_clients=workload.SITES, min_available_clients=workload.SITES,
                  initial_parameters=ndarrays_to_parameters(arrays(workload.initial())),
                  on_fit_config_fn=lambda server_round: {"round": server_round})


if __name__ == "__main__":
    address, *number = sys.argv[1:]
    if number:
        start_client(server_address=address, client=Client(int(number[0])).to_client(), insecure=True)
    else:
        start_server(server_address=address, config=ServerConfig(workload.ROUNDS), strategy=strategy())
