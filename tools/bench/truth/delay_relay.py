"""Adds latency on kernels without netem: reads packets from a tun device and writes them back after a delay.
Packets are not reordered or dropped.

Arguments: name of the device to create, delay in ms. Prints `ready`, and exits when stdin closes.
"""

import fcntl
import os
import select
import struct
import sys
import time
from collections import deque

TUNSETIFF = 0x400454CA
IFF_TUN = 0x0001
IFF_NO_PI = 0x1000
MAX_PACKET_BYTES = 65536

name = sys.argv[1]
delay_s = float(sys.argv[2]) / 1000
tun = os.open("/dev/net/tun", os.O_RDWR | os.O_NONBLOCK)
fcntl.ioctl(tun, TUNSETIFF, struct.pack("16sH", name.encode(), IFF_TUN | IFF_NO_PI))
print("ready", flush=True)

held: deque[tuple[float, bytes]] = deque()
poll = select.epoll()
poll.register(tun, select.EPOLLIN)
poll.register(0, select.EPOLLHUP | select.EPOLLIN)
while True:
    now = time.monotonic()
    while held and held[0][0] <= now:
        try:
            os.write(tun, held.popleft()[1])
        except OSError:
            pass
    # epoll rounds up to whole milliseconds, so wake up 1 ms early and busy-wait for the rest.
    wait = -1 if not held else max(0.0, held[0][0] - now - 0.001)
    for file, _ in poll.poll(wait):
        if file == 0:
            if not os.read(0, 1):
                sys.exit()
            continue
        while True:
            try:
                held.append((time.monotonic() + delay_s, os.read(tun, MAX_PACKET_BYTES)))
            except BlockingIOError:
                break
