"""Mounts a folder like a USB stick: no links, no chmod, and unstable inode numbers.

Usage: usb_stick.py FOLDER MOUNTPOINT. Exits when it is unmounted.
"""

import errno
import itertools
import os
import sys

from fusepy import FUSE, FuseOSError, Operations


class UsbStick(Operations):  # type: ignore[misc]  # fusepy has no types.
    def __init__(self, folder: str) -> None:
        self.folder = folder
        self.inodes = itertools.count(1)

    def __call__(self, operation: str, path: str, *arguments: object) -> object:
        try:
            return getattr(self, operation)(self.folder + path, *arguments)
        except OSError as error:
            raise FuseOSError(error.errno)

    def getattr(self, path: str, _file: object = None) -> dict[str, float]:
        stat = os.lstat(path)
        names = ("st_atime", "st_ctime", "st_gid", "st_mode", "st_mtime", "st_nlink", "st_size", "st_uid")
        return {name: getattr(stat, name) for name in names} | {"st_ino": next(self.inodes)}

    def readdir(self, path: str, _file: int) -> list[str]:
        return [".", "..", *os.listdir(path)]

    def create(self, path: str, mode: int, _info: object = None) -> int:
        return os.open(path, os.O_RDWR | os.O_CREAT, mode)

    def open(self, path: str, flags: int) -> int:
        return os.open(path, flags)

    def read(self, _path: str, length: int, offset: int, file: int) -> bytes:
        return os.pread(file, length, offset)

    def write(self, _path: str, data: bytes, offset: int, file: int) -> int:
        return os.pwrite(file, data, offset)

    def release(self, _path: str, file: int) -> None:
        os.close(file)

    def truncate(self, path: str, length: int, _file: object = None) -> None:
        os.truncate(path, length)

    def mkdir(self, path: str, mode: int) -> None:
        os.mkdir(path, mode)

    def unlink(self, path: str) -> None:
        os.unlink(path)

    def rename(self, path: str, new_path: str) -> None:
        os.rename(path, self.folder + new_path)

    def refuse(self, *_arguments: object) -> None:
        raise FuseOSError(errno.EPERM)

    link = refuse
    symlink = refuse
    chmod = refuse


FUSE(UsbStick(sys.argv[1]), sys.argv[2], foreground=True, nothreads=True, use_ino=True, attr_timeout=0)
