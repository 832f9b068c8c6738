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
 *
 * Most candidates are never queried. To reduce garbage collection, they are rows in one Int32Array, sorted by
 * distance to the target (id xor target).
 */
import type { Address } from '../../host/host.ts';
import { isBoundAt, isBoundTo } from './bound-id.ts';
import {
  type Family,
  familyOf,
  hostKeyAt,
  hostKeyOf,
  hostOf,
  isSendable,
  NO_HOST,
  portAt,
  unpackEndpoint,
} from './endpoint.ts';
import { isHostFull, isSubnetFull, subnetOf } from './host-limit.ts';
import { nodeInfoLength } from './krpc.ts';
import { ID_LENGTH, ID_WORDS, readIdWords, readWord } from './node-id.ts';
import { BUCKET_SIZE } from './routing-table.ts';

/** A node that the lookup queries. */
export interface Candidate {
  readonly address: Address;
  /** Token from the node's get_peers response, if `keepsTokens` is set. */
  readonly token: Uint8Array | undefined;
  /** Once the node has responded, its distance from the target as a share of the id space. */
  readonly distance: number;
}

class QueriedNode implements Candidate {
  readonly row: number;
  readonly address: Address;
  token: Uint8Array | undefined = undefined;
  distance = 1;
  isRetried = false;

  constructor(row: number, address: Address) {
    this.row = row;
    this.address = address;
  }
}

export interface LookupOptions {
  /** Our own id, which is excluded from the candidates. */
  readonly ownId: Uint8Array;
  /** Default 4. */
  readonly family?: Family;
  /** Ignore nodes whose ids do not match their addresses (BEP 42). */
  readonly enforcesIds?: boolean;
  /** Rejects a listed node by the first 32 bits of its id. */
  readonly avoids?: (idStart: number) => boolean;
  /** Max concurrent queries, excluding slow ones (Kademlia's alpha). Default 3. */
  readonly parallelism?: number;
  /** Max total queries. Default 100. */
  readonly maxQueries?: number | undefined;
  /** Keep the tokens from responses, for a later announce. */
  readonly keepsTokens?: boolean | undefined;
}

/** Only the nearest candidates are kept. Failed ones stay listed, so that responses cannot add them again. */
const MAX_CANDIDATES = 96;

const FRESH = 0;
const ASKED = 1;
const SLOW = 2;
const ANSWERED = 3;
const FAILED = 4;

// Layout of `#words`: the target, the distance of our own id, row offsets sorted by distance, then the rows.
const TARGET = 0;
const OWN = TARGET + ID_WORDS;
const ORDER = OWN + ID_WORDS;
const FIRST_ROW = 112;
const FIRST_ROWS = 64;

// Layout of a row: distance (5 words), host key, port and state.
const IP = ID_WORDS;
const PORT = IP + 1;
const STATE = IP + 2;
const ROW_WORDS = 8;

/** Scratch space for the distance being processed. Methods are synchronous, so all lookups share it. */
const distance = new Int32Array(ID_WORDS);

export class Lookup {
  readonly target: Uint8Array;
  readonly #parallelism: number;
  readonly #maxQueries: number;
  readonly #keepsTokens: boolean;
  readonly #enforcesIds: boolean;
  readonly #family: Family;
  readonly #avoids: LookupOptions['avoids'];
  /** The addresses in an IPv6 lookup, by row. */
  readonly #ipv6: Map<number, string> | undefined;
  #words = new Int32Array(FIRST_ROW + FIRST_ROWS * ROW_WORDS);
  /** Length of the sorted list of rows. */
  #count = 0;
  /** Offset of the first unused row. */
  #nextRow = FIRST_ROW;
  /** Offset of a reusable row, or 0. */
  #freeRow = 0;
  readonly #seeds: number[] = [];
  readonly #asked: QueriedNode[] = [];
  #queries = 0;
  #inFlight = 0;
  #answers = 0;

  constructor(target: Uint8Array, options: LookupOptions) {
    this.target = target;
    this.#parallelism = options.parallelism ?? 3;
    this.#maxQueries = options.maxQueries ?? 100;
    this.#keepsTokens = options.keepsTokens ?? false;
    this.#enforcesIds = options.enforcesIds ?? false;
    this.#avoids = options.avoids;
    this.#family = options.family ?? 4;
    this.#ipv6 = this.#family === 6 ? new Map() : undefined;
    readIdWords(target, 0, this.#words);
    this.#readDistance(options.ownId, 0);
    this.#words.set(distance, OWN);
  }

  /** How many nodes have answered. */
  get answers(): number {
    return this.#answers;
  }

  /** Number of queries sent, including retries. */
  get queries(): number {
    return this.#queries;
  }

  /** Adds candidates from the first `length` bytes of compact node info. Skips invalid addresses. */
  addNodes(nodes: Uint8Array, length: number): void {
    const family = this.#family;
    const step = nodeInfoLength(family);
    for (let at = 0; at + step <= length; at += step)
      if (isSendable(nodes, at + ID_LENGTH, family) && (!this.#enforcesIds || isBoundAt(nodes, at, family)))
        this.#add(nodes, at);
  }

  /** Adds start addresses whose ids are unknown. They are queried first. */
  addSeeds(addresses: Iterable<Address>): void {
    for (const { host, port } of addresses) {
      if (this.#seeds.length === MAX_CANDIDATES) return;
      const ip = hostKeyOf(host);
      if (ip === NO_HOST || familyOf(host) !== this.#family || !(port >= 1 && port <= 65_535)) continue;
      const row = this.#newRow(ip, port);
      this.#ipv6?.set(row, host);
      this.#seeds.push(row);
    }
  }

  /**
   * Returns the next node to query and marks it as in flight. Returns undefined if none can be queried now.
   */
  next(): Candidate | undefined {
    if (this.#inFlight >= this.#parallelism) return undefined;
    const row = this.#pick();
    if (row < 0) return undefined;
    let asked = this.#askedAt(row);
    if (asked === undefined) {
      const words = this.#words;
      asked = new QueriedNode(row, {
        host: this.#ipv6?.get(row) ?? hostOf(words[row + IP]!),
        port: words[row + PORT]!,
      });
      this.#asked.push(asked);
    } else asked.isRetried = true;
    this.#words[row + STATE] = ASKED;
    this.#queries++;
    this.#inFlight++;
    return asked;
  }

  /** True when no node is left to query and only slow queries are pending. */
  get done(): boolean {
    return this.#inFlight === 0 && this.#pick() < 0;
  }

  /** Whether a slow node would be among the k nearest if it responded. */
  get hasSlowNodes(): boolean {
    const words = this.#words;
    let live = 0;
    for (let index = 0; index < this.#count && live < BUCKET_SIZE; index++) {
      const state = words[words[ORDER + index]! + STATE];
      if (state === SLOW) return true;
      if (state === ANSWERED) live++;
    }
    return live < BUCKET_SIZE && this.#seeds.some((seed) => words[seed + STATE] === SLOW);
  }

  /** Records a response. `id` is the responder's id and `nodes` is compact node info. */
  answered(
    candidate: Candidate,
    id: Uint8Array,
    nodes: Uint8Array | undefined,
    token: Uint8Array | undefined,
  ): void {
    const asked = candidate as QueriedNode;
    const { row } = asked;
    const state = this.#words[row + STATE];
    if (state !== ASKED && state !== SLOW) return;
    if (this.#isOverHostLimit(row)) {
      this.#markFailed(row);
      return;
    }
    const listedBytes = Math.min(nodes?.length ?? 0, BUCKET_SIZE * nodeInfoLength(this.#family));
    if (this.#enforcesIds && !isBoundTo(id, asked.address.host)) {
      // A bootstrap node may have any id, and its nodes are still useful.
      this.#markFailed(row);
      if (nodes !== undefined && this.#seeds.includes(row)) this.addNodes(nodes, listedBytes);
      return;
    }
    if (state === ASKED) this.#inFlight--;
    this.#answers++;
    this.#words[row + STATE] = ANSWERED;
    if (this.#keepsTokens) asked.token = token?.slice();
    this.#readDistance(id, 0);
    asked.distance = (distance[0]! >>> 0) / 2 ** 32;
    if (this.#seeds.includes(row) || this.#compare(row) !== 0) this.#moveTo(row);
    if (nodes !== undefined) this.addNodes(nodes, listedBytes);
  }

  /** Lets another query start in place of a slow one. A late response still counts. */
  slow(candidate: Candidate): void {
    const { row } = candidate as QueriedNode;
    if (this.#words[row + STATE] !== ASKED) return;
    this.#inFlight--;
    this.#words[row + STATE] = SLOW;
  }

  /** Records an error response or a timeout. */
  failed(candidate: Candidate): void {
    const { row } = candidate as QueriedNode;
    if (this.#words[row + STATE] !== ANSWERED) this.#markFailed(row);
  }

  /** Returns the k nearest nodes that have responded, nearest first. */
  nearest(): Candidate[] {
    const answered: Candidate[] = [];
    for (let index = 0; index < this.#count && answered.length < BUCKET_SIZE; index++) {
      const row = this.#words[ORDER + index]!;
      if (this.#words[row + STATE] === ANSWERED) answered.push(this.#askedAt(row)!);
    }
    return answered;
  }

  // -------------------------------------------------------------- selection

  /**
   * Returns the row to query next, or -1. Start addresses come first, then new nodes among the k nearest,
   * then one retry for each slow node.
   */
  #pick(): number {
    if (this.#queries >= this.#maxQueries) return -1;
    for (const seed of this.#seeds) if (this.#isQueryable(seed)) return seed;
    const words = this.#words;
    let live = 0;
    let slow = -1;
    for (let index = 0; index < this.#count && live < BUCKET_SIZE; index++) {
      const row = words[ORDER + index]!;
      if (this.#isQueryable(row)) return row;
      const state = words[row + STATE];
      if (slow < 0 && state === SLOW && !this.#askedAt(row)!.isRetried) slow = row;
      if (state === ANSWERED || state === ASKED) live++;
    }
    if (slow >= 0 || this.#answers > 0) return slow;
    // Start addresses have no rank yet. They get their retry only if the lookup would otherwise fail.
    return this.#seeds.find((seed) => words[seed + STATE] === SLOW && !this.#askedAt(seed)!.isRetried) ?? -1;
  }

  /**
   * Whether the row is still to be queried. Marks it as failed if its address was queried under another id.
   */
  #isQueryable(row: number): boolean {
    const words = this.#words;
    if (words[row + STATE] !== FRESH) return false;
    for (const other of this.#asked) {
      if (words[other.row + IP] !== words[row + IP] || words[other.row + PORT] !== words[row + PORT])
        continue;
      if (this.#ipv6 !== undefined && this.#ipv6.get(row) !== other.address.host) continue;
      words[row + STATE] = FAILED;
      return false;
    }
    return !this.#isOverHostLimit(row);
  }

  /** Counts responses, not queries. Otherwise a liar could exclude an honest host by listing its closed ports. */
  #isOverHostLimit(row: number): boolean {
    const words = this.#words;
    const ip = words[row + IP]!;
    const subnet = subnetOf(ip);
    let ofHost = 0;
    let ofSubnet = 0;
    for (const other of this.#asked) {
      const otherIp = words[other.row + IP]!;
      if ((otherIp ^ ip) >>> 8 !== 0 || words[other.row + STATE] !== ANSWERED) continue;
      if (otherIp === ip) ofHost++;
      if (subnetOf(otherIp) === subnet) ofSubnet++;
    }
    return (isHostFull(ip, ofHost) || isSubnetFull(ip, ofSubnet)) && !this.#seeds.includes(row);
  }

  #askedAt(row: number): QueriedNode | undefined {
    for (const asked of this.#asked) if (asked.row === row) return asked;
    return undefined;
  }

  // -------------------------------------------------------------- candidates

  /** Adds the compact node at offset `at`, unless it is known, has our id, or is too far away. */
  #add(nodes: Uint8Array, at: number): void {
    if (this.#avoids?.(readWord(nodes, at))) return;
    this.#readDistance(nodes, at);
    const index = this.#indexOfDistance();
    if (index < 0) return;
    const family = this.#family;
    const row = this.#newRow(hostKeyAt(nodes, at + ID_LENGTH, family), portAt(nodes, at + ID_LENGTH, family));
    this.#ipv6?.set(row, unpackEndpoint(nodes, at + ID_LENGTH, 6).host);
    this.#insertAt(index, row);
  }

  /**
   * Moves a row to `distance`, which comes from the node's own response. If another row has the same id, the
   * first one to respond keeps it.
   */
  #moveTo(row: number): void {
    this.#removeAt(this.#indexOfRow(row));
    for (let index = 0; index < this.#count; index++) {
      const other = this.#words[ORDER + index]!;
      if (this.#compare(other) !== 0) continue;
      if (this.#words[other + STATE] === ANSWERED) return;
      this.#removeAt(index);
      this.#markFailed(other);
    }
    const index = this.#indexOfDistance();
    if (index >= 0) this.#insertAt(index, row);
  }

  #markFailed(row: number): void {
    if (this.#words[row + STATE] === ASKED) this.#inFlight--;
    this.#words[row + STATE] = FAILED;
  }

  #readDistance(ids: Uint8Array, at: number): void {
    readIdWords(ids, at, distance);
    for (let word = 0; word < ID_WORDS; word++) distance[word]! ^= this.#words[TARGET + word]!;
  }

  /** Compares `distance` with a row's distance, or with OWN. Negative means that `distance` is nearer. */
  #compare(row: number): number {
    const words = this.#words;
    for (let word = 0; word < ID_WORDS; word++) {
      const mine = distance[word]!;
      const others = words[row + word]!;
      if (mine !== others) return (mine >>> 0) - (others >>> 0);
    }
    return 0;
  }

  /** Returns the insertion index for `distance`, or -1 if it is a duplicate, our own, or too far away. */
  #indexOfDistance(): number {
    const words = this.#words;
    let low = 0;
    let high = this.#count;
    // Fast path: late in a lookup, most new nodes are farther away than every candidate.
    if (high === MAX_CANDIDATES && this.#compare(words[ORDER + high - 1]!) > 0) return -1;
    while (low < high) {
      const middle = (low + high) >> 1;
      const order = this.#compare(words[ORDER + middle]!);
      if (order === 0) return -1;
      if (order < 0) high = middle;
      else low = middle + 1;
    }
    return low === MAX_CANDIDATES || this.#compare(OWN) === 0 ? -1 : low;
  }

  #indexOfRow(row: number): number {
    for (let index = 0; index < this.#count; index++) if (this.#words[ORDER + index] === row) return index;
    return -1;
  }

  #removeAt(index: number): void {
    if (index < 0) return;
    this.#words.copyWithin(ORDER + index, ORDER + index + 1, ORDER + this.#count--);
  }

  /** Stores `distance` in the row and inserts the row into the sorted list. */
  #insertAt(index: number, row: number): void {
    this.#words.set(distance, row);
    if (this.#count === MAX_CANDIDATES) this.#drop(this.#words[ORDER + --this.#count]!);
    this.#words.copyWithin(ORDER + index + 1, ORDER + index, ORDER + this.#count++);
    this.#words[ORDER + index] = row;
  }

  #drop(row: number): void {
    const state = this.#words[row + STATE];
    // Do not reuse the row of a queried node, because its response may still arrive.
    if (state === FRESH) this.#freeRow = row;
    else if (state !== ANSWERED) this.#markFailed(row);
  }

  /** Allocates a row without setting its distance. */
  #newRow(ip: number, port: number): number {
    let row = this.#freeRow;
    this.#freeRow = 0;
    if (row === 0) {
      row = this.#nextRow;
      this.#nextRow += ROW_WORDS;
      if (row === this.#words.length) this.#grow();
    }
    this.#words[row + IP] = ip;
    this.#words[row + PORT] = port;
    this.#words[row + STATE] = FRESH;
    return row;
  }

  #grow(): void {
    const words = new Int32Array(this.#words.length * 2 - FIRST_ROW);
    words.set(this.#words);
    this.#words = words;
  }
}
