"""Adds a peer that a partition cuts off from the swarm, then ends the partition and lets it catch up."""

import os
import tempfile
from contextlib import suppress
from pathlib import Path

from skep_swarm import Cluster, SkepTimeout

with tempfile.TemporaryDirectory() as scratch, Cluster.start(bootstrap=1, peers=2) as cluster:
    file = Path(scratch, "honey.bin")
    file.write_bytes(os.urandom(2_000_000))
    torrent = cluster.share(file)
    cluster.wait_for_downloads(torrent)

    # The new peer can still reach the control API, so it reports its progress.
    late = cluster.add_node()["slot"]
    partition = cluster.inject({"kind": "partition", "nodes": late, "from": "peer", "for": "10m"})
    cluster.wait_for("node-serving", slot=late)
    with suppress(SkepTimeout):
        cluster.wait_for_downloads(torrent, [late], timeout=2)
    print("During the partition:", cluster.progress(torrent))

    cluster.end_fault(partition)
    cluster.wait_for_downloads(torrent)
    print("After the partition: ", cluster.progress(torrent))
