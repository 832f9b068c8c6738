"""Operates a cluster through the Python package, and prints the milliseconds of each operation as JSON."""

import json
import statistics
import sys
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager

from skep_swarm import Cluster

plan = json.load(sys.stdin)
samples: dict[str, list[float]] = {}


@contextmanager
def timed(name: str) -> Iterator[None]:
    start = time.perf_counter()
    yield
    samples.setdefault(name, []).append(1000 * (time.perf_counter() - start))


def repeat(name: str, operation: Callable[[], object]) -> None:
    operation()
    for _ in range(plan["rounds"]):
        with timed(name):
            operation()


with timed("up"):
    cluster = Cluster.start(**plan["first"])
try:
    repeat("status", cluster.status)
    repeat("nodes", cluster.nodes)
    with timed("change"):
        cluster.apply(**plan["second"])
    with timed("nodes stop"):
        cluster.stop_node(plan["node"])
finally:
    with timed("down"):
        cluster.close()

print(json.dumps({name: statistics.median(times) for name, times in samples.items()}))
