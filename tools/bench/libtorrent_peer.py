"""Seeds or downloads one torrent with libtorrent, over TCP and with peer discovery disabled.

Arguments: .torrent file, directory, listen port, peer port (0 to seed).
Prints `complete` when all pieces are verified. A leech then exits; a seed keeps running.
"""

import sys
import time

import libtorrent as lt

torrent = sys.argv[1]
directory = sys.argv[2]
port = int(sys.argv[3])
peer_port = int(sys.argv[4])
session = lt.session(
    {
        "listen_interfaces": f"127.0.0.1:{port}",
        "enable_dht": False,
        "enable_lsd": False,
        "enable_upnp": False,
        "enable_natpmp": False,
        # Use TCP like the other clients. uTP backs off whenever the machine is busy.
        "enable_outgoing_utp": False,
        "enable_incoming_utp": False,
        # Retry a failed connection after 1 s instead of the default 60 s.
        "min_reconnect_time": 1,
        "allow_multiple_connections_per_ip": True,
    }
)
params = lt.add_torrent_params()
params.ti = lt.torrent_info(torrent)
params.save_path = directory
handle = session.add_torrent(params)
if peer_port:
    handle.connect_peer(("127.0.0.1", peer_port))
while not handle.status().is_seeding:
    time.sleep(0.02)
print("complete", flush=True)
while not peer_port:
    time.sleep(3600)
