# SPDX-License-Identifier: Apache-2.0
"""Checks the systemd unit of a site without a running systemd."""
from __future__ import annotations

import configparser
import subprocess
import sys
import tempfile
from pathlib import Path

UNIT = Path(__file__).resolve().parents[2] / "deploy/anabranch-site.service"
PROGRAM = "/opt/anabranch/bin/anabranch"
# These restrict no system call and no mount.
HARMLESS = {"User", "StateDirectory", "StateDirectoryMode", "WorkingDirectory", "UMask", "ExecStart",
            "Restart", "RestartSec", "KillMode", "OOMPolicy"}
# What systemd does for the others, in a mount namespace of its own.
IMITATED = {("NoNewPrivileges", "true"), ("ProtectSystem", "full")}
AS_THE_SERVICE = """
for folder in /usr /etc; do mount --bind -o ro $folder $folder; done
exec setpriv --no-new-privs --reuid nobody --regid nogroup --clear-groups "$@"
"""
SANDBOX = "bwrap --unshare-all --ro-bind / / --proc /proc --dev /dev --tmpfs /tmp --chdir / true"


def check() -> None:
    with tempfile.TemporaryDirectory() as folder:
        # The program must exist. A misspelled key is only a warning.
        (copy := Path(folder, UNIT.name)).write_text(UNIT.read_text().replace(PROGRAM, sys.executable))
        done = subprocess.run(["systemd-analyze", "verify", copy], capture_output=True, text=True)
        assert done.returncode == 0 and UNIT.name not in done.stderr, done.stderr
    unit = configparser.ConfigParser()
    unit.optionxform = str  # type: ignore[assignment, method-assign]
    unit.read(UNIT)
    restrictions = {(key, value) for key, value in unit["Service"].items() if key not in HARMLESS}
    assert restrictions == IMITATED, f"imitate {restrictions - IMITATED}, which may break bubblewrap"
    subprocess.run(["unshare", "--mount", "sh", "-ec", AS_THE_SERVICE, "sh", *SANDBOX.split()], check=True)
    print("the unit is valid, and bubblewrap starts under its restrictions", flush=True)
