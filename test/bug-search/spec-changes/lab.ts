/** The real control API on a virtual clock, with one cluster of the machines in machine.ts. */
import {
  type AgentVersion,
  type ApiClient,
  ApiError,
  currentAgent,
  type DiskUsage,
  formatMachineId,
  isUpdating,
  prefixOf,
  runnerAbilities,
  type UpdateView,
} from '@skep/contract';
import type { Row } from '@skep/control-api';
import { ADMIN_TOKEN, createWorld, FakeAgent, type World } from '@skep/control-api/testing';
import { Etcd } from './etcd.ts';
import { Machine } from './machine.ts';
import type { ModelDisk } from './machine-members.ts';

export const params = { cluster: 'lab' };

/** The control API refuses many calls for good reasons, such as those of a machine that it has replaced. */
export function ignoreRefusal(error: unknown): undefined {
  if (!(error instanceof ApiError) || (error.status >= 500 && error.problem?.code !== 'store-unavailable'))
    throw error;
}

export class Lab {
  readonly world: World;
  readonly api: ApiClient;
  /** The slots that should leave. The programs of their group no longer count them as members. */
  surplus: readonly string[] = [];
  /** If set, the command `quorum` needs most of this many nodes, even after removals. */
  quorumSize: number | undefined;
  /** Called just before the control API stops a program that is ready. */
  onReadyStop: ((slot: string) => void) | undefined;
  /** Called when a program starts. */
  onLaunch: ((slot: string) => void) | undefined;
  /** Counts the seconds in which the machines have acted. */
  seconds = 0;
  /** The slots whose reports do not arrive. */
  isCutOff: (slot: string) => boolean = () => false;
  /** The disk as each program reports it. */
  usageOf: (machine: Machine) => DiskUsage | undefined = () => undefined;
  /** The digest of its image as each program reports it. */
  digestOf: (machine: Machine) => string | undefined = () => undefined;
  /** The time that a machine needs to pull an image. */
  pullMs = 3_000;
  /** The agent of new machines. */
  agentVersion: AgentVersion | undefined = currentAgent;
  /** Whether new machines report all events of their programs. */
  tellsAllEvents = false;
  readonly etcd = new Etcd(() => [...this.living().values()]);
  /** The content of each volume that a machine has had, by the volume's id. */
  readonly disks = new Map<string, ModelDisk>();
  /** All machines so far, by their tokens. */
  readonly #machines = new Map<string, Machine>();

  private constructor(world: World) {
    this.world = world;
    this.api = world.client(ADMIN_TOKEN);
  }

  /** `runner` gives the abilities. */
  static async open(runner: 'docker' | 'kubernetes' | 'aws' = 'docker'): Promise<Lab> {
    const world = await createWorld();
    const abilities = { ...runnerAbilities[runner], startMs: 120_000 };
    Object.assign(world.launcher, { abilities, baseRevision: async () => ({ image: 'skep' }) });
    return new Lab(world);
  }

  async close(): Promise<void> {
    await Promise.all([this.world.api.stop(), this.world.advance(2_000)]);
  }

  /** Stops the control API, puts these rows in the place of all others, and starts it again. */
  async restoreStore(rows: readonly Row[]): Promise<void> {
    const { store } = this.world;
    await this.close();
    for (const { key, version } of await store.list(''))
      await store.commit([{ key, expectedVersion: version, remove: true }]);
    for (const { key, value } of rows) await store.commit([{ key, expectedVersion: 0, put: value }]);
    await this.world.restart();
  }

  /** The living machines, by slot. */
  living(): Map<string, Machine> {
    const alive = [...this.#machines].filter(([token]) => this.world.launcher.machines.get(token)!.alive);
    return new Map(alive.map(([, machine]) => [machine.slot, machine]));
  }

  async pass(seconds: number): Promise<void> {
    const { launcher, host } = this.world;
    for (let second = 0; second < seconds; second++) {
      await this.world.advance(1_000);
      this.seconds += 1;
      for (const [token, { request }] of launcher.machines)
        if (!this.#machines.has(token))
          this.#machines.set(token, this.#newMachine(new FakeAgent(this.world, request)));
      for (const machine of this.living().values()) {
        if (this.isCutOff(machine.slot)) continue;
        if (await machine.act(host.clock.now()).catch(ignoreRefusal))
          launcher.crash(machine.agent.launched.machine, 'stopped');
        else if (machine.slot === 'bootstrap-1') await this.#lead(machine.agent).catch(ignoreRefusal);
      }
    }
  }

  /** Resolves with the latest update when that has ended. `eachSecond` runs meanwhile. */
  async finish(eachSecond: (second: number) => unknown = () => undefined): Promise<UpdateView> {
    for (let second = 0; second < 3_600; second++) {
      const update = await this.api.getUpdate({ params });
      if (!isUpdating(update)) return update;
      await eachSecond(second);
      await this.pass(1);
    }
    throw new Error('The update does not end.');
  }

  /** Removes an ended machine from the runner. */
  forget(token: string): void {
    this.world.launcher.machines.delete(token);
    this.#machines.delete(token);
  }

  /** The slot's disk, as the runner records it. */
  diskOf(slot: string) {
    return [...this.world.launcher.volumes.values()].find((volume) => volume.slot === slot);
  }

  membersOf(group: string): Machine[] {
    return [...this.living().values()].filter(
      ({ slot }) => prefixOf(slot) === group && !this.surplus.includes(slot),
    );
  }

  #newMachine(agent: FakeAgent): Machine {
    const { slot } = agent.id;
    agent.version = this.agentVersion;
    const { volume } = this.world.launcher.machines.get(agent.launched.machine.token)!;
    if (volume && !this.disks.has(volume.id)) this.disks.set(volume.id, new Map());
    return new Machine(agent, {
      disk: volume && this.disks.get(volume.id),
      etcd: this.etcd,
      tellsAllEvents: this.tellsAllEvents,
      group: () => this.membersOf(prefixOf(slot)),
      quorumSize: () => this.quorumSize,
      usageOf: (machine) => this.usageOf(machine),
      digestOf: (machine) => this.digestOf(machine),
      onReadyStop: () => this.onReadyStop?.(slot),
      pullMs: () => this.pullMs,
      onLaunch: () => this.onLaunch?.(slot),
    });
  }

  /** Plays a ring of one node, which holds the lease and asks for replacements. */
  async #lead(agent: FakeAgent): Promise<void> {
    const { lease, nodes } = await this.api.getCluster({ params });
    const { term } = lease;
    if (!lease.held) await agent.acquire(term + 1);
    if (!lease.held || lease.holder !== formatMachineId(agent.id)) return;
    await agent.client.requestLease({ params, body: { action: 'renew', holder: agent.id, term } });
    for (const { slot, generation, state } of nodes)
      if (state === 'dead') await agent.redeploy(slot, generation, term);
  }
}
