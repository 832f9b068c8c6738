/**
 * The routing table (BEP 5, "Routing Table"). It holds only nodes that have responded to us.
 *
 * Bucket i (its "depth") holds the nodes that share exactly i leading bits with our id. The last bucket also
 * holds those that share more, and splits when full. Other full buckets keep new nodes as replacements. A
 * node is questionable after 15 minutes of silence, and bad after two consecutive timeouts. Replacements take
 * over from bad nodes; questionable nodes are pinged first.
 *
 * The table is one Int32Array with two entries per cache line, because cache misses dominate when a process
 * runs thousands of nodes. An `entry` or `bucket` variable is an offset into that array.
 */
import { equalBytes } from '../../bytes.ts';
import { formatIp, parseIp } from '../../host/address.ts';
import type { Address } from '../../host/host.ts';
import { type Family, familyOf, hostKeyOf, hostOf, NO_HOST } from './endpoint.ts';
import { HostFilter } from './host-filter.ts';
import { isHostFull, isSubnetFull, subnetOf } from './host-limit.ts';
import { nodeInfoLength } from './krpc.ts';
import { findNearest, nearest } from './nearest-entries.ts';
import { ID_BITS, ID_LENGTH, ID_WORDS, readIdWords, sharedPrefixBits, writeWord } from './node-id.ts';
import {
  BUCKET_SIZE,
  bucketAt,
  bucketHolding,
  CHANGED_AT,
  ENTRY_WORDS,
  FIRST_ENTRY,
  FIRST_REPLACEMENT,
  IN_USE,
  IP,
  LAST_SEEN,
  MAX_FAILURES,
  OWN_ID,
  PORT_AND_FAILURES,
  REPLACEMENTS,
  startOf,
} from './table-layout.ts';

export { BUCKET_SIZE };

/** Idle time after which a node is questionable and a bucket needs a refresh (BEP 5). */
export const QUESTIONABLE_AFTER_MS = 15 * 60_000;

const BAD_AFTER_FAILURES = 2;

/** Lookups retry a bad node up to this limit, so that packet loss cannot cut off part of the id space. */
const GONE_AFTER_FAILURES = 8;

const FIRST_BUCKETS = 2;

// The current id and endpoint, which private methods read. Calls are synchronous, so all tables share them.
const id = new Int32Array(ID_WORDS);
let ip = 0;
let port = 0;
let ipv6: Uint8Array | undefined;

/** Sets the current endpoint. Returns false if the address is invalid. */
function readAddress(address: Address): boolean {
  ip = hostKeyOf(address.host);
  port = address.port;
  ipv6 = familyOf(address.host) === 6 ? parseIp(address.host) : undefined;
  return ip !== NO_HOST && port >= 1 && port <= 65_535;
}

/** Times are stored as milliseconds modulo 2^32, so ages are correct up to 49 days. */
function ageMs(time: number, nowMs: number): number {
  return (nowMs - time) >>> 0;
}

export class RoutingTable {
  readonly ownId: Uint8Array;
  #words = new Int32Array(bucketAt(FIRST_BUCKETS));
  #buckets = 1;
  readonly #hosts = new HostFilter();
  /** The addresses in an IPv6 table, by entry. The entries themselves hold only host keys. */
  readonly #ipv6: Map<number, Uint8Array> | undefined;
  readonly #infoLength: number;

  /** The caller must pass only addresses of `family`. */
  constructor(ownId: Uint8Array, nowMs: number, family: Family = 4) {
    this.#ipv6 = family === 6 ? new Map() : undefined;
    this.#infoLength = nodeInfoLength(family);
    this.ownId = ownId;
    readIdWords(ownId, 0, this.#words);
    this.#words[bucketAt(0) + CHANGED_AT] = nowMs;
  }

  get bucketCount(): number {
    return this.#buckets;
  }

  /** Number of nodes, excluding bad nodes and replacements. */
  get size(): number {
    return this.#countUpTo(Number.POSITIVE_INFINITY);
  }

  /** A faster form of `size >= count`. */
  hasAtLeast(count: number): boolean {
    return this.#countUpTo(count) >= count;
  }

  /**
   * Adds or refreshes a node that responded. A new id at a known address replaces the old entry. If the
   * bucket is full, returns the address of a questionable node, if any, for the caller to ping.
   */
  recordResponse(ids: Uint8Array, address: Address, nowMs: number): Address | undefined {
    readIdWords(ids, 0, id);
    if (!readAddress(address) || this.#hasId(OWN_ID)) return undefined;
    const known = this.#entryOfId();
    if (known >= 0 && this.#hasEndpoint(known)) {
      this.#markAlive(known, nowMs);
      return undefined;
    }
    // To prevent id theft, the first address to use an id keeps it until that node is bad.
    if (known >= 0 && !this.#isBad(known)) return undefined;
    if (known >= 0) this.#remove(known);
    const before = this.#entryOfEndpoint();
    if (before >= 0) this.#remove(before);
    const rivals = this.#rivals();
    const stale = rivals?.find((entry) => this.#isStale(entry, nowMs));
    if (stale !== undefined) this.#remove(stale);
    else if (rivals !== undefined) return undefined;
    return this.#insert(nowMs);
  }

  /** Refreshes a node that queried us. Returns false if no entry has this id and address. */
  recordQuery(ids: Uint8Array, address: Address, nowMs: number): boolean {
    readIdWords(ids, 0, id);
    const known = this.#entryOfId();
    if (known < 0 || !readAddress(address) || !this.#hasEndpoint(known)) return false;
    this.#markAlive(known, nowMs);
    return true;
  }

  /**
   * Whether a new node is worth a ping: its bucket has room, or holds a bad or questionable node. Room for
   * replacements does not count, because our own lookups supply enough. Two nodes would ping each other
   * forever if this accepted a node that `recordResponse` refuses for its IP address.
   */
  wants(ids: Uint8Array, address: Address, nowMs: number): boolean {
    readIdWords(ids, 0, id);
    const bucket = this.#depthOfId();
    const isFull = this.countAt(bucket) === BUCKET_SIZE && !this.#canSplit(bucket);
    if (isFull && !this.#hasStale(bucket, nowMs)) return false;
    if (!readAddress(address) || this.#hasId(OWN_ID)) return false;
    const known = this.#entryOfId();
    if (known >= 0 && !this.#isBad(known)) return false;
    const rivals = this.#rivals();
    return rivals?.some((entry) => this.#hasEndpoint(entry) || this.#isStale(entry, nowMs)) ?? true;
  }

  /** Nodes in use in the bucket at this depth. */
  countAt(depth: number): number {
    return this.#words[bucketAt(depth) + IN_USE]!;
  }

  /** Records a timeout. Returns the address if it needs a ping. Replaces a bad node if possible. */
  failed(address: Address): Address | undefined {
    if (!readAddress(address)) return undefined;
    const entry = this.#entryOfEndpoint();
    if (entry < 0) return undefined;
    const failures = Math.min(this.#failuresOf(entry) + 1, MAX_FAILURES);
    this.#words[entry + PORT_AND_FAILURES] = port | (failures << 16);
    const bucket = bucketHolding(entry);
    const isReplacement = entry >= bucket + FIRST_REPLACEMENT;
    if (failures < BAD_AFTER_FAILURES) return isReplacement ? undefined : this.#addressAt(entry);
    // Keep a bad node that has no replacement: it may be our own link that failed.
    if (isReplacement || this.#words[bucket + REPLACEMENTS]! > 0) this.#remove(entry);
    return undefined;
  }

  /**
   * Writes the `count` (at most 16) nodes closest to `target` to `out` as compact node info, closest first.
   * Includes bad nodes that our lookups should still retry. Returns the number of bytes written.
   */
  writeQueryable(target: Uint8Array, count: number, out: Uint8Array): number {
    return this.#write(findNearest(this.#words, this.#buckets, target, count, GONE_AFTER_FAILURES), out);
  }

  /** Like `writeQueryable`, but excludes all bad nodes. Used in responses. */
  writeClosest(target: Uint8Array, count: number, out: Uint8Array): number {
    return this.#write(findNearest(this.#words, this.#buckets, target, count, BAD_AFTER_FAILURES), out);
  }

  /** Returns the depths of buckets that have not changed for 15 minutes, and resets their age. */
  takeStaleBuckets(nowMs: number): number[] {
    const stale: number[] = [];
    for (let depth = 0; depth < this.#buckets; depth++) {
      const changedAt = bucketAt(depth) + CHANGED_AT;
      if (ageMs(this.#words[changedAt]!, nowMs) < QUESTIONABLE_AFTER_MS) continue;
      this.#words[changedAt] = nowMs;
      stale.push(depth);
    }
    return stale;
  }

  /** Returns compact node info, farthest bucket first. Excludes bad nodes and replacements. */
  export(): Uint8Array {
    const out = new Uint8Array(this.size * this.#infoLength);
    let length = 0;
    for (let depth = 0; depth < this.#buckets; depth++)
      for (let entry = startOf(depth, IN_USE); entry < this.#endOf(depth, IN_USE); entry += ENTRY_WORDS) {
        if (this.#isBad(entry)) continue;
        this.#writeNodeInfo(entry, out, length);
        length += this.#infoLength;
      }
    return out;
  }

  // -------------------------------------------------------------- entries

  /** Offset just past the last occupied entry in one half of a bucket. */
  #endOf(depth: number, half: number): number {
    return startOf(depth, half) + this.#words[bucketAt(depth) + half]! * ENTRY_WORDS;
  }

  #failuresOf(entry: number): number {
    return this.#words[entry + PORT_AND_FAILURES]! >>> 16;
  }

  #isBad(entry: number): boolean {
    return this.#failuresOf(entry) >= BAD_AFTER_FAILURES;
  }

  #hasEndpoint(entry: number): boolean {
    const words = this.#words;
    if (words[entry + IP] !== ip || (words[entry + PORT_AND_FAILURES]! & 0xffff) !== port) return false;
    return this.#ipv6 === undefined || equalBytes(this.#ipv6.get(entry)!, ipv6!);
  }

  #hasId(entry: number): boolean {
    const words = this.#words;
    for (let word = 0; word < ID_WORDS; word++) if (words[entry + word] !== id[word]) return false;
    return true;
  }

  #markAlive(entry: number, nowMs: number): void {
    this.#words[entry + LAST_SEEN] = nowMs;
    this.#words[entry + PORT_AND_FAILURES]! &= 0xffff;
  }

  #addressAt(entry: number): Address {
    const words = this.#words;
    const host = this.#ipv6 === undefined ? hostOf(words[entry + IP]!) : formatIp(this.#ipv6.get(entry)!);
    return { host, port: words[entry + PORT_AND_FAILURES]! & 0xffff };
  }

  #writeNodeInfo(entry: number, out: Uint8Array, at: number): void {
    const words = this.#words;
    for (let word = 0; word <= IP; word++) writeWord(words[entry + word]!, out, at + word * 4);
    if (this.#ipv6 !== undefined) out.set(this.#ipv6.get(entry)!, at + ID_LENGTH);
    const port = words[entry + PORT_AND_FAILURES]!;
    out[at + this.#infoLength - 2] = port >> 8;
    out[at + this.#infoLength - 1] = port;
  }

  // -------------------------------------------------------------- search

  #countUpTo(max: number): number {
    let found = 0;
    for (let depth = 0; depth < this.#buckets && found < max; depth++)
      for (let entry = startOf(depth, IN_USE); entry < this.#endOf(depth, IN_USE); entry += ENTRY_WORDS)
        if (!this.#isBad(entry)) found++;
    return found;
  }

  /** Depth of the bucket for the current id. */
  #depthOfId(): number {
    const depth = sharedPrefixBits(this.#words, id, 0);
    return depth < this.#buckets ? depth : this.#buckets - 1;
  }

  #canSplit(depth: number): boolean {
    return depth === this.#buckets - 1 && depth < ID_BITS - 1;
  }

  /** Returns the entry with the current id, or -1. */
  #entryOfId(): number {
    const depth = this.#depthOfId();
    for (let half = IN_USE; half <= REPLACEMENTS; half++)
      for (let entry = startOf(depth, half); entry < this.#endOf(depth, half); entry += ENTRY_WORDS)
        if (this.#hasId(entry)) return entry;
    return -1;
  }

  /** Returns the entry with the current endpoint, or -1. */
  #entryOfEndpoint(): number {
    if (this.#hosts.estimate(subnetOf(ip)) === 0) return -1;
    return this.#entriesOfSubnet().find((entry) => this.#hasEndpoint(entry)) ?? -1;
  }

  /** Returns the entries that fill the limit of the current host or subnet, or undefined if there is room. */
  #rivals(): number[] | undefined {
    if (!isHostFull(ip, this.#hosts.estimate(subnetOf(ip)))) return undefined;
    const ofSubnet = this.#entriesOfSubnet();
    const ofHost = ofSubnet.filter((entry) => this.#words[entry + IP] === ip);
    if (isHostFull(ip, ofHost.length)) return ofHost;
    return isSubnetFull(ip, ofSubnet.length) ? ofSubnet : undefined;
  }

  #entriesOfSubnet(): number[] {
    const entries: number[] = [];
    const subnet = subnetOf(ip);
    for (let depth = 0; depth < this.#buckets; depth++)
      for (let half = IN_USE; half <= REPLACEMENTS; half++)
        for (let entry = startOf(depth, half); entry < this.#endOf(depth, half); entry += ENTRY_WORDS)
          if (subnetOf(this.#words[entry + IP]!) === subnet) entries.push(entry);
    return entries;
  }

  #write(found: number, out: Uint8Array): number {
    for (let index = 0; index < found; index++)
      this.#writeNodeInfo(nearest[index]!, out, index * this.#infoLength);
    return found * this.#infoLength;
  }

  // -------------------------------------------------------------- updates

  /** Inserts the current id and endpoint. Neither may be in the table yet. */
  #insert(nowMs: number): Address | undefined {
    let depth = this.#depthOfId();
    while (this.countAt(depth) === BUCKET_SIZE && this.#canSplit(depth)) {
      this.#split(nowMs);
      depth = this.#depthOfId();
    }
    const bucket = bucketAt(depth);
    if (this.countAt(depth) < BUCKET_SIZE) {
      this.#put(this.#endOf(depth, IN_USE), nowMs);
      this.#words[bucket + IN_USE]!++;
      this.#words[bucket + CHANGED_AT] = nowMs;
      return undefined;
    }
    const bad = this.#findBad(depth);
    if (bad >= 0) {
      this.#removeFromFilter(bad);
      this.#put(bad, nowMs);
      this.#words[bucket + CHANGED_AT] = nowMs;
      return undefined;
    }
    this.#putReplacement(depth, nowMs);
    const oldest = this.#leastRecent(startOf(depth, IN_USE), this.#endOf(depth, IN_USE), nowMs);
    return this.#isQuestionable(oldest, nowMs) ? this.#addressAt(oldest) : undefined;
  }

  /** Writes the current node. To overwrite an occupied entry, call `#removeFromFilter` first. */
  #put(entry: number, nowMs: number): void {
    this.#hosts.add(subnetOf(ip));
    this.#ipv6?.set(entry, ipv6!);
    const words = this.#words;
    for (let word = 0; word < ID_WORDS; word++) words[entry + word] = id[word]!;
    words[entry + IP] = ip;
    words[entry + PORT_AND_FAILURES] = port;
    words[entry + LAST_SEEN] = nowMs;
  }

  /** Evicts the least recently seen replacement if there are already 8. */
  #putReplacement(depth: number, nowMs: number): void {
    const start = startOf(depth, REPLACEMENTS);
    const end = this.#endOf(depth, REPLACEMENTS);
    if (end < start + BUCKET_SIZE * ENTRY_WORDS) {
      this.#put(end, nowMs);
      this.#words[bucketAt(depth) + REPLACEMENTS]!++;
      return;
    }
    const displaced = this.#leastRecent(start, end, nowMs);
    this.#removeFromFilter(displaced);
    this.#put(displaced, nowMs);
  }

  #findBad(depth: number): number {
    for (let entry = startOf(depth, IN_USE); entry < this.#endOf(depth, IN_USE); entry += ENTRY_WORDS)
      if (this.#isBad(entry)) return entry;
    return -1;
  }

  #isQuestionable(entry: number, nowMs: number): boolean {
    return ageMs(this.#words[entry + LAST_SEEN]!, nowMs) >= QUESTIONABLE_AFTER_MS;
  }

  #isStale(entry: number, nowMs: number): boolean {
    return this.#isBad(entry) || this.#isQuestionable(entry, nowMs);
  }

  #hasStale(depth: number, nowMs: number): boolean {
    for (let entry = startOf(depth, IN_USE); entry < this.#endOf(depth, IN_USE); entry += ENTRY_WORDS)
      if (this.#isStale(entry, nowMs)) return true;
    return false;
  }

  #leastRecent(start: number, end: number, nowMs: number): number {
    let oldest = start;
    for (let entry = start + ENTRY_WORDS; entry < end; entry += ENTRY_WORDS)
      if (ageMs(this.#words[entry + LAST_SEEN]!, nowMs) > ageMs(this.#words[oldest + LAST_SEEN]!, nowMs))
        oldest = entry;
    return oldest;
  }

  #removeFromFilter(entry: number): void {
    this.#hosts.remove(subnetOf(this.#words[entry + IP]!));
  }

  #remove(entry: number): void {
    this.#removeFromFilter(entry);
    this.#removeEntry(entry);
  }

  /** Fills the gap with the newest replacement if the entry was in use, or else with the last entry. */
  #removeEntry(entry: number): void {
    const words = this.#words;
    const bucket = bucketHolding(entry);
    const replacements = bucket + FIRST_REPLACEMENT;
    const half = entry >= replacements ? REPLACEMENTS : IN_USE;
    if (half === IN_USE && words[bucket + REPLACEMENTS]! > 0) {
      const end = replacements + words[bucket + REPLACEMENTS]! * ENTRY_WORDS;
      let recent = replacements;
      for (let other = replacements + ENTRY_WORDS; other < end; other += ENTRY_WORDS)
        if (((words[other + LAST_SEEN]! - words[recent + LAST_SEEN]!) | 0) > 0) recent = other;
      this.#move(recent, entry);
      this.#removeEntry(recent);
      return;
    }
    const left = --words[bucket + half]!;
    const last = bucket + FIRST_ENTRY + (half * BUCKET_SIZE + left) * ENTRY_WORDS;
    if (last !== entry) this.#move(last, entry);
  }

  #move(from: number, to: number): void {
    this.#words.copyWithin(to, from, from + ENTRY_WORDS);
    this.#ipv6?.set(to, this.#ipv6.get(from)!);
  }

  /** Adds a bucket and moves into it the nodes that share more than `depth` bits with our id. */
  #split(nowMs: number): void {
    const depth = this.#buckets - 1;
    if (bucketAt(this.#buckets) === this.#words.length) this.#grow();
    const words = this.#words;
    const bucket = bucketAt(depth);
    const deeper = bucketAt(this.#buckets++);
    words[deeper + CHANGED_AT] = nowMs;
    for (let half = IN_USE; half <= REPLACEMENTS; half++) {
      const start = FIRST_ENTRY + half * BUCKET_SIZE * ENTRY_WORDS;
      const count = words[bucket + half]!;
      let kept = 0;
      for (let index = 0; index < count; index++) {
        const entry = bucket + start + index * ENTRY_WORDS;
        const goesDeeper = sharedPrefixBits(words, words, entry) > depth;
        const to = goesDeeper
          ? deeper + start + words[deeper + half]!++ * ENTRY_WORDS
          : bucket + start + kept++ * ENTRY_WORDS;
        if (to !== entry) this.#move(entry, to);
      }
      words[bucket + half] = kept;
    }
  }

  #grow(): void {
    const words = new Int32Array(bucketAt(Math.min(this.#buckets * 2, ID_BITS)));
    words.set(this.#words);
    this.#words = words;
  }
}
