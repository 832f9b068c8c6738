/** A launcher of fake machines that records its calls. The machines survive a restart of the control API. */

import { currentDisks, type Disk, type DiskFilter, type RestoreSource, type Volume } from '@skep/contract';
import { describePlacement } from '../decisions/nodes/placement.ts';
import {
  type DiskRestorer,
  diskFor,
  type Eviction,
  LaunchError,
  type LaunchedMachine,
  type Launcher,
  type LauncherDisks,
  type LaunchRequest,
  type MachineExit,
  type MachineRef,
  type SlotAddresses,
} from '../ports/launcher.ts';

interface FakeMachine {
  readonly request: LaunchRequest;
  alive: boolean;
  eviction?: MachineExit | undefined;
  paused: boolean;
  readonly volume?: FakeVolume | undefined;
  /** Whether the machine formats its volume, as an instance does with one that is not marked as used. */
  readonly formats?: boolean;
}

export interface FakeVolume extends Omit<Disk, 'state' | 'machine'> {
  sizeGiB: number;
}

/** A later cluster's machine may get the same disk, so the name of a machine with a disk is unique among all clusters. */
const nameOf = ({ clusterUid, slot, generation, attempt }: MachineRef, withUid = false) =>
  `m-${slot}-${generation}.${attempt}${withUid ? `-${clusterUid.slice(0, 4)}` : ''}`;

export class MemoryLauncher implements Launcher {
  readonly machines = new Map<string, FakeMachine>();
  /** The latest argument of `limitEvictions`. */
  minAvailable: ReadonlyMap<string, number> = new Map();
  /** The disks of programs, by id. */
  readonly volumes = new Map<string, FakeVolume>();
  readonly disks: Required<LauncherDisks> = {
    list: async (which) => this.#listDisks(which),
    delete: async ({ id }) => {
      if (this.usersOf(id).length > 0) throw new Error(`${id} is attached`);
      this.volumes.delete(id);
    },
    setAside: async ({ id }) => {
      this.volumes.get(id)!.assignment = 'replaced';
    },
    markUsed: async (node) => {
      for (const { id } of currentDisks(this.#listDisks(node))) this.volumes.get(id)!.mayHaveData = true;
    },
  };
  /** The snapshots, and the volumes that no node has had. */
  readonly sources: RestoreSource[] = [];
  readonly restorer: DiskRestorer = {
    snapshots: async () => this.sources.filter(({ isSnapshot }) => isSnapshot),
    sources: async (ids) =>
      ids.map((id) => {
        const disk = this.#listDisks().find((each) => each.id === id);
        const other = this.sources.find((each) => each.id === id);
        return { id, isSnapshot: false, ...(disk ?? other ?? { problem: `There is no ${id}.` }) };
      }),
    prepare: async (disks) =>
      disks.map(({ cluster, slot, clusterUid, snapshot, zone, sizeGiB }) => {
        const fields = {
          cluster,
          slot,
          createdBy: clusterUid,
          mayHaveData: snapshot !== undefined,
          zone,
          sizeGiB,
        };
        return this.#createVolume({ ...fields, assignment: 'prepared' }).id;
      }),
    assign: async (disks) => {
      for (const { id, cluster, slot, replaces } of disks) {
        if (!this.volumes.has(id)) throw new Error(`${id} is gone.`);
        Object.assign(this.volumes.get(id)!, { cluster, slot, assignment: undefined });
        for (const old of replaces) Object.assign(this.volumes.get(old) ?? {}, { assignment: 'replaced' });
      }
    },
  };
  /** The creation time of a new disk. */
  wallTime = () => 0;
  /** If set, disks keep their size for this reason. */
  growthProblem: string | undefined;
  readonly calledOff = new Set<string>();
  readonly forgotten: string[] = [];
  /** Number of upcoming launches that fail. Every second failure still creates the machine. */
  failures = 0;
  /** Placements without capacity, as formatted by `describePlacement`. */
  readonly full = new Set<string>();
  /** Launches are refused while this many machines are alive. */
  quota = Infinity;
  /** The highest number of machines that were alive in one slot at the same time. */
  maxAlive = 0;
  #port = 1_000;
  #failed = 0;
  #diskCount = 0;
  readonly #listeners = new Set<(exit: MachineExit) => void>();

  async allocate(count: number): Promise<readonly SlotAddresses[]> {
    return Array.from({ length: count }, () => {
      this.#port += 3;
      const port = this.#port;
      const host = `127.77.${port >> 8}.${port & 255}`;
      return { listen: { host, port }, ringPort: port + 1, healthPort: port + 2 };
    });
  }

  async launch(request: LaunchRequest): Promise<LaunchedMachine> {
    const { machine } = request;
    if (this.calledOff.has(machine.token)) throw new LaunchError('called-off', 'called off');
    const place = describePlacement(request.placement ?? {});
    if (this.full.has(place)) throw new LaunchError('no-capacity', `no room for ${place}`);
    const others = [...this.machines].filter(([token, { alive }]) => alive && token !== machine.token);
    if (others.length >= this.quota) throw new LaunchError('refused', 'The quota is full.');
    const volume = this.machines.get(machine.token)?.volume ?? this.#volumeFor(request);
    const formats = volume !== undefined && !volume.mayHaveData && !request.disk!.isUsed;
    const fails = this.failures > 0;
    if (fails) {
      this.failures -= 1;
      this.#failed += 1;
    }
    if (!fails || this.#failed % 2 === 0) {
      if (!this.machines.has(machine.token))
        this.machines.set(machine.token, { request, alive: true, paused: false, volume, formats });
      const alive = [...this.machines.values()].filter(
        (other) => other.alive && other.request.config.slot === machine.slot,
      );
      this.maxAlive = Math.max(this.maxAlive, alive.length);
    }
    if (fails) throw new LaunchError('not-launched', 'the answer was lost');
    if (!this.machines.get(machine.token)!.alive) this.#notifyExit(machine, 'found exited');
    const hasVolume = (this as Launcher).abilities?.hasVolumes && volume !== undefined;
    const name = nameOf(machine, volume !== undefined);
    return { machine, name, ...(hasVolume && { volume: this.#grow(volume, request.disk!.minGiB) }) };
  }

  #volumeFor(request: LaunchRequest): FakeVolume | undefined {
    const { machine, config, disk } = request;
    if (disk === undefined) return undefined;
    const { cluster, slot } = config;
    const found = diskFor(request, this.#listDisks({ cluster, slot }));
    if (found !== undefined) return this.volumes.get(found.id);
    const { project, minGiB: sizeGiB } = disk;
    return this.#createVolume({
      cluster,
      slot,
      createdBy: machine.clusterUid,
      mayHaveData: false,
      project,
      sizeGiB,
    });
  }

  #createVolume(fields: Omit<FakeVolume, 'id' | 'deployment' | 'createdAtMs'>): FakeVolume {
    this.#diskCount += 1;
    const volume = {
      id: `vol-${this.#diskCount}`,
      deployment: 'memory',
      createdAtMs: this.wallTime(),
      ...fields,
    };
    this.volumes.set(volume.id, volume);
    return volume;
  }

  #grow(volume: FakeVolume, minGiB: number): Volume {
    const problem = volume.sizeGiB < minGiB ? this.growthProblem : undefined;
    if (problem === undefined) volume.sizeGiB = Math.max(volume.sizeGiB, minGiB);
    return { id: volume.id, sizeGiB: volume.sizeGiB, ...(problem && { problem }) };
  }

  /** The living machines that have this disk. */
  usersOf(id: string): MachineRef[] {
    return [...this.machines.values()]
      .filter(({ alive, volume }) => alive && volume?.id === id)
      .map(({ request }) => request.machine);
  }

  #listDisks({ cluster, slot }: DiskFilter = {}): Disk[] {
    return [...this.volumes.values()]
      .filter(
        (volume) => volume.cluster === (cluster ?? volume.cluster) && volume.slot === (slot ?? volume.slot),
      )
      .map((volume) => {
        const [user] = this.usersOf(volume.id);
        return user
          ? { ...volume, state: 'in-use', machine: nameOf(user, true) }
          : { ...volume, state: 'unused' };
      });
  }

  async stop(machine: MachineRef): Promise<void> {
    const known = this.machines.get(machine.token);
    if (known === undefined) this.calledOff.add(machine.token);
    else if (known.alive) this.crash(machine, 'stopped');
  }

  async kill(machine: MachineRef): Promise<void> {
    if (this.machines.get(machine.token)?.alive) this.crash(machine, 'killed by SIGKILL');
  }

  async pause(machine: MachineRef): Promise<void> {
    const known = this.machines.get(machine.token);
    if (known !== undefined) known.paused = true;
  }

  async resume(machine: MachineRef): Promise<void> {
    const known = this.machines.get(machine.token);
    if (known !== undefined) known.paused = false;
  }

  /** Slots whose machine is alive and paused. */
  paused(): string[] {
    return [...this.machines.values()]
      .filter(({ alive, paused }) => alive && paused)
      .map(({ request }) => request.config.slot);
  }

  async list(clusterUid?: string): Promise<readonly LaunchedMachine[]> {
    return [...this.machines.values()]
      .filter(
        ({ alive, request }) =>
          alive && (clusterUid ?? request.machine.clusterUid) === request.machine.clusterUid,
      )
      .map(({ request: { machine }, volume }) => ({ machine, name: nameOf(machine, volume !== undefined) }));
  }

  watch(onExit: (exit: MachineExit) => void): () => void {
    const listener = (exit: MachineExit) => onExit(exit);
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  async logs(machine: MachineRef, tailBytes: number): Promise<string> {
    return `log of ${machine.slot}@${machine.generation}`.slice(-tailBytes);
  }

  async forget(clusterUid: string): Promise<void> {
    this.forgotten.push(clusterUid);
  }

  crash(machine: MachineRef, evidence = 'exit code 1', how?: Eviction): void {
    const known = this.machines.get(machine.token)!;
    known.alive = false;
    known.eviction = how && { machine, evidence, ...how };
    this.#notifyExit(machine, evidence, how);
  }

  missedEviction(machine: MachineRef): MachineExit | undefined {
    return this.machines.get(machine.token)?.eviction;
  }

  async limitEvictions(_clusterUid: string, minAvailable: ReadonlyMap<string, number>): Promise<void> {
    this.minAvailable = minAvailable;
  }

  /** The launch request of the slot's running machine. */
  living(slot: string): LaunchRequest | undefined {
    return [...this.machines.values()].find(({ alive, request }) => alive && request.config.slot === slot)
      ?.request;
  }

  #notifyExit(machine: MachineRef, evidence: string, how?: Eviction): void {
    for (const listener of [...this.#listeners]) listener({ machine, evidence, ...how });
  }
}
