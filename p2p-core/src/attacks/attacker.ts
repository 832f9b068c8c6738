/** Starts an ordinary node and applies an attack to it. */
import { GROUPS_PER_ATTACKER, type Host, type Network, spareAddress } from '@skep/host';
import { createNode, type Node, type NodeOptions } from '../node.ts';
import type { Torrent } from '../torrent/torrent.ts';
import type { Attack, Roster } from './attack.ts';
import { type Behaviour, behaviours } from './behaviours.ts';
import { Fence } from './fence.ts';
import { override } from './override.ts';

export interface AttackOptions {
  readonly behaviour: Behaviour | Attack;
  /** Position among the cluster's attackers, from 0. Only the first 128 have spare addresses. */
  readonly index: number;
  /** Number of spare addresses, at most 250 per subnet. */
  readonly identities: number;
  /** Number of /24 networks that hold the spare addresses, at most 128. */
  readonly subnets: number;
}

export interface Attacker {
  /** Closing the node ends the attack. */
  readonly node: Node;
  /** Names the nodes of the cluster. The attacker reaches none of them before the first call. */
  setRoster(roster: Roster): void;
}

/** Starts an attacker. Rejects like `createNode`, and with RangeError for too many subnets. */
export async function createAttacker(
  components: { host: Host },
  options: NodeOptions,
  { behaviour, index, identities, subnets }: AttackOptions,
): Promise<Attacker> {
  if (subnets > GROUPS_PER_ATTACKER)
    throw new RangeError(`An attacker has at most ${GROUPS_PER_ATTACKER} subnets. Use fewer.`);
  const { listen } = options;
  const fence = new Fence(components.host);
  const host = withNetwork(components.host, fence);
  let roster: Roster = { accomplices: [], targets: [] };
  const addressOf = (identity: number) => {
    const number = identity % identities;
    return spareAddress(
      listen.host,
      index * GROUPS_PER_ATTACKER + (number % subnets),
      Math.floor(number / subnets),
    );
  };
  const attack = typeof behaviour === 'string' ? behaviours[behaviour] : behaviour;
  const plan = attack({ host, listen, identities, addressOf, roster: () => roster });
  const node = await createNode(
    { host: withNetwork(host, plan.net ?? fence) },
    { ...options, ...plan.options },
  );
  const ends = new Map<Torrent, AbortController>();
  return {
    node: override(node, {
      async add(addOptions) {
        const torrent = await node.add(addOptions);
        const end = new AbortController();
        ends.set(torrent, end);
        await plan.onTorrent?.(torrent, end.signal);
        return torrent;
      },
      remove(torrent) {
        ends.get(torrent)?.abort();
        ends.delete(torrent);
        return node.remove(torrent);
      },
      close() {
        for (const end of ends.values()) end.abort();
        return node.close();
      },
    }),
    setRoster(next) {
      roster = next;
      fence.allow([...next.accomplices, ...next.targets]);
    },
  };
}

const withNetwork = (host: Host, net: Network): Host => override(host, { net });
