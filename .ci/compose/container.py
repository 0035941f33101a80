# SPDX-License-Identifier: Apache-2.0
"""A root file system in a folder, and processes that run inside it."""
from __future__ import annotations

import dataclasses
import os
import subprocess
from collections.abc import Mapping, Sequence
from pathlib import Path

# What the shell and the JDKs of /usr need from this machine.
FROM_HOST = ("bin", "sbin", "lib", "lib64", "etc/alternatives", "etc/java-*", "etc/ssl/certs",
             "etc/ld.so.cache", "etc/login.defs", "etc/os-release")


def run(*command: str | Path) -> None:
    subprocess.run(command, check=True)


@dataclasses.dataclass
class Image:
    root: Path
    user: str = "root"
    owner: str = "root"  # of what COPY and WORKDIR create
    workdir: str = "/"
    entrypoint: Sequence[str] = ()
    default_command: Sequence[str] = ()
    environment: Mapping[str, str] = dataclasses.field(default_factory=dict)

    @classmethod
    def empty(cls, root: Path) -> Image:
        image = cls(root)
        for folder in "/etc", "/home", "/tmp":
            image.mkdir(folder)
        image.path("/tmp").chmod(0o1777)
        for path in (path for each in FROM_HOST for path in Path("/").glob(each)):
            run("cp", "-a", path, image.mkdir(str(path.parent)))
        run("cp", "--dereference", "/etc/hosts", "/etc/nsswitch.conf", "/etc/resolv.conf", root / "etc")
        image.add_user("root", 0, "/root")
        return image

    def copy(self, root: Path) -> Image:
        run("cp", "-a", "--reflink=auto", self.root, root)
        return dataclasses.replace(self, root=root)

    def path(self, inside: str) -> Path:
        return self.root / os.path.normpath(os.path.join(self.workdir, inside)).lstrip("/")

    def mkdir(self, inside: str) -> Path:
        self.path(inside).mkdir(parents=True, exist_ok=True)
        return self.path(inside)

    def script(self, inside: str, text: str) -> None:
        self.mkdir(os.path.dirname(inside))
        self.path(inside).write_text(f"#!/bin/bash\nset -e\n{text}\n")
        self.path(inside).chmod(0o755)

    def add_user(self, name: str, uid: int, home: str) -> None:
        with self.path("/etc/passwd").open("a") as users, self.path("/etc/group").open("a") as groups:
            print(f"{name}:x:{uid}:{uid}::{home}:/bin/sh", file=users)
            print(f"{name}:x:{uid}:", file=groups)

    def account(self, user: str) -> tuple[str, str]:
        """The id and home folder of a user, who is given by name or number."""
        for line in self.path("/etc/passwd").read_text().splitlines():
            name, _, uid, _, _, home, _ = line.split(":")
            if user.split(":")[0] in (name, uid):
                return uid, home
        raise LookupError(f"the image {self.root.name} has no user {user}")

    def chown(self, user: str, *paths: Path) -> None:
        uid, _ = self.account(user)
        run("chown", "-R", f"{uid}:{uid}", *paths)

    @property
    def variables(self) -> dict[str, str]:
        return {"PATH": "/usr/sbin:/usr/bin", "HOME": self.account(self.user)[1], "LANG": "C.UTF-8",
                **self.environment}

    def command(self, arguments: Sequence[str], mounts: Mapping[str, Path]) -> list[str]:
        """A command line that runs the arguments in this image. Killing it ends all their processes.

        mounts: by their path inside. It ends with `:ro` for one that is read-only
        """
        binds = [word for inside, source in mounts.items() for word in (
            "--ro-bind" if inside.endswith(":ro") else "--bind", str(source), inside.removesuffix(":ro"))]
        return ["bwrap", "--bind", str(self.root), "/", "--ro-bind", "/usr", "/usr", "--dev", "/dev",
                "--proc", "/proc", "--ro-bind", "/sys", "/sys", *binds, "--unshare-pid", "--die-with-parent",
                "--unshare-uts", "--hostname", self.root.name, *self.as_user(arguments)]

    def as_user(self, arguments: Sequence[str]) -> list[str]:
        uid, _ = self.account(self.user)
        variables = [f"{name}={value}" for name, value in self.variables.items()]
        return ["/usr/bin/setpriv", "--reuid", uid, "--regid", uid, "--clear-groups", "/usr/bin/env", "-i",
                "-C", self.workdir, *variables, *arguments]
