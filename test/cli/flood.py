"""Floods messages over UDP to a node's neighbours.

The first node sends MESSAGES of them, one each PAUSE seconds.
"""

from __future__ import annotations

import json
import os
import socket
import threading
import time

link = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
link.bind(("0.0.0.0", 7000))
neighbours = os.environ["SKEP_NEIGHBOURS"].split()
seen: set[str] = set()


def spread(kind: str, message: str, source: str | None = None) -> None:
    os.write(1, json.dumps({kind: message, "timeMs": time.time() * 1000}).encode() + b"\n")
    if message not in seen:
        seen.add(message)
        for neighbour in neighbours:
            if neighbour != source:
                link.sendto(message.encode(), (neighbour, 7000))


def publish() -> None:
    while not os.path.exists(os.environ["SKEP_START"]):
        time.sleep(0.1)
    for number in range(int(os.environ["MESSAGES"])):
        time.sleep(float(os.environ["PAUSE"]))
        spread("sent", f"{os.environ['SKEP_INCARNATION']}-{number}")


print("listening", flush=True)
if os.environ["SKEP_INDEX"] == "0":
    threading.Thread(target=publish).start()
while True:
    data, (source, _) = link.recvfrom(200)
    spread("received", data.decode(), source)
