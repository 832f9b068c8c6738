"""Downloads or seeds one torrent. Takes a ClientJob as JSON and prints `complete` once it is seeding."""

import json
import sys
import time

import libtorrent as lt

job = json.loads(sys.argv[1])
dht = job.get("dhtNode")
session = lt.session(
    {
        "listen_interfaces": f"{job['host']}:{job['port']}",
        "enable_dht": dht is not None,
        "dht_bootstrap_nodes": f"{dht['host']}:{dht['port']}" if dht else "",
        "dht_restrict_routing_ips": False,
        "dht_restrict_search_ips": False,
        "dht_prefer_verified_node_ids": False,
        # Raise the rate limit, because it is per IP address and all test nodes share one address.
        "dht_block_ratelimit": 1000,
        # Search again soon, in case the first search ran before the other side announced.
        "dht_announce_interval": 2,
        "enable_lsd": job.get("localDiscovery", False),
        "enable_upnp": False,
        "enable_natpmp": False,
        "allow_multiple_connections_per_ip": True,
        "min_reconnect_time": 1,
        "enable_incoming_tcp": job.get("transport") != "utp",
        "enable_outgoing_tcp": job.get("transport") != "utp",
        "enable_incoming_utp": job.get("transport") != "tcp",
        "enable_outgoing_utp": job.get("transport") != "tcp",
    }
)
if job.get("encryption") == "require":
    forced = int(lt.enc_policy.forced)
    session.apply_settings(
        {"in_enc_policy": forced, "out_enc_policy": forced, "allowed_enc_level": int(lt.enc_level.rc4)}
    )
if job["torrent"].startswith("magnet:"):
    params = lt.parse_magnet_uri(job["torrent"])
else:
    params = lt.add_torrent_params()
    params.ti = lt.torrent_info(job["torrent"])
params.save_path = job["directory"]
handle = session.add_torrent(params)
reported = False
while True:
    status = handle.status()
    if status.is_seeding and not reported:
        print("complete", flush=True)
        reported = True
    time.sleep(0.05)
