/**
 * Defends lookups against Sybil attacks. Honest ids are spread evenly, so our own neighbours show how far from any
 * target the 8th nearest node should be. A result that is far from this expectation gets a second look:
 *
 * - Too sparse: colluding nodes may have led the lookup astray by listing only each other. Several walks then start
 *   from different nodes and share no responses, so one liar misleads only one walk (S/Kademlia, Baumgart and Mies
 *   2007).
 * - Too crowded: an attacker may have placed nodes around the target. The lookup then also visits the regions next
 *   to the target. Announcers and searchers choose the same regions, so they meet there (compare Sridhar et al.,
 *   "Content Censorship in the InterPlanetary File System", 2024).
 */
import { formatAddress } from '../../host/address.ts';
import type { Address } from '../../host/host.ts';
import type { DhtNode, Question } from './dht-node.ts';
import type { Candidate } from './lookup.ts';
import { readWord } from './node-id.ts';
import { BUCKET_SIZE } from './routing-table.ts';
import type { LookupTask } from './running-lookup.ts';
import { type DhtContact, listedContacts } from './survey.ts';

/** In a smaller DHT, the regions next to a target would be a large part of all nodes. */
const MIN_NODES = 256;
/** The limits of a plausible result, as multiples of the expected distance. */
const CROWDED_BELOW = 0.4;
const SPARSE_ABOVE = 1.5;
const MAX_WALK_QUERIES = 8;
/** The regions to visit, in bits of common prefix relative to the expected distance. */
const REGIONS = [-3, -2, -1, 0, 1];

/** Like `node.lookup`, but may also find more than 8 nodes. Returns a function that cancels the lookup. */
export function checkedLookup(node: DhtNode, task: LookupTask): () => void {
  const check = new Check(node, task);
  return () => check.cancel();
}

/** The distance between two ids, as a share of the id space. */
function distanceOf(left: Uint8Array, right: Uint8Array): number {
  return ((readWord(left, 0) ^ readWord(right, 0)) >>> 0) / 2 ** 32;
}

/** The distance of the 8th nearest node. */
function reachOf(nodes: readonly Candidate[]): number {
  return nodes.map(({ distance }) => distance).sort((a, b) => a - b)[BUCKET_SIZE - 1] ?? 1;
}

/** The expected distance from any target to its 8th nearest node, or undefined in a small DHT. */
function expectedDistance(node: DhtNode): number | undefined {
  const { ownId } = node.table;
  // A DHT of that size fills more buckets, and this test is much cheaper than the estimate.
  if (node.table.bucketCount < 5) return undefined;
  const neighbours = node.nearestContacts(ownId);
  if (neighbours.length < 2 * BUCKET_SIZE) return undefined;
  const spacing = distanceOf(neighbours.at(-1)!.id, ownId) / neighbours.length;
  return spacing > 0 && spacing < 1 / MIN_NODES ? BUCKET_SIZE * spacing : undefined;
}

class Check {
  readonly #node: DhtNode;
  readonly #task: LookupTask;
  readonly #cancels: (() => void)[] = [];
  #isCancelled = false;

  constructor(node: DhtNode, task: LookupTask) {
    this.#node = node;
    this.#task = task;
    this.#cancels.push(node.lookup({ ...task, onDone: (nearest) => this.#judge(nearest) }));
  }

  cancel(): void {
    this.#isCancelled = true;
    for (const cancel of this.#cancels) cancel();
  }

  #judge(nearest: Candidate[]): void {
    const expected = expectedDistance(this.#node);
    if (expected === undefined) this.#task.onDone(nearest);
    else if (reachOf(nearest) <= SPARSE_ABOVE * expected) this.#checkCrowding(expected, nearest, []);
    else
      this.#walk(this.#task.target, nearest, (found) => {
        const nearer = found.filter(({ distance }) => distance < reachOf(nearest));
        this.#checkCrowding(expected, nearest, nearer);
      });
  }

  /**
   * Walks towards a target from each of the nearest nodes in our table. A step goes to the nearest unvisited node in
   * the last response. `onDone` receives the 8 nearest nodes that responded.
   */
  #walk(target: Uint8Array, known: readonly Candidate[], onDone: (found: Candidate[]) => void): void {
    const node = this.#node;
    const visited = new Set(known.map(({ address }) => formatAddress(address)));
    const found: Candidate[] = [];
    const starts = node.nearestContacts(target);
    const end = afterAll(starts.length, () =>
      onDone(found.sort((a, b) => a.distance - b.distance).slice(0, BUCKET_SIZE)),
    );
    const step = (choices: readonly DhtContact[], queriesLeft: number): void => {
      const next = choices.find(({ address }) => !visited.has(formatAddress(address)));
      if (next === undefined || queriesLeft === 0) {
        end();
        return;
      }
      const { address } = next;
      visited.add(formatAddress(address));
      node.ask(address, { method: 'find_node', target }, (response) => {
        if (this.#isCancelled) return;
        if (response === undefined || !node.accepts(response.id, address)) return end();
        const distance = distanceOf(response.id, target);
        found.push({ address, distance, token: undefined });
        const nearer = listedContacts(response, node.family).filter(
          ({ id, address }) => distanceOf(id, target) < distance && node.accepts(id, address),
        );
        step(
          nearer.sort((a, b) => distanceOf(a.id, target) - distanceOf(b.id, target)),
          queriesLeft - 1,
        );
      });
    };
    for (const start of starts) step([start], MAX_WALK_QUERIES);
  }

  /** If the nodes are crowded, adds those nearest to targets that differ from ours in one bit. */
  #checkCrowding(expected: number, nearest: Candidate[], found: Candidate[]): void {
    if (reachOf([...nearest, ...found]) >= CROWDED_BELOW * expected) {
      this.#finish(nearest, found);
      return;
    }
    const depth = Math.clz32(expected * 2 ** 32);
    const center = readWord(this.#task.target, 0);
    // The crowd is near enough to these regions to capture their lookups too.
    const avoids = (idStart: number) => ((idStart ^ center) >>> 0) / 2 ** 32 < CROWDED_BELOW * expected;
    const end = afterAll(REGIONS.length, () => this.#finish(nearest, found));
    for (const offset of REGIONS) {
      const bit = depth + offset;
      const target = this.#task.target.slice();
      target[bit >> 3]! ^= 0x80 >> (bit & 7);
      const onDone = (inRegion: Candidate[]): void => {
        found.push(...inRegion);
        end();
      };
      this.#cancels.push(this.#node.lookup({ target, method: 'find_node', avoids, onDone }));
    }
  }

  /** Sends the lookup's own query to the additional nodes, and reports them with the others. */
  #finish(nearest: Candidate[], found: readonly Candidate[]): void {
    const task = this.#task;
    const additional = new Map<string, Address>(
      found.map(({ address }) => [formatAddress(address), address]),
    );
    for (const { address } of nearest) additional.delete(formatAddress(address));
    const { method, target, scrape } = task;
    const question: Question =
      method === 'get_peers' ? { method, infoHash: target, scrape } : { method, target };
    const end = afterAll(additional.size, () => task.onDone(nearest));
    for (const address of additional.values())
      this.#node.ask(address, question, (response) => {
        if (response !== undefined && !this.#isCancelled) {
          nearest.push({
            address,
            token: response.token?.slice(),
            distance: distanceOf(response.id, target),
          });
          task.onResponse?.(response);
        }
        if (!this.#isCancelled) end();
      });
  }
}

/** Returns a function that calls `callback` on its `count`-th call. With a count of 0, `callback` runs at once. */
function afterAll(count: number, callback: () => void): () => void {
  let left = count;
  if (left === 0) callback();
  return () => {
    if (--left === 0) callback();
  };
}
