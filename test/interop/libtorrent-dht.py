"""Runs a libtorrent DHT node.

The arguments are its bootstrap nodes (host:port,…) and the address to listen on.

Reads commands from stdin: `announce HEX` (announces its own port), `find HEX`, `sample HEX PORT`, `get TARGET`,
`get PUBLIC_KEY SALT`, `put TEXT` and `put TEXT SALT` (signed with the key of BEP 44's test vectors).
Prints JSON lines: {"port": …} at startup, {"found": HEX, "peers": [[host, port], …]} per `find` response,
{"samples": [HEX, …]} per `sample` response, {"item": TEXT} per item found, and {"stored": COUNT} per `put`.
"""

import json
import select
import sys

import libtorrent as lt

PUBLIC_KEY = bytes.fromhex("77ff84905a91936367c01360803104f92432fcd904a43511876df5cdf3e7e548")
PRIVATE_KEY = bytes.fromhex(
    "e06d3183d14159228433ed599221b80bd0a5ce8352e4bdf0262f76786ef1c74d"
    "b7e7a9fea2c0eb269d61e3b38e450a22e754941ac78479d6c54e1faf6037881d"
)

session = lt.session(
    {
        "listen_interfaces": sys.argv[2],
        "alert_mask": lt.alert.category_t.dht_operation_notification
        | lt.alert.category_t.dht_notification
        | lt.alert.category_t.status_notification,
        "enable_dht": True,
        "enable_lsd": False,
        "enable_upnp": False,
        "enable_natpmp": False,
        "dht_bootstrap_nodes": sys.argv[1],
        # On loopback all nodes share one address, which libtorrent rejects by default.
        "dht_restrict_routing_ips": False,
        "dht_restrict_search_ips": False,
        "dht_ignore_dark_internet": False,
        "dht_enforce_node_id": True,
        "dht_prefer_verified_node_ids": False,
        # By default, libtorrent blocks an address for 5 minutes if it exceeds 5 messages per second for 10 s.
        "dht_block_ratelimit": 1000,
        "dht_upload_rate_limit": 1_000_000,
        "dht_sample_infohashes_interval": 600,
    }
)


def report(**fields: object) -> None:
    print(json.dumps(fields), flush=True)


reported_port = False
while True:
    if not reported_port and session.listen_port() != 0:
        reported_port = True
        report(port=session.listen_port())
    if select.select([sys.stdin], [], [], 0.02)[0]:
        words = sys.stdin.readline().split()
        if not words:
            break
        info_hash = None if words[0] == "put" else lt.sha1_hash(bytes.fromhex(words[1])[:20])
        if words[0] == "put" and len(words) == 2:
            session.dht_put_immutable_item(words[1])
        elif words[0] == "put":
            session.dht_put_mutable_item(PRIVATE_KEY, PUBLIC_KEY, words[1], words[2])
        elif words[0] == "get" and len(words) == 2:
            session.dht_get_immutable_item(info_hash)
        elif words[0] == "get":
            session.dht_get_mutable_item(bytes.fromhex(words[1]), words[2])
        elif words[0] == "announce":
            # The bindings cannot call dht_announce. Adding a torrent without metadata has the same effect.
            params = lt.add_torrent_params()
            params.info_hashes = lt.info_hash_t(info_hash)
            params.save_path = "/nonexistent"
            params.flags = lt.torrent_flags.upload_mode
            session.add_torrent(params).force_dht_announce()
        elif words[0] == "sample":
            session.dht_sample_infohashes(("127.0.0.1", int(words[2])), info_hash)
        else:
            session.dht_get_peers(info_hash)
    for alert in session.pop_alerts():
        if isinstance(alert, lt.dht_get_peers_reply_alert):
            report(found=str(alert.info_hash), peers=[list(peer) for peer in alert.peers()])
        elif isinstance(alert, lt.dht_sample_infohashes_alert):
            report(samples=[str(sample) for sample in alert.samples])
        elif isinstance(alert, (lt.dht_immutable_item_alert, lt.dht_mutable_item_alert)):
            report(item=alert.item["value"].decode())
        elif isinstance(alert, lt.dht_put_alert):
            report(stored=alert.num_success)
