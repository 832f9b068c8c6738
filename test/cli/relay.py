"""Each node publishes over TCP to all others.

With BUG=1, node-2 never dials again after it has lost a connection.
"""

import contextlib
import itertools
import json
import os
import socket
import threading
import time

me = os.environ["SKEP_SLOT"]
subscribers: list[socket.socket] = []


def say(**line: str) -> None:
    os.write(1, json.dumps(line).encode() + b"\n")


def accept(server: socket.socket) -> None:
    while True:
        subscribers.append(server.accept()[0])


def subscribe(address: str) -> None:
    was_connected = False
    while not (was_connected and me == "node-2" and os.environ["BUG"] == "1"):
        with contextlib.suppress(OSError), socket.create_connection((address, 7000), timeout=1.5) as link:
            was_connected = True
            for line in link.makefile():
                if line.strip():
                    say(received=line.strip())
        time.sleep(0.2)


threading.Thread(target=accept, args=[socket.create_server(("", 7000))]).start()
for peer in set(os.environ["SKEP_PEERS"].split()) - {os.environ["SKEP_ADDRESS"]}:
    threading.Thread(target=subscribe, args=[peer]).start()
for number in itertools.count():
    time.sleep(0.3)
    # Before the start, empty lines keep the connections alive.
    message = ""
    if os.path.exists(os.environ["SKEP_START"]):
        message = f"{me}/{os.environ['SKEP_INCARNATION']}/{number}"
        say(sent=message)
    for link in list(subscribers):
        try:
            link.sendall(message.encode() + b"\n")
        except OSError:
            subscribers.remove(link)
