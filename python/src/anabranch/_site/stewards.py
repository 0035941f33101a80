# SPDX-License-Identifier: Apache-2.0
"""The people who may log in to a site's page. Each has a generated password, of which a digest is kept."""

from __future__ import annotations

import hashlib
import hmac
import pathlib
import secrets

from anabranch._base import documents
from anabranch._base._durable import delete, make_private_folder
from anabranch._base.presence import exists
from anabranch._site.site_folder import SiteFolder, now
from anabranch.errors import AnabranchError

FOLDER = "stewards"
MAX_NAME = 100


def person(name: str) -> str:
    if not (0 < len(name := name.strip()) <= MAX_NAME and name.isprintable()):
        raise AnabranchError(f"a person's name must have 1 to {MAX_NAME} printable characters")
    return name


def add(folder: SiteFolder, name: str) -> str:
    """Returns the password, which replaces this person's earlier one. It is too long to be guessed."""
    password = secrets.token_urlsafe(24)
    make_private_folder(folder.path / FOLDER)
    documents.write(_file(folder, name), {"name": name, "sha256": _digest(password), "at": now()})
    return password


def remove(folder: SiteFolder, name: str) -> None:
    if not exists(_file(folder, name)):
        raise AnabranchError(f"{name} has no login. The stewards are {', '.join(names(folder)) or 'nobody'}")
    delete(_file(folder, name))


def names(folder: SiteFolder) -> list[str]:
    return sorted(each["name"] for each in _all(folder))


def owner_of(folder: SiteFolder, password: str) -> str | None:
    return next((str(each["name"]) for each in _all(folder)
                 if hmac.compare_digest(each["sha256"], _digest(password))), None)


def _all(folder: SiteFolder) -> list[documents.Document]:
    return list(map(documents.read, (folder.path / FOLDER).glob("*.json")))


def _file(folder: SiteFolder, name: str) -> pathlib.Path:
    return folder.path / FOLDER / f"{_digest(name)[:32]}.json"


def _digest(text: str) -> str:
    return hashlib.sha256(text.encode()).hexdigest()
