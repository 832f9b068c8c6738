"""Each node starts one rumour, and tells a random peer all that it has heard, ten times a second."""

import json
import os
import random
import socket
import time

PORT = 4000
address = os.environ["SKEP_ADDRESS"]
peers = [peer for peer in os.environ["SKEP_PEERS"].split() if peer != address]
heard = {os.environ["SKEP_SLOT"]}

udp = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
udp.bind((address, PORT))
udp.setblocking(False)

while True:
    udp.sendto(" ".join(heard).encode(), (random.choice(peers), PORT))
    time.sleep(0.1)
    try:
        while True:
            heard.update(udp.recv(65536).decode().split())
    except BlockingIOError:
        print(json.dumps({"metrics": {"heard": len(heard)}}))
