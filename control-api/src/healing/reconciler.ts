/**
 * Executes effects (stored requests to launch, stop, kill, pause or resume a machine) through the launcher,
 * and records their completion. Every step is idempotent, so a crash cannot lose or duplicate a machine. One
 * slot's effects run in order; different slots run concurrently.
 */

import {
  formatMachineId,
  launchedRevision,
  PROGRAM_STOP_MS,
  placementOf,
  rulesOf,
  runsProgram,
} from '@skep/contract';
import { defined, messageOf } from '@skep/contract/unknown-values';
import type { Clock, Random, Timer } from '@skep/host';
import { type Backoff, backoffMs, sleep } from '@skep/host/timing';
import { rowsTopic, type Wakeups } from '../basics/wakeups.ts';
import type { ClusterRecord } from '../clusters/cluster-record.ts';
import type { Clusters } from '../clusters/clusters.ts';
import type { Disks } from '../clusters/disks.ts';
import { waitsForHealing } from '../decisions/healing/growth.ts';
import {
  decideExit,
  decideGivenUp,
  decideLaunchError,
  decideLaunched,
  decideRefused,
  decideStopped,
  decideUnconfirmed,
  decideWaiting,
  isTracked,
  needsProofOfEnd,
} from '../decisions/healing/machine-life.ts';
import { diskOrderOf } from '../decisions/nodes/disks.ts';
import { placementCount } from '../decisions/nodes/placement.ts';
import { networkOrderOf } from '../decisions/nodes/public-addresses.ts';
import { decideDelete, isEnded } from '../decisions/requests/deletion.ts';
import { decideDone } from '../decisions/requests/faults.ts';
import { type ClusterState, currentMachine, type Decision } from '../decisions/state/decision.ts';
import { stopGraceOf, templateOf } from '../decisions/state/groups.ts';
import { intentOf, restoreOf } from '../decisions/state/intent.ts';
import { ProblemError } from '../decisions/state/problem-error.ts';
import {
  type AboutRow,
  type Attempt,
  type EffectRow,
  effectKey,
  machineKey,
} from '../decisions/state/rows.ts';
import {
  EndUnconfirmed,
  FaultDelayed,
  LaunchError,
  type LaunchedMachine,
  type Launcher,
  type LaunchRequest,
  type MachineExit,
  type MachineRef,
  type StopOptions,
} from '../ports/launcher.ts';
import { downloadsOf } from './join-time.ts';
import { OldMachines } from './old-machines.ts';
import type { Restores } from './restores.ts';

export interface ReconcilerComponents {
  readonly clock: Clock;
  readonly random: Random;
  readonly clusters: Clusters;
  readonly disks: Disks;
  readonly launcher: Launcher;
  readonly restores: Restores;
  readonly wakeups: Wakeups;
}

export interface ReconcilerOptions {
  readonly machineRef: (machine: Omit<MachineRef, 'token'>) => MachineRef;
  readonly configFor: (state: ClusterState, machine: MachineRef) => LaunchRequest['config'];
  /** Time that a machine gets to shut down before it is killed. */
  readonly stopGraceMs: number;
  /** How long a launched machine may take to join before the next attempt. */
  readonly joinTimeoutMs: number;
  /** See `ControlApiOptions`. */
  readonly downloadMs: number;
  readonly onError: (message: string) => void;
}

/** Max concurrent launches and stops, unless the launcher sets its own limit. */
const DEFAULT_MAX_CONCURRENCY = 32;
/** Retries a call that has failed. */
const retry: Backoff = { firstMs: 100, maxMs: 10_000 };
/** Delays the next launch attempt of a machine. */
const relaunch: Backoff = { firstMs: 100, maxMs: 30_000 };
const TICK_MS = 500;
/**
 * The sweep removes the rows and journals of deleted clusters. It runs only every 10 s, so that event streams
 * normally have time to read the `cluster-deleted` event first.
 */
const SWEEP_EVERY_TICKS = 20;

export class Reconciler {
  readonly #components: ReconcilerComponents;
  readonly #options: ReconcilerOptions;
  readonly #working = new Map<string, Promise<void>>();
  readonly #queue: (() => void)[] = [];
  /** The tokens of the machines that an earlier process has launched. */
  #adopted: ReadonlySet<string> = new Set();
  /** The tokens of programs that have finished their shutdown before this process started. Their stops need not wait. */
  readonly #exitedEarlier = new Set<string>();
  #inProgress = 0;
  #stopped = false;
  #looksAtDisks = false;
  #ticks = 0;
  #timer: Timer | undefined;
  #kickTimer: Timer | undefined;
  readonly #kicked = new Set<ClusterRecord>();
  #unsubscribe: (() => void)[] = [];
  readonly #oldMachines: OldMachines | undefined;

  constructor(components: ReconcilerComponents, options: ReconcilerOptions) {
    this.#components = components;
    this.#options = options;
    const { remains } = components.launcher;
    this.#oldMachines =
      remains && new OldMachines(remains, (...args) => this.#betweenEffects(...args), options.onError);
  }

  /** Adopts running machines, stops unknown ones that have no disk, records missed exits and resumes pending effects. */
  async start(): Promise<void> {
    const { clusters, launcher } = this.#components;
    this.#unsubscribe = [
      launcher.watch((exit) => void this.#onExit(exit)),
      clusters.onChange((record) => this.#kick(record)),
    ];
    await this.#adopt();
    for (const record of clusters.all()) this.#kick(record);
    this.#tick();
  }

  /** Starts no new work, and waits up to one second for work in progress. */
  async stop(): Promise<void> {
    this.#stopped = true;
    this.#timer?.cancel();
    this.#kickTimer?.cancel();
    for (const end of this.#unsubscribe) end();
    for (const go of this.#queue.splice(0)) go();
    const settled = Promise.allSettled([...this.#working.values()]);
    await Promise.race([settled, sleep(this.#components.clock, 1_000)]);
  }

  async #adopt(): Promise<void> {
    const { clusters, disks, launcher } = this.#components;
    const living = await launcher.list();
    const tokens = new Set(living.map(({ machine }) => machine.token));
    this.#adopted = tokens;
    for (const record of clusters.all()) {
      const stops = record.effects.values().filter(({ kind, slot }) => kind === 'stop' && runsProgram(slot));
      for (const { token } of stops.map((stop) => this.#ref(record, stop)))
        if (!tokens.has(token)) this.#exitedEarlier.add(token);
    }
    const unknown = living.filter(({ machine }) => {
      const record = clusters.all().find(({ uid }) => uid === machine.clusterUid);
      return record === undefined || !isTracked(record, machine);
    });
    const withDisks = unknown.length > 0 ? await disks.unknownMachines() : [];
    for (const { machine } of unknown) {
      if (withDisks.some(({ token }) => token === machine.token)) {
        this.#options.onError(
          `${formatMachineId(machine)} has a disk, so it keeps running, although the store does not list it`,
        );
        continue;
      }
      this.#options.onError(
        `stopping ${machine.slot}@${machine.generation}, which the store does not list as a live machine`,
      );
      this.#work(`unwanted/${machine.token}`, () =>
        this.#limited(() => this.#stopMachine(machine, runsProgram(machine.slot) ? PROGRAM_STOP_MS : 0)),
      );
    }
    for (const record of clusters.all()) {
      for (const slot of record.slots.values()) {
        const machine = currentMachine(record, slot);
        const ref = this.#ref(record, machine);
        const launched = machine.name !== undefined || machine.tokenSha256 !== undefined;
        if (!launched || machine.gone || tokens.has(ref.token)) continue;
        const unexplained = { machine: ref, evidence: 'gone when the control API came back' };
        await this.#onExit(launcher.missedEviction?.(ref) ?? unexplained);
      }
    }
  }

  #kick(record: ClusterRecord): void {
    this.#components.wakeups.wake(rowsTopic(record.uid));
    // A cluster also ends if its rows vanish from the store, and its machines are then unknown.
    if (record.ended && record.disks.size > 0) this.#looksAtDisks = true;
    if (record.ended || this.#stopped) return;
    this.#kicked.add(record);
    this.#oldMachines?.note(record);
    this.#kickTimer ??= this.#components.clock.setTimer(0, () => {
      this.#kickTimer = undefined;
      const records = [...this.#kicked];
      this.#kicked.clear();
      for (const kicked of records) this.#reconcile(kicked);
    });
  }

  #reconcile(record: ClusterRecord): void {
    if (record.ended) return;
    if (isEnded(record)) {
      this.#work(`${record.uid}/end`, () => this.#end(record));
      return;
    }
    if (record.about.state === 'deleting')
      this.#work(`${record.uid}/delete`, () => this.#transact(record, decideDelete));
    if (this.#components.restores.hasWork(record))
      this.#work(`${record.uid}/restore`, () => this.#restore(record));
    for (const slot of new Set([...record.effects.values()].map((effect) => effect.slot))) {
      this.#work(`${record.uid}/${slot}`, () => this.#runEffects(record, slot));
    }
  }

  /** Starts the worker, unless one with the same key is already running. */
  #work(key: string, worker: () => Promise<void>): void {
    if (this.#working.has(key) || this.#stopped) return;
    const done = this.#retry(worker).finally(() => this.#working.delete(key));
    this.#working.set(key, done);
  }

  #betweenEffects(record: ClusterRecord, slot: string, task: () => Promise<void>): boolean {
    const key = `${record.uid}/${slot}`;
    if (this.#working.has(key)) return false;
    this.#work(key, async () => {
      await this.#limited(task);
      await this.#runEffects(record, slot);
    });
    return true;
  }

  async #restore(record: ClusterRecord): Promise<void> {
    const { restores } = this.#components;
    while (!this.#stopped && !record.ended && restores.hasWork(record)) await restores.advance(record);
  }

  async #runEffects(record: ClusterRecord, slot: string): Promise<void> {
    for (;;) {
      const effect = record.firstEffect(slot);
      // Another process may have deleted the cluster.
      if (effect === undefined || this.#stopped || record.ended) return;
      if (effect.kind === 'launch') await this.#launch(record, effect);
      else if (effect.kind === 'stop') await this.#stop(record, effect);
      else if (effect.kind === 'delete-disk') await this.#deleteDisk(record, effect);
      else if (effect.kind === 'disk-aside') await this.#setDiskAside(record, effect);
      else await this.#applyFault(record, effect);
    }
  }

  async #launch(record: ClusterRecord, effect: EffectRow): Promise<void> {
    const { clusters, disks, launcher, wakeups } = this.#components;
    if (!(await this.#until(record, effect, () => false))) return;
    if (record.disks.size > 0) {
      await disks.settled(record.about.name);
      if (!record.effects.has(effectKey(effect))) return;
    }
    const awaitsDisk = restoreOf(record, effect.slot) !== undefined;
    if (
      awaitsDisk ||
      (launcher.abilities?.hasQuota && waitsForHealing(record, effect, clusters.all(), clusters.now()))
    ) {
      // The effect stays, so the caller tries it again.
      await wakeups.wait([], TICK_MS);
      return;
    }
    const machine = this.#ref(record, effect);
    const { emptyDisk, placement } = record.machines.get(machineKey(effect.slot, effect.generation)) ?? {};
    const slot = record.slots.get(effect.slot)!;
    const template = templateOf(record, slot);
    const disk = diskOrderOf(record, slot);
    const startsEmpty = emptyDisk || (runsProgram(slot.slot) && template.launch.diskGiB === 0);
    try {
      const launched = await this.#limited(() =>
        this.#launchWithRevision({
          machine,
          config: this.#options.configFor(record, machine),
          rules: rulesOf(record.about),
          ...(startsEmpty && { emptyDisk: true }),
          ...defined({
            disk,
            placement,
            choices: placementOf(template),
            network: networkOrderOf(record, slot),
          }),
        }),
      );
      if (this.#stopped || record.ended) return;
      await clusters.transactFor(record, effect, 'launch', (state, now) =>
        decideLaunched(state, effect, { ...launched, askedGiB: disk?.minGiB }, now),
      );
    } catch (error) {
      if (this.#stopped || record.ended) return;
      const reason = messageOf(error);
      const code = error instanceof LaunchError ? error.code : undefined;
      if (code === 'called-off' || code === 'no-capacity') {
        // No machine was created. If capacity is short, back off only after trying every placement, which is
        // when `round` is a whole number.
        const round = effect.attempt / (code === 'no-capacity' ? placementCount(template, slot) : 1);
        const delayMs = Number.isInteger(round) ? this.#attemptBackOffMs(round) : 0;
        const lacksRoom = code === 'no-capacity' && Number.isInteger(round);
        await this.#transact(record, (state, now) =>
          decideGivenUp(state, effect, reason, delayMs, now, lacksRoom),
        );
        return;
      }
      await clusters.transact(record, (state, now) =>
        code === 'refused'
          ? decideRefused(state, effect, reason, now)
          : decideLaunchError(state, effect, reason, causeOf(code)),
      );
      throw error;
    }
  }

  async #launchWithRevision(request: LaunchRequest): Promise<LaunchedMachine> {
    const { launcher } = this.#components;
    if (launcher.baseRevision === undefined || launcher.recordsRevisions) return launcher.launch(request);
    // An earlier process may have had another image, so its machine must not count as up to date.
    const base = this.#adopted.has(request.machine.token)
      ? { image: 'unknown' }
      : await launcher.baseRevision();
    return { ...(await launcher.launch(request)), revision: launchedRevision(base, request) };
  }

  async #stop(record: ClusterRecord, effect: EffectRow): Promise<void> {
    const machine = this.#ref(record, effect);
    const programMs = stopGraceOf(record, record.slots.get(effect.slot)!);
    let exited = this.#exitedEarlier.delete(machine.token);
    const unwatch = this.#components.launcher.watch((exit) => {
      if (exit.machine.token !== machine.token) return;
      exited = true;
      this.#components.wakeups.wake(rowsTopic(record.uid));
    });
    try {
      if (!(await this.#until(record, effect, () => exited, programMs))) return;
    } finally {
      unwatch();
    }
    const trace = record.machines.get(machineKey(effect.slot, effect.generation))?.trace;
    const proof = needsProofOfEnd(record, effect)
      ? { needsProof: true, trace }
      : defined({ isForced: effect.isForced });
    try {
      await this.#limited(() => this.#stopMachine(machine, programMs, proof));
    } catch (error) {
      if (error instanceof EndUnconfirmed)
        await this.#transact(record, (state) => decideUnconfirmed(state, effect, error.message));
      throw error;
    }
    await this.#transact(record, (state, now) => decideStopped(state, effect, now));
  }

  async #deleteDisk(record: ClusterRecord, effect: EffectRow): Promise<void> {
    const { slot, generation } = effect;
    try {
      await this.#components.disks.deleteApproved({ cluster: record.about.name, slot }, effect.diskId!);
    } catch (error) {
      const reason = `The old disk of ${slot} could not be deleted yet. ${messageOf(error)}`;
      await this.#transact(record, (state) => decideWaiting(state, slot, reason));
      throw error;
    }
    const event = { kind: 'disk-deleted', slot, generation: generation - 1, data: {} } as const;
    await this.#transact(record, (state) => ({ ...decideDone(state, effect), events: [event] }));
  }

  async #setDiskAside(record: ClusterRecord, effect: EffectRow): Promise<void> {
    const { slot, generation } = effect;
    await this.#components.disks.setAside({ cluster: record.about.name, slot });
    const event = { kind: 'disk-set-aside', slot, generation, data: {} } as const;
    await this.#transact(record, (state) => ({ ...decideDone(state, effect), events: [event] }));
  }

  async #applyFault(record: ClusterRecord, effect: EffectRow): Promise<void> {
    const { launcher } = this.#components;
    const machine = this.#ref(record, effect);
    const host =
      record.slots.get(effect.slot)?.addresses.listen.host ??
      record.machines.get(machineKey(effect.slot, effect.generation))?.host;
    try {
      if (effect.kind === 'kill') await launcher.kill(machine, { power: effect.power ?? false });
      else if (effect.kind === 'pause') await launcher.pause?.(machine, host);
      else await launcher.resume?.(machine, host);
    } catch (error) {
      if (error instanceof FaultDelayed) {
        const { slot, generation } = effect;
        const event = { kind: 'fault-delayed', slot, generation, data: { reason: error.message } } as const;
        await this.#transact(record, () => ({ answer: undefined, events: [event] }));
      }
      throw error;
    }
    await this.#transact(record, (state) => decideDone(state, effect));
  }

  #stopMachine(machine: MachineRef, programMs: number, proof?: Omit<StopOptions, 'graceMs'>): Promise<void> {
    const graceMs = this.#options.stopGraceMs + programMs;
    return this.#components.launcher.stop(machine, { graceMs, ...proof });
  }

  /**
   * Waits until the effect is due or `early` returns true. Returns false if the effect should no longer run. `programMs` is
   * the part of the wait in which a program may stop.
   */
  async #until(
    record: ClusterRecord,
    effect: EffectRow,
    early: () => boolean,
    programMs = 0,
  ): Promise<boolean> {
    const { clusters, wakeups } = this.#components;
    const key = effectKey(effect);
    for (;;) {
      if (this.#stopped || record.ended || !record.effects.has(key)) return false;
      const leftMs = effect.notBeforeMs - clusters.now();
      // Do not wait if the time left is far above the longest back-off. That means that the wall clock
      // changed across a restart.
      if (leftMs <= 0 || leftMs > relaunch.maxMs * 2 + programMs || early()) return true;
      await wakeups.wait([rowsTopic(record.uid)], leftMs);
    }
  }

  async #end(record: ClusterRecord): Promise<void> {
    const { launcher, clusters, disks } = this.#components;
    await launcher.forget(record.uid);
    // A second request may add the disks to the deletion meanwhile.
    for (let done: AboutRow | undefined; rulesOf(record.about).hasDisks && done !== record.about; ) {
      done = record.about;
      await disks.end(done);
    }
    if (!this.#stopped) await clusters.end(record);
  }

  async #onExit(exit: MachineExit): Promise<void> {
    const { clusters } = this.#components;
    const record = clusters.all().find(({ uid }) => uid === exit.machine.clusterUid);
    if (record === undefined) return;
    const delayMs = this.#attemptBackOffMs(exit.machine.attempt);
    await this.#retry(async () => {
      await clusters.transact(record, (state, now) =>
        decideExit(state, exit.machine, exit.evidence, delayMs, now, exit),
      );
    });
  }

  #tick(): void {
    this.#timer = this.#components.clock.setTimer(TICK_MS, () => this.#tick());
    const { clusters } = this.#components;
    this.#ticks += 1;
    if (this.#ticks % SWEEP_EVERY_TICKS === 0) this.#work('sweep', () => this.#sweep());
    // The first look comes at once, so that a control API that restarts often still gets to it.
    if (this.#oldMachines && this.#ticks % SWEEP_EVERY_TICKS === 1)
      this.#work('old-machines', () => this.#oldMachines!.sweep());
    for (const record of clusters.all()) {
      if (record.about.state === 'deleting') {
        this.#kick(record);
        continue;
      }
      for (const slot of record.slots.values()) {
        const machine = currentMachine(record, slot);
        const unjoined = machine.name !== undefined && machine.tokenSha256 === undefined;
        if (!unjoined || intentOf(record, slot).isVacant) continue;
        const joinTimeoutMs =
          this.#options.joinTimeoutMs + this.#options.downloadMs * downloadsOf(record, slot);
        if (clusters.now() - machine.sinceMs < joinTimeoutMs) continue;
        this.#work(`${record.uid}/${slot.slot}/late`, () =>
          this.#giveUp(record, machine, `did not join within ${joinTimeoutMs} ms`),
        );
      }
    }
  }

  /** Also keeps the number of unknown machines up to date, for the alarm. */
  async #sweep(): Promise<void> {
    const { clusters, disks } = this.#components;
    await clusters.sweep();
    if (this.#looksAtDisks || disks.unknownCount > 0) await disks.list();
    this.#looksAtDisks = false;
  }

  /** Starts the next attempt, unless this one has joined or been superseded. */
  #giveUp(record: ClusterRecord, attempt: Attempt, reason: string): Promise<void> {
    const delayMs = this.#attemptBackOffMs(attempt.attempt);
    return this.#transact(record, (state, now) => decideGivenUp(state, attempt, reason, delayMs, now));
  }

  async #transact(
    record: ClusterRecord,
    decide: (state: ClusterState, now: number) => Decision<undefined>,
  ): Promise<void> {
    if (!this.#stopped && !record.ended) await this.#components.clusters.transact(record, decide);
  }

  /**
   * Retries with exponential back-off until the action succeeds, throws ProblemError, or the reconciler
   * stops.
   */
  async #retry(action: () => Promise<void>): Promise<void> {
    for (let failures = 0; !this.#stopped; failures++) {
      try {
        return await action();
      } catch (error) {
        if (error instanceof ProblemError && error.refusal.code !== 'disks-unavailable') return;
        if (failures === 0) this.#options.onError(`trying again: ${messageOf(error)}`);
        await this.#components.wakeups.wait([], backoffMs(retry, failures, this.#components.random));
      }
    }
  }

  /** Runs the action within the launcher's concurrency limit. */
  async #limited<T>(action: () => Promise<T>): Promise<T> {
    const { maxConcurrency = DEFAULT_MAX_CONCURRENCY } = this.#components.launcher;
    if (this.#inProgress >= maxConcurrency) await new Promise<void>((go) => this.#queue.push(go));
    if (this.#stopped) throw new Error('the control API is stopping');
    this.#inProgress += 1;
    try {
      return await action();
    } finally {
      this.#inProgress -= 1;
      this.#queue.shift()?.();
    }
  }

  #ref(record: ClusterRecord, { slot, generation, attempt }: Attempt): MachineRef {
    return this.#options.machineRef({ clusterUid: record.uid, slot, generation, attempt });
  }

  #attemptBackOffMs(attempt: number): number {
    return backoffMs(relaunch, attempt, this.#components.random);
  }
}

function causeOf(code: LaunchError['code'] | undefined) {
  return code === 'no-room' || code === 'no-free-address' ? ({ lacksRoom: true } as const) : undefined;
}
