# SPDX-License-Identifier: Apache-2.0
"""The built-in client methods. Their arithmetic follows the Java client's, rounding included."""
from __future__ import annotations

from anabranch._methods.method_api import ClientMethod
from anabranch.builtin.admm import Admm
from anabranch.builtin.base import PlainTraining
from anabranch.builtin.ditto import Ditto
from anabranch.builtin.fedcom import FedCom
from anabranch.builtin.fedcomgate import FedComGate
from anabranch.builtin.lag import Lag
from anabranch.builtin.laq import Laq
from anabranch.builtin.local_head import LocalHead
from anabranch.builtin.lotteryfl import LotteryFl
from anabranch.builtin.magnusson import Magnusson
from anabranch.builtin.personal_residual import PersonalResidual
from anabranch.builtin.personal_top_k import PersonalTopK
from anabranch.builtin.scaffold import Scaffold
from anabranch.builtin.sign_sgd import SignSgd

BUILT_IN: tuple[ClientMethod, ...] = (
    PlainTraining("fedavg"), FedCom(), SignSgd(), Ditto(), PersonalTopK(), Lag(), Laq(), Magnusson(),
    FedComGate(), Scaffold(), LotteryFl(), Admm(), LocalHead(), PersonalResidual())
