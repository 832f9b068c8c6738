"""Downloads a magnet link through one DHT node. Usage: MAGNET HOST:PORT FOLDER.

libtorrent keeps its limits for each subnet, and also ignores nodes whose ids do not match their addresses (BEP 42).
"""

import sys
import time

import libtorrent as lt

magnet, router, folder = sys.argv[1:]
session = lt.session(
    {
        "listen_interfaces": "0.0.0.0:6881",
        "dht_bootstrap_nodes": router,
        "dht_enforce_node_id": True,
        "enable_lsd": False,
        "enable_upnp": False,
        "enable_natpmp": False,
    }
)
order = lt.parse_magnet_uri(magnet)
order.save_path = folder
torrent = session.add_torrent(order)
while not torrent.status().is_seeding:
    # The first lookup may come before the DHT has a node, and the next one only after 15 minutes.
    torrent.force_dht_announce()
    time.sleep(2)
