# SPDX-License-Identifier: Apache-2.0
"""The Windows counterparts of file modes and process groups. Import it only on Windows."""

from __future__ import annotations

import contextlib
import ctypes
import os
import sys
import warnings
from ctypes import byref, c_int64, c_size_t, c_uint32, c_void_p, c_wchar_p

from anabranch.errors import AnabranchWarning

assert sys.platform == "win32"

CREATE_SUSPENDED = 0x4
_TOKEN_QUERY, _TOKEN_USER, _SDDL_REVISION, _DACL = 0x8, 1, 1, 0x4
_EXTENDED_LIMITS, _KILL_ON_JOB_CLOSE = 9, 0x2000
_TERMINATE, _SET_QUOTA, _SUSPEND_RESUME = 0x1, 0x100, 0x800
_THIS_PROCESS = c_void_p(-1)

_kernel, _security, _native = (
    ctypes.WinDLL(name, use_last_error=True) for name in ("kernel32", "advapi32", "ntdll"))
_kernel.CreateJobObjectW.restype = _kernel.OpenProcess.restype = c_void_p


def _checked(result: int | None) -> int:
    if not result:
        raise ctypes.WinError(ctypes.get_last_error())
    return result


def _user_sid() -> str:
    token, user, sid = c_void_p(), (c_void_p * 64)(), c_wchar_p()
    with contextlib.ExitStack() as stack:
        _checked(_security.OpenProcessToken(_THIS_PROCESS, _TOKEN_QUERY, byref(token)))
        stack.callback(_kernel.CloseHandle, token)
        size = c_uint32(ctypes.sizeof(user))
        _checked(_security.GetTokenInformation(token, _TOKEN_USER, user, size, byref(size)))
        _checked(_security.ConvertSidToStringSidW(c_void_p(user[0]), byref(sid)))
        stack.callback(_kernel.LocalFree, sid)
        return str(sid.value)


def make_private(path: str | os.PathLike[str]) -> None:
    """Admits only this user, the system and administrators to a file, or a folder and its future files."""
    inherited, descriptor = "OICI" if os.path.isdir(path) else "", c_void_p()
    try:
        rules = "D:P" + "".join(f"(A;{inherited};FA;;;{who})" for who in (_user_sid(), "SY", "BA"))
        _checked(_security.ConvertStringSecurityDescriptorToSecurityDescriptorW(
            rules, _SDDL_REVISION, byref(descriptor), None))
        _checked(_security.SetFileSecurityW(os.fspath(path), _DACL, descriptor))
    except OSError as problem:  # as on FAT and some network shares
        warnings.warn(f"{path} cannot be made private ({problem.strerror}): make sure that other users "
                      "cannot read it", AnabranchWarning, stacklevel=2)
    finally:
        _kernel.LocalFree(descriptor)


class _JobLimits(ctypes.Structure):
    """JOBOBJECT_EXTENDED_LIMIT_INFORMATION."""

    _fields_ = [("times", c_int64 * 2), ("flags", c_uint32), ("working_set", c_size_t * 2),
                ("processes", c_uint32), ("affinity", c_size_t), ("classes", c_uint32 * 2),
                ("io", c_int64 * 6), ("memory", c_size_t * 4)]


class Job:
    """A process and its descendants. Windows kills them on `close`, and when this process ends."""

    def __init__(self, pid: int) -> None:
        """Takes over a process that was created suspended, so that it has no children yet, and resumes it."""
        self._handle = c_void_p(_checked(_kernel.CreateJobObjectW(None, None)))
        limits, process = _JobLimits(flags=_KILL_ON_JOB_CLOSE), c_void_p()
        try:
            _checked(_kernel.SetInformationJobObject(
                self._handle, _EXTENDED_LIMITS, byref(limits), ctypes.sizeof(limits)))
            process.value = _checked(_kernel.OpenProcess(_TERMINATE | _SET_QUOTA | _SUSPEND_RESUME, 0, pid))
            _checked(_kernel.AssignProcessToJobObject(self._handle, process))
            if status := _native.NtResumeProcess(process):
                raise ctypes.WinError(_native.RtlNtStatusToDosError(status))
        except OSError:
            self.close()
            raise
        finally:
            _kernel.CloseHandle(process)

    def close(self) -> None:
        _kernel.CloseHandle(self._handle)
        self._handle = c_void_p()
