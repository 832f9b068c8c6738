"""Mounts a folder like a USB stick: no links, no chmod, and unstable inode numbers.

Usage: usb_stick.py FOLDER MOUNTPOINT. Exits when it is unmounted.
"""
import errno
import itertools
import os
import sys

from fusepy import FUSE, FuseOSError, Operations


class UsbStick(Operations):
    def __init__(self, folder):
        self.folder = folder
        self.inodes = itertools.count(1)

    def __call__(self, operation, path, *arguments):
        try:
            return getattr(self, operation)(self.folder + path, *arguments)
        except OSError as error:
            raise FuseOSError(error.errno)

    def getattr(self, path, _file=None):
        stat = os.lstat(path)
        names = ("st_atime", "st_ctime", "st_gid", "st_mode", "st_mtime", "st_nlink", "st_size", "st_uid")
        return {name: getattr(stat, name) for name in names} | {"st_ino": next(self.inodes)}

    def readdir(self, path, _file):
        return [".", "..", *os.listdir(path)]

    def create(self, path, mode, _info=None):
        return os.open(path, os.O_RDWR | os.O_CREAT, mode)

    def open(self, path, flags):
        return os.open(path, flags)

    def read(self, _path, length, offset, file):
        return os.pread(file, length, offset)

    def write(self, _path, data, offset, file):
        return os.pwrite(file, data, offset)

    def release(self, _path, file):
        os.close(file)

    def truncate(self, path, length, _file=None):
        os.truncate(path, length)

    def mkdir(self, path, mode):
        os.mkdir(path, mode)

    def unlink(self, path):
        os.unlink(path)

    def rename(self, path, new_path):
        os.rename(path, self.folder + new_path)

    def refuse(self, *_arguments):
        raise FuseOSError(errno.EPERM)

    link = symlink = chmod = refuse


FUSE(UsbStick(sys.argv[1]), sys.argv[2], foreground=True, nothreads=True, use_ino=True, attr_timeout=0)
