/**
 * SimWorld holds the state that simulated machines share: the event queue, the virtual clock, the random seed
 * and the network. The same seed always produces the same run. Compare `traceHash` values to verify this.
 */
import { addressFamily, HostError, isLoopback, RandomStream } from '@skep/host';
import type { Hashing } from './disk/digests.ts';
import { Digests } from './disk/digests.ts';
import type { DiskOptions, DiskWorld } from './disk/disk.ts';
import { SimDisk } from './disk/disk.ts';
import { SyntheticSources } from './disk/extent.ts';
import type { RunOptions, RunResult } from './driver.ts';
import { drive } from './driver.ts';
import { EventQueue } from './event-queue.ts';
import { Datagrams } from './net/datagrams.ts';
import type { FabricOptions } from './net/fabric.ts';
import { Fabric } from './net/fabric.ts';
import type { LinkClock } from './net/links.ts';
import { Machine } from './net/machine.ts';
import type { NatKind, NatOptions } from './net/nat.ts';
import { natOf } from './net/nat.ts';
import type { NetworkWorld } from './net/sockets.ts';
import type { HostWorld } from './sim-host.ts';
import { SimHost } from './sim-host.ts';
import type { ProcessWorld } from './sim-process.ts';
import { SimProcess } from './sim-process.ts';
import type { TraceEntry } from './trace.ts';
import { Trace } from './trace.ts';

export interface SimWorldOptions {
  /** Random seed. The same seed repeats the run. */
  readonly seed: number | string;
  readonly network?: FabricOptions;
  /** Wall-clock time at the start, before clock skew. Default: 2026-01-01. */
  readonly startWallTimeMs?: number;
  /** How to hash synthetic content (see digests.ts). Default `modelled`. */
  readonly hashing?: Hashing;
  /** Whether using real clocks, timers, random numbers or the real network fails the run. Default true. */
  readonly guard?: boolean;
  /** Called for each trace entry. Use it to find where two runs with the same seed diverge. */
  readonly onTrace?: (entry: TraceEntry) => void;
}

export interface SimHostOptions {
  /** The machine's IPv4 address. Must be unique in this world. */
  readonly address: string;
  /** Default: no limit. */
  readonly upBytesPerSecond?: number;
  readonly downBytesPerSecond?: number;
  /** Region name, passed to `latencyMs.byRegion`. Default ''. */
  readonly region?: string;
  /** The NAT in front of the machine. Default 'none'. */
  readonly nat?: NatKind | NatOptions;
  readonly clockSkewMs?: number;
  readonly disk?: DiskOptions;
  /** Receives exceptions thrown by callbacks. By default they fail the run. */
  readonly onUncaught?: (error: unknown) => void;
}

export class SimWorld {
  readonly #options: SimWorldOptions;
  readonly #queue = new EventQueue();
  readonly #trace: Trace;
  readonly #fabric: Fabric;
  readonly #networkWorld: NetworkWorld;
  readonly #machines = new Map<string, Machine>();
  readonly #names = new Map<string, readonly string[]>();
  readonly #failures: unknown[] = [];
  /** One object shared by all hosts and disks, to save memory in large worlds. */
  readonly #shared: HostWorld & DiskWorld;
  readonly #processWorld: ProcessWorld;
  readonly #clock: LinkClock;
  readonly #onUncaught = (error: unknown) => void this.#failures.push(error);
  #nowMs = 0;
  #machineCount = 0;

  constructor(options: SimWorldOptions) {
    this.#options = options;
    this.#trace = new Trace(options.onTrace);
    const now = () => this.#nowMs;
    const components = { queue: this.#queue, now, seed: options.seed };
    this.#clock = { queue: this.#queue, now };
    this.#fabric = new Fabric(components, options.network ?? {});
    const { paths } = this.#fabric;
    this.#networkWorld = {
      machineAt: (address) => this.#machines.get(address),
      addressesOf: (name) => (name === 'localhost' ? ['127.0.0.1'] : this.#names.get(name)),
      datagrams: new Datagrams({ ...components, paths, trace: this.#trace }),
    };
    const startWallTimeMs = options.startWallTimeMs ?? Date.UTC(2026, 0, 1);
    this.#shared = {
      fabric: this.#fabric,
      trace: this.#trace,
      networkWorld: this.#networkWorld,
      digests: new Digests(options.hashing ?? 'modelled'),
      sources: new SyntheticSources(),
      now,
      wallTimeOf: ({ clockSkewMs }) => startWallTimeMs + this.#nowMs + clockSkewMs,
      randomOf: (label) => new RandomStream(options.seed, label),
    };
    const world = this;
    this.#processWorld = {
      queue: this.#queue,
      get nowMs() {
        return world.#nowMs;
      },
    };
  }

  /** Virtual milliseconds since the world began. */
  get nowMs(): number {
    return this.#nowMs;
  }

  /** Creates a machine and starts its first process. Throws `address-in-use` or `address-unavailable`. */
  createHost(options: SimHostOptions): SimHost {
    const { address } = options;
    if (addressFamily(address) !== 4 || isLoopback(address))
      throw new HostError(
        'address-unavailable',
        `Invalid machine address ${address}. Use a non-loopback IPv4 address.`,
      );
    if (this.#machines.has(address))
      throw new HostError('address-in-use', `A machine already has the address ${address}. Choose another.`);
    const { seed } = this.#options;
    const machine = new Machine({
      ordinal: this.#machineCount++,
      owners: this.#machines,
      address,
      clock: this.#clock,
      random: new RandomStream(seed, `network/${address}`),
      region: this.#fabric.paths.regionOf(options.region ?? ''),
      nat: natOf(options.nat),
      diskOf: (owner) => new SimDisk(this.#shared, owner, options.disk),
      upBytesPerSecond: options.upBytesPerSecond,
      downBytesPerSecond: options.downBytesPerSecond,
    });
    machine.clockSkewMs = options.clockSkewMs ?? 0;
    this.#machines.set(address, machine);
    return this.#start(machine, options, 1);
  }

  /** Puts a machine behind a new NAT without mappings, or removes its NAT. */
  setNat({ address }: SimHost, nat: SimHostOptions['nat']): void {
    this.#machines.get(address)!.nat = natOf(nat);
  }

  /** Sets the addresses that `Network.resolve` returns for a name. An empty list removes the name. */
  setName(name: string, addresses: readonly string[]): void {
    this.#names.set(name, addresses);
  }

  /** Blocks traffic between two groups in both directions. Returns a function that heals this partition. */
  partition(groupA: Iterable<string>, groupB: Iterable<string>): () => void {
    const a = [...groupA];
    const b = [...groupB];
    const heals = [this.#fabric.paths.cut({ from: a, to: b }), this.#fabric.paths.cut({ from: b, to: a })];
    return () => {
      for (const heal of heals) heal();
    };
  }

  /** Blocks traffic in one direction only. Returns a function that heals this cut. */
  cutOneWay(from: Iterable<string>, to: Iterable<string>): () => void {
    return this.#fabric.paths.cut({ from, to });
  }

  /** Heals all partitions and one-way cuts. */
  heal(): void {
    this.#fabric.paths.healAll();
  }

  /** Calls `action` at a virtual time, outside any process. Useful for injecting faults. */
  at(timeMs: number, action: () => void): void {
    this.#queue.add(Math.max(timeMs, this.#nowMs), action);
  }

  /**
   * Runs events until a stop condition is met or no events are left. Rejects on the first uncaught exception
   * or call that bypasses the Host interface.
   */
  run(options: RunOptions = {}): Promise<RunResult> {
    return drive(
      {
        queue: this.#queue,
        guard: this.#options.guard ?? true,
        failures: this.#failures,
        advanceTo: (timeMs) => {
          this.#nowMs = timeMs;
        },
      },
      options,
    );
  }

  /**
   * Runs until `promise` settles and returns its result. Rejects if the events run out or `untilMs` passes
   * first.
   */
  async complete<T>(promise: Promise<T>, options: { readonly untilMs?: number } = {}): Promise<T> {
    let isSettled = false;
    const settled = () => {
      isSettled = true;
    };
    promise.then(settled, settled);
    const { reason } = await this.run({ ...options, until: () => isSettled });
    if (!isSettled)
      throw new Error(
        reason === 'idle'
          ? 'The awaited promise cannot settle: the world has no events left.'
          : `The awaited promise had not settled at ${this.#nowMs} ms.`,
      );
    return promise;
  }

  /** Returns a hash of the network traffic and process events so far, as 16 hex digits. */
  traceHash(): string {
    return this.#trace.hash();
  }

  #start(machine: Machine, options: SimHostOptions, generation: number): SimHost {
    const process = new SimProcess(this.#processWorld, options.onUncaught ?? this.#onUncaught);
    machine.isOn = true;
    this.#trace.add(this.#nowMs, 'start', machine, machine, generation);
    const restart = () => this.#start(machine, options, generation + 1);
    return new SimHost(this.#shared, { machine, process, generation, restart });
  }
}
