"""Cuts a peer off from the swarm, then ends the partition and lets the peer catch up."""

import os
import tempfile
from contextlib import suppress
from pathlib import Path

from skep_swarm import Cluster, SkepTimeout

with tempfile.TemporaryDirectory() as scratch, Cluster.start(bootstrap=1, peers=3) as cluster:
    file = Path(scratch, "honey.bin")
    file.write_bytes(os.urandom(2_000_000))

    # The peer can still reach the control API, so it reports its progress.
    partition = cluster.inject(
        {"kind": "partition", "nodes": "peer-3", "from": ["peer-1", "peer-2"], "for": "10m"}
    )
    torrent = cluster.share(file)
    cluster.wait_for_downloads(torrent, ["peer-2"])
    with suppress(SkepTimeout):
        cluster.wait_for_downloads(torrent, ["peer-3"], timeout=2)
    print("During the partition:", cluster.progress(torrent))

    cluster.end_fault(partition)
    cluster.wait_for_downloads(torrent)
    print("After the partition: ", cluster.progress(torrent))
