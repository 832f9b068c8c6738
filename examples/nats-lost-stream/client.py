"""Creates one stream with three replicas, and then keeps asking NATS how many streams it has."""

from __future__ import annotations

import json
import os
import random
import socket
import time

servers = os.environ["SKEP_PEERS_STORE"].split()


def ask(subject: str, body: str = "") -> dict[str, object] | None:
    """Sends a request through a random server. Returns None after an error or a second of silence."""
    inbox = f"inbox{random.getrandbits(64)}"
    request = (
        f'CONNECT {{"verbose":false}}\r\nSUB {inbox} 1\r\nPUB {subject} {inbox} {len(body)}\r\n{body}\r\n'
    )
    try:
        with socket.create_connection((random.choice(servers), 4222), timeout=1) as connection:
            lines = connection.makefile("rb")
            lines.readline()  # The server speaks first.
            connection.sendall(request.encode())
            for line in lines:
                if line.startswith(b"MSG"):
                    answer = json.loads(lines.readline())
                    return None if "error" in answer else answer
    except (OSError, ValueError):
        pass
    return None


while not ask("$JS.API.STREAM.CREATE.orders", json.dumps({"name": "orders", "num_replicas": 3})):
    time.sleep(0.5)
while not ask("orders", "the first order"):
    time.sleep(0.5)

streams: object = 1
answered_at = time.monotonic()
while True:
    if answer := ask("$JS.API.STREAM.NAMES"):
        streams = answer["total"]
        answered_at = time.monotonic()
    stalled_ms = round(1000 * (time.monotonic() - answered_at))
    print(json.dumps({"metrics": {"streams": streams, "stalledMs": stalled_ms}}))
    time.sleep(0.5)
