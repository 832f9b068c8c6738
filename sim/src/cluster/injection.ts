/**
 * Injects faults into a simulated cluster. It supports the control API's fault types, and environment faults
 * (store, launcher, power) that only a simulator can cause. The simulated world crashes, pauses and
 * partitions machines. ShapedHost applies `degrade`, `clock` and `disk`, with the same code as on real
 * machines.
 */
import {
  CONTROL_API_NODE,
  type Conditions,
  combineConditions,
  type Fault,
  unknownFault,
} from '@skep/contract';
import type { Host } from '@skep/host';
import { ShapedHost } from '@skep/host/shaped';
import type { SimHost } from '../host/index.ts';
import type { ClusterParts } from './cluster-parts.ts';
import type { LauncherOutage } from './fleet.ts';
import type { StoreOutage } from './store.ts';

/** Use this instead of a slot name to target the node that holds the lease when the fault starts. */
export const LEADER_NODE = 'leader';

export type EnvironmentFault =
  /** The control API's store cannot be reached. */
  | { readonly kind: 'store-outage'; readonly way: StoreOutage; readonly forMs: number }
  /** The runner's API is unreachable or loses responses. */
  | { readonly kind: 'launcher-outage'; readonly way: LauncherOutage; readonly forMs: number }
  /** Machines lose power and reboot, either now or after their agent's next `writeAtomic`. */
  | {
      readonly kind: 'reboot';
      readonly nodes: readonly string[];
      readonly disk: 'keep' | 'lose';
      readonly downMs: number;
      readonly when: 'now' | 'next-write';
    }
  /**
   * The runner reports machines as terminated, but they keep running. For `forMs` they can reach the ring but
   * not the control API, which would order them to stop.
   */
  | { readonly kind: 'stray'; readonly nodes: readonly string[]; readonly forMs: number }
  /** A second control API process runs on the same store. Agents use only the first. */
  | { readonly kind: 'second-control'; readonly forMs: number }
  /** Agents receive SIGTERM. */
  | { readonly kind: 'terminate'; readonly nodes: readonly string[] }
  /** The control API handles the nodes' reports and redeployment requests, but the responses are lost. */
  | { readonly kind: 'lost-answers'; readonly nodes: readonly string[]; readonly forMs: number };

export type ClusterFault = Fault | EnvironmentFault;

type FaultOfKind<K extends Fault['kind']> = Extract<Fault, { kind: K }>;

export class Injection {
  readonly #cluster: ClusterParts;
  /** Conditions of the current faults, by address. */
  readonly #faults = new Map<string, Set<Conditions>>();
  /** Host of the latest process, by address. */
  readonly #hosts = new Map<string, ShapedHost>();
  readonly #awaitingWrite = new Map<string, () => void>();

  constructor(cluster: ClusterParts) {
    this.#cluster = cluster;
  }

  /** Starts a fault now. Timed faults expire on their own. */
  inject(fault: ClusterFault): void {
    const cluster = this.#cluster;
    cluster.log(`FAULT ${describeFault(fault)}`);
    switch (fault.kind) {
      case 'crash':
        for (const node of this.#targets(fault.nodes)) this.#crash(node, fault.power === true);
        break;
      case 'restart':
        for (const node of this.#targets(fault.nodes)) {
          this.#crash(node, fault.power === true);
          if (fault.disk !== 'lose' || node === CONTROL_API_NODE) continue;
          for (const address of cluster.addressesOf(node)) cluster.fleet.eraseDisk(address);
        }
        break;
      case 'pause':
        for (const node of this.#targets(fault.nodes)) this.#pause(node, fault.forMs);
        break;
      case 'partition':
        this.#partition(fault);
        break;
      case 'degrade':
        this.#degrade(fault);
        break;
      case 'clock':
        this.#addConditions(this.#targets(fault.nodes), fault.forMs, () => ({
          clock: { skewMs: fault.skewMs },
        }));
        break;
      case 'disk': {
        const { kind: _kind, nodes, forMs, ...disk } = fault;
        this.#addConditions(this.#targets(nodes), forMs, () => ({ disk }));
        break;
      }
      case 'store-outage':
        cluster.rows.startOutage(fault.way, cluster.nowMs, fault.forMs);
        break;
      case 'launcher-outage':
        cluster.fleet.startOutage(fault.way, fault.forMs);
        break;
      case 'reboot':
        for (const node of this.#targets(fault.nodes)) this.#reboot(node, fault);
        break;
      case 'stray': {
        const targets = this.#targets(fault.nodes);
        const { forMs } = fault;
        this.#partition({ kind: 'partition', nodes: targets, from: [CONTROL_API_NODE], way: 'both', forMs });
        for (const target of targets) this.#stray(target);
        break;
      }
      case 'second-control':
        cluster.control.runSecond(fault.forMs);
        break;
      case 'terminate':
        for (const node of this.#targets(fault.nodes)) this.#terminate(node);
        break;
      case 'lost-answers':
        for (const node of this.#targets(fault.nodes)) cluster.wire.dropResponses(node, fault.forMs);
        break;
      case 'stop':
      case 'move':
      case 'reset':
      case 'custom':
        throw new Error(
          `A ${fault.kind} fault needs a program, and the simulator runs none. Use another runner.`,
        );
      default:
        unknownFault(fault);
    }
  }

  /** Call this after each `writeAtomic` of a slot's agent. It triggers a pending `next-write` reboot. */
  wrote(slot: string): void {
    const due = this.#awaitingWrite.get(slot);
    this.#awaitingWrite.delete(slot);
    due?.();
  }

  /** Wraps the host of a new process, so that the faults at its address apply to it. */
  shape(host: SimHost): Host {
    const shaped = new ShapedHost(host);
    this.#hosts.set(host.address, shaped);
    this.#apply(host.address);
    return shaped;
  }

  /** Resolves `LEADER_NODE` and drops slots that do not exist now. The result may be empty. */
  #targets(nodes: readonly string[]): string[] {
    const { leader, slots } = this.#cluster;
    const named = new Set(nodes.map((node) => (node === LEADER_NODE ? (leader ?? slots[0]) : node)));
    return [...slots, CONTROL_API_NODE].filter((target) => named.has(target));
  }

  #others(targets: readonly string[]): string[] {
    return [...this.#cluster.slots, CONTROL_API_NODE].filter((target) => !targets.includes(target));
  }

  #crash(target: string, power: boolean): void {
    if (target === CONTROL_API_NODE) this.#cluster.control.crash();
    else this.#cluster.crash(target, power ? 'machine' : 'process');
  }

  #terminate(slot: string): void {
    const machine = this.#cluster.machineIn(slot);
    if (machine !== undefined) this.#cluster.fleet.terminate(machine);
  }

  #stray(slot: string): void {
    const machine = this.#cluster.machineIn(slot);
    if (machine !== undefined) this.#cluster.fleet.stray(machine);
  }

  #pause(target: string, forMs: number): void {
    const { world, impairments } = this.#cluster;
    const host = this.#cluster.hostOf(target);
    if (host === undefined || host.state !== 'running') return;
    host.pause();
    impairments.begin(target);
    world.at(world.nowMs + forMs, () => {
      impairments.end(target);
      // If the paused process was killed in the meantime, this has no effect.
      host.resume();
    });
  }

  #partition({ nodes, from, way, forMs }: FaultOfKind<'partition'>): void {
    const { world } = this.#cluster;
    const inside = this.#targets(nodes);
    const outside = from === undefined ? this.#others(inside) : this.#targets(from);
    this.#markImpaired([...inside, ...outside], forMs);
    this.#during(forMs, () => {
      const [here, there] = [this.#addressesOf(inside), this.#addressesOf(outside)];
      return [
        ...(way === 'in' ? [] : [world.cutOneWay(here, there)]),
        ...(way === 'out' ? [] : [world.cutOneWay(there, here)]),
      ];
    });
  }

  #degrade({ kind: _kind, nodes, with: others, forMs, ...worse }: FaultOfKind<'degrade'>): void {
    const { upBytesPerSecond, downBytesPerSecond, ...path } = worse;
    const here = this.#targets(nodes);
    const there = others === undefined ? this.#others([]) : this.#targets(others);
    const ends = [...new Set([...here, ...there])];
    for (const end of ends) {
      const remotes = [...(here.includes(end) ? there : []), ...(there.includes(end) ? here : [])];
      this.#addConditions([end], forMs, () => ({
        ...(here.includes(end) && { link: { upBytesPerSecond, downBytesPerSecond } }),
        paths: [{ with: this.#addressesOf(remotes.filter((remote) => remote !== end)), ...path }],
      }));
    }
    if (Object.keys(path).length > 0) this.#markImpaired(ends, forMs);
  }

  #reboot(slot: string, { disk, downMs, when }: Extract<EnvironmentFault, { kind: 'reboot' }>): void {
    const reboot = () => {
      const machine = this.#cluster.machineIn(slot);
      if (machine !== undefined) this.#cluster.fleet.reboot(machine, disk, downMs);
    };
    if (when === 'now') reboot();
    else this.#awaitingWrite.set(slot, reboot);
  }

  #markImpaired(targets: readonly string[], forMs: number): void {
    const { world, impairments } = this.#cluster;
    for (const target of targets) impairments.begin(target);
    world.at(world.nowMs + forMs, () => {
      for (const target of targets) impairments.end(target);
    });
  }

  /** Applies `conditions` to machines for a time, on top of their other faults. */
  #addConditions(targets: readonly string[], forMs: number, conditionsOf: () => Conditions): void {
    this.#during(forMs, () => {
      const conditions = conditionsOf();
      return this.#addressesOf(targets).map((address) => {
        const faults = this.#faults.get(address) ?? new Set();
        this.#faults.set(address, faults.add(conditions));
        this.#apply(address);
        return () => {
          faults.delete(conditions);
          this.#apply(address);
        };
      });
    });
  }

  /** Applies a fault for a time, and again whenever an address changes hands. `apply` returns how to undo it. */
  #during(forMs: number, apply: () => readonly (() => void)[]): void {
    const { fleet, world } = this.#cluster;
    let undos = apply();
    const replace = (next: typeof undos) => {
      for (const undo of undos) undo();
      undos = next;
    };
    const unwatch = fleet.onChange((_, change) => {
      if (change === 'launched' && fleet.options.ownAddresses) replace(apply());
    });
    world.at(world.nowMs + forMs, () => {
      unwatch();
      replace([]);
    });
  }

  #apply(address: string): void {
    this.#hosts.get(address)?.setConditions(combineConditions([...(this.#faults.get(address) ?? [])]));
  }

  #addressesOf(targets: readonly string[]): string[] {
    return targets.flatMap((target) => this.#cluster.addressesOf(target));
  }
}

/** Formats a fault as one log line. */
function describeFault({ kind, ...rest }: ClusterFault): string {
  return `${kind} ${JSON.stringify(rest)}`;
}
