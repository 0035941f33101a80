# SPDX-License-Identifier: Apache-2.0
"""An app's code as a tar archive of text files.

Equal files always give equal bytes, and a site accepts no other bytes. The SHA-256 of the archive therefore
identifies exactly what a reviewer has read.
"""

from __future__ import annotations

import dataclasses
import io
import pathlib
import re
from collections.abc import Mapping
lazy import hashlib
lazy import tarfile
lazy import tokenize

from anabranch.errors import AnabranchError

MAX_BYTES = 800 << 10  # fits into one Kafka record
MAX_PATH = 100
MAIN = "app.py"
SUFFIXES = ".py", ".json", ".md", ".toml", ".txt", ".yaml", ".yml"
# Windows takes these names for devices, and drops a trailing dot.
_PART = re.compile(r"(?!(con|prn|aux|nul|com\d|lpt\d)(\.|$))\w([\w .-]*\w)?", re.ASCII | re.IGNORECASE)


@dataclasses.dataclass(frozen=True)
class Archive:
    """files: the text of each file, by its relative path"""

    files: Mapping[str, str]
    content: bytes

    @property
    def sha256(self) -> str:
        return hashlib.sha256(self.content).hexdigest()

    @staticmethod
    def of(files: Mapping[str, str]) -> Archive:
        """Raises AnabranchError for a file that an app may not have."""
        if MAIN not in files:
            raise AnabranchError(f"the app has no {MAIN}: 'anabranch new NAME' writes an app to start from")
        stream = io.BytesIO()
        with tarfile.open(fileobj=stream, mode="w", format=tarfile.USTAR_FORMAT) as tar:
            for name in sorted(files):
                _require_allowed(name, files[name])
                entry, content = tarfile.TarInfo(name), files[name].encode()
                entry.size = len(content)
                tar.addfile(entry, io.BytesIO(content))
        require_size(stream.tell())
        _require_distinct(files)
        return Archive(dict(sorted(files.items())), stream.getvalue())

    @staticmethod
    def read(content: bytes, sha256: str) -> Archive:
        """Reads untrusted bytes. Raises AnabranchError unless they are a valid archive with this SHA-256."""
        require_size(len(content))
        if hashlib.sha256(content).hexdigest() != sha256:
            raise AnabranchError(f"the app's archive does not have the SHA-256 {sha256}")
        files = {}
        try:
            with tarfile.open(fileobj=io.BytesIO(content), mode="r:") as tar:
                for entry in tar:
                    if entry.type != tarfile.REGTYPE or entry.pax_headers or entry.size < 0:
                        raise AnabranchError(f"{entry.name!r} in the app's archive is not a regular file")
                    files[entry.name] = content[entry.offset_data:entry.offset_data + entry.size].decode()
        except AnabranchError:
            raise
        except (tarfile.TarError, ValueError, OverflowError, RecursionError):
            raise AnabranchError("the app's archive is not an uncompressed tar file of UTF-8 text") from None
        archive = Archive.of(files)
        if archive.content != content:
            raise AnabranchError("the app's archive holds more than its files: submit it with anabranch")
        return archive

    def unpack(self, folder: pathlib.Path) -> None:
        """Writes the files to a new folder."""
        folder.mkdir()
        for name, text in self.files.items():
            (folder / name).parent.mkdir(parents=True, exist_ok=True)
            (folder / name).write_bytes(text.encode())


def is_app(code: str) -> bool:
    """Whether a run's hash is that of code. Statistics and built-in analyses have an empty archive."""
    return code not in ("", hashlib.sha256(b"").hexdigest())


def require_size(size: int, advice: str = "keep data and weights outside its folder") -> None:
    if size > MAX_BYTES:
        raise AnabranchError(f"the app is larger than the limit of {MAX_BYTES >> 10} KiB: {advice}")


def _require_allowed(name: str, text: str) -> None:
    if len(name) > MAX_PATH or not all(map(_PART.fullmatch, name.split("/"))):
        raise AnabranchError(f"{name!r} is not allowed in an app. A path stays inside the folder, is valid "
                             f"on Windows, and has at most {MAX_PATH} characters of A-Z a-z 0-9 _ - . /")
    if not name.endswith(SUFFIXES):
        raise AnabranchError(f"{name} is not allowed in an app, whose files end with {' '.join(SUFFIXES)}")
    # With either of these, Python could run what a reviewer takes for a comment.
    if "\r" in text or "\0" in text:
        raise AnabranchError(f"{name} contains a carriage return or a null character: remove it")
    if name.endswith(".py") and _encoding(text) not in ("utf-8", "utf8", "ascii"):
        raise AnabranchError(f"{name} declares an encoding other than UTF-8: remove its 'coding' comment")


def _encoding(source: str) -> str | None:
    try:
        return tokenize.detect_encoding(io.BytesIO(source.encode()).readline)[0].lower()
    except SyntaxError:
        return None


def _require_distinct(files: Mapping[str, str]) -> None:
    """On Windows and macOS, one file would replace another that differs only in case."""
    taken = {str(folder) for name in files for folder in pathlib.PurePosixPath(name.lower()).parents}
    for name in files:
        if name.lower() in taken:
            raise AnabranchError(f"{name} has the name of another file or folder in the app: rename it")
        taken.add(name.lower())
