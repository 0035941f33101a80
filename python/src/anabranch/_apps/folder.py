# SPDX-License-Identifier: Apache-2.0
"""Reads an app's folder: its code, its default settings and its reviewers' signatures."""

from __future__ import annotations

import contextlib
import os
import pathlib
import warnings
from collections.abc import Iterator, Mapping

from anabranch._apps.archive import MAIN, SUFFIXES, Archive, require_size
from anabranch._base.presence import exists
from anabranch._base.text_file import read_text
from anabranch._base.yaml_file import read_yaml
from anabranch.errors import AnabranchError, AnabranchWarning
lazy from anabranch._apps import signatures
lazy from anabranch._apps.requirements import requirements
lazy from anabranch._protocol.wire.signature import Signer
lazy from anabranch._protocol.wire.signing_key import read_signing_key

SETTINGS, SITES, SIGNATURES = "settings.yaml", "sites", "signatures"
EXTRA = "training.extra."
MAX_ENTRIES = 2_000
# A folder with one of these holds secrets, which must not be sent to every site.
_SECRETS = "federation.yaml", "security.json", "manager.json", "site.key", "site.yaml"


class AppFolder:
    """An app as its author keeps it. Reading it runs none of its code."""

    def __init__(self, path: str | os.PathLike[str]) -> None:
        self.path = pathlib.Path(path).expanduser().resolve()
        if not (self.path / MAIN).is_file():
            raise AnabranchError(f"{self.path} is not an app, which is a folder with an {MAIN}. "
                                 "'anabranch new NAME' writes one")
        if (misnamed := self.path / "settings.yml").exists():
            raise AnabranchError(f"{misnamed} is not read: put its settings in {SETTINGS}")
        self.name = self.path.name
        self.archive = Archive.of(self._files())
        requirements(self.archive.files)

    def _files(self) -> dict[str, str]:
        files, omitted, size = {}, [], 0
        for count, file in enumerate(self._walk(self.path)):
            name = file.relative_to(self.path).as_posix()
            if count >= MAX_ENTRIES:
                raise AnabranchError(f"{self.path} has more than {MAX_ENTRIES:,} files: move data out of it")
            if not name.endswith(SUFFIXES) or not file.is_file():
                omitted.append(name)
                continue
            try:
                files[name] = read_text(file).replace("\r\n", "\n").replace("\r", "\n")
            except UnicodeError:
                raise AnabranchError(f"{file} is not UTF-8 text: save it in that encoding") from None
            size += len(files[name])
            require_size(size, f"its largest file is {max(files, key=lambda each: len(files[each]))}")
        if omitted:
            warnings.warn(f"{', '.join(omitted[:5])}{' and others' * (len(omitted) > 5)}: not part of the "
                          f"app, whose files end with {' '.join(SUFFIXES)}", AnabranchWarning, stacklevel=4)
        return files

    def _walk(self, folder: pathlib.Path) -> Iterator[pathlib.Path]:
        for entry in sorted(folder.iterdir()):
            if (entry.name.startswith(".") or entry.name == "__pycache__" or (entry / "pyvenv.cfg").exists()
                    or folder == self.path and entry.name in (SETTINGS, SITES, SIGNATURES)):
                continue
            if entry.is_symlink():
                raise AnabranchError(f"{entry} is a link, which an app may not have: replace it with a copy")
            if entry.name in _SECRETS:
                raise AnabranchError(f"{entry} belongs to a server or site, and every site receives the "
                                     "app's folder: give the app a folder of its own")
            yield from self._walk(entry) if entry.is_dir() else [entry]

    def settings(self, overrides: Mapping[str, object] | None = None) -> dict[str, str]:
        """The default settings with these overrides, as text."""
        file = self.path / SETTINGS
        defaults, given = _flat(read_yaml(file) if exists(file) else {}), _flat(overrides or {})
        for key in given:
            if key.startswith(EXTRA) and key not in defaults:
                known = ", ".join(EXTRA + name for name in extra_of(defaults)) or "none"
                raise AnabranchError(f"the app has no setting {key}: give it a default in {file}. Its own "
                                     f"settings are {known}")
        return defaults | given

    def sign(self, key: str | os.PathLike[str]) -> pathlib.Path:
        """Writes a reviewer's signature of the code, and returns its file."""
        signer = Signer(read_signing_key(key))
        file = self.path / SIGNATURES / f"{signer.public.hex()[:16]}.sig"
        file.parent.mkdir(exist_ok=True)
        file.write_text(signatures.signed(signer, signatures.APP, self.archive.sha256) + "\n", "ascii")
        return file

    def signatures(self) -> list[str]:
        """The signatures of the current code. It warns of any other."""
        valid = []
        for file in sorted((self.path / SIGNATURES).glob("*.sig")):
            text = ""
            with contextlib.suppress(UnicodeError):
                text = "".join(read_text(file).split())
            if signatures.signer_of(text, signatures.APP, self.archive.sha256):
                valid.append(text)
            else:
                warnings.warn(f"{file} is not a signature of the current code: have the app signed again",
                              AnabranchWarning, stacklevel=3)
        return valid


def extra_of(settings: Mapping[str, str]) -> dict[str, str]:
    """The app's own settings, as `ask.extra` has them."""
    return {key.removeprefix(EXTRA): value for key, value in settings.items() if key.startswith(EXTRA)}


def _flat(settings: Mapping[str, object], prefix: str = "") -> dict[str, str]:
    flat = {}
    for key, value in settings.items():
        if isinstance(value, Mapping):
            flat.update(_flat(value, f"{prefix}{key}."))
        elif isinstance(value, (list, tuple)):
            flat[prefix + key] = ",".join(map(str, value))
        else:
            flat[prefix + key] = str(value).lower() if value is None or type(value) is bool else str(value)
    return flat
