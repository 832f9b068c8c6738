/** Drives the scheduler: it passes the reports and the runner's facts to its decisions, and does what they ask for. */

import {
  type ClusterPlan,
  currentDisks,
  isUpdating,
  MIN_READY_MS,
  type NewUpdate,
  outdatedParts,
  resolveGroups,
} from '@skep/contract';
import { messageOf } from '@skep/contract/unknown-values';
import type { Host, Timer } from '@skep/host';
import { KeyedQueue } from '@skep/host/timing';
import type { Liveness } from '../agents/liveness.ts';
import { reportsOf } from '../agents/node-views.ts';
import { allocateSlot } from '../clusters/allocate.ts';
import type { ClusterRecord } from '../clusters/cluster-record.ts';
import type { Clusters } from '../clusters/clusters.ts';
import type { Disks } from '../clusters/disks.ts';
import { readLatestStart } from '../clusters/machine-log.ts';
import type { Secrets } from '../clusters/secrets.ts';
import { slotsOf } from '../decisions/nodes/differences.ts';
import { type Applied, type ApplyRequest, decideApply } from '../decisions/requests/apply.ts';
import { decideUpdateOutdated, decideUpdateSelected } from '../decisions/requests/updates.ts';
import { decideAddition } from '../decisions/scheduler/additions.ts';
import type { Addition, Next, StepInput } from '../decisions/scheduler/situation.ts';
import { decideFailUpdate, decideStep, hasSchedulerWork } from '../decisions/scheduler/step.ts';
import { answerOf, type ClusterState, put } from '../decisions/state/decision.ts';
import { targetGroups } from '../decisions/state/groups.ts';
import { ProblemError } from '../decisions/state/problem-error.ts';
import type { UpdateRow } from '../decisions/state/rows.ts';
import { inPhase, recordsOf } from '../decisions/state/update-records.ts';
import type { Launcher } from '../ports/launcher.ts';
import type { Healing } from './healing.ts';
import { adoptImages, resolveImages } from './images.ts';

export interface UpdatesComponents {
  readonly host: Host;
  readonly clusters: Clusters;
  readonly disks: Disks;
  readonly liveness: Liveness;
  readonly launcher: Launcher;
  readonly healing: Healing;
  readonly secrets: Secrets;
}

export interface UpdatesOptions {
  /** Time that an old machine gets to shut down. */
  readonly drainMs: number;
  readonly onError: (message: string) => void;
}

const TICK_MS = 500;
/** Each step looks at all nodes. More steps in a row would delay the reports of a large cluster. */
const MAX_STEPS_PER_TICK = 10;
/** How often to ask the launcher for its revision, and to read the secrets. On AWS, each is a paid call. */
const REFRESH_MS = 30_000;
const REFRESH_IN_UPDATE_MS = 5_000;
/** As Nomad's `healthy_deadline`. A runner with slow machines has its own value. */
const DEADLINE_MS = 300_000;

export class Updates {
  readonly #components: UpdatesComponents;
  readonly #options: UpdatesOptions;
  readonly #busy = new Set<ClusterRecord>();
  readonly #refreshedAtMs = new WeakMap<ClusterRecord, number>();
  readonly #comparedAtMs = new WeakMap<ClusterRecord, number>();
  /** Without this queue, a slow answer could bring the old revision back, and the update would find nothing to do. */
  readonly #refreshes = new KeyedQueue();
  #timer: Timer | undefined;

  constructor(components: UpdatesComponents, options: UpdatesOptions) {
    this.#components = components;
    this.#options = options;
  }

  start(): void {
    this.#tick();
  }

  stop(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
  }

  /** Starts an operator's update of `slots`, or else of the outdated machines. Rejects with ProblemError. */
  async request(
    record: ClusterRecord,
    request: NewUpdate,
    slots: readonly string[] | undefined,
  ): Promise<UpdateRow> {
    const { clusters, secrets } = this.#components;
    await Promise.all([this.#refreshRevision(record), this.#compareSecrets(record)]);
    if (request.emptyDisk && slots === undefined)
      throw new ProblemError({ code: 'bad-request', detail: '`emptyDisk` needs `nodes`.' });
    const oldDisks = request.emptyDisk ? await this.#approveEmptying(record, slots!) : undefined;
    const decide = (state: ClusterState, now: number) =>
      slots === undefined
        ? decideUpdateOutdated(state, request, now)
        : decideUpdateSelected(state, request, slots, now, oldDisks);
    const newMachines = () =>
      slotsOf(inPhase(recordsOf(answerOf(decide(record, clusters.now()))), 'pending'));
    return secrets.check(record.about.name, targetGroups(record.about), newMachines, () =>
      clusters.transact(record, decide),
    );
  }

  async #approveEmptying(record: ClusterRecord, slots: readonly string[]): Promise<UpdateRow['oldDisks']> {
    const idsOf = async (slot: string) =>
      (await this.#components.disks.approveEmptying(record, slot)).map(({ id }) => id);
    return Object.fromEntries(await Promise.all(slots.map(async (slot) => [slot, await idsOf(slot)])));
  }

  /** Stores a spec, and starts the update that it needs. `check` can refuse the plan first. Rejects with ProblemError. */
  async apply<Checked>(
    record: ClusterRecord,
    request: ApplyRequest,
    check: (plan: ClusterPlan) => Promise<Checked>,
  ): Promise<Applied & { readonly checked: Checked }> {
    const { clusters, launcher, secrets } = this.#components;
    const [resolutions] = await Promise.all([
      resolveImages(launcher, request.spec),
      adoptImages(this.#components, record),
      this.#refreshRevision(record),
      this.#compareSecrets(record),
    ]);
    const apply = (asked: ApplyRequest) =>
      clusters.transact(record, (state, now) =>
        decideApply(state, { ...asked, resolutions }, this.#input(record, now), now),
      );
    const { plan } = await apply({ ...request, isDryRun: true });
    const checked = await check(plan);
    // Running machines have their secrets. A check of those could block a rollback that has nothing to do.
    const newMachines = () => [...plan.add, ...slotsOf([...plan.replace, ...plan.stayOutdated])];
    const groups = resolveGroups(request.spec);
    return {
      ...(await secrets.check(request.spec.name, groups, newMachines, () => apply(request))),
      checked,
    };
  }

  #tick(): void {
    const { host, clusters } = this.#components;
    this.#timer = host.clock.setTimer(TICK_MS, () => this.#tick());
    for (const record of clusters.all()) {
      if (this.#busy.has(record) || record.about.state === 'deleting') continue;
      this.#busy.add(record);
      this.#advance(record)
        .catch((error) => {
          const isExpected = error instanceof ProblemError || this.#timer === undefined;
          if (!isExpected)
            this.#options.onError(`could not check for updates, retrying: ${messageOf(error)}`);
        })
        .finally(() => this.#busy.delete(record));
    }
  }

  async #advance(record: ClusterRecord): Promise<void> {
    const { clusters, disks } = this.#components;
    // A store of secrets can be slow, and must not delay an update. The next comparison repeats one that has failed.
    if (clusters.now() - (this.#comparedAtMs.get(record) ?? -Infinity) >= REFRESH_MS)
      this.#compareSecrets(record).catch(() => undefined);
    const ageMs = clusters.now() - (this.#refreshedAtMs.get(record) ?? -Infinity);
    if (ageMs >= (isUpdating(record.update) ? REFRESH_IN_UPDATE_MS : REFRESH_MS))
      await this.#refreshRevision(record);
    if (this.#components.launcher.resolveImage) await adoptImages(this.#components, record);
    if (isUpdating(record.update) && record.update!.failure) await this.#fail(record, record.update!);
    for (let steps = 0; steps < MAX_STEPS_PER_TICK && this.#timer !== undefined; steps++) {
      if (!hasSchedulerWork(record, disks.unlistedSlots(record.about.name), clusters.now())) return;
      const next = await this.#step(record);
      if (next === undefined) return;
      if (typeof next === 'string') continue;
      if ('takeBack' in next) await disks.takeBackNode(record.about.name, next.takeBack);
      else await this.#add(record, next);
    }
  }

  async #step(record: ClusterRecord): Promise<Next> {
    const { clusters, disks } = this.#components;
    const decide = (slotsWithDisks?: string[]) =>
      clusters.transact(record, (state, now) =>
        decideStep(state, { ...this.#input(record, now), slotsWithDisks }, now),
      );
    const next = await decide();
    if (next !== 'list-disks') return next;
    const withData = currentDisks(await disks.list(record.about.name)).filter(
      ({ mayHaveData }) => mayHaveData,
    );
    return decide(slotsOf(withData));
  }

  /** Stores the launcher's revision, so that views, decisions and the deploy function all read the same one. */
  #refreshRevision(record: ClusterRecord): Promise<void> {
    const { clusters, launcher } = this.#components;
    this.#refreshedAtMs.set(record, clusters.now());
    return this.#refreshes.run(record.uid, async () => {
      const current = await launcher.baseRevision?.();
      const stored = record.baseRevision;
      if (current === undefined) return;
      const isStored = stored !== undefined && outdatedParts(stored, current).length === 0;
      if (isStored && stored.defaultAmi === current.defaultAmi) return;
      await clusters.transact(record, () => ({ answer: undefined, changes: [put.baseRevision(current)] }));
    });
  }

  #compareSecrets(record: ClusterRecord): Promise<void> {
    const { clusters, liveness, secrets } = this.#components;
    this.#comparedAtMs.set(record, clusters.now());
    return this.#refreshes.run(`${record.uid}/secrets`, () =>
      secrets.markOutdated(record, (machine) => liveness.of(record.uid, machine)?.report.secretsFingerprint),
    );
  }

  #input(record: ClusterRecord, now: number): StepInput {
    const { disks, launcher, liveness, healing } = this.#components;
    const { minReadyMs = MIN_READY_MS, startMs = DEADLINE_MS } = launcher.abilities ?? {};
    const { drainMs } = this.#options;
    return {
      reports: reportsOf(record, liveness, now),
      unlisted: disks.unlistedSlots(record.about.name),
      abilities: launcher.abilities,
      minReadyMs,
      deadlineMs: startMs,
      drainMs,
      reportedTerm: healing.reportedTerm(record),
    };
  }

  async #add(record: ClusterRecord, addition: Addition): Promise<void> {
    const { clusters } = this.#components;
    const id = addition.asMember ? undefined : record.update!.id;
    try {
      const addresses = await allocateSlot(this.#components, record, addition);
      await clusters.transact(record, (state, now) => decideAddition(state, addition, addresses, now));
    } catch (error) {
      const isFinal = error instanceof ProblemError && error.refusal.code !== 'disks-unavailable';
      if (!isFinal || id === undefined) throw error;
      await clusters.transact(record, (state, now) =>
        decideFailUpdate(state, { id, message: error.message }, now),
      );
    }
  }

  /** Ends a stopped update, once the last lines of the failed machine can be read. */
  async #fail(record: ClusterRecord, { id, failure, changedAtMs }: UpdateRow): Promise<void> {
    const { clusters, launcher } = this.#components;
    const machine = failure!.log === undefined ? record.machines.get(failure!.machine ?? '') : undefined;
    if (machine && clusters.now() - changedAtMs < (launcher.abilities?.logDelayMs ?? 0)) return;
    const log = machine ? await readLatestStart(this.#components, record.uid, machine) : failure!.log;
    await clusters.transact(record, (state, now) =>
      decideFailUpdate(state, { id, ...(log && { log }) }, now),
    );
  }
}
