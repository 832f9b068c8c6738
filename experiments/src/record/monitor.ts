/** Watches a running cluster, passes its events and samples on, and keeps the state that metrics need. */

import {
  type BundleTable,
  type ClusterView,
  declaredGroup,
  type Fault,
  formatMetric,
  type GroupSpec,
  isAboutTrouble,
  isForPeople,
  type JournalEvent,
  type KernelFacts,
  type Member,
  OTHERS,
  type RedeploymentRecord,
  type RunAction,
  type RunEvent,
  type RunRecord,
  type RunSample,
  reporterOf,
  runsProgram,
  type ScenarioPlan,
} from '@skep/contract';
import { inOrderOfTime, redeploymentsOf, type StoryEvent, storyOf } from '@skep/contract/events/story';
import type { HistoryEntry } from '@skep/contract/study/history';
import { messageOf } from '@skep/contract/unknown-values';
import type { Clock } from '@skep/host';
import { SerialQueue } from '@skep/host/timing';
import { isProgramBusy, slotsKilled } from '../basics/selectors.ts';
import { InconclusiveRun, type Subject } from '../cluster/subject.ts';
import { duties, type Stage } from '../evidence/duties.ts';
import { FaultLog, type LoggedFault } from '../evidence/fault-log.ts';
import { AttackWatch } from './attacks.ts';
import { Audit } from './audit.ts';
import type { DetailRecorder } from './details.ts';
import { type DownloadStart, DownloadTracker } from './downloads.ts';
import { GroupWatch } from './groups.ts';
import { HealingWatch } from './healing-watch.ts';
import { InstanceWatch } from './instances.ts';
import { Links } from './links.ts';
import { NodeValues } from './node-values.ts';
import { outsideChange } from './outside-changes.ts';
import { OverloadWatch } from './overload.ts';
import { DropWatch } from './packet-drops.ts';
import { LatenessWatch } from './packet-lateness.ts';
import { ProgramEvents } from './program-events.ts';
import { measure, type SampledCondition } from './sampled-metrics.ts';
import { samplesOf } from './samples.ts';
import { StarvationWatch } from './starvation.ts';
import { Traffic } from './traffic.ts';
import { UpdateWatch } from './update-watch.ts';

/** Stores a run's data. The callbacks must return quickly. If one throws, the run is inconclusive. */
export interface Collector {
  onEvent(event: RunEvent): void;
  onSample(sample: RunSample): void;
  /** Receives the next lines of a node's log, as `formatLogLine` writes them. */
  onLog?(slot: string, text: string): void;
  /** Receives the whole history of a workload, when the run ends. */
  onHistory?(history: readonly HistoryEntry[]): void;
  /** Receives each table of the messages and the observations as CSV, when the run ends. */
  onTable?(name: BundleTable, text: string): void;
  /** Receives what an interrupted run has measured so far. */
  onInterrupt?(record: RunRecord): void;
}

interface MonitorParts {
  readonly subject: Subject;
  readonly clock: Clock;
  readonly collector: Collector;
  readonly details: DetailRecorder;
}

/** A sample that is late by more than this counts as missing. */
const MAX_SAMPLE_DELAY_MS = 15_000;

/** The `problem` of a run whose collector threw `error`. */
export function collectorProblem(error: unknown): string {
  return `The results could not be stored: ${messageOf(error)}`;
}

export class Monitor {
  /** The downloads of honest leeches. */
  readonly downloads: DownloadTracker[] = [];
  /** These get every event of the journal, including the raw data. */
  readonly listeners: ((event: JournalEvent) => void)[] = [];
  /** These get every view, with its time. */
  readonly viewListeners: ((view: ClusterView, atMs: number) => void)[] = [];
  readonly faults = new FaultLog();
  readonly programs = new ProgramEvents();
  readonly traffic = new Traffic();
  readonly starvation = new StarvationWatch();
  readonly overload = new OverloadWatch();
  readonly instances = new InstanceWatch();
  readonly attacks: AttackWatch = new AttackWatch(this);
  readonly groups: GroupWatch = new GroupWatch(this);
  /** The size of the swarm at each sample. Empty in a run without churn. */
  readonly population = { leeches: [] as number[], seeders: [] as number[] };
  readonly healing: HealingWatch;
  readonly lateness: LatenessWatch;
  readonly audit: Audit;
  readonly plan: ScenarioPlan;
  /** Set if the kernel shapes the network. */
  readonly kernel: KernelFacts | undefined;
  readonly drops = new DropWatch();
  readonly nodeValues: NodeValues;
  readonly updates: UpdateWatch = new UpdateWatch(this);
  readonly #links: Links;
  readonly #parts: MonitorParts;
  readonly #zeroMs: number;
  /** The Unix time at which the cluster became ready. */
  readonly zeroWallMs: number;
  /** The events of the control API and the ring. `atMs` is the time at which an event happened. */
  readonly #events: StoryEvent[] = [];
  #view: ClusterView;
  /** By slot: each node that a view has shown, also those that have left. */
  readonly members = new Map<string, Member>();
  readonly #polls = new SerialQueue();
  readonly #eventReads = new SerialQueue();
  #sampledAtMs = 0;
  #indexedSinceMs: number | undefined;

  /** `view` shows the cluster that has just become ready. The run's times count from now. */
  constructor(plan: ScenarioPlan, parts: MonitorParts, view: ClusterView) {
    this.plan = plan;
    this.kernel = view.nodes.find(({ kernel }) => kernel)?.kernel;
    this.#parts = parts;
    this.#view = view;
    this.#see(view);
    this.#zeroMs = parts.clock.now();
    this.zeroWallMs = parts.clock.wallTime();
    this.#links = new Links(view, plan.target !== undefined);
    this.healing = new HealingWatch(plan.cluster, this.faults);
    this.lateness = new LatenessWatch(view.nodes);
    this.audit = new Audit(plan, this.faults, () => this.#links.in(this.#view));
    this.nodeValues = new NodeValues(plan, this.audit, this.faults);
    if (plan.target?.awaitsUpdate) this.updates.expect();
  }

  get view(): ClusterView {
    return this.#view;
  }

  #see(view: ClusterView): void {
    this.#view = view;
    for (const { slot, group, numberInGroup } of view.nodes)
      if (!this.members.has(slot)) this.members.set(slot, { slot, group, numberInGroup });
  }

  /** The fields that the spec declares for a node's group. Undefined for a built-in group. */
  groupSpecOf(slot: string): GroupSpec | undefined {
    return declaredGroup(this.#view.spec, this.members.get(slot)?.group ?? OTHERS);
  }

  stageOf(slot: string): Stage {
    return this.updates.stageOf(slot) ?? this.nodeValues.stageOf(slot);
  }

  /** The nodes that owe no answers now, each with the reason. */
  absent(): Map<string, 'is down' | 'has left'> {
    const absent = this.members.keys().filter((slot) => !duties[this.stageOf(slot)].answers);
    return new Map(absent.map((slot) => [slot, this.audit.departed.has(slot) ? 'has left' : 'is down']));
  }

  /** Milliseconds since the cluster became ready. */
  now(): number {
    return this.#parts.clock.now() - this.#zeroMs;
  }

  /** Updates the view. Returns false if the control API did not answer. Throws InconclusiveRun. */
  poll(): Promise<boolean> {
    // Polls run one at a time, so that an older view never replaces a newer one.
    return this.#polls.run(async () => {
      const view = await this.#parts.subject.poll();
      if (view === undefined) return false;
      const atMs = this.now();
      this.#see(view);
      const isUpdating = this.updates.update(view, atMs);
      for (const listener of this.viewListeners) listener(view, atMs);
      this.groups.update();
      this.nodeValues.update(view.nodes, atMs);
      this.attacks.update(atMs);
      const honest = this.#honestNodes();
      for (const tracker of this.downloads) tracker.update(honest, atMs);
      this.traffic.update(view.nodes);
      this.instances.update(view.nodes);
      this.lateness.update(view.nodes);
      this.starvation.update(view.nodes, atMs);
      this.overload.update(view, atMs);
      this.faults.update(view.nodes, atMs);
      this.healing.update(view, atMs);
      if (this.measure({ metric: 'indexed' }) === 1) this.#indexedSinceMs ??= atMs;
      else this.#indexedSinceMs = undefined;
      this.audit.update(view.nodes, atMs, view.reportDelayMs, isUpdating);
      return true;
    });
  }

  /** Takes a sample and returns its time, or undefined if the control API did not answer. */
  async sample(): Promise<number | undefined> {
    this.#parts.details.request();
    // With watches, the events must be at least as new as the reports, or a crossing could be missing.
    const isFresh =
      (await this.readEvents()) &&
      (await this.poll()) &&
      (!this.#view.run?.watches || (await this.readEvents()));
    const atMs = Math.round(this.now());
    if (atMs - this.#sampledAtMs > this.plan.sampleIntervalMs + MAX_SAMPLE_DELAY_MS) {
      throw new InconclusiveRun(
        `Samples and events are missing after ${formatMetric(this.#sampledAtMs, 'ms')}, because the control API did not respond in time.`,
      );
    }
    if (!isFresh) return undefined;
    this.#sampledAtMs = atMs;
    const samples = samplesOf(this.#view, atMs);
    this.#parts.details.addTo(samples);
    this.groups.countSlots(samples);
    for (const sample of samples) this.#store((collector) => collector.onSample(sample));
    if (this.plan.timeline.some(({ churn }) => churn !== undefined)) {
      for (const metric of ['leeches', 'seeders'] as const)
        this.population[metric].push(this.measure({ metric })!);
    }
    return atMs;
  }

  /** Passes on the journal's new events. Returns false if the control API did not answer. */
  readEvents(): Promise<boolean> {
    return this.#eventReads.run(() => this.#readEvents());
  }

  #readEvents(): Promise<boolean> {
    return this.#parts.subject.readEvents((entry) => {
      for (const listener of this.listeners) listener(entry);
      // The previous release could not read a bundle with the events about troubles.
      if (!isForPeople(entry) || isAboutTrouble(entry)) return;
      const {
        sequence: _sequence,
        cluster: _cluster,
        lamport: _lamport,
        atMs,
        happenedAtMs,
        ...event
      } = entry;
      const runTimeOf = (wallMs: number) => Math.round(wallMs - this.zeroWallMs);
      // A program's event must stand beside its lines in the log, however late the report was.
      const timeMs = runTimeOf((runsProgram(event.slot ?? '') && happenedAtMs) || atMs);
      this.#store((collector) => collector.onEvent({ atMs: timeMs, ...event, source: 'cluster' }));
      const happenedMs = runTimeOf(happenedAtMs ?? atMs);
      this.audit.takeEvent(event, happenedMs);
      const change = this.plan.target && outsideChange(event, this.updates);
      if (change) this.audit.flagCause(change);
      this.updates.takeEvent(event, happenedMs);
      this.faults.takeEvent(event, happenedMs);
      this.programs.takeEvent(event, happenedMs);
      this.drops.takeEvent(event, happenedMs);
      this.#links.takeEvent(event);
      if (event.kind === 'metric-crossed')
        this.nodeValues.trackCrossing({ ...event.data, slot: event.slot, atMs: happenedMs });
      if (reporterOf(event) !== 'node') this.#events.push({ ...event, atMs: happenedMs });
    });
  }

  /** The events of the control API and the ring since the cluster became ready. */
  get events(): readonly StoryEvent[] {
    return this.#events.filter(({ atMs }) => atMs > 0);
  }

  /** The steps of each replacement since the cluster became ready. */
  redeployments(): RedeploymentRecord[] {
    // The run's own record replaces the journal's, so that the steps count from the fault's time in run.json.
    const faults = this.faults.all.map(({ atMs, fault: { kind, nodes }, forMs }): StoryEvent => {
      const data = { fault: '', kind, nodes: nodes.join(', '), forMs };
      return { atMs: Math.floor(atMs), kind: 'fault-injected', data };
    });
    const others = this.#events.filter(({ kind }) => kind !== 'fault-injected');
    const records = redeploymentsOf(storyOf(inOrderOfTime([...faults, ...others])));
    return records.filter(({ atMs }) => atMs >= 0);
  }

  /** Records an action of the run. */
  emit(action: RunAction, atMs = this.now()): void {
    this.#store((collector) => collector.onEvent({ atMs: Math.round(atMs), source: 'run', ...action }));
  }

  trackDownloads(start: DownloadStart): void {
    const tracker = new DownloadTracker(start);
    tracker.update(this.#honestNodes(), start.addedAtMs);
    this.downloads.push(tracker);
    this.attacks.trackDownloads(start);
  }

  /** Call this just before a peer is told to leave. */
  trackDeparture(slot: string): void {
    if (this.audit.departed.has(slot)) return;
    this.emit({ kind: 'peer-left', data: { slot, finished: this.hasFinished(slot) } });
    this.audit.expectDeparture(slot);
    this.faults.trackDeparture(slot, this.now());
    this.nodeValues.trackDeparture(slot, this.now());
    this.#removeLeech(slot, Infinity);
  }

  /** Call this when an update brings back a node that an earlier one has removed. */
  trackReturn(slot: string): void {
    this.audit.departed.delete(slot);
    this.nodeValues.trackReturn(slot);
    this.programs.failures.delete(slot);
  }

  #removeLeech(slot: string, generation: number): void {
    for (const tracker of [...this.downloads, ...this.attacks.riderDownloads])
      tracker.remove(slot, generation);
  }

  /** Call this just before the injection. For `kind`, see `LoggedFault`. */
  trackFault(fault: Fault, kind?: LoggedFault['kind']): LoggedFault {
    const logged = this.faults.begin(fault, this.#view.nodes, this.now(), kind);
    this.audit.expectFault(fault, this.#view.nodes, logged.atMs);
    this.healing.expectFault(logged);
    if (fault.kind === 'crash' && !this.plan.cluster.heal.includes('peer')) {
      for (const { slot, generation } of this.#view.nodes)
        if (slotsKilled(fault).includes(slot)) this.#removeLeech(slot, generation);
    }
    return logged;
  }

  measure(condition: SampledCondition): number | undefined {
    return measure(condition, this);
  }

  /** At the latest sample, all nodes that can report had done so after this time. */
  get reportedUntilMs(): number {
    const reporting = this.#view.nodes.filter(
      (node) => node.state === 'serving' && !this.audit.isSilent(node),
    );
    return this.#sampledAtMs - Math.max(0, ...reporting.map(({ heardAgoMs }) => heardAgoMs!));
  }

  /** Time from the end of the last fault until every index node knew every file. Undefined until then. */
  get indexHealedAfterMs(): number | undefined {
    // A dead index node looks complete until the cluster detects its death, so wait for the healing too.
    const healedAfterMs = this.healing.healedAfterMs(this.now());
    if (healedAfterMs === undefined || this.#indexedSinceMs === undefined) return undefined;
    return Math.round(Math.max(healedAfterMs, this.#indexedSinceMs - this.healing.lastEndMs!));
  }

  /** True if the peer has downloads and has finished them all. */
  hasFinished(slot: string): boolean {
    const own = this.downloads.flatMap((tracker) => tracker.leech(slot) ?? []);
    return own.length > 0 && own.every(({ finished }) => finished !== undefined);
  }

  /** A program shows a short fault only in a later report, so this also waits until the audit has seen each fault. */
  get areNodesBack(): boolean {
    return this.audit.doubt === undefined && !this.#view.nodes.some(isProgramBusy);
  }

  /** True if the cluster has healed from all faults, and no peer that can still finish is downloading. */
  get isAtRest(): boolean {
    if (this.faults.all.length > 0 && this.healing.healedAfterMs(this.now()) === undefined) return false;
    return this.measure({ metric: 'leeches' }) === 0 && this.attacks.isAtRest;
  }

  #honestNodes(): ClusterView['nodes'] {
    return this.#view.nodes.filter(({ slot }) => this.attacks.isHonest(slot));
  }

  #store(write: (collector: Collector) => void): void {
    try {
      write(this.#parts.collector);
    } catch (error) {
      throw new InconclusiveRun(collectorProblem(error));
    }
  }
}
