# SPDX-License-Identifier: Apache-2.0
"""Runs a subcommand, and turns its errors and warnings into messages."""

from __future__ import annotations

import importlib
import io
import signal
import sys
import warnings
from collections.abc import Callable, Sequence
from typing import Any, NoReturn
lazy import traceback

from anabranch._base.printable import printable
from anabranch.errors import AnabranchError, AnabranchWarning

# Each is a function in this module of the package, which is imported only when it is needed.
COMMANDS = {"demo": "demo_command", "new": "app_commands", "simulate": "app_commands", "run": "run_command",
            "site": "site_command", "sign": "app_commands", "predict": "predict_command"}
_format_warning = warnings.formatwarning


def load(command: str) -> Callable[[str, Sequence[str]], None]:
    """The function takes the program's name, for commands that it tells the user to type, and arguments."""
    function: Callable[[str, Sequence[str]], None] = getattr(
        importlib.import_module(f"{__package__}.{COMMANDS[command]}"), command)
    return function


def execute(program: str, command: str, arguments: Sequence[str], verbose: bool = False) -> NoReturn:
    """An exception in the app's own code keeps its traceback."""
    if isinstance(sys.stdout, io.TextIOWrapper):  # a redirected stream may not be UTF-8
        sys.stdout.reconfigure(errors="backslashreplace")
    warnings.formatwarning = _brief_warning
    try:
        load(command)(program, arguments)
    except KeyboardInterrupt:
        sys.exit(128 + signal.SIGINT)
    except BrokenPipeError:
        sys.exit(1)
    except (AnabranchError, OSError) as problem:
        if verbose:
            print(printable(traceback.format_exc(), keep="\n"), end="", file=sys.stderr)
        sys.exit("anabranch: " + printable(problem, keep="\n"))
    sys.exit(0)


def _brief_warning(message: Warning | str, category: type[Warning], *more: Any, **named: Any) -> str:
    if issubclass(category, AnabranchWarning):
        return f"warning: {message}\n"
    return _format_warning(message, category, *more, **named)
