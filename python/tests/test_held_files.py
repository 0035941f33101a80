# SPDX-License-Identifier: Apache-2.0
"""Imitates the errors of Windows for a file that is held open. .ci/test_windows.py holds real ones."""

import collections
import errno
import os
import pathlib
import unittest
from unittest import mock

import numpy as np
import pytest
from offline_join import OfflineFederation

from anabranch import AnabranchError
from anabranch._base import held_files
from anabranch._protocol.proxy.tls import loopback_context
from anabranch._site.service import _Loop
from anabranch._training.client.state import State


@pytest.fixture
def hold(monkeypatch):
    """Returns a function that takes the condition under which an operation on a file is denied."""
    monkeypatch.setattr(held_files, "PAUSE_SECONDS", 0)

    def deny(owner, name, is_held):
        real = getattr(owner, name)

        def operation(*arguments, **options):
            file = pathlib.Path(arguments[name == "replace"])
            if (options.get("dir_fd") or file.is_file()) and is_held(name, file):
                raise PermissionError(errno.EACCES, "Access is denied")
            return real(*arguments, **options)

        monkeypatch.setattr(owner, name, operation)

    return lambda is_held: [deny(os, name, is_held) for name in ("replace", "unlink", "open")]


def test_a_site_trains_although_every_operation_fails_twice(hold, tmp_path):
    attempts = collections.Counter()

    def is_held(*key):
        attempts[key] += 1
        return attempts[key] % 3 != 0

    def fit(model, ask):
        assert not any(ask.folder.iterdir())
        (ask.folder / "log").touch()
        ask.persist(seen := {"rounds": 0})
        seen["rounds"] += 1
        model["w"] += seen["rounds"]
        model["own"] += 1

    def new_model():
        return {"w": np.zeros(2, np.float32), "own": np.zeros(1, np.float32)}

    case = unittest.TestCase()
    federation = OfflineFederation(case, new_model(), 3, local=["own"])
    case.doCleanups()
    federation.folder = tmp_path
    hold(is_held)
    federation.join(new_model(), fit, samples=5, rounds=2)
    model = federation.join(new_model(), fit, samples=5).model
    assert (model["w"][0], model["own"][0]) == (1 + 2 + 3, 3)


@pytest.mark.parametrize("name", ["state.json", "local.npz"])
def test_a_file_that_stays_held_is_not_called_damaged(hold, monkeypatch, tmp_path, name):
    monkeypatch.setattr(held_files, "PATIENCE_SECONDS", 0)
    state = State(tmp_path, "f", "a")
    state.keep_local({"own": np.ones(1)})
    state.close()
    hold(lambda operation, file: file.name == name)
    with pytest.raises(AnabranchError, match=f"{name} is in use by another program"):
        State(tmp_path, "f", "a").local()


def test_missing_rights_are_reported_without_waiting(hold, monkeypatch, tmp_path):
    state = State(tmp_path, "f", "a")
    hold(lambda operation, file: True)
    monkeypatch.setattr(os, "access", lambda *_: False)
    with pytest.raises(AnabranchError, match="give this user access"):
        state.save()


def test_a_standing_site_outlasts_a_held_file_and_then_saves_its_inbox(capsys, monkeypatch):
    inbox, folder, mailbox = {"runs": [], "groups": {}}, mock.Mock(), mock.Mock()
    mailbox.poll.side_effect = inbox, None, None, KeyboardInterrupt
    folder.keep_inbox.side_effect = held_files.FileInUse("held"), None
    monkeypatch.setattr("anabranch._site.service.OutdatedStudies", mock.MagicMock())
    monkeypatch.setattr("anabranch._site.service.CatalogWatch", mock.MagicMock())
    with pytest.raises(KeyboardInterrupt):
        _Loop(mock.Mock(), folder, mailbox, mock.MagicMock(), "key", mock.Mock(), mock.MagicMock()).run()
    assert folder.keep_inbox.call_args_list == [mock.call(inbox)] * 2
    assert capsys.readouterr().out == "held; retrying\n"


def test_the_temporary_copy_of_a_private_key_is_deleted_once_it_is_released(hold, monkeypatch, tmp_path):
    monkeypatch.setattr(held_files, "BRIEF_SECONDS", 0)
    monkeypatch.setattr("tempfile.tempdir", str(tmp_path))
    denials = iter([True] * 5)
    hold(lambda operation, file: operation == "unlink" and next(denials, False))
    loopback_context()
    assert list(tmp_path.iterdir()) == []
