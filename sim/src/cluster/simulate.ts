/**
 * The test API for simulated clusters: start a cluster, inject faults and wait for results in virtual time.
 * Failures include the random seed and the last log lines.
 */

import type { ClusterSpec } from '@skep/contract';
import { messageOf } from '@skep/contract/unknown-values';
import { describeContent, type ExperimentContent } from '@skep/experiments';
import { ClusterWorld, type ClusterWorldOptions } from './cluster-world.ts';
import { type FleetOptions, fleetPresets } from './fleet.ts';
import type { ClusterFault } from './injection.ts';
import { safetyInvariants } from './invariants.ts';
import type { Violation } from './monitor.ts';

export interface SimulationOptions extends Omit<ClusterWorldOptions, 'spec' | 'fleet' | 'onTrace'> {
  readonly cluster?: Partial<ClusterSpec>;
  /** Launch timings and failure rates, or the name of a preset. */
  readonly fleet?: FleetOptions | keyof typeof fleetPresets;
  /** Faults to inject. `atMs` counts from the moment when the cluster is first ready. */
  readonly faults?: readonly { readonly atMs: number; readonly fault: ClusterFault }[];
}

export interface WaitOptions {
  /** Timeout in virtual ms. @default 300000 */
  readonly withinMs?: number;
}

/**
 * A failure such as a timeout or a violated invariant. `message` includes the seed and the last log lines.
 */
export class SimulationFailure extends Error {
  override readonly name = 'SimulationFailure';
  readonly code = 'simulation-failed';
  readonly seed: number | string;
  constructor(seed: number | string, what: string, story: readonly string[]) {
    const last = story.slice(-FAILURE_LOG_LINES).map((line) => `  ${line}`);
    super(`seed ${seed}: ${what}\nLast log lines (time in seconds):\n${last.join('\n')}`);
    this.seed = seed;
  }
}

/** Starts a simulated cluster and waits until it is ready. Rejects with `SimulationFailure` if that fails. */
export async function simulate(options: SimulationOptions): Promise<Simulation> {
  const { cluster: spec = {}, fleet, faults = [], ...rest } = options;
  const cluster = await ClusterWorld.create({
    invariants: safetyInvariants(),
    ...rest,
    spec,
    ...(fleet === undefined ? {} : { fleet: typeof fleet === 'string' ? fleetPresets[fleet] : fleet }),
  });
  const world = new Simulation(cluster, options);
  await world.healed();
  for (const { atMs, fault } of faults) world.at(atMs, fault);
  return world;
}

const DEFAULT_TIMEOUT_MS = 300_000;
const POLL_MS = 200;
const FAILURE_LOG_LINES = 25;
const CONTENT_ROOT = '/content';

export class Simulation {
  /** Low-level access to the fleet, the store and the control API. */
  readonly cluster: ClusterWorld;
  readonly #options: SimulationOptions;
  readonly #shared: SharedContent[] = [];

  constructor(cluster: ClusterWorld, options: SimulationOptions) {
    this.cluster = cluster;
    this.#options = options;
  }

  /** Virtual ms since the simulation started. */
  get nowMs(): number {
    return this.cluster.nowMs;
  }

  /** Slot names, starting with the bootstrap slots. */
  get slots(): readonly string[] {
    return this.cluster.slots;
  }

  get leader(): string | undefined {
    return this.cluster.leader;
  }

  /** Invariant violations, oldest first. */
  get violations(): readonly Violation[] {
    return this.cluster.violations;
  }

  /** The log of the run, one line per event. */
  get story(): readonly string[] {
    return this.cluster.story;
  }

  /** A hash of the trace so far. Identical runs have the same hash. */
  get traceHash(): string {
    return this.cluster.world.traceHash();
  }

  /** How many machines a slot has had. */
  generationOf(slot: string): number | undefined {
    return this.cluster.ledger.slots.get(slot)?.generation;
  }

  inject(fault: ClusterFault): void {
    this.cluster.inject(fault);
  }

  /** Injects a fault or calls a function after `delayMs`. */
  at(delayMs: number, what: ClusterFault | (() => void)): void {
    this.cluster.in(delayMs, typeof what === 'function' ? what : () => this.inject(what));
  }

  /** Advances virtual time. */
  async pass(forMs: number): Promise<void> {
    const { world, violations } = this.cluster;
    await world.run({ untilMs: world.nowMs + forMs, until: () => violations.length > 0 });
    this.verify();
  }

  /** Advances time and polls `condition` until it is true. On timeout, rejects with `what` in the message. */
  async until(
    condition: () => boolean,
    {
      withinMs = DEFAULT_TIMEOUT_MS,
      what = 'the condition was not met',
    }: WaitOptions & { what?: string } = {},
  ): Promise<void> {
    const deadlineMs = this.nowMs + withinMs;
    while (!condition()) {
      if (this.nowMs >= deadlineMs) this.#fail(`${what} within ${withinMs} ms`);
      await this.pass(POLL_MS);
    }
  }

  /** Waits until every slot has a serving machine, no launcher call is pending and the ring has a leader. */
  async healed(options: WaitOptions = {}): Promise<void> {
    let missing: string | undefined;
    const isHealed = () => {
      missing = this.cluster.unhealed();
      return missing === undefined;
    };
    const { withinMs = DEFAULT_TIMEOUT_MS } = options;
    const deadlineMs = this.nowMs + withinMs;
    while (!isHealed()) {
      if (this.nowMs >= deadlineMs) this.#fail(`the cluster did not heal within ${withinMs} ms: ${missing}`);
      await this.pass(POLL_MS);
    }
  }

  /**
   * Shares synthetic content, which is generated on demand from the random seed. The slots in `seeds` start
   * with the content (default: the first peer). All other peers download it.
   */
  async share(content: {
    readonly name?: string;
    readonly sizeBytes: number;
    readonly seeds?: readonly string[];
  }): Promise<SharedContent> {
    const { cluster } = this;
    const { name = `content-${this.#shared.length + 1}`, sizeBytes } = content;
    const seeds = content.seeds ?? this.#peers().slice(0, 1);
    const hosts = seeds.map((slot) => cluster.hostOf(slot));
    const [first] = hosts;
    if (first === undefined)
      this.#fail(`there is no machine in ${seeds[0] ?? 'any peer slot'} to seed ${name}`);
    const seed = `${this.#options.seed}/${name}`;
    for (const host of hosts) {
      host?.disk.putSynthetic(`${CONTENT_ROOT}/${name}`, { seed, length: sizeBytes });
    }
    const described = await cluster.world.complete(
      describeContent(first, { contentRoot: CONTENT_ROOT, name }),
    );
    await cluster.world.complete(
      cluster.client.addTorrent({
        params: { cluster: cluster.spec.name },
        body: {
          metainfo: described.metainfo,
          seeds: seeds.map((slot) => ({ slot, contentRoot: CONTENT_ROOT })),
          leeches: 'all',
        },
      }),
    );
    const shared = new SharedContent(this, described);
    this.#shared.push(shared);
    return shared;
  }

  /** Throws `SimulationFailure` if an invariant was violated. */
  verify(): void {
    if (this.violations.length === 0) return;
    this.#fail(
      this.violations
        .map(({ invariant, atMs, detail }) => `${invariant}, at ${Math.round(atMs)} ms: ${detail}`)
        .join('\n'),
    );
  }

  #peers(): readonly string[] {
    return this.slots.filter((slot) => slot.startsWith('peer-'));
  }

  #fail(what: string): never {
    throw new SimulationFailure(this.#options.seed, what, this.story);
  }
}

/** Tracks the downloads of content added with `Simulation.share`. */
export class SharedContent {
  readonly infoHash: string;
  readonly sha256: string;
  readonly #world: Simulation;

  constructor(world: Simulation, { infoHash, sha256 }: ExperimentContent) {
    this.#world = world;
    this.infoHash = infoHash;
    this.sha256 = sha256;
  }

  /** Slots whose current machine has reported a complete copy on disk, with the correct SHA-256. */
  get holders(): readonly string[] {
    const { ledger } = this.#world.cluster;
    const holders = new Set<string>();
    for (const { kind, slot, generation, data } of ledger.events) {
      const isThis =
        kind === 'content-complete' && data.infoHash === this.infoHash && data.sha256 === this.sha256;
      if (isThis && slot !== undefined && ledger.slots.get(slot)?.generation === generation)
        holders.add(slot);
    }
    return [...holders];
  }

  /** Waits until all slots in `to` have the content. The default is all peers. */
  async spread(options: WaitOptions & { readonly to?: readonly string[] } = {}): Promise<void> {
    const { to = this.#world.slots.filter((slot) => slot.startsWith('peer-')) } = options;
    const left = () => to.filter((slot) => !this.holders.includes(slot));
    await this.#world.until(() => left().length === 0, {
      ...options,
      what: `${this.infoHash} did not reach ${to.join(', ')}`,
    });
  }
}

/**
 * Runs `property` for `count` consecutive seeds, or just for the seed `only`. Rejects at the first failure.
 * The error includes the seed and `replay(seed)`, the command that reproduces it.
 */
export async function forSeeds(
  seeds: {
    readonly from?: number;
    readonly count: number;
    readonly only?: number | undefined;
    readonly replay: (seed: number) => string;
  },
  property: (seed: number) => Promise<void>,
): Promise<void> {
  const { from = 1, count, only, replay } = seeds;
  const first = only ?? from;
  const past = only === undefined ? from + count : only + 1;
  for (let seed = first; seed < past; seed++) {
    try {
      await property(seed);
    } catch (error) {
      const detail = messageOf(error);
      const message = detail.startsWith(`seed ${seed}:`) ? detail : `seed ${seed}: ${detail}`;
      throw new Error(`${message}\nreplay: ${replay(seed)}`, { cause: error });
    }
  }
}
