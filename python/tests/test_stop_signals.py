# SPDX-License-Identifier: Apache-2.0
"""A signal that arrives inside a callback of Kafka's client still stops a site in order."""

import subprocess
import sys

import pytest

CODE = """
import logging, signal, sys
from confluent_kafka import Consumer
from anabranch._base import stop_signals

class Interrupted(logging.Logger):
    def log(self, *_, **__):
        if is_polling:
            signal.raise_signal(getattr(signal, sys.argv[1]))

signal.signal(signal.SIGINT, signal.default_int_handler)
stop_signals.install()
is_polling = False
consumer = Consumer({"group.id": "test", "debug": "all"}, logger=Interrupted("kafka"))  # it has no broker
is_polling = True
try:
    with stop_signals.restored():
        consumer.poll(30)
except BaseException as problem:
    is_polling = False
    print(repr(problem))
"""


@pytest.mark.parametrize(("name", "raised"),
                         [("SIGINT", "KeyboardInterrupt()"), ("SIGTERM", "SystemExit(0)")])
def test_a_signal_inside_a_callback_keeps_its_exception(name, raised):
    done = subprocess.run([sys.executable, "-c", CODE, name], capture_output=True, text=True, timeout=120)
    assert done.stdout.strip() == raised, done.stderr
