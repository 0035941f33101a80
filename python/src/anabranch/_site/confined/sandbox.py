# SPDX-License-Identifier: Apache-2.0
"""Confines an app's process with bubblewrap. It sees only the paths that are listed here, or in site.yaml."""

from __future__ import annotations

import functools
import glob
import itertools
import os
import pathlib
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Iterable, Iterator, Sequence
from typing import NamedTuple

from anabranch._base import documents
from anabranch._base.printable import printable
from anabranch._base.shareable import PACKAGE
from anabranch._site.confined.folders import AppFolders
from anabranch._site.policy.sandbox_keys import Sandbox
from anabranch._site.worker_config import WorkerConfig

Path = pathlib.Path

# Without dropping its capabilities, an app of root could mount its data writable.
ISOLATION = "bwrap", "--unshare-all", "--cap-drop", "ALL", "--die-with-parent", "--new-session"
# torchrun looks up the machine's own name, and Hugging Face's libraries would retry before using their cache.
OFFLINE = "--hostname", "localhost", "--setenv", "HF_HUB_OFFLINE", "1"
# The rest of /etc may hold the site's passwords.
SETTINGS = ("alternatives", "ca-certificates", "fonts", "group", "hosts", "ld.so.*", "localtime",
            "matplotlibrc", "mime.types", "nsswitch.conf", "OpenCL", "os-release", "passwd", "pki/ca-trust",
            "pki/tls/cert*", "python3*", "resolv.conf", "ssl/cert*", "ssl/openssl.cnf", "timezone")
SYSTEM = ("/usr", "/bin", "/sbin", "/lib*", "/sys", "/nix/store", "/opt/rocm*",
          *(f"/etc/{name}" for name in SETTINGS))
# An app that finds no GPU would silently train on the CPU.
GPUS = "/dev/nvidia*", "/dev/dri", "/dev/kfd", "/dev/dxg", "/dev/accel"
READ, WRITE, DEVICE, HIDE, SCRATCH, EMPTY = "--ro-bind", "--bind", "--dev-bind", "hide", "scratch", "empty"


class _Mount(NamedTuple):
    kind: str
    target: Path
    source: Path


@functools.cache
def obstacle() -> str:
    """Returns why this machine cannot confine a process, or ""."""
    if sys.platform != "linux":
        return "the sandbox needs Linux"
    if not shutil.which(ISOLATION[0]):
        return "bubblewrap is not installed"
    trial = subprocess.run([*ISOLATION, READ, "/", "/", "--proc", "/proc", "--dev", "/dev", "true"],
                           stdin=subprocess.DEVNULL, capture_output=True, text=True, errors="replace")
    return f"bubblewrap cannot start ({printable(trial.stderr.strip())})" if trial.returncode else ""


def confines(sandbox: Sandbox) -> bool:
    return sandbox.is_on and (sandbox.is_required or not obstacle())


def statement(sandbox: Sandbox) -> str:
    """What approved code can do at this site, for the person who approves it."""
    if sandbox.is_required and obstacle():
        return f"Apps are refused, because site.yaml requires the sandbox, and {obstacle()}."
    if not confines(sandbox):
        reason = obstacle() if sandbox.is_on else "site.yaml turns the sandbox off"
        return (f"Approved code is not sandboxed, because {reason}. It can read and send whatever this user "
                "can, including the site's keys.")
    network = "can use the network" if sandbox.network else "has no network"
    more = [f" It can also {verb} {', '.join(paths)}." for verb, paths in (
        ("read", sandbox.read), ("change", sandbox.write), ("use", sandbox.devices)) if paths]
    more += [f" {path} does not exist, so the sandbox leaves it out."
             for path in (*sandbox.read, *sandbox.write, *sandbox.devices) if not os.path.exists(path)]
    return (f"Approved code runs in a sandbox, in which it can read its datasets, but not the site's keys, "
            f"and {network}.{''.join(more)} It still decides what its updates and metrics contain.")


def command(config: WorkerConfig, folders: AppFolders, inner: Sequence[str]) -> list[str]:
    """Returns the command that runs `inner` in the sandbox."""
    granted, data, hidden = config.sandbox or {}, config.app_data, documents.read(folders.hidden)
    others = [path for path in hidden["data"]
              if not any(_real(path).is_relative_to(_real(each)) for each in data)]
    # Of two entries for one path, the later one holds.
    wanted: list[tuple[str, Sequence[str | Path]]]
    wanted = [(READ, [*_matching(SYSTEM), *_python(), *_programs(inner), *granted["read"]]),
              (WRITE, granted["write"]), (DEVICE, [*_matching(GPUS), *granted["devices"]]),
              (HIDE, [*hidden["secrets"], *others]),
              (READ, [*data, *folders.readable]), (WRITE, folders.writable)]
    present = [(kind, Path(path)) for kind, paths in wanted for path in paths if os.path.exists(path)]
    mounts = {each.target: each for each in _scratch(folders)}
    mounts |= {_real(path): _Mount(kind, _real(path), _real(path)) for kind, path in present}
    for program in map(_real, filter(os.path.isfile, hidden["programs"])):
        if (mounts[program].kind if program in mounts else _kind_around(mounts, program)) == WRITE:
            mounts[program] = _Mount(READ, program, program)
    mounts |= {each.target: each for each in _around(mounts, map(Path, data))}
    network = ["--share-net"] if granted["network"] else OFFLINE
    return [*ISOLATION, *network, "--proc", "/proc", "--dev", "/dev",
            *_arguments(mounts, [path for kind, path in present if kind != HIDE] + [Path.home()]),
            "--remount-ro", "/", "--setenv", "TMPDIR", "/tmp", "--chdir", str(_real(folders.launch)), "--",
            *inner]


def _real(path: str | Path) -> Path:
    return Path(os.path.realpath(path))


def _matching(patterns: Iterable[str]) -> list[str]:
    return [path for pattern in patterns for path in glob.glob(pattern)]


def _python() -> list[str | Path]:
    libraries = os.environ.get("LD_LIBRARY_PATH", "").split(os.pathsep)
    paths = [sys.executable, sys.prefix, sys.base_prefix, sys.pycache_prefix or "", *sys.path, *libraries]
    # In a clone, the package's schemas are a link.
    return [PACKAGE, PACKAGE / "schemas", *(path for path in paths if os.path.isabs(path) and path != "/")]


def _programs(inner: Sequence[str]) -> Iterator[Path]:
    """The files that a launch command names, and the Python environments that they are in."""
    for word in shutil.which(inner[0]) or "", *inner[1:]:
        if os.path.isabs(word) and os.path.isfile(word):
            yield Path(word)
            for prefix in Path(word).parent.parent, _real(word).parent.parent:
                if (prefix / "pyvenv.cfg").exists() or any(prefix.glob("lib/python3*/os.py")):
                    yield prefix


def _scratch(folders: AppFolders) -> Iterator[_Mount]:
    """New folders, because bubblewrap must not follow a link that an earlier process has left."""
    for target in Path("/tmp"), Path("/var/tmp"), _real(Path.home()):
        if target.parent != target:
            yield _Mount(SCRATCH, target, Path(tempfile.mkdtemp(dir=folders.scratch)))


def _kind_around(mounts: dict[Path, _Mount], path: Path) -> str | None:
    return next((mounts[each].kind for each in path.parents if each in mounts), None)


def _around(mounts: dict[Path, _Mount], data: Iterable[Path]) -> Iterator[_Mount]:
    """The folders above protected paths, which an app could otherwise rename or write to in vain."""
    for path, mount in mounts.items():
        if mount.kind in (READ, HIDE) and _kind_around(mounts, path) == WRITE:
            yield from (_Mount(WRITE, each, each)
                        for each in itertools.takewhile(lambda each: each not in mounts, path.parents))
    for folder in {each for path in data for each in (_real(path.parent), _real(path).parent)}:
        if folder not in mounts and _kind_around(mounts, folder) == SCRATCH:
            yield _Mount(EMPTY, folder, folder)


def _arguments(mounts: dict[Path, _Mount], paths: Iterable[Path]) -> Iterator[str]:
    """Mounts real paths, and adds the links by which these paths lead there."""
    def is_visible(path: Path) -> bool:
        return _kind_around(mounts, path) in (READ, WRITE, DEVICE)

    covers = []
    for kind, target, source in sorted(mounts.values(), key=lambda each: len(each.target.parts)):
        if kind not in (HIDE, EMPTY):
            yield from (WRITE if kind == SCRATCH else kind, str(source), str(target))
        elif kind == EMPTY or is_visible(target) and target.is_dir():
            covers += ["--remount-ro", str(target)]
            yield from ("--tmpfs", str(target))
        elif is_visible(target):
            yield from (READ, os.devnull, str(target))
    for place, link in dict(step for path in paths if path.exists() for step in _way_to(path)).items():
        if not is_visible(place) and place not in mounts:
            yield from ("--symlink", link, str(place)) if link else ("--dir", str(place))
    yield from covers


def _way_to(path: Path) -> Iterator[tuple[Path, str]]:
    """The links on the way with their targets, and with "" the folders that it leaves by `..`."""
    for each in *reversed(path.parents), path:
        if each.name == "..":
            yield _real(each.parent), ""
        elif each.is_symlink():
            yield _real(each.parent) / each.name, os.readlink(each)
            yield from _way_to(_real(each.parent) / os.readlink(each))
