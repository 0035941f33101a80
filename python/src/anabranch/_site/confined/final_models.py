# SPDX-License-Identifier: Apache-2.0
"""Saves the models of a finished training in the run's folder.

The app's process sends their bytes, because a file of its own could be a link to one of the site's.
"""

from __future__ import annotations

import pathlib
import re
import zipfile
from typing import TYPE_CHECKING, Any

import numpy as np

from anabranch._base import documents, held_files
from anabranch._base._durable import make_private_folder, replacing, writing_to
from anabranch._base.vectors import Array, chunks
from anabranch._site.confined.channel import RETURN, AppEnd, InvalidAnswer, of_type, vector
from anabranch._training.model.adapter import BASE_DIGESTS
from anabranch._training.model.model import model_of
from anabranch._training.model.wrappers import unwrap

if TYPE_CHECKING:
    from anabranch._site.confined.process import AppProcess
    from anabranch._training.join.result import Result

PART_BYTES = 1 << 20
_NAME = re.compile(r"model\.npz|personal\.npz|adapter(/\w[\w. -]{0,99}){1,2}")


def send(channel: AppEnd, result: Result, folder: pathlib.Path) -> None:
    """For the app's process. folder: for the files until the worker has them"""
    def part(name: str, offset: int) -> Array:
        return np.fromfile(folder / name, np.uint8, PART_BYTES, offset=offset)

    held_files.discard_folder(folder)
    make_private_folder(folder)
    _save(result, folder)
    names = [file.relative_to(folder).as_posix() for file in folder.rglob("*") if file.is_file()]
    channel.call(RETURN, [str(result.together or ""), names], serving={"part": part})
    held_files.discard_folder(folder)


def receive(app: AppProcess) -> str:
    """For the worker, once the training has finished. Returns the model's score at this site, or ""."""
    score, names = app.call(RETURN, True)
    for name in of_type(names, list):
        if not _NAME.fullmatch(of_type(name, str)):
            raise InvalidAnswer("a file that is not one of a model")
        file = app.folders.run / name
        with writing_to(app.folders.run):
            file.parent.mkdir(parents=True, exist_ok=True)
        with replacing(file) as stream:
            while len(part := vector(app.call("part", name, stream.tell()), np.uint8)):
                stream.write(part.data)
    return of_type(score, str)


def _save(result: Result, folder: pathlib.Path) -> None:
    if getattr(unwrap(result.model), "peft_config", None):
        result.save_adapter(folder / "adapter")
        documents.write(folder / "adapter" / BASE_DIGESTS, {"digests": result._base_digests or {}})
    else:
        _save_tensors(result.model, folder / "model.npz")
    if result.personal is not None:
        _save_tensors(result.personal, folder / "personal.npz")


def _save_tensors(module: Any, file: pathlib.Path) -> None:
    """Writes in chunks, because a whole tensor might exceed the site's memory budget."""
    model = model_of(module)
    views, names = model.views(), model.unwrapped_names()
    views |= {alias: views[name] for alias, name in model.aliases().items()}
    with replacing(file) as stream, zipfile.ZipFile(stream, "w") as archive:
        for name, view in views.items():
            with archive.open(f"{names.get(name, name)}.npy", "w", force_zip64=True) as entry:
                header = {"descr": view.dtype.str, "fortran_order": False, "shape": view.shape}
                np.lib.format.write_array_header_1_0(entry, header)
                entry.writelines(view[part].tobytes() for part in chunks(len(view)))
