# SPDX-License-Identifier: Apache-2.0
"""A site retries an outage, retries a busy GPU for a while, and fails a run at once for a damaged file."""

import bz2
import errno
import gzip
import io
import os
import sys
import tarfile
import threading
import urllib.error
import zipfile
from unittest import mock

import numpy as np
import pytest
from site_service import until
from test_site_retries import raised, throw
from test_standing_site import site as site

from anabranch import read_table
from anabranch._apps.archive import Archive
from anabranch._apps.code import AppCode, imported
from anabranch._base import documents
from anabranch._site import failure, run_process
from anabranch._site.gate import RUNNING
from anabranch._training.join.distributed.channel import Channel, RankFailed

NOISE = np.random.default_rng(1).bytes(30_000)
BUSY = """
import pathlib, time
make_model = fit = print

class OutOfMemoryError(RuntimeError):
    pass

def load_data(paths, extra):
    if not pathlib.Path(extra["free"]).exists():
        raise OutOfMemoryError("CUDA out of memory. Process 4711 has 23 GiB in use")
    pathlib.Path("loaded").touch()
    time.sleep(600)
"""


def saved(write):
    write(stream := io.BytesIO())
    return stream.getvalue()


def image(kind):
    module = pytest.importorskip("PIL.Image")
    picture = module.frombytes("RGB", (100, 100), NOISE)
    return saved(lambda stream: picture.save(stream, kind)), lambda file: module.open(file).load()


def weights():
    torch = pytest.importorskip("torch")
    return saved(lambda stream: torch.save(torch.zeros(8_000), stream)), torch.load


def parquet():
    frame = pytest.importorskip("pandas").DataFrame({"age": np.frombuffer(NOISE, "i2")})
    return saved(frame.to_parquet), lambda file: read_table(file, ["age"])


def read_zip(file):
    with zipfile.ZipFile(file) as archive:
        archive.read("arr_0.npy")


def read_with(module):
    def read(file):
        with module.open(file) as stream:
            stream.read()

    return read


FILES = {"jpeg": lambda: image("JPEG"), "png": lambda: image("PNG"), "tiff": lambda: image("TIFF"),
         "gzip": lambda: (gzip.compress(NOISE), read_with(gzip)),
         "bzip2": lambda: (bz2.compress(NOISE), read_with(bz2)),
         "zip": lambda: (saved(lambda stream: np.savez(stream, np.frombuffer(NOISE))), read_zip),
         "tar": lambda: (gzip.compress(NOISE), tarfile.open), "weights": weights, "parquet": parquet}
DAMAGE = {"truncated": lambda content: content[:len(content) // 2],
          "headless": lambda content: content[200:], "a web page": lambda _: b"<html>Not found</html>"}


@pytest.mark.skipif(sys.platform == "win32", reason="Windows retries EINVAL for a while")
@pytest.mark.parametrize("damage", DAMAGE)
@pytest.mark.parametrize("kind", FILES)
def test_a_damaged_file_is_no_outage(tmp_path, kind, damage):
    content, read = FILES[kind]()
    (file := tmp_path / "patient-4711").write_bytes(DAMAGE[damage](content))
    report = failure.report(raised(lambda: read(file)), tmp_path / "code", False)
    assert not report["temporary"] and "4711" not in report["detail"]
    assert kind in ("weights", "parquet") or "an input file is probably damaged" in report["detail"]


@pytest.mark.parametrize("problem", [
    FileNotFoundError("scan.nii not found."), OSError("Input/output error (os error 5)"),
    urllib.error.URLError("no route"), urllib.error.HTTPError("", 503, "Unavailable", None, None),
    OSError(errno.EHOSTDOWN, "Host is down")])
def test_an_outage_is_retried_in_whichever_form_a_library_reports_it(tmp_path, problem):
    assert failure.report(raised(lambda: throw(problem)), tmp_path, False)["setback"] == "outage"


class Unreadable:
    def __init__(self, problem):
        self.problem = problem

    def __len__(self):
        return 1

    def __getitem__(self, row):
        throw(self.problem, context=FileNotFoundError(errno.ENOENT, "no cache"))


@pytest.mark.parametrize("problem, text", [(OSError(errno.EIO, "bad"), os.strerror(errno.EIO)),
                                           (OSError("image file is truncated"), "probably damaged")])
@pytest.mark.full
def test_the_error_of_a_loaders_worker_is_judged_by_its_number(tmp_path, problem, text):
    loader = pytest.importorskip("torch.utils.data").DataLoader(Unreadable(problem), num_workers=1)
    report = failure.report(raised(lambda: list(loader)), tmp_path, False)
    assert report["temporary"] == bool(problem.errno) and text in report["detail"]


@pytest.mark.slow
def test_a_damaged_file_fails_the_run_with_the_cause(site):
    (site.home / "notes.gz").write_text("plain text")
    site.offer("import gzip\nmake_model = fit = print\nload_data = lambda _, e: gzip.open(e['file']).read()",
               approved=True, extra={"file": str(site.home / "notes.gz")})
    status = until(lambda: (each := site.statuses()[0]).state != "running" and each)
    assert status.state == "failed"
    assert status.detail.startswith("BadGzipFile at app.py:3 in <lambda>: an input file is probably damaged")


def accelerator_error(code):
    problem = type("AcceleratorError", (RuntimeError,), {})("CUDA error")
    problem.error_code = code
    return problem


@pytest.mark.parametrize("problem, is_retried", [
    (accelerator_error(2), True), (accelerator_error(46), True), (accelerator_error(710), False),
    (RuntimeError("CUDA error: CUDA-capable device(s) is/are busy or unavailable"), True),
    (RuntimeError("CUDA error: CUBLAS_STATUS_ALLOC_FAILED when calling `cublasCreate(handle)`"), True),
    (RuntimeError("cuDNN error: CUDNN_STATUS_NOT_INITIALIZED"), True),
    (RuntimeError("NCCL error in: NCCLUtils.hpp\nncclUnhandledCudaError: Call to CUDA failed."), True),
    (RuntimeError("MPS backend out of memory (MPS allocated: 9 GB)"), True),
    (RuntimeError("CUDA error: device-side assert triggered"), False),
    (RuntimeError("cuDNN error: CUDNN_STATUS_BAD_PARAM"), False),
    (ValueError("the ward is busy or unavailable"), False)])
def test_a_busy_gpu_is_told_from_a_wrong_program(problem, is_retried):
    assert failure.is_temporary(raised(lambda: throw(problem))) == is_retried
    assert failure.is_temporary(raised(lambda: throw(KeyError(), cause=problem))) == is_retried


@pytest.mark.full
def test_a_rank_that_ends_first_reports_the_busy_gpu_of_another(tmp_path):
    def lead():
        with pytest.raises(torch.OutOfMemoryError), Channel(store, 0, [0, 1]).connected():
            raise torch.OutOfMemoryError("no memory")

    torch = pytest.importorskip("torch")
    store = torch.distributed.HashStore()
    leader, follower = threading.Thread(target=lead), Channel(store, 1, [0, 1])
    leader.start()
    with pytest.raises(RankFailed) as caught, follower.connected():
        follower.receive()
    leader.join()
    assert failure.report(caught.value, tmp_path, False)["setback"] == "device"


@pytest.fixture
def clock(monkeypatch):
    now = [0.0]
    monkeypatch.setattr(run_process, "monotonic", lambda: now[0])
    return now


def attempt_after(site, clock, minutes):
    clock[0] += 60 * minutes
    assert site.statuses()[0].state == "running"
    return until(lambda: (each := site.statuses()[0]).state != "running" and each)


@pytest.mark.slow
def test_a_run_continues_when_the_gpu_is_free_again(site, clock):
    site.offer(BUSY, approved=True, extra={"free": str(site.home / "free")})
    for minutes in 0, 1, 1, 7:
        status = attempt_after(site, clock, minutes)
        assert status.state == "waiting" and "4711" not in status.detail
        assert status.detail.endswith("in load_data: the GPU is busy or has too little free memory")
    (site.home / "free").touch()
    clock[0] += 60
    until(lambda: site.statuses() and list(site.home.rglob("loaded")))
    state = next(site.home.rglob("work")).with_name("state")
    documents.write(state / "state.json", {"rounds": 1})
    assert site.statuses() == [RUNNING]

    (site.home / "free").unlink()
    site.supervisor.close()
    assert attempt_after(site, clock, 60).state == "waiting"  # the completed round has renewed the patience


def test_a_model_that_never_fits_fails_the_run_with_the_remedy(site, clock):
    site.offer(BUSY, approved=True, extra={"free": str(site.home / "free")})
    statuses = [attempt_after(site, clock, minutes) for minutes in (0, 15, 1)]
    assert [each.state for each in statuses] == ["waiting", "waiting", "failed"]
    assert "the GPU is busy" in statuses[-1].detail and "max_runs: 1" in statuses[-1].detail


def test_a_run_returns_its_cached_gpu_memory_after_each_round(monkeypatch):
    monkeypatch.setattr(pytest.importorskip("torch").cuda, "empty_cache", release := mock.Mock())
    source = "make_model = load_data = print\nfit = lambda model, ask: {'loss': 1}"
    with imported(Archive.of({"app.py": source})) as app:
        assert AppCode(app, {}, 1).fit(None, mock.Mock(noise_multiplier=0, seed=1)) == {"loss": 1}
    release.assert_called_once()
