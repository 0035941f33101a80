# SPDX-License-Identifier: Apache-2.0
"""Tells whether an app has failed because of the sandbox, and which key of site.yaml would help."""

from __future__ import annotations

import errno
import importlib.util
import os
import pathlib
import re
import socket
from collections.abc import Iterator

from anabranch._base.documents import Document
from anabranch._base.os_errors import causes, number_of
from anabranch._site.worker_config import WorkerConfig

MAX_PATHS = 20
_PATH = re.compile(r"(?<![\w:/.])/[^\s'\"`,;:()]+")
_NO_NETWORK = errno.ENETUNREACH, errno.EHOSTUNREACH, errno.ECONNREFUSED, errno.EADDRNOTAVAIL
_OFFLINE = "OfflineModeIsEnabled", "LocalEntryNotFoundError"  # of huggingface_hub
_READ_ONLY = re.compile("Read-only file system|readonly database")
_NO_DATABASE = "unable to open database file"  # SQLite does not name the path


def signs_of(problem: BaseException) -> Document:
    """For the app's process. Many libraries report a path or the system's error only in their message."""
    chain = list(causes(problem))
    errors = [each for each in chain if isinstance(each, OSError)]
    named = [*(os.fsdecode(each.filename) for each in errors
               if isinstance(each.filename, (str, bytes, os.PathLike))),
             *(path.rstrip(".") for each in chain for path in _PATH.findall(str(each)))]
    return {"network": any(isinstance(each, socket.gaierror) or number_of(each) in _NO_NETWORK
                           or type(each).__name__ in _OFFLINE for each in errors),
            "readOnly": any(_READ_ONLY.search(str(each)) for each in chain),
            "database": any(_NO_DATABASE in str(each) for each in chain),
            "unseen": list(_unseen(named))[:MAX_PATHS],
            "module": isinstance(problem, ModuleNotFoundError) and problem.name or ""}


def _unseen(paths: list[str]) -> Iterator[str]:
    for path in paths:
        real = pathlib.Path(os.path.realpath(path))
        yield from (str(each) for each in (real, real.parent) if not os.path.exists(each))


def remedy(signs: Document, config: WorkerConfig) -> str:
    """For the worker, which sees what the app's process does not. Returns "" if the sandbox is no cause."""
    if config.sandbox is None:
        return ""
    if signs.get("network") and not config.sandbox["network"]:
        return ("The site's sandbox has no network: the site can set sandbox.network in site.yaml, or add a "
                "folder with the downloaded files to sandbox.read")
    if signs.get("readOnly"):
        return ("The site's sandbox lets an app write only to its working folder and to temporary files: the "
                "site can add paths with sandbox.write in site.yaml")
    # A granted path that was missing may be back, and the next attempt then finds it.
    granted = [pathlib.Path(os.path.realpath(path))
               for path in (*config.app_data, *config.sandbox["read"], *config.sandbox["write"])]
    unseen = [pathlib.Path(str(path)) for path in list(signs.get("unseen", ()))[:MAX_PATHS]]
    is_hidden = any(map(os.path.exists, unseen)) and not any(
        path.is_relative_to(each) for path in unseen for each in granted)
    module = str(signs.get("module", ""))
    if signs.get("database"):
        return ("The site's sandbox hides any database that is not a dataset: the site can add it to "
                "sandbox.read or sandbox.write in site.yaml")
    if is_hidden or not config.launch and module.isidentifier() and importlib.util.find_spec(module):
        return ("The site's sandbox hides that path: the site can add it to sandbox.read or sandbox.write in "
                "site.yaml")
    return ""
