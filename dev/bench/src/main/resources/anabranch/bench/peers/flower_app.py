# SPDX-License-Identifier: Apache-2.0
"""Has Flower average a model over clients that add their number to every parameter.

The server writes a line into the file of marks when a round begins: the time, and the model's first
value.
"""

import time

import numpy
from flwr.app import Array, ArrayRecord, Message, MetricRecord, RecordDict
from flwr.clientapp import ClientApp
from flwr.serverapp import ServerApp
from flwr.serverapp.strategy import FedAvg

client = ClientApp()
server = ServerApp()


@client.train()
def train(message, context):
    number = numpy.float32(context.node_config["number"])
    model = message.content["arrays"]
    update = ArrayRecord({name: Array(values.numpy() + number) for name, values in model.items()})
    weight = MetricRecord({"num-examples": 1})
    return Message(RecordDict({"arrays": update, "metrics": weight}), reply_to=message)


class MarkedRounds(FedAvg):
    def __init__(self, marks, clients):
        super().__init__(
            fraction_evaluate=0.0, min_train_nodes=clients, min_available_nodes=clients
        )
        self.marks = marks

    def configure_train(self, server_round, arrays, config, grid):
        with open(self.marks, "a") as marks:
            marks.write(f"{time.time()} {arrays['model'].numpy().flat[0]}\n")
        return super().configure_train(server_round, arrays, config, grid)


@server.main()
def main(grid, context):
    run = context.run_config
    model = ArrayRecord({"model": Array(numpy.zeros(run["parameters"], numpy.float32))})
    MarkedRounds(run["marks"], run["clients"]).start(grid, model, num_rounds=run["rounds"])
