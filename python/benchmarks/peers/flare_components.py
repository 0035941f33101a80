# SPDX-License-Identifier: Apache-2.0
"""Components of the benchmark's NVIDIA FLARE job."""

from __future__ import annotations

import pathlib

import numpy as np
import workload
from nvflare.apis.event_type import EventType
from nvflare.apis.executor import Executor
from nvflare.apis.fl_context import FLContext
from nvflare.apis.shareable import Shareable
from nvflare.apis.signal import Signal
from nvflare.app_common.abstract.fl_model import FLModel, ParamsType
from nvflare.app_common.abstract.model import ModelLearnable, ModelLearnableKey, make_model_learnable
from nvflare.app_common.abstract.model_persistor import ModelPersistor
from nvflare.app_common.utils.fl_model_utils import FLModelUtils


class Persistor(ModelPersistor):
    """Saves each version as FLARE's NumPy persistor does, which only takes a single array."""

    def __init__(self, folder: str) -> None:
        super().__init__()
        self.folder = folder

    def load_model(self, fl_ctx: FLContext) -> ModelLearnable:
        return make_model_learnable(workload.initial(pathlib.Path(self.folder)), {})

    def save_model(self, model: ModelLearnable, fl_ctx: FLContext) -> None:
        with open(pathlib.Path(self.folder) / "server.npy", "wb") as file:
            for values in model[ModelLearnableKey.WEIGHTS].values():
                np.save(file, values)


class Trainer(Executor):
    """Trains in the task's own thread. The Client API would poll twice per round, every 0.5 s."""

    def __init__(self, folder: str, sends_change: bool) -> None:
        super().__init__()
        self.folder, self.sends_change = folder, sends_change

    def handle_event(self, event_type: str, fl_ctx: FLContext) -> None:
        if event_type == EventType.START_RUN:
            self._site = workload.Site(pathlib.Path(self.folder), fl_ctx.get_identity_name())

    def execute(self, task_name: str, shareable: Shareable, fl_ctx: FLContext,
                abort_signal: Signal) -> Shareable:
        task = FLModelUtils.from_shareable(shareable)
        round_number = task.current_round + 1
        if not self.sends_change:
            return FLModelUtils.to_shareable(FLModel(params=self._site.fit(task.params, round_number)))
        # Differences quantize better than weights, and the server's model keeps its precision.
        before = {name: np.array(values, np.float32) for name, values in task.params.items()}
        after = self._site.fit(task.params, round_number)
        difference = {name: after[name] - before[name] for name in after}
        return FLModelUtils.to_shareable(FLModel(params_type=ParamsType.DIFF, params=difference))
