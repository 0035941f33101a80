# SPDX-License-Identifier: Apache-2.0
"""Replays the instructions of a Dockerfile. One that it does not know is an error."""
from __future__ import annotations

import json
import os
import re
import shutil
import subprocess
from collections.abc import Collection
from pathlib import Path

from base_images import pull
from container import Image, run


def build_context(repository: Path, root: Path) -> Image:
    """Copies the files of a clean checkout that .dockerignore, which is an allow list, lets through."""
    rules = (repository / ".dockerignore").read_text().splitlines()
    allowed: set[str] = set()
    for rule in rules:  # the last rule that matches a file decides
        if rule.startswith(("!", "**")):
            paths = [rule[1:]] if rule.startswith("!") else [f":(glob){rule}", f":(glob){rule}/**"]
            command = ["git", "ls-files", "-co", "--exclude-standard", "-z", "--", *paths]
            names = set(subprocess.check_output(command, cwd=repository, text=True).split("\0"))
            allowed = allowed | names if rule.startswith("!") else allowed - names
    for name in filter(None, allowed):
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(repository / name, root / name, follow_symlinks=False)
    return Image(root)


def instructions(dockerfile: Path, targets: Collection[str]) -> list[str]:
    """As BuildKit does, it leaves out the stages that the targets do not need."""
    text = re.sub(r"(?m)^#.*\n|\\\n", "", dockerfile.read_text())
    needed, lines = set(targets), list[str]()
    for stage in reversed(re.split(r"(?m)^(?=FROM )", text)[1:]):
        _, base, _, name = stage.split()[:4]
        if name in needed:
            needed |= {base, *re.findall(r"from=([\w-]+)", stage)}
            lines[:0] = filter(None, stage.splitlines())
    return lines


def build(dockerfile: Path, targets: Collection[str], context: Image, folder: Path, cache: Path
          ) -> dict[str, Image]:
    """Builds stages in the folder, and returns them by name."""
    stages: dict[str, Image] = {}
    for line in instructions(dockerfile, targets):
        print(line, flush=True)
        instruction, rest = line.split(maxsplit=1)
        options = {}
        while option := re.match(r"--(\w+)=(\S+)\s+", rest):
            options[option[1]], rest = option[2], rest[option.end():]
        match instruction, rest.split():
            case "FROM", [base, "AS", name]:
                image = stages[base].copy(folder / name) if base in stages else pull(base, folder / name)
                stages[name] = image
            case "USER", [user]:
                image.user = user
            case "WORKDIR", [workdir]:
                if not image.path(workdir).exists():
                    image.chown(image.owner, image.mkdir(workdir))
                image.workdir = workdir
            case "ENV", pairs:
                path = image.variables["PATH"]
                image.environment = {**image.environment,
                                     **dict(pair.replace("$PATH", path).split("=") for pair in pairs)}
            case "CMD", _:
                image.default_command = json.loads(rest)
            case "COPY", [*sources, target]:
                origin = stages[options.pop("from")] if "from" in options else context
                owner, mode = options.pop("chown", image.owner), options.pop("chmod", None)
                for source in sources:
                    _copy(origin.root, source, image, target, owner, mode)
            case "RUN", _:
                mounts = {}
                match dict(pair.split("=") for pair in options.pop("mount", "type=").split(",")):
                    case {"type": "cache", "target": target}:
                        mounts[target] = cache
                        image.chown(image.user, cache)
                    case {"type": "bind", "from": stage, "source": source, "target": target}:
                        mounts[f"{target}:ro"] = stages[stage].path(source)
                    case {"type": other} if other:
                        raise ValueError(f"{dockerfile}: cannot replay the mount in {line}")
                run(*image.command(["sh", "-c", rest], mounts))
            case _:
                raise ValueError(f"{dockerfile}: cannot replay {line}")
        if options:
            raise ValueError(f"{dockerfile}: cannot replay the options {options}")
    return stages


def _copy(origin: Path, pattern: str, image: Image, target: str, owner: str, mode: str | None) -> None:
    sources = list(origin.glob(pattern.strip("/")))
    if not sources:
        raise FileNotFoundError(f"COPY: {origin.name} has no {pattern}")
    uid = int(image.account(owner)[0])
    for source in sources:
        to = image.path(target)
        if source.is_file() and (target.endswith("/") or to.is_dir()):
            to /= source.name
        for file in (path for path in (source, *source.rglob("*")) if not path.is_dir()):
            copy = to / file.relative_to(source)
            created = [copy, *(folder for folder in copy.parents if not folder.exists())]
            copy.parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(file, copy, follow_symlinks=False)
            if mode:
                copy.chmod(int(mode, 8))
            for path in created:
                os.lchown(path, uid, uid)
