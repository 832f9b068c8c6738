/** The interface of an attacking behaviour. To add one, write a file here and list it in `behaviours.ts`. */
import type { Address, Host, Network } from '@skep/host';
import type { NodeOptions } from '../node.ts';
import type { Torrent } from '../torrent/torrent.ts';

/** Called once, before the attacker's node starts. */
export type Attack = (context: AttackContext) => AttackPlan;

/** The differences between an attacker and an ordinary node. */
export interface AttackPlan {
  /** Replaces options of the node. */
  readonly options?: Partial<NodeOptions>;
  /** The network that the node uses. Build it on the context's network. */
  readonly net?: Network;
  /** Called for each new torrent. `signal` aborts when the node removes the torrent or closes. */
  onTorrent?(torrent: Torrent, signal: AbortSignal): void | Promise<void>;
}

export interface AttackContext {
  /** Its sockets reach only the nodes of the roster. */
  readonly host: Host;
  /** The listen address of the attacker's node. */
  readonly listen: Address;
  /** The number of spare addresses that the attacker has. */
  readonly identities: number;
  /** The IP address of an identity. Numbers start at 0 and wrap around. Neighbours differ in their subnet. */
  addressOf(identity: number): string;
  roster(): Roster;
}

/** The listen addresses of a cluster's nodes. */
export interface Roster {
  /** The other attackers. */
  readonly accomplices: readonly Address[];
  /** The honest nodes. Only those with the role `peer` hold torrents. */
  readonly targets: readonly (Address & { readonly role: string })[];
}

/** The honest peers of the cluster. */
export function victimsOf(context: AttackContext): Address[] {
  return context
    .roster()
    .targets.flatMap(({ role, host, port }) => (role === 'peer' ? [{ host, port }] : []));
}
