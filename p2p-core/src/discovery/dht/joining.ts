/**
 * Joins the DHT by looking up our own id through the bootstrap nodes. Retries with backoff until the routing
 * table has BUCKET_SIZE nodes, because the bootstrap nodes may be down or still starting.
 */
import { type Address, type Clock, type Random, shuffle, type Timer } from '@skep/host';
import { type Backoff, backoffMs } from '@skep/host/timing';
import { BUCKET_SIZE } from './contact.ts';
import type { DhtNode } from './dht-node.ts';
import { hostKeyOf } from './endpoint.ts';
import { isHostFull } from './host-limit.ts';
import type { KrpcResponse } from './krpc.ts';
import { findNeighbours } from './lookups/checked-lookup.ts';
import { randomIdSharingPrefix } from './node-id.ts';

const retry: Backoff = { firstMs: 100, maxMs: 30_000 };

/** Max start addresses per attempt. A few live nodes are enough to join. */
const MAX_SEEDS = 16;
const MAX_HINTS = 8 * MAX_SEEDS;

/** A bucket with this many nodes needs no extra lookup. Normal traffic fills the rest. */
const ENOUGH_IN_BUCKET = BUCKET_SIZE / 2;

const CHECKS_PER_NEIGHBOUR_SEARCH = 15;
const MAX_WALK_SEEDS = 4;

export interface JoiningComponents {
  readonly clock: Clock;
  readonly random: Random;
  readonly node: DhtNode;
  /** Receives each response to a join attempt. */
  readonly onResponse: (response: KrpcResponse) => void;
}

export class Joining {
  readonly #components: JoiningComponents;
  readonly #bootstrap: readonly Address[];
  /** Ring buffer of addresses from the snapshot and `addHints`, tried in addition to the bootstrap nodes. */
  readonly #hints: Address[];
  #nextHint: number;
  readonly #waiting = new Set<() => void>();
  #retries = 0;
  #timer: Timer | undefined;
  #cancelLookup: (() => void) | undefined;
  #hasStartedFill = false;
  #cancelFill: (() => void) | undefined;
  #checks = 0;
  #cancelNeighbours: (() => void) | undefined;
  #isClosed = false;

  constructor(components: JoiningComponents, bootstrap: readonly Address[], hints: readonly Address[]) {
    this.#components = components;
    this.#bootstrap = bootstrap;
    this.#hints = hints.slice(0, MAX_HINTS);
    this.#nextHint = this.#hints.length;
  }

  /** Starts an attempt now and resets the backoff. */
  start(): void {
    if (this.#isClosed) return;
    this.#retries = 0;
    this.#timer?.cancel();
    this.#attempt();
  }

  /** Joins again under a new id, which has other neighbours and other buckets. */
  restart(): void {
    this.#cancelFill?.();
    this.#cancelNeighbours?.();
    this.#hasStartedFill = false;
    this.start();
  }

  /** Adds addresses to join through. If the table already has enough nodes, only pings the addresses. */
  addHints(addresses: readonly Address[]): void {
    for (const address of addresses) this.#hints[this.#nextHint++ % MAX_HINTS] = address;
    if (this.#needsNodes()) this.start();
    else for (const address of addresses) this.#components.node.ping(address);
  }

  /** Extra start addresses for a lookup. Empty once the table has enough nodes. */
  seeds(): readonly Address[] {
    return this.#needsNodes() ? this.drawSeeds() : [];
  }

  /** Runs the `whenJoined` callbacks if the table now has a node. */
  #notifyJoined(): void {
    const { node } = this.#components;
    if (!node.table.hasAtLeast(1)) return;
    node.onNode = undefined;
    const callbacks = [...this.#waiting];
    this.#waiting.clear();
    for (const callback of callbacks) callback();
  }

  /** Calls `callback` asynchronously once the table has a node. Returns a function that cancels the wait. */
  whenJoined(callback: () => void): () => void {
    if (this.#components.node.table.hasAtLeast(1)) {
      const timer = this.#components.clock.setTimer(0, callback);
      return () => timer.cancel();
    }
    this.#waiting.add(callback);
    this.#components.node.onNode = () => this.#notifyJoined();
    return () => this.#waiting.delete(callback);
  }

  /** Rejoins if the table has lost too many nodes. Called once a minute. */
  check(): void {
    if (this.#checks++ % CHECKS_PER_NEIGHBOUR_SEARCH === 0) this.#findNeighbours();
    if (this.#needsNodes() && this.#timer === undefined) this.start();
  }

  close(): void {
    this.#isClosed = true;
    this.#timer?.cancel();
    this.#cancelLookup?.();
    this.#cancelFill?.();
    this.#cancelNeighbours?.();
    this.#waiting.clear();
  }

  #needsNodes(): boolean {
    return !this.#components.node.table.hasAtLeast(BUCKET_SIZE);
  }

  /** Up to 16 random start addresses, the bootstrap nodes first. */
  drawSeeds(): Address[] {
    const { random } = this.#components;
    return [
      ...shuffle(random, [...this.#bootstrap]),
      ...withinHostLimit(shuffle(random, [...this.#hints])),
    ].slice(0, MAX_SEEDS);
  }

  /**
   * Looks up random ids in the far buckets (Kademlia, section 2.3). Runs once, after the lookup of our own id
   * has filled the near buckets. Otherwise we could reach distant ids only through the bootstrap nodes.
   */
  #fillFarBuckets(): void {
    if (this.#hasStartedFill || this.#components.node.table.bucketCount < 2) return;
    this.#hasStartedFill = true;
    this.#fillFrom(0);
  }

  /**
   * Fills one bucket at a time, to avoid traffic bursts when many nodes join together. A few queries per
   * lookup are enough, because any node in the bucket's range is useful.
   */
  #fillFrom(firstDepth: number): void {
    const { node, random } = this.#components;
    let depth = firstDepth;
    while (depth < node.table.bucketCount - 1 && node.table.countAt(depth) >= ENOUGH_IN_BUCKET) depth++;
    if (depth >= node.table.bucketCount - 1) {
      this.#findNeighbours();
      return;
    }
    this.#cancelFill = node.lookup({
      target: randomIdSharingPrefix(random, node.table.ownId, depth),
      method: 'find_node',
      maxQueries: BUCKET_SIZE,
      onDone: () => {
        this.#cancelFill = undefined;
        this.#fillFrom(depth + 1);
      },
    });
  }

  #findNeighbours(): void {
    const { node } = this.#components;
    this.#cancelNeighbours?.();
    // With one bucket, the table has room for every node, so liars have displaced none.
    if (node.table.bucketCount < 2) return;
    this.#cancelNeighbours = findNeighbours(node, this.drawSeeds().slice(0, MAX_WALK_SEEDS));
  }

  /** Starts a join attempt and cancels the previous one. Nodes that respond late still enter the table. */
  #attempt(): void {
    const { node, clock, onResponse } = this.#components;
    this.#cancelLookup?.();
    this.#cancelLookup = node.lookup({
      target: node.table.ownId,
      method: 'find_node',
      seeds: this.drawSeeds(),
      onResponse,
      onDone: () => {
        this.#cancelLookup = undefined;
        this.#fillFarBuckets();
      },
    });
    this.#timer = clock.setTimer(backoffMs(retry, this.#retries++), () => {
      this.#timer = undefined;
      if (this.#needsNodes()) this.#attempt();
    });
  }
}

/** Lookups trust all their start addresses, but any peer can add hints with `port` messages. */
function withinHostLimit(hints: readonly Address[]): Address[] {
  const portsByHost = new Map<string, Set<number>>();
  return hints.filter(({ host, port }) => {
    const ports = portsByHost.get(host) ?? new Set();
    if (!isHostFull(hostKeyOf(host), ports.size)) portsByHost.set(host, ports.add(port));
    return ports.has(port);
  });
}
