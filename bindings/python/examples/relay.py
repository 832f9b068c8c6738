"""Passes a file along three nodes. The first node leaves before the third one asks for the file."""

import os
import tempfile
from pathlib import Path

from skep_swarm import Node

with tempfile.TemporaryDirectory() as scratch:
    folder = Path(scratch)
    content = os.urandom(2_000_000)
    (folder / "bee-dance.bin").write_bytes(content)

    def start_node(name: str, *bootstrap: str) -> Node:
        return Node(folder / name, host="127.0.0.1", bootstrap=bootstrap, local_discovery=False)

    # Bob starts a DHT, and the others join it.
    with start_node("bob") as bob:
        with start_node("alice", bob.address) as alice:
            shared = alice.seed(folder / "bee-dance.bin")
            print(f"Alice ({alice.address}) seeds {shared.info_hash}.")
            bob.download(shared.magnet).wait(timeout=120)
            print(f"Bob ({bob.address}) has the file. The DHT lists {bob.lookup(shared.info_hash)}.")
        print("Alice has left.")

        with start_node("carol", bob.address) as carol:
            copy = carol.download(shared.magnet).wait(timeout=120)
            assert copy.read_bytes() == content
            print("Carol got the same bytes from Bob.")
