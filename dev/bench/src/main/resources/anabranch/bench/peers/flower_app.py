# SPDX-License-Identifier: Apache-2.0
"""FedAvg as a Flower app, for a SuperLink and SuperNodes."""

import numpy as np
import workload
from flwr.app import Array, ArrayRecord, Context, Message, MetricRecord, RecordDict
from flwr.clientapp import ClientApp
from flwr.serverapp import Grid, ServerApp
from flwr.serverapp.strategy import FedAvg

WIRE_TYPE = np.float16 if workload.COMPRESSION == "float16" else np.float32

client = ClientApp()
server = ServerApp()


def record(model: workload.Weights) -> ArrayRecord:
    return ArrayRecord({name: Array(values.astype(WIRE_TYPE, copy=False)) for name, values in model.items()})


@client.train()
def train(message: Message, context: Context) -> Message:
    received = {name: values.numpy() for name, values in message.content["arrays"].items()}
    site = workload.Site(context.node_config["number"])
    trained = site.fit(received, message.content["config"]["server-round"])
    weight = MetricRecord({"num-examples": 1})
    return Message(RecordDict({"arrays": record(trained), "metrics": weight}), reply_to=message)


@server.main()
def main(grid: Grid, context: Context) -> None:
    strategy = FedAvg(fraction_evaluate=0.0, min_train_nodes=workload.SITES,
                      min_available_nodes=workload.SITES)
    strategy.start(grid, record(workload.initial()), num_rounds=workload.ROUNDS)
