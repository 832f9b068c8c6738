/**
 * Faults of a simulated cluster: those of the API, and those of its surroundings (store, launcher, power), which only
 * a simulator can cause. The simulated world crashes, pauses and partitions machines. ShapedHost applies the faults
 * `degrade`, `clock` and `disk`, with the same code as on real machines.
 */
import { type Conditions, combineConditions, controlApiNode, type Fault } from '@skep/contract';
import type { Host } from '@skep/p2p-core/host';
import { ShapedHost } from '@skep/p2p-core/host/shaped';
import type { SimHost } from '../host/index.ts';
import type { ClusterWorld } from './cluster-world.ts';
import type { OutageWay } from './fleet.ts';
import type { StoreOutage } from './store.ts';

/** Whoever holds the lease when the fault comes; may stand for a slot in any fault. */
export const leaderNode = 'leader';

export type SurroundingsFault =
  /** The control API's store cannot be reached. */
  | { readonly kind: 'store-outage'; readonly way: StoreOutage; readonly forMs: number }
  /** The runner's own API cannot be reached, or loses its answers. */
  | { readonly kind: 'launcher-outage'; readonly way: OutageWay; readonly forMs: number }
  /** Machines lose power and come back as the same machines, at once or after their agents' next small write. */
  | {
      readonly kind: 'reboot';
      readonly nodes: readonly string[];
      readonly disk: 'keep' | 'lose';
      readonly downMs: number;
      readonly when: 'now' | 'next-write';
    }
  /**
   * The runner takes machines for ended that run on, out of its reach; so long they are cut off from the control
   * API too, which cannot tell them that they are over, and not from the ring.
   */
  | { readonly kind: 'stray'; readonly nodes: readonly string[]; readonly forMs: number }
  /** For a while there are two processes of the control API; agents know one. */
  | { readonly kind: 'second-control'; readonly forMs: number }
  /** Agents are told to end by their hosts, as SIGTERM does. */
  | { readonly kind: 'terminate'; readonly nodes: readonly string[] }
  /** What nodes ask of the control API is done, but they are not told; of leases they are. */
  | { readonly kind: 'lost-answers'; readonly nodes: readonly string[]; readonly forMs: number };

export type ClusterFault = Fault | SurroundingsFault;

type Lasting<K extends Fault['kind']> = Extract<Fault, { kind: K }>;

export class Injection {
  readonly #cluster: ClusterWorld;
  /** Conditions of the current faults, by address. */
  readonly #faults = new Map<string, Set<Conditions>>();
  /** Host of the latest process, by address. */
  readonly #hosts = new Map<string, ShapedHost>();
  readonly #awaitingWrite = new Map<string, () => void>();

  constructor(cluster: ClusterWorld) {
    this.#cluster = cluster;
  }

  /** Begins now; ends by itself where it lasts. */
  inject(fault: ClusterFault): void {
    const cluster = this.#cluster;
    cluster.tell(`FAULT ${describeFault(fault)}`);
    switch (fault.kind) {
      case 'crash':
        for (const node of this.#places(fault.nodes)) this.#crash(node, fault.power === true);
        break;
      case 'restart':
        for (const node of this.#places(fault.nodes)) {
          this.#crash(node, false);
          if (fault.disk === 'lose' && node !== controlApiNode) {
            cluster.fleet.eraseDisk(cluster.addressOf(node));
          }
        }
        break;
      case 'pause':
        for (const node of this.#places(fault.nodes)) this.#pause(node, fault.forMs);
        break;
      case 'partition':
        this.#partition(fault);
        break;
      case 'degrade':
        this.#degrade(fault);
        break;
      case 'clock':
        this.#worsen(this.#places(fault.nodes), fault.forMs, { clock: { skewMs: fault.skewMs } });
        break;
      case 'disk': {
        const { kind: _kind, nodes, forMs, ...disk } = fault;
        this.#worsen(this.#places(nodes), forMs, { disk });
        break;
      }
      case 'store-outage':
        cluster.rows.goOut(fault.way, cluster.nowMs, fault.forMs);
        break;
      case 'launcher-outage':
        cluster.fleet.goOut(fault.way, fault.forMs);
        break;
      case 'reboot':
        for (const node of this.#places(fault.nodes)) this.#reboot(node, fault);
        break;
      case 'stray': {
        const places = this.#places(fault.nodes);
        const { forMs } = fault;
        this.#partition({ kind: 'partition', nodes: places, from: [controlApiNode], way: 'both', forMs });
        for (const place of places) this.#stray(place);
        break;
      }
      case 'second-control':
        cluster.control.runSecond(fault.forMs);
        break;
      case 'terminate':
        for (const node of this.#places(fault.nodes)) this.#terminate(node);
        break;
      case 'lost-answers':
        for (const node of this.#places(fault.nodes)) cluster.wire.loseAnswers(node, fault.forMs);
        break;
    }
  }

  /** Told of each small file that a slot's machine wrote. */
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

  /** Those that are there: slots come and go, and for a moment there may be none. */
  #places(nodes: readonly string[]): string[] {
    const { leader, slots } = this.#cluster;
    const named = new Set(nodes.map((node) => (node === leaderNode ? (leader ?? slots[0]) : node)));
    return [...slots, controlApiNode].filter((place) => named.has(place));
  }

  #others(places: readonly string[]): string[] {
    return [...this.#cluster.slots, controlApiNode].filter((place) => !places.includes(place));
  }

  #crash(place: string, power: boolean): void {
    if (place === controlApiNode) this.#cluster.control.crash();
    else this.#cluster.crash(place, power ? 'machine' : 'process');
  }

  #terminate(slot: string): void {
    const machine = this.#cluster.machineIn(slot);
    if (machine !== undefined) this.#cluster.fleet.terminate(machine);
  }

  #stray(slot: string): void {
    const machine = this.#cluster.machineIn(slot);
    if (machine !== undefined) this.#cluster.fleet.stray(machine);
  }

  #pause(place: string, forMs: number): void {
    const { world, impairments } = this.#cluster;
    const host = this.#cluster.hostOf(place);
    if (host === undefined || host.state !== 'running') return;
    host.pause();
    impairments.begin(place);
    world.at(world.nowMs + forMs, () => {
      impairments.end(place);
      // A process that took over the machine meanwhile runs already.
      host.resume();
    });
  }

  #partition({ nodes, from, way, forMs }: Lasting<'partition'>): void {
    const { world } = this.#cluster;
    const inside = this.#places(nodes);
    const outside = from === undefined ? this.#others(inside) : this.#places(from);
    const [here, there] = [this.#addressesOf(inside), this.#addressesOf(outside)];
    const heals: (() => void)[] = [];
    if (way !== 'in') heals.push(world.cutOneWay(here, there));
    if (way !== 'out') heals.push(world.cutOneWay(there, here));
    this.#holdBack([...inside, ...outside], forMs);
    world.at(world.nowMs + forMs, () => {
      for (const heal of heals) heal();
    });
  }

  #degrade({ kind: _kind, nodes, with: others, forMs, ...worse }: Lasting<'degrade'>): void {
    const { upBytesPerSecond, downBytesPerSecond, ...path } = worse;
    const here = this.#places(nodes);
    const there = others === undefined ? this.#others(here) : this.#places(others);
    this.#worsen(here, forMs, {
      link: { upBytesPerSecond, downBytesPerSecond },
      paths: [{ with: this.#addressesOf(there), ...path }],
    });
    this.#worsen(there, forMs, { paths: [{ with: this.#addressesOf(here), ...path }] });
    if (Object.keys(path).length > 0) this.#holdBack([...here, ...there], forMs);
  }

  #reboot(slot: string, { disk, downMs, when }: Extract<SurroundingsFault, { kind: 'reboot' }>): void {
    const reboot = () => {
      const machine = this.#cluster.machineIn(slot);
      if (machine !== undefined) this.#cluster.fleet.reboot(machine, disk, downMs);
    };
    if (when === 'now') reboot();
    else this.#awaitingWrite.set(slot, reboot);
  }

  #holdBack(places: readonly string[], forMs: number): void {
    const { world, impairments } = this.#cluster;
    for (const place of places) impairments.begin(place);
    world.at(world.nowMs + forMs, () => {
      for (const place of places) impairments.end(place);
    });
  }

  /** Applies `conditions` to machines for a time, on top of their other faults. */
  #worsen(places: readonly string[], forMs: number, conditions: Conditions): void {
    const { world } = this.#cluster;
    for (const address of this.#addressesOf(places)) {
      const faults = this.#faults.get(address) ?? new Set();
      this.#faults.set(address, faults.add(conditions));
      this.#apply(address);
      world.at(world.nowMs + forMs, () => {
        faults.delete(conditions);
        this.#apply(address);
      });
    }
  }

  #apply(address: string): void {
    this.#hosts.get(address)?.setConditions(combineConditions([...(this.#faults.get(address) ?? [])]));
  }

  #addressesOf(places: readonly string[]): string[] {
    return places.map((place) => this.#cluster.addressOf(place));
  }
}

/** One line, for a story. */
export function describeFault({ kind, ...rest }: ClusterFault): string {
  return `${kind} ${JSON.stringify(rest)}`;
}
