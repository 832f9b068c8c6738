"""Measures the network from inside a node. `lab.ts` adds a last line that calls one of these functions."""

from __future__ import annotations

import collections
import json
import random
import socket
import statistics
import threading
import time
from collections.abc import Collection
from typing import TypedDict

PORT = 3478
OTHER_PORT = 3479
HEAR_PORT = 3480

Address = tuple[str, int]


class Answer(TypedDict):
    seen: Address
    total: int


def udp(port: int = 0) -> socket.socket:
    end = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
    end.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4 << 20)
    end.bind(("", port))
    return end


def send(end: socket.socket, to: Address, **fields: object) -> None:
    end.sendto(json.dumps(fields).encode(), tuple(to))


def serve(hosts: Collection[str]) -> None:
    """Answers probes, and sends a beacon to all hosts ten times per second."""
    ends = {port: udp(port) for port in (PORT, OTHER_PORT)}
    counts: collections.Counter[float] = collections.Counter()

    def answer(end: socket.socket) -> None:
        while True:
            data, sender = end.recvfrom(999)
            ask = json.loads(data)
            sender = ask.get("sender", sender)
            if "count" in ask:
                counts[ask["count"]] += 1
            elif "via" in ask:
                send(end, ask["via"], sender=sender)
            else:
                send(end, sender, seen=sender, total=counts[ask.get("total")])

    def stream(listener: socket.socket) -> None:
        while True:
            with listener.accept()[0] as link:
                try:
                    while True:
                        link.sendall(bytes(65536))
                except OSError:
                    pass

    for end in ends.values():
        threading.Thread(target=answer, args=[end]).start()
    threading.Thread(target=stream, args=[socket.create_server(("", PORT))]).start()
    beacon = udp()
    while True:
        for host in hosts:
            send(beacon, (host, HEAR_PORT))
        time.sleep(0.1)


def ask(end: socket.socket, to: Address, tries: int = 3, **fields: object) -> Answer | None:
    end.settimeout(0.3)
    for _ in range(tries):
        send(end, to, **fields)
        try:
            answer: Answer = json.loads(end.recv(999))
            return answer
        except socket.timeout:
            pass
    return None


def require_answer(end: socket.socket, host: str, **fields: object) -> Answer:
    answer = ask(end, (host, PORT), tries=30, **fields)
    if answer is None:
        raise TimeoutError(f"{host} did not answer")
    return answer


def hears(host: str) -> bool:
    end = udp(HEAR_PORT)
    until = time.monotonic() + 0.7
    end.settimeout(0.1)
    while time.monotonic() < until:
        try:
            if end.recvfrom(999)[1][0] == host:
                return True
        except socket.timeout:
            pass
    return False


def nat(one: str, other: str) -> str:
    """Classifies the node's NAT as in RFC 5780, with two servers that have no NAT."""
    end = udp()
    public_ports = {require_answer(end, host)["seen"][1] for host in (one, other)}
    if len(public_ports) > 1:
        return "symmetric"
    if any(hears(host) for host in (one, other)):
        return "none"
    if ask(udp(), (one, PORT), via=(other, PORT)):
        return "full-cone"
    return "restricted" if ask(udp(), (one, PORT), via=(one, OTHER_PORT)) else "port-restricted"


def arrivals(host: str, packets: int) -> float:
    """Percentage of packets that arrive."""
    end = udp()
    name = random.random()
    for sent in range(packets):
        send(end, (host, PORT), count=name)
        if sent % 5 == 0:
            time.sleep(0.001)
    time.sleep(0.3)
    return 100 * require_answer(end, host, total=name)["total"] / packets


def delay(host: str) -> float:
    """Half of the median round trip, in milliseconds."""
    times = []
    for _ in range(31):
        end = udp()
        start = time.monotonic()
        ask(end, (host, PORT))
        times.append((time.monotonic() - start) * 500)
    return statistics.median(times)


def rate(host: str, seconds: float) -> float:
    """Bytes per second of a TCP download, with the 52 header bytes of each full packet.

    Skips the first second.
    """
    with socket.create_connection((host, PORT)) as link:
        for length in (1, seconds):
            start = time.monotonic()
            total = 0
            while time.monotonic() < start + length:
                total += len(link.recv(1 << 20))
        return total / (time.monotonic() - start) * 1500 / 1448
