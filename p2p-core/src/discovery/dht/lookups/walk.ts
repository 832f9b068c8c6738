/**
 * In a normal lookup, one liar can replace all candidates with its accomplices. Walks start from different nodes and
 * share no responses, so a liar misleads only one of them (S/Kademlia, Baumgart and Mies 2007).
 */
import type { Address } from '@skep/host';
import { BUCKET_SIZE } from '../contact.ts';
import type { DhtNode } from '../dht-node.ts';
import { listedContacts } from '../krpc.ts';
import { distanceOf, type NodeId, readId } from '../node-id.ts';
import type { Candidate, LookupOptions } from './lookup.ts';

const MAX_WALK_QUERIES = 8;
/** Within this multiple of the known nodes' distance, an honest node may well list nothing new. */
const VICINITY = 4;

export interface WalkPlan {
  readonly target: Uint8Array;
  /** One walk starts at each address. */
  readonly starts: readonly Address[];
  /** The nearest nodes so far. No walk visits them. */
  readonly known: readonly Pick<Candidate, 'address' | 'distance'>[];
  /** Rejects a node by its id. */
  readonly avoids?: LookupOptions['avoids'];
}

/**
 * Runs walks towards a target. Each step goes to the nearest unvisited node in the last response. A walk that gets
 * stuck far from the target has met a liar or a dead node, so it goes back to an earlier response. `onDone` receives
 * the 8 nearest nodes that responded. Returns a function that cancels the walks.
 */
export function walk(
  node: DhtNode,
  { target, starts, known, avoids }: WalkPlan,
  onDone: (found: Candidate[]) => void,
): () => void {
  /** The visited ports of each host. */
  const visited = new Map<string, number[]>();
  const visit = ({ host, port }: Address) => visited.get(host)?.push(port) ?? visited.set(host, [port]);
  for (const { address } of known) visit(address);
  const vicinity = VICINITY * Math.max(0, ...known.map(({ distance }) => distance));
  const found: Candidate[] = [];
  const targetId = readId(target);
  const distanceTo = (id: NodeId) => distanceOf(id, targetId);
  let isCancelled = false;
  const end = afterAll(starts.length, () =>
    onDone(found.sort((a, b) => a.distance - b.distance).slice(0, BUCKET_SIZE)),
  );
  const accepts = (id: NodeId, address: Address) => node.accepts(id, address) && !avoids?.(id);
  const step = (choices: readonly Address[], queriesLeft: number): void => {
    const address = choices.find(({ host, port }) => !visited.get(host)?.includes(port));
    if (address === undefined || queriesLeft === 0) {
      end();
      return;
    }
    visit(address);
    node.ask(address, { method: 'find_node', target }, (response) => {
      if (isCancelled) return;
      // A timeout takes seconds, so it counts as half of the walk.
      if (response === undefined) return step(choices, Math.max(0, queriesLeft - MAX_WALK_QUERIES / 2));
      const id = readId(response.id);
      if (!accepts(id, address)) return step(choices, queriesLeft - 1);
      const distance = distanceTo(id);
      found.push({ address, distance, token: undefined });
      const nearer = listedContacts(response, node.family)
        .filter((listed) => distanceTo(listed.id) < distance && accepts(listed.id, listed.address))
        .sort((a, b) => distanceTo(a.id) - distanceTo(b.id))
        .map((listed) => listed.address);
      step(distance > vicinity ? [...nearer, ...choices] : nearer, queriesLeft - 1);
    });
  };
  for (const start of starts) step([start], MAX_WALK_QUERIES);
  return () => {
    isCancelled = true;
  };
}

/** Up to 8 addresses from all parts of the routing table. Another `turn` gives other addresses. */
export function spreadStarts(node: DhtNode, turn = 0): Address[] {
  const all = node.table.contacts();
  const stride = Math.ceil(all.length / BUCKET_SIZE);
  return all.filter((_, index) => (index + turn) % stride === 0).map(({ address }) => address);
}

/** Returns a function that calls `callback` on its `count`-th call. With a count of 0, `callback` runs at once. */
export function afterAll(count: number, callback: () => void): () => void {
  let left = count;
  if (left === 0) callback();
  return () => {
    if (--left === 0) callback();
  };
}
