"""Gives a guest its EBS volume as a loop device: `attach VOLUME_ID`, or `cut-power`."""

import errno
import fcntl
import os
import signal
import stat
import struct
import sys
from pathlib import Path

# From linux/loop.h and linux/ext4.h.
LOOP_MAJOR = 7
LOOP_CONTROL = os.makedev(10, 237)
LOOP_CTL_GET_FREE = 0x4C82
LOOP_CONFIGURE = 0x4C0A
LO_FLAGS_AUTOCLEAR = 4
EXT4_IOC_SHUTDOWN = 0x8004587D
EXT4_GOING_FLAGS_NOLOGFLUSH = 2


def attach(volume_id: str) -> None:
    """Creates the link that udev makes on a Nitro instance."""
    device = open_loop_device(os.open(f"/opt/volumes/{volume_id}", os.O_RDWR))
    link = Path("/dev/disk/by-id", f"nvme-Amazon_Elastic_Block_Store_{volume_id.replace('-', '')}")
    link.parent.mkdir(parents=True)
    link.symlink_to(device)
    # This child keeps the device open. The kernel frees the device when the child ends with the guest.
    if os.fork() == 0:
        os.closerange(0, 3)
        signal.pause()


def open_loop_device(file: int) -> str:
    """Returns the path of a loop device for this file, and leaves the device open."""
    os.mknod("/dev/loop-control", stat.S_IFCHR | 0o600, LOOP_CONTROL)
    control = os.open("/dev/loop-control", os.O_RDWR)
    while True:
        number = fcntl.ioctl(control, LOOP_CTL_GET_FREE)
        path = f"/dev/loop{number}"
        os.mknod(path, stat.S_IFBLK | 0o600, os.makedev(LOOP_MAJOR, number))
        device = os.open(path, os.O_RDWR)
        try:
            # Of `struct loop_config`, only `fd` and `info.lo_flags` are set.
            fcntl.ioctl(device, LOOP_CONFIGURE, struct.pack("=I56xI240x", file, LO_FLAGS_AUTOCLEAR))
        except OSError as error:
            # Another guest has taken the device meanwhile.
            if error.errno != errno.EBUSY:
                raise
            os.close(device)
            os.remove(path)
        else:
            return path


def cut_power() -> None:
    """All guests share one kernel, which would otherwise write the cached data of a killed guest."""
    for line in Path("/proc/self/mounts").read_text().splitlines():
        source, folder = line.split()[:2]
        if source.startswith("/dev/loop") and Path(source).exists():
            flags = struct.pack("=I", EXT4_GOING_FLAGS_NOLOGFLUSH)
            fcntl.ioctl(os.open(folder, os.O_RDONLY), EXT4_IOC_SHUTDOWN, flags)


if sys.argv[1] == "attach":
    attach(sys.argv[2])
else:
    cut_power()
