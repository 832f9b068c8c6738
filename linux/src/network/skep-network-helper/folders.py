"""Gives a node its own /tmp, /run and /dev/shm. This lies in the helper, because a process for each node would slow the start.

Each of these folders becomes an overlay. The computer's files are its lower layer, and the node writes to the upper one.

An overlay does not show the mounts below its lower layer, and a user namespace may not even use such a layer. In that case,
the lower layer is a mirror: a copy of the folders, in which each file is a link to the original. /run always gets a mirror,
because its sockets work through a link, but not through an overlay.
"""

from __future__ import annotations

import concurrent.futures
import contextlib
import ctypes
import glob
import os
import re
import shutil
import stat
import threading
from collections import deque
from collections.abc import Callable, Sequence
from typing import TypeVar

T = TypeVar("T")

CLONE_FS = 0x200
CLONE_NEWNS = 0x20000
MS_BIND = 0x1000
MS_MOVE = 0x2000
MS_REC = 0x4000

IN_MEMORY = ("/run", "/dev/shm")
FOLDERS = ("/tmp", *IN_MEMORY)
# The links of a mirror lead into this subfolder, which shows the computer's own files.
ORIGINALS = ".computer"
# After this many entries, a mirror has links for the remaining folders too.
MAX_MIRROR_ENTRIES = 5_000

libc = ctypes.CDLL(None, use_errno=True)
mirror_lock = threading.Lock()


def check(result: int) -> None:
    if result != 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))


def mount(source: str, target: str, kind: str = "", flags: int = 0, options: str = "") -> None:
    check(
        libc.mount(
            os.fsencode(source), os.fsencode(target), kind.encode(), ctypes.c_ulong(flags), options.encode()
        )
    )


def bind(source: str, target: str) -> None:
    os.makedirs(target, exist_ok=True)
    mount(source, target, flags=MS_BIND | MS_REC)


def read_mounts(pid: int) -> dict[str, str]:
    """Returns the type of each mount that the process sees, by its path."""
    with open(f"/proc/{pid}/mounts", errors="surrogateescape") as file:
        rows = [line.split(" ") for line in file]
    return {re.sub(r"\\(\d{3})", lambda code: chr(int(code[1], 8)), row[1]): row[2] for row in rows}


def in_mounts(pid: int, work: Callable[[dict[str, str]], T]) -> T:
    """Runs `work` in the mounts of a process, and passes it the result of `read_mounts`."""

    def enter_and_work() -> T:
        mounts = read_mounts(pid)
        with open(f"/proc/{pid}/ns/mnt") as namespace:
            check(libc.unshare(CLONE_FS))
            check(libc.setns(namespace.fileno(), CLONE_NEWNS))
        return work(mounts)

    # The caller's thread must keep the computer's mounts.
    with concurrent.futures.ThreadPoolExecutor(1) as thread:
        return thread.submit(enter_and_work).result()


def copy_folder(original: str, copy: str) -> None:
    """Creates an empty folder with the same permissions. Skep must be able to remove it later."""
    status = os.stat(original)
    os.makedirs(copy, exist_ok=True)
    os.chmod(copy, stat.S_IMODE(status.st_mode) | stat.S_IRWXU)
    # A user namespace knows only one user.
    with contextlib.suppress(OSError):
        os.chown(copy, status.st_uid, status.st_gid)


def build_mirror(folder: str, mirror: str, mounts: dict[str, str]) -> None:
    copy_folder(folder, mirror)
    waiting = deque([(folder, ORIGINALS)])
    count = 0
    while waiting:
        parent, originals = waiting.popleft()
        if count >= MAX_MIRROR_ENTRIES and os.path.dirname(parent) != folder:
            os.rmdir(mirror + parent[len(folder) :])
            os.symlink(originals.removeprefix("../"), mirror + parent[len(folder) :])
            continue
        # Skep may not read every folder, and other programs remove theirs at any time.
        entries = []
        with contextlib.suppress(OSError):
            entries = list(os.scandir(parent))
        count += len(entries)
        for entry in entries:
            copy = mirror + entry.path[len(folder) :]
            # Another kind of mount can be a large disk, or a network drive that hangs.
            is_local = mounts.get(entry.path, "tmpfs") == "tmpfs"
            has_room = parent == folder or count + len(waiting) < MAX_MIRROR_ENTRIES
            with contextlib.suppress(OSError):
                if entry.is_symlink():
                    os.symlink(os.readlink(entry.path), copy)
                elif is_local and has_room and entry.is_dir():
                    copy_folder(entry.path, copy)
                    waiting.append((entry.path, f"../{originals}/{entry.name}"))
                else:
                    os.symlink(f"{originals}/{entry.name}", copy)


def own_mirrors() -> str:
    """Returns the folder for the mirrors of this helper. Call it outside the mounts of a node."""
    mirrors = os.path.abspath(f"mirrors-{os.getpid()}")
    if not os.path.exists(mirrors):
        remove_old_mirrors()
    return mirrors


def remove_old_mirrors() -> None:
    """Removes the mirrors of the helpers that have ended. Their nodes have ended with them."""
    for mirrors in glob.glob("mirrors-[0-9]*"):
        try:
            os.kill(int(mirrors.removeprefix("mirrors-")), 0)
        except ProcessLookupError:
            shutil.rmtree(mirrors, ignore_errors=True)
        except PermissionError:
            continue


def mount_overlay(folder: str, layers: str) -> None:
    """Mounts the view in the relative path `layers`. An absolute one could have a comma, which would split the options."""
    copy_folder(folder, f"{layers}/upper")
    os.makedirs(f"{layers}/work", exist_ok=True)
    options = f"userxattr,lowerdir={layers}.lower,upperdir={layers}/upper,workdir={layers}/work"
    try:
        mount("skep", f"{layers}.view", "overlay", options=options)
    finally:
        # The kernel gives this folder the mode 0, so the control API could not remove it.
        with contextlib.suppress(OSError):
            os.chmod(f"{layers}/work/work", stat.S_IRWXU)


def mount_view(folder: str, lower: str) -> str:
    """Returns the relative path of a new overlay. Raises OSError if the kernel allows none."""
    layers = os.path.basename(folder)
    os.mkdir(layers)
    os.mkdir(f"{layers}.view")
    os.symlink(lower, f"{layers}.lower")
    # Only /tmp belongs on a disk. In a container, that disk is an overlay itself, and cannot be an upper layer.
    if layers == "tmp":
        with contextlib.suppress(OSError):
            mount_overlay(folder, layers)
            return f"{layers}.view"
    mount("skep", layers, "tmpfs")
    mount_overlay(folder, layers)
    return f"{layers}.view"


def prepare_view(folder: str, shared: Sequence[str], mounts: dict[str, str], mirrors: str) -> str:
    """Returns the path of the node's own version of a folder."""
    if folder == "/run" or any(path.startswith(f"{folder}/") for path in mounts):
        mirror = f"{mirrors}/{os.path.basename(folder)}"
        with mirror_lock:
            if not os.path.exists(mirror):
                build_mirror(folder, mirror, mounts)
        view = mount_view(folder, mirror)
        bind(folder, f"{view}/{ORIGINALS}")
    else:
        view = mount_view(folder, folder)
    for path in sorted({*shared, *map(os.path.realpath, shared)}):
        if not path.startswith(f"{folder}/") or not os.path.isdir(path):
            continue
        target = view + path[len(folder) :]
        if path == os.path.realpath(path):
            bind(path, target)
        elif not os.path.lexists(target):
            # The link is newer than the mirror.
            os.symlink(os.path.realpath(path), target)
    return view


def remove_own_files(upper: int, view: str, original: str, mounts: dict[str, str]) -> None:
    """Removes what the open upper layer has added to the view. The kernel allows changes only through the view."""
    for entry in list(os.scandir(upper)):
        path = f"{view}/{entry.name}"
        if path in mounts or not os.path.lexists(path):
            continue
        if not entry.is_dir(follow_symlinks=False):
            os.remove(path)
            continue
        inner = os.open(entry.name, os.O_DIRECTORY, dir_fd=upper)
        try:
            remove_own_files(inner, path, f"{original}/{entry.name}", mounts)
        finally:
            os.close(inner)
        # A program may expect a folder of the computer, such as /run/lock.
        if not os.path.isdir(f"{original}/{entry.name}") and not os.listdir(path):
            os.rmdir(path)


class OwnFolders:
    """The folders in the mounts of the process `pid`."""

    def __init__(self, pid: int) -> None:
        self._pid = pid
        # The views may hide the paths of the upper layers, so those in memory stay open.
        self._uppers: dict[str, int] = {}

    def separate(self, layers: str, shared: Sequence[str]) -> dict[str, str]:
        """Replaces the folders, and returns the reason for each one that stays shared.

        `layers` is a new folder for the node's files. The folders in `shared` remain those of the computer.
        """
        mirrors = own_mirrors()
        return in_mounts(self._pid, lambda mounts: self._separate(layers, shared, mounts, mirrors))

    def empty_memory(self) -> None:
        """Removes the node's own files from /run and /dev/shm, as a power cut does."""

        def empty(mounts: dict[str, str]) -> None:
            for folder, upper in self._uppers.items():
                remove_own_files(upper, folder, f"{folder}/{ORIGINALS}", mounts)

        in_mounts(self._pid, empty)

    def close(self) -> None:
        for upper in self._uppers.values():
            os.close(upper)

    def _separate(
        self, layers: str, shared: Sequence[str], mounts: dict[str, str], mirrors: str
    ) -> dict[str, str]:
        os.mkdir(layers)
        os.chdir(layers)
        views = {}
        problems = {}
        for folder in filter(os.path.isdir, map(os.path.realpath, FOLDERS)):
            if folder in map(os.path.realpath, shared):
                problems[folder] = (
                    "the scenario lies directly in that folder. Move it into a folder of its own"
                )
                continue
            try:
                views[folder] = prepare_view(folder, shared, mounts, mirrors)
            except OSError as error:
                problems[folder] = (
                    f"the kernel allows no overlay there ({error.strerror}). Use --runner docker"
                )
        for folder in views.keys() & map(os.path.realpath, IN_MEMORY):
            self._uppers[folder] = os.open(f"{os.path.basename(folder)}/upper", os.O_DIRECTORY)
        # This comes last, because the steps above need the computer's own files.
        for folder, view in views.items():
            mount(view, folder, flags=MS_MOVE)
        return problems
