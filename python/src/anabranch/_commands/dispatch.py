# SPDX-License-Identifier: Apache-2.0
"""Runs a subcommand, and turns its errors and warnings into messages."""

from __future__ import annotations

import io
import signal
import sys
import warnings
from collections.abc import Sequence
from typing import Any, NoReturn

from anabranch._base.printable import printable
from anabranch._commands.app_commands import new, sign, simulate
from anabranch._commands.run_command import run
from anabranch._commands.site_command import site
from anabranch.errors import AnabranchError, AnabranchWarning

COMMANDS = {command.__name__: command for command in (new, simulate, run, site, sign)}
_format_warning = warnings.formatwarning


def execute(program: str, command: str, arguments: Sequence[str]) -> NoReturn:
    """An exception in the app's own code keeps its traceback."""
    if isinstance(sys.stdout, io.TextIOWrapper):  # a redirected stream may not be UTF-8
        sys.stdout.reconfigure(errors="backslashreplace")
    warnings.formatwarning = _brief_warning
    try:
        COMMANDS[command](program, arguments)
    except KeyboardInterrupt:
        sys.exit(128 + signal.SIGINT)
    except BrokenPipeError:
        sys.exit(1)
    except (AnabranchError, OSError) as problem:
        sys.exit("anabranch: " + printable(problem, keep="\n"))
    sys.exit(0)


def _brief_warning(message: Warning | str, category: type[Warning], *more: Any, **named: Any) -> str:
    if issubclass(category, AnabranchWarning):
        return f"warning: {message}\n"
    return _format_warning(message, category, *more, **named)
