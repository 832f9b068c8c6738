/**
 * Handles redeployment requests and runs the watchdog. The watchdog checks each cluster on a timer, and
 * immediately when a confirmed death leaves the ring without a majority.
 */

import { clusterKindOf } from '@skep/contract';
import type { Clock, Timer } from '@skep/host';
import { maxTermAtAge } from '@skep/p2p-core/ring';
import type { Liveness } from '../agents/liveness.ts';
import { Reachability, reportIntervalOf } from '../agents/reachability.ts';
import type { Silence } from '../agents/silence.ts';
import { silenceTopic, type Wakeups } from '../basics/wakeups.ts';
import type { ClusterRecord } from '../clusters/cluster-record.ts';
import type { Clusters } from '../clusters/clusters.ts';
import { isHeld } from '../decisions/healing/lease.ts';
import { decideRedeployment, type RedeploymentInput } from '../decisions/healing/redeployment.ts';
import { decideWatchdog, lostVoters } from '../decisions/healing/watchdog.ts';
import { decideRedeployNode, type RedeployNodeInput } from '../decisions/requests/redeployments.ts';
import { decideStopForRestore } from '../decisions/requests/restore.ts';
import { decideStartNode } from '../decisions/requests/stops.ts';
import { isSameHolder, type LeaseHolder, machineActor } from '../decisions/state/actor.ts';
import type { ClusterState, Refused } from '../decisions/state/decision.ts';
import { currentMachine, type Decision } from '../decisions/state/decision.ts';
import { ProblemError } from '../decisions/state/problem-error.ts';
import { machineKey, type RedeploymentRow } from '../decisions/state/rows.ts';

const TICK_MS = 250;
/** A machine that reported within this many intervals counts as alive and gets time to shut down. */
const ALIVE_INTERVALS = 2;

/** The control API's own observations of the machine to be replaced. */
type Observed = Pick<
  RedeploymentInput,
  'heard' | 'heardAgoMs' | 'isAliveToOthers' | 'drainMs' | 'reportedTerm'
>;
type Requested = Omit<RedeploymentInput, keyof Observed>;

export interface HealingComponents {
  readonly clock: Clock;
  readonly clusters: Clusters;
  readonly liveness: Liveness;
  readonly silence: Silence;
  readonly wakeups: Wakeups;
}

export class Healing {
  readonly #components: HealingComponents;
  readonly #drainMs: number;
  readonly #onError: (message: string) => void;
  readonly #busy = new Set<ClusterRecord>();
  /** Clusters to check again when their current check finishes. */
  readonly #again = new Set<ClusterRecord>();
  /** Number of voters that were confirmed dead at the last row change. */
  readonly #lost = new WeakMap<ClusterRecord, number>();
  readonly #reachability: Reachability;
  /** When a node (not the watchdog) was last seen holding the lease. */
  readonly #ledAtMs = new WeakMap<ClusterRecord, number>();
  #timer: Timer | undefined;
  #unsubscribe: () => void = () => undefined;

  constructor(
    components: HealingComponents,
    options: { readonly drainMs: number; readonly onError: (message: string) => void },
  ) {
    this.#components = components;
    this.#reachability = new Reachability(components.liveness, TICK_MS);
    this.#drainMs = options.drainMs;
    this.#onError = options.onError;
  }

  start(): void {
    const { clusters } = this.#components;
    this.#reachability.start(clusters.now());
    this.#unsubscribe = clusters.onChange((record) => this.#onChange(record));
    this.#tick();
  }

  stop(): void {
    this.#unsubscribe();
    this.#again.clear();
    this.#timer?.cancel();
    this.#timer = undefined;
  }

  /** Rejects with ProblemError if `decideRedeployment` refuses. `adjust` may change the decision's events. */
  redeploy(
    record: ClusterRecord,
    ask: Requested,
    adjust: (decision: Decision<RedeploymentRow>) => Decision<RedeploymentRow> = (decision) => decision,
  ): Promise<RedeploymentRow> {
    return this.#components.clusters.transact(record, (state, now) =>
      adjust(decideRedeployment(state, { ...ask, ...this.#observed(record, ask, now) }, now)),
    );
  }

  /** Rejects with ProblemError if `decideStartNode` refuses. */
  startNode(record: ClusterRecord, slot: string, keepsVersion: boolean): Promise<undefined> {
    return this.#components.clusters.transact(record, (state, now) => {
      const generation = state.slots.get(slot)?.generation ?? 0;
      return decideStartNode(
        state,
        { slot, keepsVersion, ...this.#observed(record, { slot, generation }, now) },
        now,
      );
    });
  }

  stopForRestore(record: ClusterRecord, slot: string): Promise<undefined> {
    return this.#components.clusters.transact(record, (state, now) => {
      const generation = state.slots.get(slot)?.generation ?? 0;
      return decideStopForRestore(state, { slot, ...this.#observed(record, { slot, generation }, now) }, now);
    });
  }

  /** Handles an operator's request. Rejects with ProblemError if `decideRedeployNode` refuses. */
  redeployNode(
    record: ClusterRecord,
    slot: string,
    oldDisks: RedeployNodeInput['oldDisks'],
    refusalOf: (state: ClusterState) => Refused | undefined,
  ): Promise<RedeploymentRow> {
    return this.#components.clusters.transact(record, (state, now) => {
      const generation = state.slots.get(slot)?.generation ?? 0;
      return (
        refusalOf(state) ??
        decideRedeployNode(
          state,
          { slot, oldDisks, ...this.#observed(record, { slot, generation }, now) },
          now,
        )
      );
    });
  }

  #observed(
    record: ClusterRecord,
    machine: { slot: string; generation: number; by?: LeaseHolder },
    now: number,
  ): Observed {
    const reportedAtMs = this.#components.liveness.of(record.uid, machine)?.atMs;
    const heardAgoMs = reportedAtMs === undefined ? undefined : now - reportedAtMs;
    const dead = record.machines.get(machineKey(machine.slot, machine.generation))?.state === 'dead';
    const recentMs = ALIVE_INTERVALS * reportIntervalOf(record, record.slots.get(machine.slot)?.role);
    return {
      heard:
        !dead &&
        heardAgoMs !== undefined &&
        heardAgoMs <= recentMs + this.#components.liveness.delayOf(record, machine),
      ...(heardAgoMs === undefined ? {} : { heardAgoMs }),
      isAliveToOthers: this.#isAliveToOthers(record, machine, now - recentMs),
      drainMs: this.#drainMs,
      reportedTerm: this.reportedTerm(record),
    };
  }

  #isAliveToOthers(
    record: ClusterRecord,
    { slot, generation, by }: { slot: string; generation: number; by?: LeaseHolder },
    sinceMs: number,
  ): boolean {
    let balance = 0;
    for (const member of record.ring.members) {
      const heard = this.#components.liveness.of(record.uid, member);
      const isOther = member.slot !== slot && !isSameHolder(machineActor(member), by);
      if (!isOther || heard === undefined || heard.atMs < sinceMs || heard.report.ring === undefined)
        continue;
      const isDead = heard.report.ring.dead.some(
        (dead) => dead.slot === slot && dead.generation === generation,
      );
      balance += isDead ? -1 : 1;
    }
    return balance > 0;
  }

  /** The highest term that a bootstrap node has reported. Ignores terms too high for the cluster's age. */
  reportedTerm(record: ClusterRecord): number {
    const max = maxTermAtAge(this.#components.clusters.now() - record.about.createdAtMs);
    const terms = record.ring.members.map(
      (member) => this.#components.liveness.of(record.uid, member)?.report.ring?.term ?? 0,
    );
    return Math.max(0, ...terms.filter((term) => term <= max));
  }

  #tick(): void {
    this.#timer = this.#components.clock.setTimer(TICK_MS, () => this.#tick());
    this.#reachability.tick(this.#components.clusters.now());
    for (const record of this.#components.clusters.all()) this.#check(record);
  }

  /**
   * Runs the watchdog if a new death leaves the ring without a majority. Running it after every change would
   * cause a loop, because the watchdog changes rows itself.
   */
  #onChange(record: ClusterRecord): void {
    if (record.ended) return;
    const { lost, canElect } = lostVoters(record);
    const before = this.#lost.get(record) ?? 0;
    this.#lost.set(record, lost);
    if (lost <= before || canElect) return;
    if (this.#busy.has(record)) this.#again.add(record);
    else this.#check(record);
  }

  #check(record: ClusterRecord): void {
    if (this.#busy.has(record)) return;
    this.#busy.add(record);
    this.#watch(record)
      .catch((error) => {
        const expected = error instanceof ProblemError;
        if (!expected) this.#onError(`the watchdog could not act: ${String(error)}`);
      })
      .finally(() => {
        this.#busy.delete(record);
        if (this.#again.delete(record)) this.#check(record);
      });
  }

  async #watch(record: ClusterRecord): Promise<void> {
    const { clusters, silence, wakeups } = this.#components;
    const checkedAtMs = clusters.now();
    const reachable = this.#reachability.of(record, checkedAtMs);
    if (silence.check(record, reachable.silenceSinceMs, checkedAtMs)) wakeups.wake(silenceTopic(record.uid));
    const order = await clusters.transact(record, (state, now) => {
      const { sinceMs, silenceSinceMs } = this.#reachability.of(record, now);
      const silent = this.#silent(record, silenceSinceMs, now);
      return decideWatchdog(state, silent, Math.max(sinceMs, this.#ledMs(record, now)), now);
    });
    for (const victim of order?.victims ?? []) {
      try {
        await this.redeploy(record, {
          ...victim,
          cause: 'silence',
          term: order!.term,
          by: { kind: 'watchdog' },
        });
      } catch (error) {
        // The budget is used up or another request came first. The next tick checks again.
        if (!(error instanceof ProblemError)) throw error;
      }
    }
  }

  #ledMs(record: ClusterRecord, now: number): number {
    const { lease } = record;
    if (isHeld(lease, now) && lease.holder?.kind !== 'watchdog') this.#ledAtMs.set(record, now);
    return this.#ledAtMs.get(record) ?? 0;
  }

  /**
   * Bootstrap slots whose report is overdue by more than `graceMs` plus `watchdogMs`. A report is due one
   * interval after the previous one, because a long poll can last that long. Without a ring, all silent slots.
   */
  #silent(record: ClusterRecord, silenceSinceMs: number, now: number): ReadonlySet<string> {
    const { graceMs, watchdogMs, reportIntervalMs } = record.about.spec;
    if (!clusterKindOf(record.about.spec).electsLeader)
      return new Set(this.#components.silence.of(record).map(({ slot }) => slot));
    const silent = new Set<string>();
    for (const slot of record.slots.values()) {
      if (slot.role !== 'bootstrap') continue;
      const machine = currentMachine(record, slot);
      if (machine.tokenSha256 === undefined) continue;
      const reportedAtMs = this.#components.liveness.of(record.uid, machine)?.atMs;
      const sinceMs = Math.max(reportedAtMs ?? machine.sinceMs, silenceSinceMs);
      if (now - sinceMs > reportIntervalMs + graceMs + watchdogMs) silent.add(slot.slot);
    }
    return silent;
  }
}
