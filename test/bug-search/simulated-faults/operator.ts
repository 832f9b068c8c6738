/**
 * A simulated operator who resizes the ring, redeploys nodes, cancels redeployments and recreates the
 * cluster. It compares the stored state with its goals and sends requests until they match. It ignores the
 * responses, because faults can lose them.
 */
import {
  type ApiClient,
  ApiError,
  ClusterSpec,
  type NewUpdate,
  type Role,
  type SlotName,
} from '@skep/contract';
import { HostError } from '@skep/host';
import { sleep } from '@skep/host/timing';
import type { ClusterWorld } from '@skep/sim';

interface Recreation {
  /** The uid of the cluster to delete. */
  readonly oldUid: string | undefined;
  readonly spec: Partial<ClusterSpec>;
}

interface Step {
  readonly what: string;
  /** Undefined if the operator only needs to wait. */
  readonly send?: () => Promise<unknown>;
}

const EVERY_MS = 300;

export class Operator {
  readonly #world: ClusterWorld;
  readonly #onceReplaced = new Map<string, () => void>();
  /** The target ring size, if a resize was requested. */
  #ringSize: number | undefined;
  #recreate: Recreation | undefined;
  /** The slot to remove first when the ring shrinks. */
  #leaving: string | undefined;
  /** Slots to redeploy, each with the generation to replace. */
  readonly #redeploying = new Map<string, number>();
  /** Slots whose redeployment must be cancelled. Each stays empty until `untilMs`. */
  readonly #holding = new Map<string, { readonly generation: number; readonly untilMs: number }>();
  #isWorking = false;
  /** The number of requests that wait for a response. */
  openRequests = 0;

  constructor(world: ClusterWorld) {
    this.#world = world;
    world.watch({
      id: 'operator',
      onCommit: (_, change) => {
        if (change.table === 'slots' && change.before !== undefined) this.#replaced(change.before.slot);
        return undefined;
      },
    });
  }

  /** Calls `action` when the slot gets its next generation, before any node learns of it. */
  onceReplaced(slot: string, action: () => void): void {
    this.#onceReplaced.set(slot, action);
  }

  /** Describes the next unfinished goal, if there is one. */
  get pendingGoal(): string | undefined {
    return this.#next()?.what;
  }

  /** Resizes the ring. If it must shrink, the slot `without` is removed first. */
  resize(slots: number, without?: string): void {
    this.#ringSize = slots;
    this.#leaving = without;
    this.#work();
  }

  /** Replaces the slot's current machine, even if it is healthy. */
  redeploy(slot: string): void {
    const row = this.#world.ledger.slots.get(slot);
    if (row === undefined) return;
    this.#redeploying.set(slot, row.generation);
    this.#work();
  }

  /** Cancels the slot's current redeployment, and redeploys the slot after `forMs`. */
  hold(slot: string, forMs: number): void {
    const row = this.#world.ledger.slots.get(slot);
    if (row === undefined) return;
    const untilMs = this.#world.control.adminHost.clock.now() + forMs;
    this.#holding.set(slot, { generation: row.generation, untilMs });
    this.#work();
  }

  /** Starts a self-test run. Does not retry if the request fails. */
  test(): void {
    void this.#trySend('self-tests must run', () => this.#client.runTests({ params: this.#params }));
  }

  /** Starts a rolling update. Does not retry if the request fails. */
  update(body: NewUpdate): void {
    void this.#trySend('an update must start', () =>
      this.#client.startUpdate({ params: this.#params, body }),
    );
  }

  /** Does not retry if the request fails. */
  cancelUpdate(): void {
    void this.#trySend('the update must stop', () => this.#client.cancelUpdate({ params: this.#params }));
  }

  /** Deletes the cluster and creates another with the same name. */
  recreate(spec: Partial<ClusterSpec>): void {
    if (this.#recreate !== undefined) return;
    this.#recreate = { oldUid: this.#world.ledger.uid, spec };
    this.#work();
  }

  #replaced(slot: string): void {
    const action = this.#onceReplaced.get(slot);
    this.#onceReplaced.delete(slot);
    if (action !== undefined) this.#world.in(0, action);
  }

  #next(): Step | undefined {
    if (this.#recreate !== undefined) return this.#nextRecreation(this.#recreate);
    return this.#nextRelease() ?? this.#nextRedeployment() ?? this.#nextSize();
  }

  #nextRecreation({ oldUid, spec }: Recreation): Step {
    const { ledger } = this.#world;
    const { cluster } = this.#params;
    const what = `${cluster} must be recreated`;
    if (ledger.slots.size === 0)
      return { what, send: () => this.#client.createCluster({ body: { name: cluster, ...spec } }) };
    if (ledger.uid === oldUid)
      return { what, send: () => this.#client.deleteCluster({ params: { cluster } }) };
    return { what, send: async () => this.#onRecreated(spec) };
  }

  #onRecreated(spec: Partial<ClusterSpec>): void {
    this.#recreate = undefined;
    this.#ringSize = undefined;
    this.#leaving = undefined;
    this.#redeploying.clear();
    this.#holding.clear();
    this.#world.spec = ClusterSpec.parse({ name: this.#world.spec.name, ...spec });
  }

  #nextRelease(): Step | undefined {
    const { ledger, control } = this.#world;
    for (const [slot, { generation, untilMs }] of this.#holding) {
      const row = ledger.slots.get(slot);
      const redeployment = ledger.redeployment(slot, generation);
      const isOver = redeployment === undefined || redeployment.state === 'complete';
      if (row === undefined || row.leaving || row.generation > generation || (isOver && !row.held)) {
        this.#holding.delete(slot);
        continue;
      }
      const what = `${slot} is held empty`;
      const params = { ...this.#params, slot: slot as SlotName };
      if (!row.held) {
        const { id } = redeployment!;
        return {
          what,
          send: () => this.#client.cancelRedeployment({ params: { ...this.#params, redeployment: id } }),
        };
      }
      if (control.adminHost.clock.now() < untilMs) return { what };
      return { what, send: () => this.#client.redeployNode({ params }) };
    }
    return undefined;
  }

  #nextRedeployment(): Step | undefined {
    for (const [slot, generation] of this.#redeploying) {
      const row = this.#world.ledger.slots.get(slot);
      if (row === undefined || row.leaving || row.generation > generation) {
        this.#redeploying.delete(slot);
        continue;
      }
      const params = { ...this.#params, slot: slot as SlotName };
      return { what: `${slot} must be redeployed`, send: () => this.#client.redeployNode({ params }) };
    }
    return undefined;
  }

  #nextSize(): Step | undefined {
    const { ledger } = this.#world;
    const size = this.#ringSize;
    if (size === undefined || ledger.slots.size === 0) return undefined;
    const present = [...ledger.slots.values()].filter(({ role, leaving }) => isRing(role) && !leaving);
    const what = `the ring must have ${size} slots, but has ${present.length}`;
    if (present.length < size) {
      const client = this.#world.control.secondClient ?? this.#client;
      return { what, send: () => client.addNode({ params: this.#params, body: { group: 'bootstrap' } }) };
    }
    if (present.length > size) {
      const slot = (present.find((row) => row.slot === this.#leaving) ?? present.at(-1)!).slot as SlotName;
      return { what, send: () => this.#client.removeNode({ params: { ...this.#params, slot } }) };
    }
    const moving = ledger.ring?.members.find(({ voter }) => !voter);
    if (moving !== undefined) return { what: `${moving.slot} is joining or leaving the ring` };
    const leaving = [...ledger.slots.values()].find((row) => row.leaving);
    return leaving && { what: `${leaving.slot} is leaving` };
  }

  #work(): void {
    if (this.#isWorking) return;
    this.#isWorking = true;
    void this.#untilDone().finally(() => {
      this.#isWorking = false;
    });
  }

  async #untilDone(): Promise<void> {
    for (let step = this.#next(); step !== undefined; step = this.#next()) {
      if (step.send !== undefined) await this.#trySend(step.what, step.send);
      await sleep(this.#world.control.adminHost.clock, EVERY_MS);
    }
  }

  /** Ignores API and network errors. The next poll shows whether the request took effect. */
  async #trySend(what: string, send: () => Promise<unknown>): Promise<void> {
    this.openRequests += 1;
    try {
      await send();
      this.#world.log(`OPERATOR ${what}: request accepted`);
    } catch (error) {
      if (!(error instanceof ApiError || error instanceof HostError)) throw error;
    } finally {
      this.openRequests -= 1;
    }
  }

  get #client(): ApiClient {
    return this.#world.client;
  }

  get #params(): { readonly cluster: string } {
    return { cluster: this.#world.spec.name };
  }
}

function isRing(role: Role): boolean {
  return role === 'bootstrap';
}
