# SPDX-License-Identifier: Apache-2.0
"""A site stops in order on a signal, also while Kafka's client is reporting that the server is gone."""

import signal
import sys
import time

import pytest
from consortium import PATIENCE, Consortium

pytestmark = [pytest.mark.full, pytest.mark.skipif(sys.platform == "win32", reason="sends POSIX signals")]


def test_sites_stop_in_order_just_after_their_server(tmp_path, request):
    # The sites would inherit that a background job ignores SIGINT.
    before = signal.signal(signal.SIGINT, signal.default_int_handler)
    request.addfinalizer(lambda: signal.signal(signal.SIGINT, before))
    expected = {"east": (signal.SIGINT, 130), "west": (signal.SIGTERM, 0)}
    with Consortium(tmp_path) as study:
        study.serve()
        for site in expected:
            study.invite(site)
            study.start_site(site)
        study.until(lambda: [each["state"] for each in study.runs.sites()] == ["online"] * len(expected))
        study.processes["operator"].terminate()
        study.processes["operator"].wait(PATIENCE)
        time.sleep(1)
        for site, (number, _) in expected.items():
            study.processes[site].send_signal(number)
        for site, (_, status) in expected.items():
            assert study.processes[site].wait(PATIENCE) == status, study.output(site)
