/**
 * Iterative lookup (BEP 5; Kademlia, section 2.3) as a pure state machine. The caller gets nodes to query
 * from `next` and reports each result. The lookup finishes when the k (BUCKET_SIZE) nearest live nodes have
 * responded.
 *
 * Responses are untrusted, so:
 * - A node is ranked by the id in its own response, not by the id that others report.
 * - An address that is listed under several ids is queried under only one.
 * - Few responses count per IP address and subnet, apart from those of the start addresses.
 * - One response adds at most k nodes, and the numbers of candidates and queries are limited.
 *
 * Slow queries do not count towards the parallelism limit. When no new candidates remain, the nearest slow
 * nodes are retried once, because a datagram may have been lost.
 */
import type { Address } from '@skep/host';
import { isBound } from '../bound-id.ts';
import { BUCKET_SIZE, type Contact } from '../contact.ts';
import { hostKeyOf, isSameAddress, isValidAddress } from '../endpoint.ts';
import { isHostFull, isSubnetFull, subnetOf } from '../host-limit.ts';
import { compareDistance, distanceOf, isSameId, type NodeId } from '../node-id.ts';

/** A node that the lookup queries. */
export interface Candidate {
  readonly address: Address;
  readonly id?: NodeId | undefined;
  /** Token from the node's get_peers response, if `keepsTokens` is set. */
  readonly token: Uint8Array | undefined;
  /** Once the node has responded, its distance from the target as a share of the id space. */
  readonly distance: number;
}

interface Entry extends Candidate {
  /** The id that others have listed, or the node's own once it has responded. Start addresses have none. */
  id: NodeId | undefined;
  readonly hostKey: number;
  state: 'new' | 'asked' | 'slow' | 'answered' | 'failed';
  queries: number;
  token: Uint8Array | undefined;
  distance: number;
}

function entryOf(id: NodeId | undefined, address: Address, hostKey: number): Entry {
  return { id, address, hostKey, state: 'new', queries: 0, token: undefined, distance: 1 };
}

export interface LookupOptions {
  /** Our own id, which is excluded from the candidates. */
  readonly ownId: NodeId;
  /** Ignore nodes whose ids do not match their addresses (BEP 42). */
  readonly enforcesIds?: boolean;
  /** Rejects a listed node by its id. */
  readonly avoids?: (id: NodeId) => boolean;
  /** Max total queries. Default 100. */
  readonly maxQueries?: number | undefined;
  /** Keep the tokens from responses, for a later announce. */
  readonly keepsTokens?: boolean | undefined;
}

/** Only the nearest candidates are kept. Failed ones stay listed, so that responses cannot add them again. */
const MAX_CANDIDATES = 96;

/** Max concurrent queries, excluding slow ones (Kademlia's alpha). */
const PARALLELISM = 3;
const DEFAULT_MAX_QUERIES = 100;

export class Lookup {
  readonly #target: NodeId;
  readonly #options: LookupOptions;
  /** The candidates with an id, nearest first. */
  readonly #ranked: Entry[] = [];
  readonly #seeds: Entry[] = [];
  /** Every node that was queried, even if it has left `#ranked`. */
  readonly #asked: Entry[] = [];
  #queries = 0;
  #inFlight = 0;

  constructor(target: NodeId, options: LookupOptions) {
    this.#target = target;
    this.#options = options;
  }

  /** Number of queries sent, including retries. */
  get queries(): number {
    return this.#queries;
  }

  /** Adds candidates, unless they are known, have our id, or are too far away. */
  addNodes(contacts: readonly Contact[]): void {
    for (const { id, address, hostKey } of contacts)
      if (this.#mayHaveId(id, address) && !this.#options.avoids?.(id))
        this.#rank(entryOf(id, address, hostKey));
  }

  /** Adds start addresses whose ids are unknown. They are queried first. */
  addSeeds(addresses: readonly Address[]): void {
    for (const address of addresses.filter(isValidAddress).slice(0, MAX_CANDIDATES))
      this.#seeds.push(entryOf(undefined, address, hostKeyOf(address.host)));
  }

  /** Returns the next node to query and marks it as in flight. Returns undefined if none can be queried now. */
  next(): Candidate | undefined {
    const entry = this.#inFlight < PARALLELISM ? this.#pick() : undefined;
    if (entry === undefined) return undefined;
    if (entry.queries++ === 0) this.#asked.push(entry);
    this.#queries++;
    this.#setState(entry, 'asked');
    return entry;
  }

  /** True when no node is left to query and only slow queries are pending. */
  get done(): boolean {
    return this.#inFlight === 0 && this.#pick() === undefined;
  }

  /** Whether a slow node would be among the k nearest if it responded. */
  get hasSlowNodes(): boolean {
    let live = 0;
    for (const { state } of this.#ranked) {
      if (state === 'slow') return true;
      if (state === 'answered' && ++live === BUCKET_SIZE) return false;
    }
    return this.#seeds.some(({ state }) => state === 'slow');
  }

  /** Records a response. `id` is the responder's id, and `listed` has the nodes that it names. */
  answered(
    candidate: Candidate,
    id: NodeId,
    listed: readonly Contact[],
    token: Uint8Array | undefined,
  ): void {
    const entry = candidate as Entry;
    if (entry.state !== 'asked' && entry.state !== 'slow') return;
    if (this.#isOverHostLimit(entry)) {
      this.#setState(entry, 'failed');
    } else if (!this.#mayHaveId(id, entry.address)) {
      this.#setState(entry, 'failed');
      // A bootstrap node may have any id, and its nodes are still useful.
      if (this.#seeds.includes(entry)) this.addNodes(listed);
    } else {
      this.#setState(entry, 'answered');
      if (this.#options.keepsTokens) entry.token = token?.slice();
      entry.distance = distanceOf(id, this.#target);
      if (entry.id === undefined || !isSameId(entry.id, id)) this.#changeId(entry, id);
      this.addNodes(listed);
    }
  }

  /** Lets another query start in place of a slow one. A late response still counts. */
  slow(candidate: Candidate): void {
    const entry = candidate as Entry;
    if (entry.state === 'asked') this.#setState(entry, 'slow');
  }

  /** Records an error response or a timeout. */
  failed(candidate: Candidate): void {
    const entry = candidate as Entry;
    if (entry.state !== 'answered') this.#setState(entry, 'failed');
  }

  /** Returns the k nearest nodes that have responded, nearest first. */
  nearest(): Candidate[] {
    return this.#ranked.filter(({ state }) => state === 'answered').slice(0, BUCKET_SIZE);
  }

  #setState(entry: Entry, state: Entry['state']): void {
    if (entry.state === 'asked') this.#inFlight--;
    if (state === 'asked') this.#inFlight++;
    entry.state = state;
  }

  #mayHaveId(id: NodeId, address: Address): boolean {
    return !this.#options.enforcesIds || isBound(id, address.host);
  }

  // -------------------------------------------------------------- selection

  /** Start addresses come first, then new nodes among the k nearest, then one retry for each slow node. */
  #pick(): Entry | undefined {
    if (this.#queries >= (this.#options.maxQueries ?? DEFAULT_MAX_QUERIES)) return undefined;
    for (const seed of this.#seeds) if (this.#isQueryable(seed)) return seed;
    let live = 0;
    let retry: Entry | undefined;
    for (const entry of this.#ranked) {
      if (this.#isQueryable(entry)) return entry;
      if (deservesRetry(entry)) retry ??= entry;
      if ((entry.state === 'answered' || entry.state === 'asked') && ++live === BUCKET_SIZE) break;
    }
    if (retry !== undefined || this.#asked.some(({ state }) => state === 'answered')) return retry;
    // Start addresses have no rank yet. They get their retry only if the lookup would otherwise fail.
    return this.#seeds.find(deservesRetry);
  }

  /** Whether the node is still to be queried. Marks it as failed if its address was queried under another id. */
  #isQueryable(entry: Entry): boolean {
    if (entry.state !== 'new') return false;
    const isRepeat = this.#asked.some(
      ({ hostKey, address }) => hostKey === entry.hostKey && isSameAddress(address, entry.address),
    );
    if (isRepeat) this.#setState(entry, 'failed');
    return !isRepeat && !this.#isOverHostLimit(entry);
  }

  /** Counts responses, not queries. Otherwise a liar could exclude an honest host by listing its closed ports. */
  #isOverHostLimit(entry: Entry): boolean {
    const subnet = subnetOf(entry.hostKey);
    let ofHost = 0;
    let ofSubnet = 0;
    for (const { hostKey, state } of this.#asked) {
      if (state !== 'answered' || subnetOf(hostKey) !== subnet) continue;
      ofSubnet++;
      if (hostKey === entry.hostKey) ofHost++;
    }
    return (
      (isHostFull(entry.hostKey, ofHost) || isSubnetFull(entry.hostKey, ofSubnet)) &&
      !this.#seeds.includes(entry)
    );
  }

  // -------------------------------------------------------------- ranking

  /** Ranks a node by the id from its own response. If two nodes have the same id, the first to respond keeps it. */
  #changeId(entry: Entry, id: NodeId): void {
    const ranked = this.#ranked;
    if (ranked.includes(entry)) ranked.splice(ranked.indexOf(entry), 1);
    const rival = ranked.find((other) => isSameId(other.id!, id));
    if (rival?.state === 'answered') return;
    if (rival !== undefined) {
      ranked.splice(ranked.indexOf(rival), 1);
      this.#setState(rival, 'failed');
    }
    entry.id = id;
    this.#rank(entry);
  }

  /** Inserts an entry by binary search, unless its id is taken or is ours. Drops the farthest of too many. */
  #rank(entry: Entry): void {
    const id = entry.id!;
    if (isSameId(id, this.#options.ownId)) return;
    const ranked = this.#ranked;
    let low = 0;
    let high = ranked.length;
    while (low < high) {
      const middle = (low + high) >> 1;
      const order = compareDistance(this.#target, id, ranked[middle]!.id!);
      if (order === 0) return;
      if (order < 0) high = middle;
      else low = middle + 1;
    }
    ranked.splice(low, 0, entry);
    if (ranked.length > MAX_CANDIDATES) this.failed(ranked.pop()!);
  }
}

const deservesRetry = ({ state, queries }: Entry): boolean => state === 'slow' && queries === 1;
