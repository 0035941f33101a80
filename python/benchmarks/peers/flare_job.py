# SPDX-License-Identifier: Apache-2.0
"""Submits FedAvg to a provisioned NVIDIA FLARE server, or aborts it.

Arguments: the administrator's startup kit, and then "abort", or "submit", the shared folder, the
quantization (which may be empty), whether arrays are inline, and the sites.
"""

import pathlib
import shutil
import sys

import workload
from flare_components import Persistor, Trainer
from nvflare import FedJob, FilterType
from nvflare.app_common.workflows.fedavg import FedAvg
from nvflare.fuel.flare_api.flare_api import new_secure_session

POLL_SECONDS = 0.05
JOB, JOB_ID = pathlib.Path("jobs/rounds").absolute(), pathlib.Path("job-id")


def export(folder: str, quantization: str, inline: str, *sites: str) -> None:
    job = FedJob(name=JOB.name, min_clients=len(sites))
    arrays = {"np_download_chunk_size": 0} if inline == "True" else {}
    rounds = workload.Task.read(pathlib.Path(folder)).rounds + 1
    job.to_server(Persistor(folder), id="persistor")
    job.to_server(FedAvg(num_clients=len(sites), num_rounds=rounds, task_check_period=0.01))
    job.to_server({"server": {"task_request_interval": POLL_SECONDS}, **arrays})
    job.to_clients(Trainer(folder, bool(quantization)), tasks=["train"])
    job.to_clients({"default_task_fetch_interval": POLL_SECONDS, **arrays})
    if quantization:
        quantize(job, *(("float16", "adaquant") if quantization == "mixed" else [quantization] * 2))
    shutil.rmtree(JOB, ignore_errors=True)
    job.export_job(str(JOB.parent))


def quantize(job: FedJob, down: str, up: str) -> None:
    # These import PyTorch, which the dense runs do without.
    from nvflare.app_opt.pt.quantization.dequantizer import ModelDequantizer
    from nvflare.app_opt.pt.quantization.quantizer import ModelQuantizer

    tasks = ["train"]
    job.to_server(ModelQuantizer(down), tasks=tasks, filter_type=FilterType.TASK_DATA)
    job.to_server(ModelDequantizer(), tasks=tasks, filter_type=FilterType.TASK_RESULT)
    job.to_clients(ModelDequantizer(), tasks=tasks, filter_type=FilterType.TASK_DATA)
    job.to_clients(ModelQuantizer(up), tasks=tasks, filter_type=FilterType.TASK_RESULT)


if __name__ == "__main__":
    kit, action, *arguments = sys.argv[1:]
    session = new_secure_session("admin@example.org", kit)
    try:
        if action == "submit":
            export(*arguments)
            JOB_ID.write_text(session.submit_job(str(JOB)))
        else:
            session.abort_job(JOB_ID.read_text())
    finally:
        session.close()
