"""The sender sends a burst of datagrams, and then measures the round trip beside a TCP stream.

Both ends log results.
"""

import json
import os
import socket
import statistics
import threading
import time
from collections.abc import Callable

STREAM_PORT = 7000
BURST_PORT = 7001
ECHO_PORT = 7002


def start(task: Callable[..., None], *arguments: object) -> None:
    threading.Thread(target=task, args=arguments, daemon=True).start()


def open_udp(port: int) -> socket.socket:
    link = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
    link.bind(("0.0.0.0", port))
    return link


def count(arrived: list[bytes]) -> None:
    link = open_udp(BURST_PORT)
    while True:
        arrived.append(link.recv(1))


def echo() -> None:
    link = open_udp(ECHO_PORT)
    while True:
        link.sendto(*link.recvfrom(1))


def receive() -> None:
    arrived: list[bytes] = []
    start(count, arrived)
    start(echo)
    connection = socket.create_server(("0.0.0.0", STREAM_PORT)).accept()[0]
    print(f"arrived={len(arrived)}")
    while connection.recv(1 << 20):
        pass


def stream(host: str, measured: threading.Event) -> None:
    connection = socket.socket()
    connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_CONGESTION, b"reno")
    connection.connect((host, STREAM_PORT))
    while not measured.is_set():
        connection.sendall(bytes(65536))


def round_trip_ms(host: str, repeats: int) -> float:
    link = open_udp(0)
    times = []
    for _ in range(repeats):
        began = time.monotonic()
        link.sendto(b"x", (host, ECHO_PORT))
        link.recv(1)
        times.append(1000 * (time.monotonic() - began))
    return statistics.median(times)


def address_of(name: str) -> str:
    with open(os.environ["SKEP_NODES"]) as file:
        nodes: list[dict[str, str]] = json.load(file)
    return next(node["address"] for node in nodes if node["name"] == name)


def send() -> None:
    first = address_of("receiver-1")
    while (host := address_of("receiver-1")) == first:
        time.sleep(0.2)
    # The list of nodes can show the move before the receiver has its new address.
    time.sleep(1)
    print(f"idleMs={round_trip_ms(host, 11)}")
    link = open_udp(0)
    for _ in range(1000):
        link.sendto(bytes(1200), (host, BURST_PORT))
    time.sleep(0.5)
    # Each packet costs the emulator time, so the stream ends with the measurement.
    measured = threading.Event()
    start(stream, host, measured)
    print(f"busyMs={round_trip_ms(host, 51)}")
    measured.set()
    print(json.dumps({"metrics": {"done": 1}}))


start(send if os.environ["SKEP_SLOT"] == "sender-1" else receive)
print("started")
threading.Event().wait()
