# SPDX-License-Identifier: Apache-2.0
"""Federated learning with your own model, data and training loop.

    result = anabranch.join("hospital-1.invite", Readmission(), fit, test=(x_test, y_test))
    print(result)

`simulate` runs a whole federation on one machine, `join` trains in one, and `publish` sets its initial model.
`Runs` submits apps to sites that stay connected, and compares the results.
"""
from anabranch import _moved
from anabranch._analysis.results import AnalysisResult, BoostingResult, RegressionResult, SurvivalResult
from anabranch._apps.analyses import simulate_analysis
from anabranch._apps.statistics import simulate_statistics
from anabranch._base.version import installed_version as _installed_version
from anabranch._loop.ask import Ask
from anabranch._runs.analyses import replay_analysis
from anabranch._runs.client import Runs
from anabranch._runs.exported import ExportedRun, load_export
from anabranch._runs.run import Run
from anabranch._tables.frames import read_table
from anabranch.dp_sgd import dp_sgd
from anabranch.errors import AnabranchError, AnabranchWarning
from anabranch.follow import ModelVersion, export_adapter, follow
from anabranch.invitation import Invitation
from anabranch.join import Result, join
from anabranch.methods import ClientMethod, MethodRound
from anabranch.privacy.floor import PrivacyFloor
from anabranch.publish import publish
from anabranch.simulate import simulate

__all__ = ["AnabranchError", "AnabranchWarning", "AnalysisResult", "Ask", "BoostingResult", "ClientMethod",
           "ExportedRun", "Invitation", "MethodRound", "ModelVersion", "PrivacyFloor", "RegressionResult",
           "Result", "Run", "Runs", "SurvivalResult", "dp_sgd", "export_adapter", "follow", "join",
           "load_export", "publish", "read_table", "replay_analysis", "simulate", "simulate_analysis",
           "simulate_statistics"]
__version__ = _installed_version()

_moved.keep_attributes(__name__)
