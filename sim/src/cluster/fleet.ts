/**
 * The simulated cloud provider. It stores the machine for each launch token, with its exit reason and log,
 * and survives control API crashes. Each machine runs the unmodified agent on a SimHost, at its slot's
 * address or at one of its own.
 */

import type { Abilities, AgentConfig, LinkConditions, Member } from '@skep/contract';
import type { LaunchRequest, MachineRef } from '@skep/control-api';
import type { Host } from '@skep/host';
import {
  type Agent,
  type AgentComponents,
  createLog,
  startAgent,
  startAttackingNode,
} from '@skep/node-agent';
import { type StartStrategy, strategyStarter } from '@skep/node-agent/strategy';
import type { SimHost, SimWorld } from '../host/index.ts';
import { RandomStream } from '../host/index.ts';
import { type Distribution, drawMs } from './distribution.ts';

export interface FleetOptions {
  /** Time from the launch until the agent starts. @default 50 to 1500 */
  readonly bootMs?: Distribution;
  /** Time from a machine's exit until the launcher reports it. @default 20 to 2000 */
  readonly exitReportMs?: Distribution;
  /** Delay before the launcher acts on a stop request. @default 0 */
  readonly stopMs?: Distribution;
  /** Response time of launch and list calls. @default 10 */
  readonly responseMs?: Distribution;
  /** Fraction of launches that fail without starting a machine. */
  readonly launchFailureRate?: number;
  /** Fraction of launches that report a failure although the machine boots. */
  readonly unknownOutcomeRate?: number;
  /**
   * Gives each machine its own address and an empty disk, as Kubernetes does. Addresses are reused as soon as
   * they are free. By default, a slot keeps its address and its disk.
   */
  readonly ownAddresses?: boolean;
  /** Prepares the fleet for rolling updates: the launcher reports images, and each new machine has an empty disk. */
  readonly updates?: Pick<Abilities, 'minReadyMs' | 'startMs'>;
  /** Max offset of a machine's wall clock, ahead or behind. @default 0 */
  readonly clockSkewMs?: number;
  /** Returns the bandwidth limits of a slot. @default no limits */
  readonly linkOf?: (node: Pick<Member, 'slot' | 'group'>) => LinkConditions;
  readonly eigenTrust?: AgentComponents['eigenTrust'];
  /** Returns the observer of a machine's DHT lookups. */
  readonly lookupWatcherOf?: (machine: FleetMachine) => AgentComponents['watchLookup'];
  /** Wraps a machine's host, to observe its traffic or to inject faults. */
  readonly hostFor?: (host: SimHost, machine: FleetMachine) => Host;
  /** Wraps the host between the agent and the injected faults. See `AgentComponents.watch`. */
  readonly watch?: (host: Host, machine: FleetMachine) => Host;
}

/** Options that imitate real runners. The numbers are estimates, not measurements. */
export const fleetPresets = {
  /** Local processes. */
  process: { bootMs: [150, 600], exitReportMs: [1, 20] },
  /**
   * EC2: slow API calls and boots, late state changes, and occasional capacity errors or lost responses. The
   * times under `byRunner.aws` in scenarios/ follow from the maximums here.
   */
  aws: {
    responseMs: { kind: 'log-normal', medianMs: 900, sigma: 0.5, maxMs: 10_000 },
    bootMs: { kind: 'log-normal', medianMs: 70_000, sigma: 0.35, maxMs: 180_000 },
    exitReportMs: { kind: 'exponential', meanMs: 4_000, minMs: 500, maxMs: 60_000 },
    stopMs: { kind: 'log-normal', medianMs: 40_000, sigma: 0.6, maxMs: 120_000 },
    launchFailureRate: 0.01,
    unknownOutcomeRate: 0.005,
    clockSkewMs: 20,
  },
} as const satisfies Record<string, FleetOptions>;

export type MachineState = 'booting' | 'alive' | 'exited';

export interface FleetMachine {
  readonly ref: MachineRef;
  readonly request: LaunchRequest;
  readonly name: string;
  readonly address: string;
  readonly image: number;
  readonly state: MachineState;
  /** Undefined until the machine boots. */
  readonly host: SimHost | undefined;
  /** The exit reason. Undefined until the machine exits. */
  readonly evidence: string | undefined;
  /** This time and the following ones are in virtual ms. */
  readonly launchedAtMs: number;
  readonly exitedAtMs: number | undefined;
  /** When the last reboot began, if there was one. */
  readonly rebootedAtMs: number | undefined;
  /** Whether the agent has received SIGTERM. */
  readonly isTerminating?: boolean;
  /** Whether a strategy chooses the peers that this machine uploads to. */
  readonly choosesPeers?: boolean;
  /** Undefined unless the agent is running. */
  readonly agent: Agent | undefined;
}

/** Listeners receive each change synchronously. */
export type FleetChange = 'launched' | 'booted' | 'exited';
export type FleetListener = (machine: FleetMachine, change: FleetChange) => void;

type Entry = { -readonly [K in keyof FleetMachine]: FleetMachine[K] } & {
  readonly request: LaunchRequest;
  readonly log: string[];
};

/**
 * How the runner behaves during an outage:
 * - `fail`: launch and stop calls fail and have no effect.
 * - `unknown`: a launch succeeds, but its response is lost.
 * - `late`: a launch appears to fail, but its request arrives later, twice.
 */
export type LauncherOutage = 'fail' | 'unknown' | 'late';

const KEPT_LOG_LINES = 200;
const SPARE_NETWORK = '10.200';

/** Each machine has a /24 of its own, because nodes treat the addresses of one /24 as one party. */
export function nthAddress(index: number): string {
  return `10.${1 + (index >> 8)}.${index & 255}.1`;
}

export class Fleet {
  /** The version of the image that new machines get. All versions run the same code. */
  image = 1;
  readonly #world: SimWorld;
  readonly #options: FleetOptions;
  readonly random: RandomStream;
  /** Machines by launch token. `called-off` marks a launch that was cancelled before it began. */
  readonly #byToken = new Map<string, Entry | 'called-off'>();
  /** The latest host at each address. The next machine at that address inherits its disk. */
  readonly #hosts = new Map<string, SimHost>();
  /** The latest machine at each address, if each machine has its own. */
  readonly #owners = new Map<string, FleetMachine>();
  readonly #listeners = new Set<FleetListener>();
  readonly #outages: { way: LauncherOutage; untilMs: number }[] = [];
  #count = 0;
  #startStrategy: StartStrategy | undefined;

  constructor(components: { world: SimWorld; seed: number | string }, options: FleetOptions = {}) {
    this.#world = components.world;
    this.#options = options;
    this.random = new RandomStream(components.seed, 'fleet');
  }

  get options(): FleetOptions {
    return this.#options;
  }

  get nowMs(): number {
    return this.#world.nowMs;
  }

  /** Returns the machines that are booting or alive. */
  living(): readonly FleetMachine[] {
    return this.all().filter(({ state }) => state !== 'exited');
  }

  all(): readonly FleetMachine[] {
    return [...this.#byToken.values()].filter((entry) => entry !== 'called-off');
  }

  of(token: string): FleetMachine | 'called-off' | undefined {
    return this.#byToken.get(token);
  }

  onChange(listener: FleetListener): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /** Starts an outage of the runner's API. */
  startOutage(way: LauncherOutage, forMs: number): void {
    this.#outages.push({ way, untilMs: this.nowMs + forMs });
  }

  hasOutage(way: LauncherOutage): boolean {
    return this.#outages.some((outage) => outage.way === way && outage.untilMs > this.nowMs);
  }

  /** Creates a machine that boots after a delay. Idempotent for each launch token. */
  launch(request: LaunchRequest): FleetMachine | 'called-off' {
    const { machine } = request;
    const known = this.#byToken.get(machine.token);
    if (known !== undefined) return known;
    this.#count += 1;
    const { host } = request.config.listen;
    const entry: Entry = {
      ref: machine,
      name: `sim-${this.#count}`,
      address: host === undefined ? this.#freeAddress() : this.#addressFor(host),
      image: this.image,
      state: 'booting',
      host: undefined,
      evidence: undefined,
      launchedAtMs: this.nowMs,
      exitedAtMs: undefined,
      rebootedAtMs: undefined,
      request,
      log: [],
      agent: undefined,
    };
    this.#byToken.set(machine.token, entry);
    if (host === undefined) this.#owners.set(entry.address, entry);
    const bootMs = drawMs(this.random, this.#options.bootMs ?? [50, 1_500]);
    this.#world.at(this.nowMs + bootMs, () => this.#boot(entry));
    this.#notify(entry, 'launched');
    return entry;
  }

  /** Delivers a launch request late and twice, like an SDK that retries automatically. */
  launchLate(request: LaunchRequest): void {
    const firstMs = this.random.between(200, 10_000);
    for (const afterMs of [firstMs, firstMs + this.random.between(0, 10_000)]) {
      this.#world.at(this.nowMs + afterMs, () => this.launch(request));
    }
  }

  /** Cancels a launch, unless its machine has booted. Returns the machine, if one was created. */
  cancel(token: string): FleetMachine | 'called-off' {
    const known = this.#byToken.get(token);
    if (known === undefined) this.#byToken.set(token, 'called-off');
    else if (known !== 'called-off' && known.state === 'booting') this.#exited(known, 'called off');
    return this.#byToken.get(token)!;
  }

  /**
   * Simulates SIGTERM. A paused agent handles it when it resumes. An agent that is still starting is killed.
   */
  terminate(machine: FleetMachine): void {
    const entry = this.#entry(machine);
    entry.host?.clock.setTimer(0, () => {
      entry.isTerminating = true;
      if (entry.agent === undefined) this.crash(entry);
      else entry.agent.stop();
    });
  }

  /** Simulates SIGKILL (`process`) or a power loss (`machine`). */
  crash(machine: FleetMachine, kind: 'process' | 'machine' = 'process'): void {
    const entry = this.#entry(machine);
    if (entry.state === 'exited') return;
    const evidence = kind === 'process' ? 'killed by SIGKILL' : 'lost power';
    entry.host?.crash({ kind, unsyncedLossRate: kind === 'machine' ? 0.5 : 0 });
    this.#exited(entry, evidence);
  }

  /**
   * Cuts the power, then restarts the agent with its original configuration after `downMs`. The machine keeps
   * its identity, and the launcher reports no exit.
   */
  reboot(machine: FleetMachine, disk: 'keep' | 'lose', downMs: number): void {
    const entry = this.#entry(machine);
    if (entry.state !== 'alive') return;
    entry.host!.crash({ kind: 'machine', unsyncedLossRate: 0.5 });
    entry.state = 'booting';
    entry.rebootedAtMs = this.nowMs;
    entry.isTerminating = false;
    entry.agent = undefined;
    if (disk === 'lose') this.eraseDisk(entry.address);
    this.#world.at(this.nowMs + downMs, () => this.#boot(entry));
  }

  /**
   * Makes a machine a stray: the runner reports it as terminated, but it keeps running. It stops when its
   * agent exits or when another machine takes its address.
   */
  stray(machine: FleetMachine): void {
    const entry = this.#entry(machine);
    if (entry.state !== 'alive') return;
    this.#exited(entry, 'reported as terminated');
  }

  /** Whether a process is running at the address. Strays count too. */
  isRunningAt(address: string): boolean {
    return this.#hosts.get(address)?.state === 'running';
  }

  /** The own addresses at which the latest machine belongs to the slot. */
  addressesOf(slot: string): string[] {
    return [...this.#owners.values()].filter(({ ref }) => ref.slot === slot).map(({ address }) => address);
  }

  /** Gives the next machine at this address an empty disk. */
  eraseDisk(address: string): void {
    this.#hosts.get(address)?.disk.erase();
  }

  /** Freezes the agent, like SIGSTOP. The simulated kernel keeps running. */
  pause(machine: FleetMachine): void {
    machine.host?.pause();
  }

  resume(machine: FleetMachine): void {
    machine.host?.resume();
  }

  /** Returns a machine's most recent log lines. */
  log(token: string): readonly string[] {
    const entry = this.#byToken.get(token);
    return entry === undefined || entry === 'called-off' ? [] : entry.log;
  }

  #entry(machine: FleetMachine): Entry {
    return machine as Entry;
  }

  /** Returns the slot's address, or a spare one if another machine still uses it. */
  #addressFor(address: string): string {
    const taken = this.living().some((machine) => machine.address === address);
    return taken ? `${SPARE_NETWORK}.${this.#count >> 8}.${this.#count & 255}` : address;
  }

  /** Draws from the addresses of exited machines and one new address. A stray keeps its address. */
  #freeAddress(): string {
    const free = [...this.#owners.values()]
      .filter(({ state, host }) => state === 'exited' && (host?.state ?? 'dead') === 'dead')
      .map(({ address }) => address);
    return free[Math.floor(this.random.float() * (free.length + 1))] ?? nthAddress(this.#owners.size);
  }

  #boot(entry: Entry): void {
    if (entry.state !== 'booting') return;
    const { machine, config, rules, emptyDisk } = entry.request;
    const isEmpty = emptyDisk || this.#options.updates !== undefined || config.listen.host === undefined;
    if (isEmpty && entry.rebootedAtMs === undefined) this.eraseDisk(entry.address);
    const host = this.#hosts.get(entry.address)?.restart() ?? this.#createHost(entry);
    this.#hosts.set(entry.address, host);
    // Another slot may have had this address.
    this.#world.setNat(host, config.nat);
    entry.host = host;
    entry.state = 'alive';
    const dataDirectory = `/data/${machine.slot}`;
    const agentConfig: AgentConfig = {
      ...config,
      listen: { ...config.listen, host: entry.address },
      dataDirectory,
      ...(rules.endsWithControlApi ? { ephemeralDirectory: dataDirectory } : {}),
    };
    const log = createLog(host.clock, (line) => {
      entry.log.push(line);
      if (entry.log.length > KEPT_LOG_LINES * 2) entry.log.splice(0, KEPT_LOG_LINES);
    });
    const end = (evidence: string) => {
      // Ignore the exit of a process from before the last reboot.
      if (entry.host !== host) return;
      host.crash();
      this.#exited(entry, evidence);
    };
    const { hostFor, eigenTrust } = this.#options;
    const watch = (shaped: Host) => this.#options.watch?.(shaped, entry) ?? shaped;
    const startStrategy: StartStrategy = (components, strategy) => {
      this.#startStrategy ??= strategyStarter();
      const running = this.#startStrategy(components, strategy);
      entry.choosesPeers = running.policies.chokePolicy !== undefined;
      return running;
    };
    const watchLookup = this.#options.lookupWatcherOf?.(entry);
    startAgent(
      {
        host: hostFor?.(host, entry) ?? host,
        log,
        eigenTrust,
        startAttackingNode,
        startStrategy,
        watch,
        watchLookup,
      },
      agentConfig,
    ).then(
      (agent) => {
        entry.agent = agent;
        agent.ended.then((how) => end(how === 'refused' ? 'exit code 1' : 'exit code 0'));
      },
      (error) => {
        log.warn('the agent could not start', { error: String(error) });
        end('exit code 1');
      },
    );
    this.#notify(entry, 'booted');
  }

  #createHost({ address, request }: Entry): SimHost {
    const { clockSkewMs: maxSkewMs = 0, linkOf } = this.#options;
    const skewMs = maxSkewMs === 0 ? 0 : this.random.between(-maxSkewMs, maxSkewMs);
    return this.#world.createHost({ address, clockSkewMs: skewMs, ...linkOf?.(request.config) });
  }

  #exited(entry: Entry, evidence: string): void {
    if (entry.state === 'exited') return;
    entry.state = 'exited';
    entry.evidence = evidence;
    entry.exitedAtMs = this.nowMs;
    entry.agent = undefined;
    this.#notify(entry, 'exited');
  }

  #notify(entry: Entry, change: Parameters<FleetListener>[1]): void {
    for (const listener of [...this.#listeners]) listener(entry, change);
  }
}
