# SPDX-License-Identifier: Apache-2.0
"""FedAvg under Flower's SecAgg+, which needs a SuperLink and SuperNodes."""

import flower_direct
import workload
from flwr.app import Context
from flwr.client import Client
from flwr.client.mod import secaggplus_mod
from flwr.clientapp import ClientApp
from flwr.server import LegacyContext, ServerConfig
from flwr.server.workflow import DefaultWorkflow, SecAggPlusWorkflow
from flwr.serverapp import Grid, ServerApp


def client_fn(context: Context) -> Client:
    return flower_direct.Client(int(context.node_config["number"])).to_client()


client = ClientApp(client_fn=client_fn, mods=[secaggplus_mod])
server = ServerApp()


@server.main()
def main(grid: Grid, context: Context) -> None:
    # The fewest shares that it accepts. Each site reports one sample, so this weight loses no precision.
    masked = SecAggPlusWorkflow(num_shares=3, reconstruction_threshold=2, max_weight=1)
    legacy = LegacyContext(context, ServerConfig(workload.ROUNDS), flower_direct.strategy())
    DefaultWorkflow(fit_workflow=masked)(grid, legacy)
