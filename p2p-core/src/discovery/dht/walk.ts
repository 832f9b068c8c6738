/**
 * In a normal lookup, one liar can replace all candidates with its accomplices. Walks start from different nodes and
 * share no responses, so a liar misleads only one of them (S/Kademlia, Baumgart and Mies 2007).
 */
import { formatAddress } from '../../host/address.ts';
import type { DhtNode } from './dht-node.ts';
import type { Candidate } from './lookup.ts';
import { distanceOf } from './node-id.ts';
import { BUCKET_SIZE } from './routing-table.ts';
import { type DhtContact, listedContacts, readContacts } from './survey.ts';

const MAX_WALK_QUERIES = 8;

/**
 * Runs up to 16 walks towards a target. Each step goes to the nearest unvisited node in the last response. `onDone`
 * receives the 8 nearest nodes that responded, apart from the `known` ones. Returns a function that cancels the walks.
 */
export function walk(
  node: DhtNode,
  target: Uint8Array,
  known: readonly Candidate[],
  onDone: (found: Candidate[]) => void,
): () => void {
  const visited = new Set(known.map(({ address }) => formatAddress(address)));
  const found: Candidate[] = [];
  let isCancelled = false;
  // Liars may have filled the part of our table near the target, so half of the walks start elsewhere.
  const all = readContacts(node.table.export(), node.family);
  const stride = Math.ceil(all.length / BUCKET_SIZE);
  const starts = [
    ...node.nearestContacts(target).slice(0, BUCKET_SIZE),
    ...all.filter((_, index) => index % stride === 0),
  ];
  const end = afterAll(starts.length, () =>
    onDone(found.sort((a, b) => a.distance - b.distance).slice(0, BUCKET_SIZE)),
  );
  const step = (choices: readonly DhtContact[], queriesLeft: number): void => {
    const address = choices.find((choice) => !visited.has(formatAddress(choice.address)))?.address;
    if (address === undefined || queriesLeft === 0) {
      end();
      return;
    }
    visited.add(formatAddress(address));
    node.ask(address, { method: 'find_node', target }, (response) => {
      if (isCancelled) return;
      if (response === undefined || !node.accepts(response.id, address)) return end();
      const distance = distanceOf(response.id, target);
      found.push({ address, distance, token: undefined });
      const nearer = listedContacts(response, node.family)
        .filter(
          (listed) => distanceOf(listed.id, target) < distance && node.accepts(listed.id, listed.address),
        )
        .sort((a, b) => distanceOf(a.id, target) - distanceOf(b.id, target));
      step(nearer, queriesLeft - 1);
    });
  };
  for (const start of starts) step([start], MAX_WALK_QUERIES);
  return () => {
    isCancelled = true;
  };
}

/** Returns a function that calls `callback` on its `count`-th call. With a count of 0, `callback` runs at once. */
export function afterAll(count: number, callback: () => void): () => void {
  let left = count;
  if (left === 0) callback();
  return () => {
    if (--left === 0) callback();
  };
}
