"""Usage: skep-disk.py (mount | sync | cut | fill | free | unmount) MOUNT_POINT MIN_GIB

Keeps a program's data on ext4 in a loop device. `cut` shuts the file system down without a flush, as xfstests does,
and mounts it again. `fill` takes all free space, until `free` or the next mount. `cut` and `fill` print
`empty` if the program had no data, and `cut` prints `killed NAME` for each process that it ends.
This is written in Python, because Node has no ioctl.

The machine has a private mount namespace. So no other namespace inherits the mount and keeps a dead file system
alive, and the kernel removes the mount and the loop device when the machine's last process ends.
"""

from __future__ import annotations

import contextlib
import errno
import fcntl
import glob
import os
import signal
import struct
import subprocess
import sys
import time

# These two are from linux/ext4.h.
EXT4_IOC_SHUTDOWN = 0x8004587D
EXT4_GOING_FLAGS_NOLOGFLUSH = 2

# The image is a sparse file, so it takes only the space that the program uses.
MIN_GIB = 16
SIZE_BYTES = max(MIN_GIB, int(sys.argv[3])) << 30
BLOCK_BYTES = 4096
UNMOUNT_SECONDS = 10
RETRY_SECONDS = 0.02


def run(*command: str, last_good_code: int = 0) -> None:
    done = subprocess.run(command, text=True, capture_output=True, check=False)
    if not 0 <= done.returncode <= last_good_code:
        raise OSError(done.stderr.strip())


def grow(image: str) -> None:
    """Works on a copy, because an interrupted resize2fs can destroy the file system."""
    copy = f"{image}.new"
    run("cp", "--sparse=always", image, copy)
    run("e2fsck", "-fp", copy, last_good_code=1)
    run("resize2fs", copy, f"{SIZE_BYTES >> 30}G")
    run("sync", copy)
    os.rename(copy, image)


def mount(folder: str) -> None:
    image = f"{folder}.img"
    if not os.path.exists(image):
        with open(f"{image}.new", "wb") as file:
            file.truncate(SIZE_BYTES)
        run("mkfs.ext4", "-qF", "-E", "lazy_itable_init,lazy_journal_init", f"{image}.new")
        os.rename(f"{image}.new", image)
    if os.path.getsize(image) < SIZE_BYTES:
        grow(image)
    os.makedirs(folder, exist_ok=True)
    run("mount", "-o", "loop,noinit_itable", image, folder)
    free(folder)
    os.makedirs(f"{folder}/program", exist_ok=True)


def print_if_empty(folder: str) -> None:
    data = f"{folder}/program"
    if not os.path.isdir(data) or not os.listdir(data):
        print("empty")


def fill(folder: str) -> None:
    """Reserves the blocks without writing them. So the image stays sparse, and the computer's disk loses no space."""
    print_if_empty(folder)
    with open(f"{folder}/ballast", "wb") as ballast:
        end = 0
        step = MIN_GIB << 30
        while step >= BLOCK_BYTES:
            try:
                os.posix_fallocate(ballast.fileno(), end, step)
                end += step
            except OSError as error:
                if error.errno != errno.ENOSPC:
                    raise
                step //= 2


def free(folder: str) -> None:
    with contextlib.suppress(FileNotFoundError):
        os.remove(f"{folder}/ballast")


def sync(folder: str) -> None:
    run("sync", "--file-system", folder)


def kill_users(folder: str) -> None:
    """A script or a shell of `skep exec` may still use the disk. On a real machine, these would end too."""
    for process in glob.glob("/proc/[0-9]*"):
        for link in [f"{process}/cwd", f"{process}/exe", *glob.glob(f"{process}/fd/*")]:
            with contextlib.suppress(OSError):
                if f"{os.readlink(link)}/".startswith(f"{folder}/"):
                    with open(f"{process}/comm", errors="replace") as name:
                        print("killed", name.read().strip())
                    os.kill(int(os.path.basename(process)), signal.SIGKILL)


def is_mounted(folder: str) -> bool:
    # os.path.ismount would ask the file system, which fails after its shutdown.
    with open("/proc/self/mounts") as mounts:
        return folder in [line.split()[1].replace("\\040", " ") for line in mounts]


def unmount(folder: str) -> None:
    deadline = time.monotonic() + UNMOUNT_SECONDS
    while is_mounted(folder):
        try:
            run("umount", folder)
        except OSError:
            if time.monotonic() > deadline:
                raise
            kill_users(folder)
            time.sleep(RETRY_SECONDS)


def cut(folder: str) -> None:
    print_if_empty(folder)
    handle = os.open(folder, os.O_RDONLY)
    fcntl.ioctl(handle, EXT4_IOC_SHUTDOWN, struct.pack("I", EXT4_GOING_FLAGS_NOLOGFLUSH))
    os.close(handle)
    unmount(folder)
    mount(folder)


def main() -> None:
    operations = {"mount": mount, "sync": sync, "cut": cut, "fill": fill, "free": free, "unmount": unmount}
    name, mount_point = sys.argv[1:3]
    try:
        # The kernel lists mounts and open files by their real paths.
        operations[name](os.path.realpath(mount_point))
    except OSError as error:
        sys.exit(str(error))


main()
