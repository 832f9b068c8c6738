"""A libtorrent peer with a fixed list of peers and discovery disabled. Exits when stdin closes.

Arguments: request_queue_time in seconds, .torrent file, directory, listen address, peer addresses.
Prints `ready`, starts when it reads a line, and prints `complete SECONDS` when all pieces are verified.
"""

import sys
import threading
import time

import libtorrent as lt

queue_seconds, torrent, directory, address, *peers = sys.argv[1:]
session = lt.session(
    {
        "listen_interfaces": f"{address}:6881",
        "enable_dht": False,
        "enable_lsd": False,
        "enable_upnp": False,
        "enable_natpmp": False,
        # Use TCP, because uTP backs off whenever the machine is busy.
        "enable_outgoing_utp": False,
        "enable_incoming_utp": False,
        # Connect to all peers immediately, without the default pacing.
        "connection_speed": 100,
        "min_reconnect_time": 1,
        "request_queue_time": int(queue_seconds),
    }
)
params = lt.add_torrent_params()
params.ti = lt.torrent_info(torrent)
params.save_path = directory
handle = session.add_torrent(params)
while handle.status().state in (lt.torrent_status.checking_files, lt.torrent_status.checking_resume_data):
    time.sleep(0.01)
print("ready", flush=True)
sys.stdin.readline()
begun = time.monotonic()
for peer in peers:
    handle.connect_peer((peer, 6881))


def report_completion() -> None:
    while not handle.status().is_seeding:
        time.sleep(0.01)
    print(f"complete {time.monotonic() - begun:.3f}", flush=True)


threading.Thread(target=report_completion, daemon=True).start()
sys.stdin.read()
