# SPDX-License-Identifier: Apache-2.0
"""The version of both wheels. See "Versions" in docs/api.md."""
from __future__ import annotations

import pathlib
import subprocess
import time

# The next release with ".dev", or this one without. pom.xml has the same value in anabranch.release.
RELEASE = "0.6.0"
# git archive replaces this with the commit's time and hash.
ARCHIVED = "$Format:%ct %H$"


def version() -> str:
    """Returns the release number, or ``NUMBER.devTIME+COUNT.gCOMMIT`` between releases.

    The commit's time comes first because a shallow clone cannot count commits. The count orders commits of
    the same second, which a rebase creates. A build from an sdist takes the version from PKG-INFO instead.
    """
    if not RELEASE.endswith(".dev"):
        return RELEASE
    if not ARCHIVED.startswith("$"):
        commit, count = ARCHIVED, "0"
    elif _git("ls-files", "--full-name", "version.py") == "python/version.py":  # not someone else's clone
        commit = _git("log", "-1", "--no-show-signature", "--format=%ct %H")
        count = _git("rev-list", "--count", "HEAD")
    else:
        commit = count = ""
    if not commit:
        return f"{RELEASE}0"
    seconds, name = commit.split()
    return f"{RELEASE}{time.strftime('%Y%m%d%H%M%S', time.gmtime(int(seconds)))}+{count}.g{name[:8]}"


def _git(*arguments: str) -> str:
    """Returns Git's output, or nothing if Git or the repository is missing."""
    try:
        return subprocess.run(["git", *arguments], cwd=pathlib.Path(__file__).parent, capture_output=True,
                              text=True, check=True).stdout.strip()
    except (OSError, subprocess.CalledProcessError):
        return ""
