/** A launcher of fake machines that records its calls. The machines survive a restart of the control API. */
import { describeLostDisk, type Volume } from '@skep/contract';
import { describePlacement } from '../decisions/placement.ts';
import {
  LaunchError,
  type LaunchedMachine,
  type Launcher,
  type LaunchRequest,
  type MachineExit,
  type MachineRef,
  type SlotAddresses,
} from '../ports/launcher.ts';

interface FakeMachine {
  readonly request: LaunchRequest;
  alive: boolean;
  paused: boolean;
}

export class MemoryLauncher implements Launcher {
  readonly machines = new Map<string, FakeMachine>();
  /** The disks of programs, by slot. */
  readonly disks = new Map<string, Volume>();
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
    const volume = this.#volumeFor(request);
    const fails = this.failures > 0;
    if (fails) {
      this.failures -= 1;
      this.#failed += 1;
    }
    if (!fails || this.#failed % 2 === 0) {
      if (!this.machines.has(machine.token))
        this.machines.set(machine.token, { request, alive: true, paused: false });
      const alive = [...this.machines.values()].filter(
        (other) => other.alive && other.request.config.slot === machine.slot,
      );
      this.maxAlive = Math.max(this.maxAlive, alive.length);
    }
    if (fails) throw new LaunchError('not-launched', 'the answer was lost');
    if (!this.machines.get(machine.token)!.alive) this.#notifyExit(machine, 'found exited');
    const name = `m-${machine.slot}-${machine.generation}.${machine.attempt}`;
    return { machine, name, ...((this as Launcher).abilities?.hasVolumes && volume && { volume }) };
  }

  #volumeFor({ machine: { slot }, disk }: LaunchRequest): Volume | undefined {
    if (disk === undefined) return undefined;
    if (!this.disks.has(slot)) {
      if (disk.isUsed) throw new LaunchError('refused', describeLostDisk(slot, 'It was deleted.'));
      this.#diskCount += 1;
      this.disks.set(slot, { id: `vol-${this.#diskCount}`, sizeGiB: disk.minGiB });
    }
    const volume = this.disks.get(slot)!;
    if (volume.sizeGiB >= disk.minGiB) return { ...volume };
    if (this.growthProblem !== undefined) return { ...volume, problem: this.growthProblem };
    volume.sizeGiB = disk.minGiB;
    return { ...volume };
  }

  async deleteDisk({ slot }: { slot: string }): Promise<void> {
    if (this.living(slot)) throw new Error(`${slot} still runs`);
    this.disks.delete(slot);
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
      .map(({ request: { machine } }) => ({
        machine,
        name: `m-${machine.slot}-${machine.generation}.${machine.attempt}`,
      }));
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

  crash(machine: MachineRef, evidence = 'exit code 1'): void {
    this.machines.get(machine.token)!.alive = false;
    this.#notifyExit(machine, evidence);
  }

  /** The launch request of the slot's running machine. */
  living(slot: string): LaunchRequest | undefined {
    return [...this.machines.values()].find(({ alive, request }) => alive && request.config.slot === slot)
      ?.request;
  }

  #notifyExit(machine: MachineRef, evidence: string): void {
    for (const listener of [...this.#listeners]) listener({ machine, evidence });
  }
}
