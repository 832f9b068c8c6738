"""Checks the runs of the gossipsub study against theory. Usage: python3 check.py STUDY_FOLDER"""

import csv
import heapq
import json
import sys
from collections import defaultdict
from pathlib import Path
from statistics import median
from typing import TypedDict

ROUNDING_MS = 0.1  # The resolution of deliveries.csv

Edge = TypedDict("Edge", {"from": str, "to": str, "latencyMs": float})


def read_csv(path: Path) -> list[dict[str, str]]:
    return list(csv.DictReader(path.read_text().splitlines()))


def shortest_paths(edges: list[Edge], sender: str) -> dict[str, float]:
    """Returns the lowest latency from the sender to each node, in ms (Dijkstra's algorithm)."""
    links = defaultdict(list)
    for edge in edges:
        links[edge["from"]].append((edge["latencyMs"], edge["to"]))
        links[edge["to"]].append((edge["latencyMs"], edge["from"]))
    shortest: dict[str, float] = {}
    queue = [(0.0, sender)]
    while queue:
        ms, node = heapq.heappop(queue)
        if node not in shortest:
            shortest[node] = ms
            for latency, neighbour in links[node]:
                heapq.heappush(queue, (ms + latency, neighbour))
    return shortest


def agrees(study: Path, run: dict[str, str]) -> bool:
    """No delivery may beat its shortest path, and the duplicates must stay below the mesh degree."""
    bundle = study / run["bundle"]
    edges = json.loads((bundle / "run.json").read_text())["edges"]
    rows = read_csv(bundle / "deliveries.csv")
    paths = {sender: shortest_paths(edges, sender) for sender in {row["sender"] for row in rows}}
    times = [(float(row["delayMs"]), paths[row["sender"]][row["node"]]) for row in rows]
    too_fast = sum(delay < path - ROUNDING_MS for delay, path in times)
    stretch = median(delay / path for delay, path in times if path > 0)
    duplicates = float(run["duplicates"])
    print(
        f"{run['variant']} seed {run['seed']}: {too_fast} of {len(times)} deliveries beat their "
        f"shortest path. The median takes {stretch:.2f} times as long. Duplicates: {duplicates:.2f}"
    )
    return too_fast == 0 and duplicates < int(run["cluster.groups.node.env.D"])


if len(sys.argv) != 2:
    sys.exit(__doc__)
study = Path(sys.argv[1])
# An inconclusive run has no figures, so it shows no agreement.
outcomes = [run["verdict"] != "inconclusive" and agrees(study, run) for run in read_csv(study / "runs.csv")]
print(f"{sum(outcomes)} of {len(outcomes)} runs agree with theory.")
sys.exit(0 if outcomes and all(outcomes) else 1)
