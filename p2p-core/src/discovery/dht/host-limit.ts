/**
 * Ports and node ids cost nothing, so one machine could otherwise be all 8 nodes next to a key and hide it.
 * libtorrent has the same defence (`dht_restrict_routing_ips` and `dht_restrict_search_ips`).
 */
import { isLocal, LOCALHOST } from './endpoint.ts';

const MAX_NODES_PER_LOCAL_HOST = 2;
const MAX_NODES_PER_SUBNET = 3;

/**
 * Whether `nodes` is as many as one host may have in a routing table, a lookup or a crawl. A public address may
 * have one. 127.0.0.1 has no limit, because all nodes of a local cluster share it.
 */
export function isHostFull(key: number, nodes: number): boolean {
  return isLocal(key) ? nodes >= MAX_NODES_PER_LOCAL_HOST && key !== LOCALHOST : nodes >= 1;
}

/** Whether `nodes` is as many as the subnet of this host may have. */
export function isSubnetFull(key: number, nodes: number): boolean {
  return nodes >= MAX_NODES_PER_SUBNET && key !== LOCALHOST;
}

/** The subnet of a host key. Each local address is its own subnet, because a whole cluster may share a /24. */
export function subnetOf(key: number): number {
  return isLocal(key) ? key : key & ~0xff;
}
