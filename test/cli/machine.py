"""Probes what a program expects of an ordinary machine, and prints each result as a metric."""

import json
import os
import select
import socket
import subprocess
import time
from collections.abc import Callable
from pathlib import Path

ICMP_ECHO = bytes([8, 0, 0, 0, 0, 0, 0, 1])


def opens_output() -> None:
    subprocess.run("echo out >/dev/stdout && echo err >/dev/stderr", shell=True, check=True)


def sees_own_devices() -> None:
    own = {name for _, name in socket.if_nameindex()}
    assert {path.name for path in Path("/sys/class/net").iterdir() if path.is_dir()} == own
    assert int(Path("/sys/class/net/eth0/ifindex").read_text()) == socket.if_nametoindex("eth0")


def sees_cgroups() -> None:
    assert os.listdir("/sys/fs/cgroup")


def pings() -> None:
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM, socket.IPPROTO_ICMP) as link:
        link.sendto(ICMP_ECHO, ("app-1", 0))
        assert select.select([link], [], [], 10)[0]


def has_raw_sockets() -> None:
    socket.socket(socket.AF_PACKET, socket.SOCK_RAW).close()


def has_local_ipv6() -> None:
    with socket.create_server(("::", 7000), family=socket.AF_INET6):
        socket.create_connection(("::1", 7000)).close()


def has_link_local_ipv6() -> None:
    assert "eth0" in Path("/proc/net/if_inet6").read_text()


def has_temporary_space() -> None:
    for space in map(os.statvfs, ("/tmp", "/dev/shm")):
        assert space.f_blocks * space.f_frsize > 2**27


def result_of(probe: Callable[[], None]) -> str:
    try:
        probe()
    except (AssertionError, OSError, subprocess.CalledProcessError):
        return "no"
    return "yes"


while not os.path.exists(os.environ["SKEP_START"]):
    time.sleep(0.1)
probes = [
    opens_output,
    sees_own_devices,
    sees_cgroups,
    pings,
    has_temporary_space,
    has_raw_sockets,
    has_local_ipv6,
    has_link_local_ipv6,
]
metrics = {probe.__name__: result_of(probe) for probe in probes}
hardware = Path("/sys/class/net/eth0/address").read_text().strip()
print(json.dumps({"metrics": {**metrics, "hardware": hardware}}))
