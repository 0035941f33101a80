# SPDX-License-Identifier: Apache-2.0
"""Runs the task in Flower's simulation, and prints the seconds. simulation.py starts it with the sites."""

from __future__ import annotations

import json
import sys
import time

import simulation_task as task
from flwr.app import ArrayRecord, Context, Message, MetricRecord, RecordDict
from flwr.clientapp import ClientApp
from flwr.serverapp import Grid, ServerApp
from flwr.serverapp.strategy import FedAvg
from flwr.simulation import run_simulation


def main(sites: int) -> None:
    client, server, results = ClientApp(), ServerApp(), []
    versions: list[float] = []

    @client.train()
    def train(message: Message, context: Context) -> Message:
        x = task.rows(int(context.node_config["partition-id"]))
        weights = task.trained(message.content["arrays"].to_numpy_ndarrays()[0], x)
        content = {"arrays": ArrayRecord([weights]), "metrics": MetricRecord({"num-examples": len(x)})}
        return Message(RecordDict(content), reply_to=message)

    @server.main()
    def serve(grid: Grid, context: Context) -> None:
        strategy = FedAvg(fraction_evaluate=0, min_train_nodes=sites, min_available_nodes=sites)
        first = ArrayRecord([task.initial()])
        results.append(
            strategy.start(grid, first, task.ROUNDS, evaluate_fn=lambda *_: versions.append(time.monotonic()))
        )

    began = time.monotonic()
    # By default a client takes two cores, so fewer would run at a time.
    run_simulation(server, client, sites, backend_config={"client_resources": {"num_cpus": 1, "num_gpus": 0}})
    total = time.monotonic() - began
    task.require_fedavg(results[0].arrays.to_numpy_ndarrays()[0], sites)
    print(json.dumps([{"total": total, "round": versions[2] - versions[1]}]))


if __name__ == "__main__":
    main(int(sys.argv[1]))
