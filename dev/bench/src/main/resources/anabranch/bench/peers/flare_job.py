# SPDX-License-Identifier: Apache-2.0
"""Runs FedAvg in NVIDIA FLARE's simulator, with one process per site.

Arguments: "default" or "tuned", the server's port, and the port to which each site connects.
"""

import shlex
import sys
from typing import Any

import workload
from flare_components import Persistor, Trainer
from nvflare import FedJob, FilterType
from nvflare.app_common.workflows.fedavg import FedAvg
from nvflare.fuel.utils.constants import FrameworkType
from nvflare.private.fed.app.simulator.simulator_runner import SimulatorClientRunner, SimulatorRunner
from nvflare.recipe.fedavg import FedAvgRecipe

NAME = "rounds"
JOBS = str(workload.FOLDER / "jobs")
SITES = [f"site-{number}" for number in range(1, workload.SITES + 1)]
POLL_SECONDS = 0.05
INLINE_ARRAYS = {"np_download_chunk_size": 0}  # saves a round trip per 2 MiB


def export_default() -> None:
    FedAvgRecipe(name=NAME, min_clients=workload.SITES, num_rounds=workload.ROUNDS,
                 framework=FrameworkType.NUMPY, model_persistor=Persistor(),
                 train_script=str(workload.FOLDER / "flare_client.py")).export(JOBS)


def export_tuned() -> None:
    job = FedJob(name=NAME, min_clients=workload.SITES)
    job.to_server(Persistor(), id="persistor")
    job.to_server(FedAvg(num_clients=workload.SITES, num_rounds=workload.ROUNDS, task_check_period=0.01))
    job.to_server({"server": {"task_request_interval": POLL_SECONDS}, **INLINE_ARRAYS})
    for number, site in enumerate(SITES, 1):
        job.to(Trainer(number), site, tasks=["train"])
        job.to({"default_task_fetch_interval": POLL_SECONDS, **INLINE_ARRAYS}, site)
    if workload.COMPRESSION != "dense":
        quantize(job)
    job.export_job(JOBS)


def quantize(job: FedJob) -> None:
    # These import PyTorch, which the dense runs do without.
    from nvflare.app_opt.pt.quantization.dequantizer import ModelDequantizer
    from nvflare.app_opt.pt.quantization.quantizer import ModelQuantizer

    tasks, kinds = ["train"], workload.COMPRESSION.split("/")  # down, then up if it differs
    job.to_server(ModelQuantizer(kinds[0]), tasks=tasks, filter_type=FilterType.TASK_DATA)
    job.to_server(ModelDequantizer(), tasks=tasks, filter_type=FilterType.TASK_RESULT)
    for site in SITES:
        job.to(ModelDequantizer(), site, tasks=tasks, filter_type=FilterType.TASK_DATA)
        job.to(ModelQuantizer(kinds[-1]), site, tasks=tasks, filter_type=FilterType.TASK_RESULT)


def route(ports: dict[str, str]) -> None:
    """The simulator has no setting for the server address that it passes to a site's process."""
    start_worker = SimulatorClientRunner.do_one_task

    def start_routed(runner: SimulatorClientRunner, client: Any, *arguments: Any, **options: Any) -> Any:
        client.cell.get_root_url_for_child = lambda: f"tcp://127.0.0.1:{ports[client.client_name]}"
        return start_worker(runner, client, *arguments, **options)

    SimulatorClientRunner.do_one_task = start_routed


def quote_paths() -> None:
    """The simulator builds a site's command without quotes, and then splits it as a shell would."""
    split = shlex.split

    def split_quoted(s: Any, comments: bool = False, posix: bool = True) -> list[str]:
        for path in (sys.executable, str(workload.FOLDER)):
            s = s.replace(path, shlex.quote(path))
        return split(s, comments, posix)

    shlex.split = split_quoted


if __name__ == "__main__":
    setup, port, *site_ports = sys.argv[1:]
    export_tuned() if setup == "tuned" else export_default()
    route(dict(zip(SITES, site_ports, strict=True)))
    quote_paths()
    simulator = SimulatorRunner(job_folder=f"{JOBS}/{NAME}", workspace=str(workload.FOLDER / "workspace"),
                                clients=",".join(SITES), threads=workload.SITES, log_config="concise",
                                max_clients=workload.SITES)
    simulator.deployer.open_ports = [int(port)]
    sys.exit(simulator.run_process({}))
