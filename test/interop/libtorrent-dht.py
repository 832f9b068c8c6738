"""Runs a libtorrent DHT node. The argument is a comma-separated list of bootstrap nodes (host:port).

Reads commands from stdin: `announce HEX` (announces its own port), `find HEX` and `sample HEX PORT`.
Prints JSON lines: {"port": …} at startup, {"found": HEX, "peers": [[host, port], …]} per `find` response,
and {"samples": [HEX, …]} per `sample` response.
"""
import json
import select
import sys

import libtorrent as lt

session = lt.session({
    'listen_interfaces': '127.0.0.1:0',
    'alert_mask': lt.alert.category_t.dht_operation_notification | lt.alert.category_t.dht_notification
    | lt.alert.category_t.status_notification,
    'enable_dht': True, 'enable_lsd': False, 'enable_upnp': False, 'enable_natpmp': False,
    'dht_bootstrap_nodes': sys.argv[1],
    # On loopback all nodes share one address, which libtorrent rejects by default.
    'dht_restrict_routing_ips': False, 'dht_restrict_search_ips': False, 'dht_ignore_dark_internet': False,
    'dht_enforce_node_id': False, 'dht_prefer_verified_node_ids': False,
    # By default, libtorrent blocks an address for 5 minutes if it exceeds 5 messages per second for 10 s.
    'dht_block_ratelimit': 1000,
    'dht_sample_infohashes_interval': 600,
})


def report(**fields):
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
        info_hash = lt.sha1_hash(bytes.fromhex(words[1]))
        if words[0] == 'announce':
            # The bindings cannot call dht_announce. Adding a torrent without metadata has the same effect.
            params = lt.add_torrent_params()
            params.info_hashes = lt.info_hash_t(info_hash)
            params.save_path = '/nonexistent'
            params.flags = lt.torrent_flags.upload_mode
            session.add_torrent(params).force_dht_announce()
        elif words[0] == 'sample':
            session.dht_sample_infohashes(('127.0.0.1', int(words[2])), info_hash)
        else:
            session.dht_get_peers(info_hash)
    for alert in session.pop_alerts():
        if isinstance(alert, lt.dht_get_peers_reply_alert):
            report(found=str(alert.info_hash), peers=[list(peer) for peer in alert.peers()])
        elif isinstance(alert, lt.dht_sample_infohashes_alert):
            report(samples=[str(sample) for sample in alert.samples])
