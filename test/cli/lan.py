"""Announces itself by multicast and broadcast, and prints who it has heard in the last second, and how late."""

import json
import os
import select
import socket
import time

GROUP = "224.0.0.251"
TARGETS = {
    "multicast": (GROUP, 5353),
    "broadcast": ("255.255.255.255", 7001),
    "subnet": ("10.77.255.255", 7002),
}
NAME = os.environ["SKEP_SLOT"]

links = {}
for way, (_group, port) in TARGETS.items():
    link = socket.socket(type=socket.SOCK_DGRAM)
    link.setsockopt(socket.SOL_SOCKET, socket.SO_BROADCAST, 1)
    link.setsockopt(socket.IPPROTO_IP, socket.IP_ADD_MEMBERSHIP, socket.inet_aton(GROUP) + bytes(4))
    link.bind(("", port))
    links[link] = way

while True:
    heard: dict[str, set[str]] = {way: set() for way in TARGETS}
    fastest_ms = 9999.0
    for _ in range(10):
        for link, way in links.items():
            link.sendto(f"{NAME} {time.time()}".encode(), TARGETS[way])
        until = time.monotonic() + 0.1
        while (left := until - time.monotonic()) > 0:
            for link in select.select(list(links), [], [], left)[0]:
                sender, sent = link.recv(99).decode().split()
                heard[links[link]].add(sender)
                if sender != NAME:
                    fastest_ms = min(fastest_ms, (time.time() - float(sent)) * 1000)
    senders = {way: " ".join(sorted(names)) for way, names in heard.items()}
    print(json.dumps({"metrics": {**senders, "fastestMs": fastest_ms}}))
