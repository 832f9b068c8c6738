"""Finds the files that an overlay has copied only because a node has changed their mode, as with `chmod +x run.sh`.

Such a copy would hide all later edits of the user. It has the kernel's mark of a copy, and its content is older than the copy itself.
"""

from __future__ import annotations

import contextlib
import ctypes
import os
import stat
import struct

from folders import libc

AT_FDCWD = -100
STATX_BTIME = 0x800
STATX_BYTES = 256
BTIME_OFFSET = 80
NANOSECONDS = 10**9


def birth_time_ns(path: str) -> int:
    """Returns 0 if the file system does not record it."""
    answer = ctypes.create_string_buffer(STATX_BYTES)
    if libc.statx(AT_FDCWD, os.fsencode(path), 0, STATX_BTIME, answer) != 0:
        return 0
    seconds, nanoseconds = struct.unpack_from("qI", answer, BTIME_OFFSET)
    return int(seconds * NANOSECONDS + nanoseconds)


def is_outdated_copy(path: str, original: str) -> bool:
    own, users = os.lstat(path), os.stat(original)
    if not stat.S_ISREG(own.st_mode) or not stat.S_ISREG(users.st_mode) or own.st_nlink > 1:
        return False
    is_copy = "user.overlay.origin" in os.listxattr(path)
    return is_copy and own.st_mtime_ns < birth_time_ns(path) <= users.st_ctime_ns


def remove_outdated_copies(lower: str) -> dict[str, int]:
    """Works in the upper layer, which is the working directory. Returns the mode of each removed file, by its relative path."""
    modes = {}
    for parent, folders, names in os.walk("."):
        # The node's own folders can be large, and have no copies.
        folders[:] = [name for name in folders if os.path.isdir(os.path.join(lower, parent, name))]
        for path in (os.path.join(parent, name) for name in names):
            with contextlib.suppress(OSError):
                if is_outdated_copy(path, os.path.join(lower, path)):
                    mode = stat.S_IMODE(os.lstat(path).st_mode)
                    os.remove(path)
                    modes[path] = mode
    return modes
