# SPDX-License-Identifier: Apache-2.0
"""What a client must remember to be counted once, in a folder where it survives the process."""
from __future__ import annotations

import contextlib
import dataclasses
import json
import os
import pathlib
import secrets
import shutil
import zipfile
import zlib
from typing import Any, Iterable, Iterator, Mapping

import numpy as np

from anabranch._base import held_files
from anabranch._training.client.state_journal import StateJournal
from anabranch._protocol.storage import training_folder
from anabranch._protocol.wire import features
from anabranch._base._durable import make_private_folder, replacing
from anabranch._base.file_lock import locked as locked
from anabranch._protocol.storage.archive import archive, complete_archiving
from anabranch.errors import AnabranchError
from anabranch._base.formats import require_format, require_known
from anabranch._base.presence import exists
from anabranch._protocol.codec._shared_low_rank import residual_marks
from anabranch._protocol.codec.frozen import first_plan
from anabranch._protocol.codec.innovation import Expected
from anabranch._training.model.model import Array
from anabranch._protocol.wire.records import Fields
from anabranch._protocol.transport.runs import AFTER_RESTORE, Run, RunStart, follows_restore, has_had_no_round
from anabranch._protocol.transport.topics import Vector
from anabranch._protocol.storage.vector_file import (
    FLOAT_BYTES, Draft, SegmentView, VectorFile, byte_chunks, checksum_of, writing_to)
from anabranch._base.vectors import Sliced

FORMAT = 1  # of the whole folder, except run.json and the journal, which have their own
FIELDS: dict[str, type | tuple[type, ...]] = {
    "format": int, "federation": str, "client": str, "session": int, "samples": int, "rounds": int,
    "asked": (dict, type(None)), "answered": (int, type(None)), "manifest": str, "residual": dict,
    "pending": (dict, type(None))}


@dataclasses.dataclass
class Pending:
    """An update, from the moment it is written until its receipt is taken or can no longer come.

    sequence: of the announcement with its plan
    receipts_since: ms since 1970 from which on its receipt may come apart from the announcements, or 0
    acknowledged: whether the cluster has all of it
    lengths: of its records, which lie one behind the other in `file`; behind them a byte for each, 1 once
        the cluster has it
    residual: what it leaves out of each block: [file, checksum, version of the block]
    evaluates: whether it has measurements alone
    masks: under masks between sites, what is needed to seal its records and to mask them again
    """

    plan_id: int
    round: int
    sequence: int
    samples: int
    metrics: dict[str, float]
    receipts_since: int
    acknowledged: bool
    file: str
    lengths: list[int]
    checksum: int
    residual: dict[str, list[Any]]
    evaluates: bool = False
    masks: Fields | None = None

    @property
    def trained_for(self) -> int:
        """The plan under which a client method has staged its state."""
        return int(self.masks["trainedFor"]) if self.masks else self.plan_id


class State:
    """The state of one client. Not for several threads, and locked against other processes.

    An update is written before its first record is sent, so that after a crash the very same bytes are
    sent again: training again could give others, and the job would have parts of both. What it leaves
    out counts from the receipt FOLDED on.
    """

    survives_restarts = True

    def __init__(self, folder: pathlib.Path, federation: str, client: str) -> None:
        """Takes up what is there. AnabranchError if another process has it, or it is of another client."""
        self.folder = folder
        try:
            make_private_folder(folder)
            self._lock = open(folder / "lock", "a", opener=held_files.opener)
        except OSError as problem:
            raise AnabranchError(f"the folder {folder} for this client's state cannot be used "
                                 f"({problem.strerror}): choose another with state=") from None
        if not locked(self._lock):
            self._lock.close()
            raise AnabranchError(f"{client} is already running: another process uses its state in {folder}")
        self._file, self._journal = folder / "state.json", StateJournal(folder)
        self._verified: dict[str, tuple[int, int]] = {}  # of each residual, its checksum and its time
        try:
            self._journal.recover()
            complete_archiving(folder)
            self.resumed = exists(self._file)  # whether the session is from before this process
            self._take_up({"format": FORMAT, "federation": federation, "client": client})
        except (AnabranchError, OSError):
            self._lock.close()
            raise

    @property
    def downloads(self) -> pathlib.Path:
        """The folder for the versions of the model."""
        return self.folder

    def _take_up(self, who: Fields) -> None:
        stored = self._read() if self.resumed else who
        if any(stored[name] != expected for name, expected in who.items()):
            raise AnabranchError(
                f"{self.folder} holds the state of '{stored['client']}' of '{stored['federation']}': choose "
                "another folder with state=")
        self._who = who
        self.run = self._read_run()
        self.session: int = stored.get("session") or secrets.randbelow(2**63 - 1) + 1
        self.samples: int = stored.get("samples", 0)  # as checked in last
        self.rounds: int = stored.get("rounds", 0)  # that this client was part of
        self.asked: Fields | None = stored.get("asked")  # how the newest round was to train
        self._answered: int | None = stored.get("answered")
        self._manifest: str = stored.get("manifest", "")
        self._residual: dict[str, list[Any]] = stored.get("residual", {})
        self.pending = Pending(**stored["pending"]) if stored.get("pending") else None
        self.save()
        if self.survives_restarts:
            self._journal.begin()

    def _read(self) -> Fields:
        try:
            stored = json.loads(held_files.read_bytes(self._file).decode())
            if "clientId" in stored:
                raise AnabranchError(f"{self.folder} holds the state of a Java client: choose another folder "
                                     "with state=")
            require_format(self._file, stored["format"], FORMAT)
            require_known(self._file, stored, FIELDS)
            if not ({"federation", "client"} <= stored.keys()
                    and all(isinstance(value, FIELDS[name]) for name, value in stored.items())):
                raise self._damaged(self._file)
            if stored.get("pending"):
                require_known(self._file, stored["pending"], (f.name for f in dataclasses.fields(Pending)))
                self._check(Pending(**stored["pending"]))
            return dict(stored)
        except AnabranchError:
            raise
        except (ValueError, KeyError, TypeError):
            raise self._damaged(self._file) from None

    def _read_run(self) -> Run:
        file = self.folder / "run.json"
        if not exists(file):
            return Run()
        try:
            stored = json.loads(held_files.read_bytes(file).decode())
            require_format(file, dict(stored).get("format", 1))
            return Run(int(stored["started"]), str(stored["manifest"]), int(stored["sequence"]),
                       int(stored["rollbacks"]))
        except AnabranchError:
            raise
        except (ValueError, KeyError, TypeError):
            raise self._damaged(file) from None

    def _keep_run(self, run: Run) -> None:
        if run != self.run:
            has_only_advanced = self.run.started and run == self.run._replace(sequence=run.sequence)
            self._replace("run.json", run._asdict(), durable=not has_only_advanced)
            self.run = run

    def enter_run(self, start: RunStart, newest: Fields) -> pathlib.Path | None:
        """Assigns the state to the run on the topics. Call this before the state is used.

        If the state belongs to another run, it starts empty except for the session and the sample count.
        Returns the folder to which the old state was moved in that case.
        """
        moved = None
        if not self._belongs_to(start, newest):
            self._journal.close()
            moved = archive(self.folder)
            session, samples, self.resumed = self.session, self.samples, False
            self._take_up(self._who)
            self.session, self.samples = session, samples
            self.save()
        self._keep_run(Run(start.at, newest["manifest"].hex(), newest["sequence"], self.run.rollbacks))
        return moved

    def is_restored(self, start: RunStart, newest: Fields) -> bool:
        """Whether this is the state's run, on a server that has been restored from a backup since."""
        seen = max(self.run.sequence, self.pending.sequence if self.pending else 0)
        return bool(self.run.started and self.run.is_continued_by(start, newest)
                    and follows_restore(newest["sequence"], seen))

    def forget_lost_rounds(self) -> None:
        """Drops everything that may come from rounds that a restored server does not have.

        Call `enter_run` afterwards. Until then the restore is detected again after a crash.
        """
        self._keep_run(self.run._replace(rollbacks=AFTER_RESTORE))
        training_folder.forget(self.folder / "training")
        for file in [*self.downloads.glob("block-*"), *self.downloads.glob("download-*.partial")]:
            with contextlib.suppress(OSError):  # Windows keeps a mapped file, and the cache verifies it
                file.unlink()
        self.pending, self._answered, self._residual = None, None, {}
        self.save()

    def saw(self, announcement: Fields) -> None:
        """Records how far the run has come, so that a restore to an earlier point is detected."""
        if self.run.started:
            self._keep_run(self.run._replace(sequence=max(self.run.sequence, announcement["sequence"])))

    def _belongs_to(self, start: RunStart, newest: Fields) -> bool:
        if self.run.started:
            return self.run.is_continued_by(start, newest)
        # State from before run.json is kept unless it cannot be from this run.
        if self._manifest not in ("", newest["manifest"].hex()):
            return False
        if max(self.rounds, self.pending.sequence if self.pending else 0) > newest["sequence"]:
            return False
        if self._answered is not None and has_had_no_round(newest):
            return False
        published = [int(file.name.split("-")[-1]) for file in self.folder.glob("block-*-*-*")
                     if file.suffix != ".unfinished"]
        return start.restored or max(published, default=start.at) >= start.at

    def follow_rollbacks(self, announcement: Fields) -> bool:
        """Drops residuals and innovations if the model was rolled back since this client last trained.

        They hold parts of the undone updates, which the next update would apply again. Call this before
        training, when no update is pending. Returns whether there was a rollback.
        """
        assert not self.pending
        count = features.rollbacks(announcement["plan"])
        rolled_back = self.run.rollbacks not in (count, AFTER_RESTORE) and self._answered is not None
        if rolled_back:
            self._residual = {}
            self.save()  # before the count, so that a crash in between cannot keep them
        self._keep_run(self.run._replace(sequence=max(self.run.sequence, announcement["sequence"]),
                                         rollbacks=count))
        return rolled_back

    def _damaged(self, file: pathlib.Path) -> AnabranchError:
        # state.json names the other files, so they are deleted with it.
        expendable = file if file.name in ("run.json", "local.npz") else self._file
        return AnabranchError(f"{file} is damaged. To continue without it, delete {expendable}. Keep the "
                              "other files: 'releases' records the privacy budget that this site has spent")

    def _check(self, pending: Pending) -> None:
        self._require_intact(self.folder / pending.file, pending.checksum, sum(pending.lengths))

    def _require_intact(self, file: pathlib.Path, checksum: int, size: int | None = None) -> None:
        with contextlib.suppress(OSError):
            if checksum_of(file, file.stat().st_size if size is None else size) == checksum:
                return
        raise self._damaged(file)

    def save(self) -> None:
        """Replaces the state on the disk, then deletes what it does not name."""
        self._save(durable=True)

    def _save(self, durable: bool) -> None:
        """durable: False for a change that the site makes again if a power loss undoes it"""
        pending = dataclasses.asdict(self.pending) if self.pending else None
        if pending and pending["masks"] is None:  # earlier releases refuse a field that they do not know
            del pending["masks"]
        named = {entry[0] for entry in self._residual.values()}
        if self.pending:
            named |= {self.pending.file, *(entry[0] for entry in self.pending.residual.values())}
        unnamed = [name for name in self._files() if name not in named]
        self._replace("state.json", {
            **self._who, "session": self.session, "samples": self.samples, "rounds": self.rounds,
            "asked": self.asked, "answered": self._answered, "manifest": self._manifest,
            "residual": self._residual, "pending": pending},
            # The earlier state needs its files, and the journal can restore only the small ones.
            durable or not all(name in self._journal for name in unnamed))
        for name in unnamed:
            held_files.discard(self.folder / name)
            self._verified.pop(name, None)

    def _files(self) -> list[str]:
        """Those that are deleted unless the state names them."""
        with writing_to(self.folder):
            return [name for name in os.listdir(self.folder)
                    if name.endswith((".unfinished", ".records")) or name.startswith("residual-")]

    def _replace(self, name: str, document: Fields, durable: bool) -> None:
        self._journal.replace(name, json.dumps(document, indent=1).encode(), durable)

    def _write(self, name: str, content: Iterable[bytes | memoryview], lasting: bool = True) -> None:
        """Replaces a file as a whole. lasting: also if the power fails once a saved state names it."""
        with replacing(self.folder / name, durable=False) as out:
            for part in content:
                out.write(part)
        if lasting:
            self._journal.add(name)

    def has_answered(self, plan_id: int) -> bool:
        """Whether a plan must not be trained again."""
        return self._answered == plan_id

    def residual(self, announcement: Fields, segments: Iterable[Fields]) -> dict[int, Vector]:
        """What folded updates have left out of these segments, by their index."""
        return dict(self.residual_on_disk(announcement, segments))

    def residual_on_disk(self, announcement: Fields, segments: Iterable[Fields]) -> Mapping[int, Vector]:
        """Like `residual`, but each segment is read on access. Valid until the next update is settled."""
        return self._kept(announcement, segments, len(residual_marks(announcement.get("plan"))))

    def has_other_residual(self, plan: Fields) -> bool:
        """Whether a plan's encoding cannot use the residuals that are stored for its blocks."""
        entries = (self._residual.get(str(block), []) for block in plan["assignment"]["trainBlocks"])
        return any(len(entry) in (3, 4) and entry[3:] != residual_marks(plan) for entry in entries)

    def expected(self, announcement: Fields, segments: list[Fields]) -> Expected:
        """What the job has of this client, where it sends innovations."""
        expected = self.expected_on_disk(announcement, segments)
        return expected._replace(vectors=dict(expected.vectors))

    def expected_on_disk(self, announcement: Fields, segments: list[Fields]) -> Expected:
        """Like `expected`, but each segment is read on access. Valid until the next update is settled."""
        vectors = self._kept(announcement, segments, 2)
        told = [entry[3:] for entry in self._residual.values() if len(entry) == 5]
        return Expected(vectors, *told[0]) if vectors and told else Expected({}, 0, False)

    def _kept(self, announcement: Fields, segments: Iterable[Fields], more: int) -> SegmentView:
        """more: numbers that were kept beside each vector; others are of another method"""
        self._begin_model(announcement)
        versions = {block["block"]: block["version"] for block in announcement["blocks"]}
        found: dict[int, Fields] = {}
        vectors: dict[int, VectorFile | None] = {}
        for segment in segments:
            block = segment["block"]
            if block not in vectors:
                entry = self._residual.get(str(block), [])
                file, checksum, version = entry[:3] if len(entry) == 3 + more else ("", 0, 0)
                # A lower version is that of a model that was begun anew.
                vectors[block] = self._vector(file, checksum) if file and version <= versions[block] else None
            if vectors[block] is not None and segment["role"] != "BUFFER":
                found[segment["index"]] = segment
        return SegmentView(found, {block: vector for block, vector in vectors.items() if vector is not None})

    def _begin_model(self, announcement: Fields) -> None:
        """Another model is owed nothing."""
        if self._manifest != announcement["manifest"].hex():
            self._manifest, self._residual = announcement["manifest"].hex(), {}

    def _vector(self, name: str, checksum: int) -> VectorFile:
        file = self.folder / name
        if not exists(file) or self._verified.get(name) != (checksum, file.stat().st_mtime_ns):
            self._require_intact(file, checksum)
            self._verified[name] = checksum, file.stat().st_mtime_ns
        return VectorFile(file, file.stat().st_size // FLOAT_BYTES)

    def prepare(self, announcement: Fields, samples: int, metrics: Mapping[str, float],
                records: Iterable[bytes], left_out: Mapping[int, Sliced], more: Iterable[int] = (),
                evaluates: bool = False, masks: Fields | None = None) -> Pending:
        """Keeps an update before it is sent; from now on its plan is answered.

        left_out: flat vectors by block; a Draft in this folder is committed instead of copied
        more: numbers that are kept beside each
        """
        self._begin_model(announcement)
        plan = announcement["plan"]
        name = f"{plan['planId'] & 2**64 - 1:016x}"
        versions = {block["block"]: block["version"] for block in announcement["blocks"]}
        residual = {}
        for block, vector in left_out.items():
            file = f"residual-{block}-{name}"
            if isinstance(vector, Draft):
                vector.commit(file)
                self._journal.add(file)
            else:
                self._write(file, byte_chunks(vector))
            with writing_to(self.folder):
                checksum = checksum_of(self.folder / file, FLOAT_BYTES * len(vector))
                self._verified[file] = checksum, (self.folder / file).stat().st_mtime_ns
            residual[str(block)] = [file, checksum, versions[block], *more]
        lengths, checksum = self._write_records(f"update-{name}.records", records)
        since = max(block["publishedAt"] for block in announcement["blocks"]) if plan["draw"] else 0
        before = self.pending, self._answered
        self.pending = Pending(
            plan["planId"], plan["round"], announcement["sequence"], samples, dict(metrics), since, False,
            f"update-{name}.records", lengths, checksum, residual, evaluates, masks)
        self._answered = plan["planId"]
        try:
            self.save()
        except AnabranchError:
            # An update that is not on the disk must not be sent, and its files take space.
            if not (exists(self._file) and self.pending.file.encode() in held_files.read_bytes(self._file)):
                for file in self.pending.file, *(each[0] for each in residual.values()):
                    held_files.discard(self.folder / file)
                self.pending, self._answered = before
            raise
        shutil.rmtree(self.folder / "training", ignore_errors=True)
        return self.pending

    def repeat(self, announcement: Fields, records: Iterable[bytes], masks: Fields) -> None:
        """Makes the pending update, with these records, the answer to a plan that reopens its round."""
        assert self.pending
        plan_id = announcement["plan"]["planId"]
        file = f"update-{plan_id & 2**64 - 1:016x}.records"
        lengths, checksum = self._write_records(file, records)
        self.pending = dataclasses.replace(
            self.pending, plan_id=plan_id, sequence=announcement["sequence"], acknowledged=False, file=file,
            lengths=lengths, checksum=checksum, masks=masks)
        self._answered = plan_id
        self.save()

    def _write_records(self, name: str, records: Iterable[bytes]) -> tuple[list[int], int]:
        """Writes records and a cleared flag for each. Returns their lengths and their checksum."""
        lengths: list[int] = []
        checksum = 0

        def content() -> Iterator[bytes]:
            nonlocal checksum
            for record in records:
                lengths.append(len(record))
                checksum = zlib.crc32(record, checksum)
                yield record
            yield bytes(len(lengths))

        self._write(name, content())
        return lengths, checksum

    def missing(self) -> list[int]:
        """Numbers of the pending update's records that the cluster has not acknowledged."""
        assert self.pending
        with open(self.folder / self.pending.file, "rb", opener=held_files.opener) as file:
            file.seek(sum(self.pending.lengths))
            return [part for part, done in enumerate(file.read()) if not done]

    def record(self, part: int) -> bytes:
        """A record of the pending update."""
        assert self.pending
        with open(self.folder / self.pending.file, "rb", opener=held_files.opener) as file:
            file.seek(sum(self.pending.lengths[:part]))
            return file.read(self.pending.lengths[part])

    def acknowledge(self, part: int) -> None:
        """The cluster has a record of the pending update."""
        assert self.pending
        path = self.folder / self.pending.file
        with writing_to(self.folder), open(path, "r+b", opener=held_files.opener) as file:
            file.seek(sum(self.pending.lengths) + part)
            file.write(b"\1")

    def acknowledged(self) -> None:
        """The cluster has all of the pending update."""
        assert self.pending
        self.pending.acknowledged = True
        self._save(durable=False)

    def settle(self, folded: bool | None) -> None:
        """The pending update's receipt is there; None: what became of it will never be known."""
        assert self.pending
        if folded and not self.pending.evaluates:
            self._residual.update(self.pending.residual)
            self.rounds += 1
        elif folded is None:  # a residual of which an update had carried the most would count twice
            for block in self.pending.residual:
                self._residual.pop(block, None)
        self.pending = None
        self._save(durable=False)

    def training(self, announcement: Fields) -> pathlib.Path:
        """The folder of this plan's training: empty, or as it was when the process ended in it."""
        # The same plan on other weights is that of a federation that was begun anew.
        plan = announcement["plan"]
        # A restart can reopen the round under another plan id, and must still find its checkpoints.
        task = f"{first_plan(plan)} {self.samples} {plan['assignment']['trainBlocks']} " + " ".join(
            block["digest"].hex() for block in announcement["blocks"])
        return self.task_folder(task)

    def recount(self, samples: int) -> None:
        """Stores the rows that the running training has counted. That training keeps its folder."""
        name = self.folder / "training" / "task"
        with writing_to(self.folder):
            plan, _, rest = held_files.read_bytes(name).decode().split(" ", 2)
            held_files.write_bytes(name, f"{plan} {samples} {rest}".encode())
        self.samples = samples
        self.save()

    def task_folder(self, task: str) -> pathlib.Path:
        """The folder of a training that goes by this name; that of another is deleted."""
        with writing_to(self.folder):
            return training_folder.enter(self.folder / "training", task)

    def keep_local(self, arrays: Mapping[str, Array]) -> None:
        """Keeps tensors that never leave this client."""
        if arrays:
            with replacing(self.folder / "local.npz") as out:
                np.savez(out, **dict(arrays))  # type: ignore[arg-type]

    def local(self) -> dict[str, Array]:
        """Those that were kept last."""
        try:
            with open(self.folder / "local.npz", "rb", opener=held_files.opener) as file, \
                    np.load(file) as arrays:
                return {name: arrays[name] for name in arrays.files}
        except FileNotFoundError:
            return {}
        except held_files.FileInUse:
            raise
        except (zipfile.BadZipFile, zlib.error, ValueError, EOFError, NotImplementedError):
            raise self._damaged(self.folder / "local.npz") from None

    def keep_blocks(self, blocks: Mapping[int, Fields]) -> None:
        """Keeps versions of blocks, each with its "vector"; a damaged one is only fetched again."""
        for block, held in blocks.items():
            name = f"block-{block}-{held['version']}-{held['publishedAt']}"
            if not (self.folder / name).exists():
                self._write(name, [np.ascontiguousarray(held["vector"]).data.cast("B")], lasting=False)
                for file in self.folder.glob(f"block-{block}-*"):
                    if file.name != name:
                        held_files.remove(file)

    def blocks(self) -> dict[int, Fields]:
        """The versions that were kept last, by block."""
        found = {}
        for file in self.folder.glob("block-*-*-*"):
            if file.suffix != ".unfinished":
                block, version, published_at = map(int, file.name.split("-")[1:])
                found[block] = {"block": block, "version": version, "publishedAt": published_at,
                                "vector": np.fromfile(file, "<f4")}
        return found

    def close(self) -> None:
        """Gives the folder free; what is in it stays."""
        with contextlib.suppress(AnabranchError):  # the next start completes it
            self._journal.close()
        self._lock.close()


def default_folder(federation: str, client: str) -> pathlib.Path:
    """Where a client's state lies unless it is told otherwise."""
    base = os.environ.get("XDG_STATE_HOME") or pathlib.Path.home() / ".local" / "state"
    return pathlib.Path(base) / "anabranch" / federation / f"python-{client}"
