/**
 * Defends lookups against Sybil attacks. Honest ids are spread evenly, so our own neighbours show how far from any
 * target the 8th nearest node should be. A result that is far from this expectation gets a second look:
 *
 * - Too sparse: colluding nodes may have led the lookup astray by listing only each other. The node then tries
 *   again with independent walks, unless recent walks got no nearer.
 * - Too crowded: an attacker may have placed nodes around the target. The lookup then also visits the regions next
 *   to the target. Announcers and searchers choose the same regions, so they meet there (compare Sridhar et al.,
 *   "Content Censorship in the InterPlanetary File System", 2024).
 */
import { type Address, formatAddress } from '@skep/host';
import { BUCKET_SIZE } from '../contact.ts';
import type { DhtNode, Question } from '../dht-node.ts';
import { distanceOf, type NodeId, readId } from '../node-id.ts';
import type { Candidate } from './lookup.ts';
import type { LookupTask } from './running-lookup.ts';
import { afterAll, spreadStarts, type WalkPlan, walk } from './walk.ts';

/** In a smaller DHT, the regions next to a target would be a large part of all nodes. */
const MIN_NODES = 256;
/** The limits of a plausible result, as multiples of the expected distance. */
const CROWDED_BELOW = 0.4;
const SPARSE_ABOVE = 1.2;
/** Like SPARSE_ABOVE, for the lookup of a region. It is higher to save messages: one honest region is enough. */
const REGION_SPARSE_ABOVE = 2;
/** The regions to visit, in bits of common prefix relative to the expected distance. */
const regions = [-3, -2, -1, 0, 1];
const MAX_NEIGHBOUR_ROUNDS = 4;

/** Like `node.lookup`, but may also find more than 8 nodes. Returns a function that cancels the lookup. */
export function checkedLookup(node: DhtNode, task: LookupTask): () => void {
  const check = new Check(node, task);
  return () => check.cancel();
}

/**
 * Looks for neighbours that liars have hidden from us, because the checks depend on knowing them. Some walks start at
 * the `seeds`, in case liars fill our whole table. Liars can also make the DHT seem small, so those walks always run.
 * The search repeats while it finds nearer neighbours. Returns a function that cancels it.
 */
export function findNeighbours(node: DhtNode, seeds: readonly Address[]): () => void {
  const target = node.table.ownId;
  const isLarge = () => expectedDistance(node) !== undefined;
  const cancels: (() => void)[] = [];
  const search = (round: number): void => {
    const known = nearestKnown(node, target);
    const hasImproved = () => reachOf(nearestKnown(node, target)) < reachOf(known);
    const onDone = (): void => {
      if (round < MAX_NEIGHBOUR_ROUNDS && isLarge() && hasImproved()) search(round + 1);
    };
    const starts = isLarge() ? [...seeds, ...spreadStarts(node, round)] : seeds;
    cancels.push(
      walk(node, { target, starts, known }, () => {
        if (hasImproved()) cancels.push(node.lookup({ target, method: 'find_node', onDone }));
      }),
    );
  };
  search(1);
  return () => {
    for (const cancel of cancels.splice(0)) cancel();
  };
}

/** The 8 nodes of the routing table that are nearest to `target`. */
function nearestKnown(node: DhtNode, target: Uint8Array): WalkPlan['known'] {
  const targetId = readId(target);
  const contacts = node.table.closest(targetId, BUCKET_SIZE);
  return contacts.map(({ id, address }) => ({ address, distance: distanceOf(id, targetId) }));
}

/** The distance of the 8th nearest node. */
function reachOf(nodes: WalkPlan['known']): number {
  return nodes.map(({ distance }) => distance).sort((a, b) => a - b)[BUCKET_SIZE - 1] ?? 1;
}

/** The expected distance from any target to its 8th nearest node, or undefined in a small DHT. */
function expectedDistance(node: DhtNode): number | undefined {
  const ownId = readId(node.table.ownId);
  const neighbours = node.table.closest(ownId, 2 * BUCKET_SIZE);
  if (neighbours.length < BUCKET_SIZE) return undefined;
  const spacingUpTo = (count: number) => distanceOf(neighbours[count - 1]!.id, ownId) / count;
  const ofFew = spacingUpTo(BUCKET_SIZE);
  if (ofFew === 0 || ofFew >= 1 / MIN_NODES) return undefined;
  // More neighbours give a better estimate, unless our table lacks many of them.
  return BUCKET_SIZE * Math.min(spacingUpTo(neighbours.length), 2 * ofFew);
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
    const node = this.#node;
    const { target } = this.#task;
    const expected = expectedDistance(node);
    const reach = reachOf(nearest);
    if (expected === undefined) this.#task.onDone(nearest);
    else if (reach <= SPARSE_ABOVE * expected || node.walkResults.confirms(target, reach))
      this.#checkCrowding(expected, nearest, []);
    else
      this.#walk({ target, known: nearest }, (nearer) => {
        // A lookup without 8 responses proves nothing. Our own link may be down.
        if (nearest.length >= BUCKET_SIZE) node.walkResults.record(target, reachOf([...nearest, ...nearer]));
        this.#checkCrowding(expected, nearest, nearer);
      });
  }

  /** Runs walks. `onDone` receives the nodes that are nearer to the target than the 8th known node. */
  #walk(plan: Omit<WalkPlan, 'starts'>, onDone: (nearer: Candidate[]) => void): void {
    const node = this.#node;
    // Liars may have filled the part of our table near the target, so half of the walks start elsewhere.
    const starts = [...nearestKnown(node, plan.target).map(({ address }) => address), ...spreadStarts(node)];
    const reach = reachOf(plan.known);
    this.#cancels.push(
      walk(node, { ...plan, starts }, (found) => onDone(found.filter(({ distance }) => distance < reach))),
    );
  }

  /** If the nodes are crowded, adds those nearest to targets that differ from ours in one bit. */
  #checkCrowding(expected: number, nearest: Candidate[], found: Candidate[]): void {
    if (reachOf([...nearest, ...found]) >= CROWDED_BELOW * expected) {
      this.#finish(nearest, found);
      return;
    }
    const depth = Math.clz32(expected * 2 ** 32);
    const center = readId(this.#task.target);
    // The crowd is near enough to these regions to capture their lookups too.
    const avoids = (id: NodeId) => distanceOf(id, center) < CROWDED_BELOW * expected;
    const end = afterAll(regions.length, () => this.#finish(nearest, found));
    for (const offset of regions) {
      const bit = depth + offset;
      const target = new Uint8Array(this.#task.target);
      target[bit >> 3]! ^= 0x80 >> (bit & 7);
      const add = (inRegion: Candidate[]): void => {
        found.push(...inRegion.sort((a, b) => a.distance - b.distance).slice(0, BUCKET_SIZE));
        end();
      };
      // Hostile nodes outside the crowd can mislead this lookup too, so check its result.
      const onDone = (known: Candidate[]): void => {
        if (reachOf(known) <= REGION_SPARSE_ABOVE * expected) add(known);
        else this.#walk({ target, known, avoids }, (nearer) => add([...known, ...nearer]));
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
            distance: distanceOf(readId(response.id), readId(target)),
          });
          task.onResponse?.(response);
        }
        if (!this.#isCancelled) end();
      });
  }
}
