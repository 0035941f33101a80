# SPDX-License-Identifier: Apache-2.0
"""Needs Windows and the installed site package, but no server. test_platforms.py runs it under Wine."""

import contextlib
import ctypes
import os
import pathlib
import subprocess
import sys
import threading
import time

import pytest
from file_scanner import SHARE_NOTHING, SHARE_READ, held

import anabranch
from anabranch._base._durable import append, delete, make_private_folder
from anabranch._base.file_lock import locked
from anabranch._protocol.storage.archive import archive
from anabranch._protocol.wire.signing_key import generate_signing_key
from anabranch._site.run_process import RunProcess
from anabranch._site.worker_config import WorkerConfig
from anabranch._training.client.sent_log import SentLog
from anabranch._training.client.state import State

GRANDCHILD = """
import msvcrt, time
lock = open("lock", "a")
msvcrt.locking(lock.fileno(), msvcrt.LK_LOCK, 1)
open("ready", "w").close()
time.sleep(300)
"""
LAUNCH = [sys.executable, "-c",
          f"import subprocess, sys\nsubprocess.run([sys.executable, '-c', {GRANDCHILD!r}])"]


def until(condition):
    deadline = time.monotonic() + 120
    while not condition():
        assert time.monotonic() < deadline
        time.sleep(0.1)


@pytest.mark.parametrize("sharing", [SHARE_READ, SHARE_NOTHING])
def test_each_operation_waits_for_a_held_file(tmp_path, sharing):
    def briefly_held(name):
        stack, file = contextlib.ExitStack(), tmp_path / name
        file.touch()
        stack.enter_context(held(file, sharing))
        threading.Timer(0.4, stack.close).start()
        return file

    state = State(tmp_path, "f", "a")
    state.samples = 7
    briefly_held("state.json")
    state.save()
    state.close()
    briefly_held("state.json")
    with contextlib.closing(State(tmp_path, "f", "a")) as state:
        assert state.samples == 7
    SentLog(briefly_held("sent.jsonl").parent)("status")
    append(briefly_held("releases"), b"spent")
    delete(briefly_held("gone"))
    assert (archive(briefly_held("state.json").parent) / "state.json").exists()
    assert sorted(os.listdir(tmp_path)) == ["lock", "releases", "sent.jsonl"]


def test_a_file_that_fit_leaves_open_does_not_reach_the_next_training(tmp_path):
    state = State(tmp_path, "f", "a")
    with open(state.task_folder("one") / "log", "w"):
        (state.task_folder("two") / "checkpoint").touch()
    assert os.listdir(state.task_folder("two")) == ["checkpoint"]
    assert sorted(os.listdir(state.task_folder("three").parent)) == ["files", "task"]


def test_a_state_folder_has_one_user_at_a_time(tmp_path):
    with contextlib.closing(State(tmp_path, "f", "a")):
        with pytest.raises(anabranch.AnabranchError, match="already running"):
            State(tmp_path, "f", "a")


@pytest.mark.parametrize("is_killed", [False, True])
def test_no_process_of_a_run_outlives_it_or_its_site(tmp_path, is_killed):
    if is_killed:
        stop = subprocess.Popen([sys.executable, __file__, tmp_path]).kill
    else:
        stop = started(tmp_path).stop
    until((tmp_path / "launch/ready").exists)
    with open(tmp_path / "launch/lock", "a") as lock:
        assert not locked(lock)
        stop()
        until(lambda: locked(lock))


def started(folder):
    process = RunProcess(folder)
    process.start(None, WorkerConfig(task="training", launch=LAUNCH), {})
    return process


def trustees(path):
    api, size, text = ctypes.windll.advapi32, ctypes.c_uint32(), ctypes.c_wchar_p()
    descriptor = ctypes.create_string_buffer(4096)
    assert api.GetFileSecurityW(str(path), 4, descriptor, len(descriptor), ctypes.byref(size))
    api.ConvertSecurityDescriptorToStringSecurityDescriptorW(descriptor, 1, 4, ctypes.byref(text), None)
    return {rule.rpartition(";")[2] for rule in text.value.split(")")[:-1]}


@pytest.mark.parametrize("create", [generate_signing_key, make_private_folder])
def test_secrets_admit_one_user(tmp_path, create):
    create(tmp_path / "secret")
    user, = trustees(tmp_path / "secret") - {"SY", "BA"}
    assert user.startswith("S-1-5-21-")


@pytest.mark.parametrize("command", ["serve", "invite"])
def test_server_commands_name_wsl(command):
    done = subprocess.run([sys.executable, "-m", "anabranch", command], capture_output=True, text=True)
    assert done.returncode == 1 and "use WSL" in done.stderr and "Traceback" not in done.stderr


def test_simulate_names_wsl():
    with pytest.raises(anabranch.AnabranchError, match="use WSL"):
        anabranch.simulate({}, print, [])


if __name__ == "__main__":
    run = started(pathlib.Path(sys.argv[1]))
    time.sleep(300)
