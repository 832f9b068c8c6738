/**
 * Runs all of Skep in one simulated world: a control API, a fleet of machines and one cluster of agents. They
 * run production code. The world observes them from outside and checks invariants on what it sees.
 */
import { type ApiClient, ApiError, ClusterSpec, CONTROL_API_NODE } from '@skep/contract';
import { formatActor } from '@skep/control-api';
import type { Host } from '@skep/host';
import type { FabricOptions, SimHost, TraceEntry } from '../host/index.ts';
import { RandomStream, SimWorld } from '../host/index.ts';
import { CONTROL_ADDRESS, type ControlOptions, ControlPlane } from './control-plane.ts';
import { sharedEigenTrust } from './eigentrust.ts';
import { Fleet, type FleetMachine, type FleetOptions } from './fleet.ts';
import type { WorldHooks } from './hooks.ts';
import { Impairments } from './impairments.ts';
import { type ClusterFault, Injection } from './injection.ts';
import type { Invariant } from './invariant.ts';
import { Ledger } from './ledger.ts';
import { Monitor, type Violation } from './monitor.ts';
import { DurableRows, type DurableRowsOptions } from './store.ts';
import { watchedHost } from './watched-host.ts';
import { Wire } from './wire.ts';

export interface ClusterWorldOptions {
  readonly seed: number | string;
  readonly spec?: Partial<ClusterSpec>;
  readonly network?: FabricOptions;
  readonly fleet?: FleetOptions;
  readonly rows?: DurableRowsOptions;
  readonly control?: ControlOptions;
  /** Called for each trace entry. */
  readonly onTrace?: (entry: TraceEntry) => void;
  readonly invariants?: readonly Invariant[];
  /** Creates the hooks. `world` is still under construction, so do not use it until a hook runs. */
  readonly hooks?: (world: ClusterWorld) => WorldHooks;
}

const CLUSTER_NAME = 'bees';

export class ClusterWorld {
  readonly world: SimWorld;
  readonly fleet: Fleet;
  readonly ledger = new Ledger();
  readonly wire = new Wire({
    now: () => this.world.nowMs,
    uidAt: (host) => this.#senders.get(host)?.ref.clusterUid,
  });
  readonly rows: DurableRows;
  readonly control: ControlPlane;
  readonly impairments = new Impairments(() => this.nowMs);
  readonly monitor: Monitor = new Monitor(this);
  readonly violations: readonly Violation[] = this.monitor.violations;
  /** The log of the run: one line for each event, fault, machine change and control API error. */
  readonly story: string[] = [];
  /** The spec as requested. A hook may change it on its way to the control API. */
  readonly requestedSpec: Partial<ClusterSpec>;
  /** The spec that invariants check against. Set it after you recreate the cluster. */
  spec: ClusterSpec;
  readonly #hooks: WorldHooks;
  readonly #injection = new Injection(this);
  /** The machine that last booted at each address. */
  readonly #senders = new Map<string, FleetMachine>();

  private constructor(options: ClusterWorldOptions) {
    const { seed } = options;
    this.requestedSpec = options.spec ?? {};
    this.spec = ClusterSpec.parse({ name: CLUSTER_NAME, ...options.spec });
    this.world = new SimWorld({
      seed,
      ...(options.network === undefined ? {} : { network: options.network }),
      ...(options.onTrace === undefined ? {} : { onTrace: options.onTrace }),
    });
    this.#hooks = options.hooks?.(this) ?? {};
    this.fleet = new Fleet(
      { world: this.world, seed },
      {
        ...options.fleet,
        hostFor: (host) => this.#injection.shape(host),
        watch: (host, machine) => this.#watchAgent(host, machine),
        eigenTrust: sharedEigenTrust(this),
      },
    );
    this.rows = new DurableRows(seed, options.rows);
    for (const invariant of options.invariants ?? []) this.watch(invariant);
    this.control = new ControlPlane(
      {
        world: this.world,
        fleet: this.fleet,
        rows: this.rows,
        random: new RandomStream(seed, 'cluster-world'),
        hooks: this.#hooks,
        observe: this.wire.layer((request) => this.monitor.onRequest(request)),
        shape: (host) => this.#injection.shape(host),
        log: (line) => this.log(line),
      },
      options.control,
    );
    this.rows.onCommit((commit) => {
      const changes = this.ledger.apply(commit, this.nowMs);
      for (const { kind, slot, generation, data } of commit.events) {
        this.log(`${kind} ${slot === undefined ? '' : `${slot}@${generation} `}${JSON.stringify(data)}`);
      }
      this.monitor.onCommit(commit.events, changes);
    });
    this.fleet.onChange((machine, change) => {
      this.log(`${machine.name} ${machine.ref.slot}@${machine.ref.generation} ${machine.evidence ?? change}`);
      this.monitor.onFleet(machine, change);
    });
  }

  /** Starts the control API only. The caller then creates a cluster that matches `options.spec`. */
  static async open(options: ClusterWorldOptions): Promise<ClusterWorld> {
    const world = new ClusterWorld(options);
    await world.world.complete(world.control.start());
    return world;
  }

  /** Starts the control API and creates the cluster. Does not wait for the machines to boot. */
  static async create(options: ClusterWorldOptions): Promise<ClusterWorld> {
    const world = await ClusterWorld.open(options);
    const { client } = world;
    const body = { name: CLUSTER_NAME, ...options.spec };
    // Retry, because the simulated store can fail at random.
    const create = async (): Promise<ClusterSpec> => {
      for (;;) {
        try {
          return (await client.createCluster({ body })).spec;
        } catch (error) {
          if (!(error instanceof ApiError) || error.problem?.code !== 'store-unavailable') throw error;
        }
      }
    };
    world.spec = await world.world.complete(create());
    return world;
  }

  /** An admin client. It runs on its own machine, which faults never affect. */
  get client(): ApiClient {
    return this.control.client;
  }

  get nowMs(): number {
    return this.world.nowMs;
  }

  /** Slot names, starting with the bootstrap slots. */
  get slots(): readonly string[] {
    return [...this.ledger.slots.keys()];
  }

  /** The slot whose machine holds the lease, if any does. */
  get leader(): string | undefined {
    const holder = this.ledger.lease?.holder;
    const slot = holder?.kind === 'machine' ? holder.slot : undefined;
    return slot !== undefined && this.ledger.slots.has(slot) ? slot : undefined;
  }

  /** Returns the slot's machine, if it has booted and has not exited. */
  machineIn(slot: string): FleetMachine | undefined {
    return this.fleet.living().find(({ ref, state }) => ref.slot === slot && state === 'alive');
  }

  /** Returns the current host of a slot or of the control API. The host may be paused or dead. */
  hostOf(node: string): SimHost | undefined {
    return node === CONTROL_API_NODE ? this.control.host : this.machineIn(node)?.host;
  }

  /** The addresses at which a fault hits a node. A slot has several if a stray of it is still running. */
  addressesOf(node: string): readonly string[] {
    const kept =
      node === CONTROL_API_NODE ? CONTROL_ADDRESS : this.ledger.slots.get(node)?.addresses.listen.host;
    return kept === undefined ? this.fleet.addressesOf(node) : [kept];
  }

  /**
   * Returns the reason why the cluster is not healed, or undefined if it is. In a healed cluster, every slot
   * has exactly one serving machine, no effects (launcher calls) are pending, and a ring member holds the
   * lease.
   */
  unhealed(): string | undefined {
    const living = this.fleet.living();
    for (const slot of this.ledger.slots.values()) {
      const row = this.ledger.current(slot);
      if (row?.state !== 'serving') return `${slot.slot}@${slot.generation} is ${row?.state ?? 'unknown'}`;
      const machines = living.filter(({ ref }) => ref.slot === slot.slot);
      const [machine] = machines;
      if (machines.length !== 1) return `${slot.slot} has ${machines.length} machines`;
      if (machine!.ref.generation !== slot.generation)
        return `${slot.slot} has a machine of another generation`;
    }
    if (this.ledger.effectCount > 0) return `${this.ledger.effectCount} effects are pending`;
    const { holder } = this.ledger.lease ?? {};
    const holds = [...this.ledger.slots.values()].some(
      (slot) =>
        holder?.kind === 'machine' && slot.slot === holder.slot && slot.generation === holder.generation,
    );
    if (!holds || this.nowMs > this.ledger.leaseGrantedAtMs + this.spec.leaseMs)
      return `no ring member holds a valid lease (last holder: ${formatActor(holder)})`;
    return undefined;
  }

  /** Adds an invariant to check from now on. */
  watch(invariant: Invariant): void {
    this.monitor.watch(invariant);
  }

  inject(fault: ClusterFault): void {
    this.#injection.inject(fault);
  }

  /** Calls `action` after `delayMs` of virtual time. */
  in(delayMs: number, action: () => void): void {
    this.world.at(this.nowMs + delayMs, action);
  }

  crash(slot: string, kind: 'process' | 'machine'): void {
    const machine = this.machineIn(slot);
    if (machine !== undefined) this.fleet.crash(machine, kind);
  }

  log(line: string): void {
    this.story.push(`${(this.nowMs / 1_000).toFixed(3)} ${line}`);
  }

  #watchAgent(host: Host, machine: FleetMachine): Host {
    const { slot } = machine.ref;
    this.#senders.set(machine.address, machine);
    const watcher = { ...this.monitor.watcherOf(machine), onWritten: () => this.#injection.wrote(slot) };
    const ringPort = this.ledger.slots.get(slot)?.addresses.ringPort;
    const watched = watchedHost(host, watcher, ringPort);
    return this.#hooks.host?.(watched, machine) ?? watched;
  }
}
