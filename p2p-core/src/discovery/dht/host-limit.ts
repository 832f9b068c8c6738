/**
 * Ports and node ids cost nothing, so one machine could otherwise be all 8 nodes next to a key and hide it.
 * libtorrent has the same defence (`dht_restrict_routing_ips` and `dht_restrict_search_ips`).
 */

const MAX_NODES_PER_HOST = 2;
const LOCALHOST = 0x7f00_0001;

/**
 * Whether `nodes` is as many as one IP address may have in a routing table, a lookup or a crawl. 127.0.0.1 has no
 * limit, because all nodes of a local cluster share it.
 */
export function isHostFull(ip: number, nodes: number): boolean {
  return nodes >= MAX_NODES_PER_HOST && ip !== LOCALHOST;
}
