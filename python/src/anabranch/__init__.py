# SPDX-License-Identifier: Apache-2.0
"""Federated learning with your own model, data and training loop.

    result = anabranch.join("hospital-1.invite", Readmission(), fit, test=(x_test, y_test))
    print(result)

`simulate` runs a whole federation on one machine, `join` trains in one, and `publish` sets its initial model.
`Runs` submits apps to sites that stay connected, and compares the results.
"""
import sys as _sys
import types as _types

from anabranch import _moved as _moved
from anabranch.errors import AnabranchError, AnabranchWarning

# Every command and worker imports this module, and most need few of these names.
lazy from anabranch import methods as methods
lazy from anabranch._questions.analyses.results import (
    AnalysisResult, BoostingResult, PenalizedResult, RegressionResult, SurvivalResult)
lazy from anabranch._questions.studies.results import StudyResult
lazy from anabranch._simulation.analyses import simulate_analysis
lazy from anabranch._simulation.statistics import simulate_statistics
lazy from anabranch._base.version import installed_version as _installed_version
lazy from anabranch._training.loop.ask import Ask
lazy from anabranch._researcher.analyses import replay_analysis
lazy from anabranch._researcher.client import Runs
lazy from anabranch._researcher.exported import ExportedRun, load_export
lazy from anabranch._researcher.run import Run
lazy from anabranch._tables.frames import read_table
lazy from anabranch.dp_sgd import dp_sgd
lazy from anabranch.follow import ModelVersion, export_adapter, follow
lazy from anabranch._protocol.invitation import Invitation
lazy from anabranch.join import Result, join
lazy from anabranch._training.methods.method_api import ClientMethod, MethodRound
lazy from anabranch._protocol.privacy.floor import PrivacyFloor
lazy from anabranch.publish import publish
lazy from anabranch.simulate import simulate

__all__ = ["AnabranchError", "AnabranchWarning", "AnalysisResult", "Ask", "BoostingResult", "ClientMethod",
           "ExportedRun", "Invitation", "MethodRound", "ModelVersion", "PenalizedResult", "PrivacyFloor",
           "RegressionResult", "Result", "Run", "Runs", "StudyResult", "SurvivalResult", "dp_sgd",
           "export_adapter", "follow", "join", "load_export", "publish", "read_table", "replay_analysis",
           "simulate", "simulate_analysis", "simulate_statistics"]


class _Package(_types.ModuleType):
    @property
    def __version__(self) -> str:
        return _installed_version()

    def __setattr__(self, name: str, value: object) -> None:
        # Importing the module anabranch.join would otherwise replace the function anabranch.join.
        if not (name in __all__ and isinstance(value, _types.ModuleType)):
            super().__setattr__(name, value)


__version__: str
_sys.modules[__name__].__class__ = _Package
