/**
 * Runners put hundreds of nodes into one /24, which the reputation would treat as one party. A list of the cluster's
 * addresses would cost each of 10,000 peers a command with 10,000 entries. So a node counts each address of its own
 * private range separately. The extra identities of attackers are outside that range (see spare-addresses.ts).
 */
import { ipv4Number, ipv4Range } from '@skep/contract/aws/ipv4';
import { subnetOf } from '@skep/p2p-core/reputation';

const privateRanges = ['10.0.0.0/8', '172.16.0.0/12', '192.168.0.0/16', '100.64.0.0/10', '127.0.0.0/9'].map(
  ipv4Range,
);

/** Returns `NodeOptions.addressGroupOf` for the node at `ownHost`. */
export function clusterAddressGroups(ownHost: string): (host: string) => string {
  const ownRange = rangeOf(ownHost);
  return (host) => (ownRange && rangeOf(host) === ownRange ? host : subnetOf(host));
}

function rangeOf(host: string) {
  const number = ipv4Number(host);
  return privateRanges.find(({ first, last }) => number >= first && number <= last);
}
