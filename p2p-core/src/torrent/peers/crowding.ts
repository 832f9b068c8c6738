/**
 * Chooses the peer that must leave when a torrent's connections are full. An address group or a machine may have
 * many connections, but it cannot lock out the others.
 */
import type { Address } from '@skep/host';
import { machineOf } from '../../reputation/peer-name.ts';

/** A new peer may replace one that has transferred no payload for this long. */
const IDLE_MS = 60_000;
/** The same for a newcomer of higher canonical priority. It is the interval of the optimistic unchoke. */
const OUTRANKED_IDLE_MS = 30_000;

export interface CrowdedPeer {
  readonly address: Address;
  readonly unchokePriority: number;
  readonly connectedMs: number;
  readonly lastPayloadMs: number;
}

/** A view of the connected peers at one moment. */
export class Crowding<P extends CrowdedPeer> {
  readonly #groups: Map<string, P[]>;
  readonly #groupOf: (host: string) => string;
  readonly #largest: number;

  constructor(peers: Iterable<P>, groupOf: (host: string) => string) {
    this.#groupOf = groupOf;
    this.#groups = Map.groupBy(peers, ({ address }) => groupOf(address.host));
    this.#largest = largestSize(this.#groups);
  }

  /**
   * Returns the peer that a newcomer from `host` replaces, if a group has at least two more connections than
   * the newcomer's. Otherwise applies the same rule to the machines in the newcomer's group.
   */
  surplusFor(host: string): P | undefined {
    const neighbours = this.#groups.get(this.#groupOf(host)) ?? [];
    if (neighbours.length + 1 < this.#largest) return this.leastUseful();
    const machines = byMachine(neighbours);
    const own = machines.get(machineOf(host))?.length ?? 0;
    return own + 1 < largestSize(machines) ? newestStranger(inLargest(machines)) : undefined;
  }

  /** Returns the peer with the lowest priority in the most crowded groups. */
  leastUseful(): P | undefined {
    return newestStranger(this.#mostCrowded());
  }

  /** Returns the longest-idle peer of the most crowded groups, if it has been idle for a minute. */
  idlePeer(nowMs: number): P | undefined {
    const idle = this.#mostCrowded().filter((peer) => nowMs - peer.lastPayloadMs >= IDLE_MS);
    return idle.sort((a, b) => a.lastPayloadMs - b.lastPayloadMs)[0];
  }

  /**
   * Returns the idle peer with the lowest canonical priority (BEP 40), if the newcomer's is higher. An attacker can
   * choose addresses of high priority, so it gains nothing over active peers, peers with credit or smaller groups.
   */
  outrankedBy(
    newcomer: Address,
    priorityOf: (address: Address) => number | undefined,
    nowMs: number,
  ): P | undefined {
    if (this.#groups.get(this.#groupOf(newcomer.host))?.length === this.#largest) return undefined;
    let lowest = { peer: undefined as P | undefined, priority: priorityOf(newcomer) ?? 0 };
    for (const peer of this.#mostCrowded()) {
      if (peer.unchokePriority > 0 || nowMs - peer.lastPayloadMs < OUTRANKED_IDLE_MS) continue;
      const priority = priorityOf(peer.address) ?? Infinity;
      if (priority < lowest.priority) lowest = { peer, priority };
    }
    return lowest.peer;
  }

  #mostCrowded(): P[] {
    return inLargest(byMachine(inLargest(this.#groups)));
  }
}

const byMachine = <P extends CrowdedPeer>(peers: P[]) =>
  Map.groupBy(peers, ({ address }) => machineOf(address.host));

const largestSize = (groups: Map<string, unknown[]>) =>
  Math.max(0, ...[...groups.values()].map(({ length }) => length));

function inLargest<P>(groups: Map<string, P[]>): P[] {
  const size = largestSize(groups);
  return [...groups.values()].filter(({ length }) => length === size).flat();
}

/** Without a stranger, takes the lowest priority. Otherwise a little praise would protect every identity. */
function newestStranger<P extends CrowdedPeer>(peers: P[]): P | undefined {
  return peers.sort((a, b) => a.unchokePriority - b.unchokePriority || b.connectedMs - a.connectedMs)[0];
}
