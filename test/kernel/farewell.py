"""A talker sends a heartbeat ten times per second, and a last datagram after SIGTERM. The listener logs them all."""

import os
import signal
import socket
import sys
import time

PORT = 7000
NAME = os.environ["SKEP_SLOT"]
link = socket.socket(type=socket.SOCK_DGRAM)


def send(word: str) -> None:
    link.sendto(f"{word} from {NAME}".encode(), (os.environ["SKEP_PEERS_LISTENER"], PORT))


def say_goodbye(*_: object) -> None:
    send("goodbye")
    sys.exit()


link.bind(("", PORT))
signal.signal(signal.SIGTERM, say_goodbye)
print("started")
while NAME == "listener-1":
    print(link.recv(99).decode())
while True:
    send("heartbeat")
    time.sleep(0.1)
