/**
 * The routing table (BEP 5, "Routing Table"). It holds only nodes that have responded to us.
 *
 * Bucket i (its "depth") holds the nodes that share exactly i leading bits with our id. The last bucket also
 * holds those that share more, and splits when full. Other full buckets keep new nodes as replacements. A
 * node is questionable after 15 minutes of silence, and bad after two consecutive timeouts. Replacements take
 * over from bad nodes; questionable nodes are pinged first.
 */
import type { Address } from '@skep/host';
import { BUCKET_SIZE, type Contact } from './contact.ts';
import { hostKeyOf, isSameAddress, isValidAddress } from './endpoint.ts';
import { isHostFull, isSubnetFull, subnetOf } from './host-limit.ts';
import { compareDistance, ID_BITS, isSameId, type NodeId, readId, sharedPrefixBits } from './node-id.ts';
import { removeUnordered } from './remove-unordered.ts';

/** Idle time after which a node is questionable and a bucket needs a refresh (BEP 5). */
export const QUESTIONABLE_AFTER_MS = 15 * 60_000;

const BAD_AFTER_FAILURES = 2;

/** Lookups retry a bad node up to this limit, so that packet loss cannot cut off part of the id space. */
const GONE_AFTER_FAILURES = 8;

interface Entry extends Contact {
  /** The first word of the id. Searches compare it first, because loading each entry's whole id is slow. */
  readonly idStart: number;
  /** Consecutive timeouts. */
  failures: number;
  /** Rounded down, because V8 allocates an extra object for each fraction. */
  lastSeenMs: number;
}

interface Bucket {
  nodes: Entry[];
  readonly replacements: Entry[];
  changedAtMs: number;
  /** No node in use is stale before this time, so most messages need not look at the nodes. 0 means unknown. */
  freshUntilMs: number;
}

const isBad = (entry: Entry): boolean => entry.failures >= BAD_AFTER_FAILURES;
const isQuestionable = (entry: Entry, nowMs: number): boolean =>
  nowMs - entry.lastSeenMs >= QUESTIONABLE_AFTER_MS;
const isStale = (entry: Entry, nowMs: number): boolean => isBad(entry) || isQuestionable(entry, nowMs);

const leastRecent = (entries: Entry[]): Entry =>
  entries.reduce((a, b) => (b.lastSeenMs < a.lastSeenMs ? b : a));
const mostRecent = (entries: Entry[]): Entry =>
  entries.reduce((a, b) => (b.lastSeenMs > a.lastSeenMs ? b : a));

function hasStaleNode(bucket: Bucket, nowMs: number): boolean {
  if (nowMs < bucket.freshUntilMs) return false;
  if (bucket.nodes.some((entry) => isStale(entry, nowMs))) return true;
  bucket.freshUntilMs = leastRecent(bucket.nodes).lastSeenMs + QUESTIONABLE_AFTER_MS;
  return false;
}

/** Marks an entry as alive if it has this address. Returns whether it did. */
function refresh(entry: Entry | undefined, address: Address, nowMs: number): boolean {
  if (entry === undefined || !isSameAddress(entry.address, address)) return false;
  entry.lastSeenMs = Math.floor(nowMs);
  entry.failures = 0;
  return true;
}

/** The caller must pass only addresses of one family. */
export class RoutingTable {
  /** 20 bytes. */
  readonly ownId: Uint8Array;
  readonly #ownId: NodeId;
  readonly #buckets: Bucket[];
  /** Number of entries by subnet. It saves a search of the whole table for most new nodes. */
  readonly #subnetCounts = new Map<number, number>();

  constructor(ownId: Uint8Array, nowMs: number) {
    this.ownId = ownId;
    this.#ownId = readId(ownId);
    this.#buckets = [{ nodes: [], replacements: [], changedAtMs: nowMs, freshUntilMs: 0 }];
  }

  get bucketCount(): number {
    return this.#buckets.length;
  }

  /** Number of nodes, excluding bad nodes and replacements. */
  get size(): number {
    return this.contacts().length;
  }

  /** A faster form of `size >= count`. */
  hasAtLeast(count: number): boolean {
    let found = 0;
    for (const { nodes, freshUntilMs } of this.#buckets) {
      found += freshUntilMs > 0 ? nodes.length : nodes.filter((entry) => !isBad(entry)).length;
      if (found >= count) return true;
    }
    return false;
  }

  /** Nodes in use in the bucket at this depth. */
  countAt(depth: number): number {
    return this.#buckets[depth]!.nodes.length;
  }

  /** Returns the nodes, farthest bucket first. Excludes bad nodes and replacements. */
  contacts(): Contact[] {
    const contacts: Contact[] = [];
    for (const { nodes } of this.#buckets) for (const entry of nodes) if (!isBad(entry)) contacts.push(entry);
    return contacts;
  }

  /** Returns the `count` nodes closest to `target`, closest first. Excludes bad nodes. */
  closest(target: NodeId, count: number): Contact[] {
    return this.#closest(target, count, BAD_AFTER_FAILURES);
  }

  /** Like `closest`, but includes the bad nodes that our own lookups should still retry. */
  queryable(target: NodeId, count: number): Contact[] {
    return this.#closest(target, count, GONE_AFTER_FAILURES);
  }

  /**
   * Adds or refreshes a node that responded. A new id at a known address replaces the old entry. If the
   * bucket is full, returns the address of a questionable node, if any, for the caller to ping.
   */
  recordResponse(id: NodeId, address: Address, nowMs: number): Address | undefined {
    if (!isValidAddress(address) || isSameId(id, this.#ownId)) return undefined;
    const known = this.#entryWithId(id);
    if (refresh(known, address, nowMs)) return undefined;
    // To prevent id theft, the first address to use an id keeps it until that node is bad.
    if (known !== undefined && !isBad(known)) return undefined;
    if (known !== undefined) this.#remove(known);
    const before = this.#entryAt(address);
    if (before !== undefined) this.#remove(before);
    const hostKey = hostKeyOf(address.host);
    const rivals = this.#rivalsOf(hostKey);
    const stale = rivals?.find((entry) => isStale(entry, nowMs));
    if (stale !== undefined) this.#remove(stale);
    else if (rivals !== undefined) return undefined;
    return this.#insert(
      { id, idStart: id.w0, address, hostKey, failures: 0, lastSeenMs: Math.floor(nowMs) },
      nowMs,
    );
  }

  /** Refreshes a node that queried us. Returns false if no entry has this id and address. */
  recordQuery(id: NodeId, address: Address, nowMs: number): boolean {
    const mayBeKnown = this.#subnetCounts.has(subnetOf(hostKeyOf(address.host)));
    return mayBeKnown && refresh(this.#entryWithId(id), address, nowMs);
  }

  /**
   * Whether a new node is worth a ping: its bucket has room, or holds a bad or questionable node. Room for
   * replacements does not count, because our own lookups supply enough. Two nodes would ping each other
   * forever if this accepted a node that `recordResponse` refuses for its IP address.
   */
  wants(id: NodeId, address: Address, nowMs: number): boolean {
    const bucket = this.#bucketOf(id);
    const isFull = bucket.nodes.length === BUCKET_SIZE && !this.#canSplit(bucket);
    if (isFull && !hasStaleNode(bucket, nowMs)) return false;
    if (!isValidAddress(address) || isSameId(id, this.#ownId)) return false;
    const known = this.#entryWithId(id);
    if (known !== undefined && !isBad(known)) return false;
    const rivals = this.#rivalsOf(hostKeyOf(address.host));
    return rivals?.some((entry) => isSameAddress(entry.address, address) || isStale(entry, nowMs)) ?? true;
  }

  /** Records a timeout. Returns the address if it needs a ping. Replaces a bad node if possible. */
  failed(address: Address): Address | undefined {
    const entry = this.#entryAt(address);
    if (entry === undefined) return undefined;
    entry.failures++;
    const bucket = this.#bucketOf(entry.id);
    const { replacements } = bucket;
    bucket.freshUntilMs = 0;
    if (!isBad(entry)) return replacements.includes(entry) ? undefined : entry.address;
    // Keep a bad node that has no replacement: it may be our own link that failed.
    if (replacements.length > 0) this.#remove(entry);
    return undefined;
  }

  /** Returns the depths of buckets that have not changed for 15 minutes, and resets their age. */
  takeStaleBuckets(nowMs: number): number[] {
    const stale: number[] = [];
    for (const [depth, bucket] of this.#buckets.entries()) {
      if (nowMs - bucket.changedAtMs < QUESTIONABLE_AFTER_MS) continue;
      bucket.changedAtMs = nowMs;
      stale.push(depth);
    }
    return stale;
  }

  // -------------------------------------------------------------- search

  /**
   * If the target belongs in bucket p, then bucket p is nearest, followed by all deeper buckets as one group, then
   * p-1, p-2 and so on.
   */
  #closest(target: NodeId, count: number, maxFailures: number): Entry[] {
    const found: Entry[] = [];
    const isNearer = (a: Entry, b: Entry): boolean =>
      a.idStart === b.idStart
        ? compareDistance(target, a.id, b.id) < 0
        : (a.idStart ^ target.w0) >>> 0 < (b.idStart ^ target.w0) >>> 0;
    // An insertion sort is several times faster than `Array.sort` for so few entries.
    const collect = ({ nodes }: Bucket): void => {
      for (const entry of nodes) {
        if (entry.failures >= maxFailures) continue;
        let index = found.length;
        for (; index > 0 && isNearer(entry, found[index - 1]!); index--) found[index] = found[index - 1]!;
        found[index] = entry;
      }
    };
    const home = this.#depthOf(target);
    collect(this.#buckets[home]!);
    if (found.length < count) this.#buckets.slice(home + 1).forEach(collect);
    for (let depth = home - 1; depth >= 0 && found.length < count; depth--) collect(this.#buckets[depth]!);
    return found.length > count ? found.slice(0, count) : found;
  }

  #depthOf(id: NodeId): number {
    return Math.min(sharedPrefixBits(this.#ownId, id), this.#buckets.length - 1);
  }

  #bucketOf(id: NodeId): Bucket {
    return this.#buckets[this.#depthOf(id)]!;
  }

  #canSplit(bucket: Bucket): boolean {
    return bucket === this.#buckets.at(-1) && this.#buckets.length < ID_BITS;
  }

  #entryWithId(id: NodeId): Entry | undefined {
    const { nodes, replacements } = this.#bucketOf(id);
    const hasId = (entry: Entry) => entry.idStart === id.w0 && isSameId(entry.id, id);
    return nodes.find(hasId) ?? replacements.find(hasId);
  }

  #entryAt(address: Address): Entry | undefined {
    return this.#entriesNear(hostKeyOf(address.host)).find((entry) => isSameAddress(entry.address, address));
  }

  /** Returns the entries that fill the limit of a host or its subnet, or undefined if there is room. */
  #rivalsOf(hostKey: number): Entry[] | undefined {
    if (!isHostFull(hostKey, this.#subnetCounts.get(subnetOf(hostKey)) ?? 0)) return undefined;
    const ofSubnet = this.#entriesNear(hostKey);
    const ofHost = ofSubnet.filter((entry) => entry.hostKey === hostKey);
    if (isHostFull(hostKey, ofHost.length)) return ofHost;
    return isSubnetFull(hostKey, ofSubnet.length) ? ofSubnet : undefined;
  }

  /** Returns the entries in the subnet of a host, including replacements. */
  #entriesNear(hostKey: number): Entry[] {
    const subnet = subnetOf(hostKey);
    if (!this.#subnetCounts.has(subnet)) return [];
    const found: Entry[] = [];
    for (const { nodes, replacements } of this.#buckets)
      for (const entry of nodes.concat(replacements))
        if (subnetOf(entry.hostKey) === subnet) found.push(entry);
    return found;
  }

  // -------------------------------------------------------------- updates

  /** Inserts a node whose id and address are both new. Returns the address of a node to ping, if any. */
  #insert(entry: Entry, nowMs: number): Address | undefined {
    let bucket = this.#bucketOf(entry.id);
    while (bucket.nodes.length === BUCKET_SIZE && this.#canSplit(bucket)) {
      this.#split(bucket, nowMs);
      bucket = this.#bucketOf(entry.id);
    }
    const { nodes, replacements } = bucket;
    const place = nodes.length < BUCKET_SIZE ? nodes.length : nodes.findIndex(isBad);
    if (place >= 0) {
      this.#put(nodes, place, entry);
      bucket.changedAtMs = nowMs;
      return undefined;
    }
    const isFull = replacements.length === BUCKET_SIZE;
    this.#put(
      replacements,
      isFull ? replacements.indexOf(leastRecent(replacements)) : replacements.length,
      entry,
    );
    // The bucket has no bad node, so a stale one is questionable.
    return hasStaleNode(bucket, nowMs) ? leastRecent(nodes).address : undefined;
  }

  /** Adds a bucket, and moves into it the nodes of the last one that share more bits with our id. */
  #split(last: Bucket, nowMs: number): void {
    const goesDeeper = ({ id }: Entry) => sharedPrefixBits(this.#ownId, id) >= this.#buckets.length;
    const nodes = last.nodes.filter(goesDeeper);
    last.nodes = last.nodes.filter((entry) => !goesDeeper(entry));
    this.#buckets.push({ nodes, replacements: [], changedAtMs: nowMs, freshUntilMs: 0 });
  }

  /** Puts an entry at `index`. An entry that was there leaves the table. */
  #put(entries: Entry[], index: number, entry: Entry): void {
    if (index < entries.length) this.#count(entries[index]!, -1);
    this.#count(entry, 1);
    entries[index] = entry;
  }

  /** Removes an entry. If it was in use, the newest replacement takes its place. */
  #remove(entry: Entry): void {
    const bucket = this.#bucketOf(entry.id);
    const { nodes, replacements } = bucket;
    bucket.freshUntilMs = 0;
    this.#count(entry, -1);
    if (replacements.includes(entry)) removeUnordered(replacements, entry);
    else if (replacements.length === 0) removeUnordered(nodes, entry);
    else {
      const successor = mostRecent(replacements);
      removeUnordered(replacements, successor);
      nodes[nodes.indexOf(entry)] = successor;
    }
  }

  #count({ hostKey }: Entry, change: 1 | -1): void {
    const subnet = subnetOf(hostKey);
    const count = (this.#subnetCounts.get(subnet) ?? 0) + change;
    if (count > 0) this.#subnetCounts.set(subnet, count);
    else this.#subnetCounts.delete(subnet);
  }
}
