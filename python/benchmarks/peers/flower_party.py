# SPDX-License-Identifier: Apache-2.0
"""FedAvg with Flower's start_server and start_client, which are deprecated but do not poll.

Arguments: the shared folder, float32 or float16, a port, and then "server SITES" or "site NAME".
"""

import pathlib
import sys
from typing import Any

import numpy as np
import workload
from flwr.client import NumPyClient, start_client
from flwr.common import FitRes, NDArrays, Parameters, ndarrays_to_parameters, parameters_to_ndarrays
from flwr.server import Server, ServerConfig, SimpleClientManager, start_server
from flwr.server.client_proxy import ClientProxy
from flwr.server.strategy import FedAvg


class Client(NumPyClient):
    def __init__(self, folder: pathlib.Path, name: str) -> None:
        self._site, self._names = workload.Site(folder, name), list(workload.initial(folder))

    def fit(self, parameters: NDArrays, config: dict[str, Any]) -> tuple[NDArrays, int, dict[str, Any]]:
        trained = self._site.fit(dict(zip(self._names, parameters, strict=True)), config["round"])
        if parameters[0].dtype == np.float32:
            return list(trained.values()), 1, {}
        pairs = zip(trained.values(), parameters, strict=True)
        return [(after - before).astype(np.float16) for after, before in pairs], 1, {}


class HalfPrecision(FedAvg):
    """Flower has no compression. This sends versions and changes as float16, and adds them up in float32."""

    def __init__(self, weights: NDArrays, **options: Any) -> None:
        self._weights = weights
        super().__init__(initial_parameters=self._sent(), **options)

    def _sent(self) -> Parameters:
        return ndarrays_to_parameters([values.astype(np.float16) for values in self._weights])

    def aggregate_fit(self, server_round: int, results: list[tuple[ClientProxy, FitRes]], failures: Any
                      ) -> tuple[Parameters, dict[str, Any]]:
        for _, result in results:
            for values, change in zip(self._weights, parameters_to_ndarrays(result.parameters), strict=True):
                values += change.astype(np.float32) / len(results)
        return self._sent(), {}


def serve(folder: pathlib.Path, precision: str, address: str, sites: int) -> None:
    weights = list(workload.initial(folder).values())
    options = {"fraction_evaluate": 0.0, "min_fit_clients": sites, "min_available_clients": sites,
               "on_fit_config_fn": lambda server_round: {"round": server_round}}
    strategy = (HalfPrecision(weights, **options) if precision == "float16"
                else FedAvg(initial_parameters=ndarrays_to_parameters(weights), **options))
    server = Server(client_manager=SimpleClientManager(), strategy=strategy)
    server.set_max_workers(sites)  # by default, two cores serve six sites at a time
    certificate, key = (pathlib.Path(name).read_bytes() for name in ("cert.pem", "key.pem"))
    start_server(server_address=address, server=server, certificates=(certificate, certificate, key),
                 config=ServerConfig(workload.Task.read(folder).rounds + 1))


if __name__ == "__main__":
    shared, precision, port, role, argument = sys.argv[1:]
    if role == "server":
        serve(pathlib.Path(shared), precision, f"127.0.0.1:{port}", int(argument))
    else:
        start_client(server_address=f"127.0.0.1:{port}", root_certificates="cert.pem",
                     client=Client(pathlib.Path(shared), argument).to_client())
