"""Gives a node its own overlay of the folder in which its program starts. The folder's own path stays shared.

A command may name `../build/server`, and Node.js looks for packages in all parent folders. So the overlay lies in a mirror of
those parents, which has a link for each of their other entries. The mirror is read-only, because a file that a program
created there would end with this helper. A bind mount of the real parents would let `rm -r` of the node's folder delete them.
"""

from __future__ import annotations

import contextlib
import hashlib
import os
from pathlib import Path

from copies import remove_outdated_copies
from folders import MS_BIND, MS_MOVE, bind, in_mounts, mirror_lock, mount, mount_overlay, own_mirrors

MS_RDONLY = 0x1
MS_REMOUNT = 0x20
# A user namespace may not take these flags away. statvfs has the same numbers for them as mount.
LOCKED_FLAGS = os.ST_NOSUID | os.ST_NODEV | os.ST_NOEXEC
EVERYONE_READS = 0o755
LAYERS = "start"


def mirror_parents(folder: str, mirror: str) -> None:
    """Creates the mirror, or adds the links that it lacks."""
    with mirror_lock:
        os.makedirs(mirror + folder, exist_ok=True)
        for parent in map(str, Path(folder).parents):
            os.chmod(mirror + parent, EVERYONE_READS)
            with contextlib.suppress(PermissionError):
                for name in set(os.listdir(parent)) - set(os.listdir(mirror + parent)):
                    os.symlink(os.path.join(parent, name), os.path.join(mirror + parent, name))


def mount_layers(folder: str, kept: str | None) -> None:
    """Mounts the view in the working directory. Raises OSError if the kernel allows no overlay."""
    os.mkdir(f"{LAYERS}.view")
    os.symlink(folder, f"{LAYERS}.lower")
    if kept is not None:
        os.makedirs(kept, exist_ok=True)
        os.symlink(kept, LAYERS)
        mount_overlay(folder, LAYERS)
        return
    os.mkdir(LAYERS)
    try:
        mount_overlay(folder, LAYERS)
    except OSError:
        # In a container, the disk is an overlay itself, and cannot be an upper layer.
        mount("skep", LAYERS, "tmpfs")
        mount_overlay(folder, LAYERS)


class StartFolder:
    """The overlay of `folder` in the mounts of the process `pid`. It appears below `root`, under its whole path."""

    def __init__(self, pid: int, folder: str, root: str) -> None:
        self._pid = pid
        self._folder = os.path.realpath(folder)
        self._root = root
        self._upper: int | None = None
        name = hashlib.sha256(os.fsencode(self._folder)).hexdigest()[:16]
        self._mirror = f"{own_mirrors()}/parents-{name}"

    def mount(self, layers: str, kept: str | None) -> dict[str, str]:
        """Returns the overlay's `path`, or the `problem` that keeps the folder shared.

        `layers` is a new folder. The node's changes go to `kept` instead, if that is set.
        """
        try:
            return in_mounts(self._pid, lambda mounts: self._mount(layers, kept, mounts))
        except OSError as error:
            return {"problem": f"the kernel allows no overlay there ({error.strerror}). Write to $SKEP_DATA"}

    def refresh(self) -> None:
        """Shows the files that the user has replaced or added since the node has last looked for them."""
        mirror_parents(self._folder, self._mirror)
        in_mounts(self._pid, lambda _: self._refresh())

    def close(self) -> None:
        if self._upper is not None:
            os.close(self._upper)

    def _refresh(self) -> None:
        view = self._root + self._folder
        assert self._upper is not None
        os.fchdir(self._upper)
        modes = remove_outdated_copies(self._folder)
        # A remount empties the kernel's cache of names.
        mount("", view, flags=MS_REMOUNT | os.statvfs(view).f_flag & LOCKED_FLAGS)
        for path, mode in modes.items():
            os.chmod(os.path.join(view, path), mode)

    def _mount(self, layers: str, kept: str | None, mounts: dict[str, str]) -> dict[str, str]:
        hidden = [path for path in mounts if path.startswith(os.path.join(self._folder, ""))]
        if hidden:
            return {"problem": f"an overlay would hide the mount {hidden[0]}. Write to $SKEP_DATA"}
        os.mkdir(layers)
        os.chdir(layers)
        mount_layers(self._folder, kept)
        mirror_parents(self._folder, self._mirror)
        bind(self._mirror, self._root)
        locked = os.statvfs(self._root).f_flag & LOCKED_FLAGS
        mount("", self._root, flags=MS_REMOUNT | MS_BIND | MS_RDONLY | locked)
        mount(f"{LAYERS}.view", self._root + self._folder, flags=MS_MOVE)
        self._upper = os.open(f"{LAYERS}/upper", os.O_DIRECTORY)
        self._refresh()
        return {"path": self._root + self._folder}
