/**
 * Runs one scenario against a control API: creates the cluster, adds the content, performs the timeline,
 * samples the nodes, evaluates the expectations and deletes the cluster. All runners share this code. They
 * differ only in the components that they pass in.
 */
import {
  type ApiClient,
  bundleFormat,
  type ClusterView,
  type ContentPlan,
  type Fault,
  type RunEvent,
  type RunnerName,
  type RunRecord,
  type RunSample,
  type ScenarioPlan,
  type TimelineEntry,
} from '@skep/contract';
import { type Clock, type Compute, sleep } from '@skep/p2p-core/host';
import { minimumDistributionMs, slotRates } from './bound.ts';
import type { ContentPort } from './content.ts';
import { DownloadTracker } from './downloads.ts';
import { type Expectation, expectationsOf, type Observations, outcomeOf, verdictOf } from './expectations.ts';
import { HealingWatch } from './healing-watch.ts';
import { samplesOf } from './samples.ts';
import { drawBySeed, leaderSlot, needsLeader, resolveFault } from './selectors.ts';
import { InconclusiveRun, messageOf, Subject } from './subject.ts';

export interface Violation {
  readonly invariant: string;
  readonly atMs: number;
  readonly detail: string;
}

export interface ExperimentComponents {
  readonly api: ApiClient;
  readonly clock: Clock;
  readonly compute: Pick<Compute, 'hash'>;
  readonly content: ContentPort;
  readonly listener: ExperimentListener;
  /** Returns the invariant violations so far. Only the simulator provides this. */
  readonly violations?: () => readonly Violation[];
  /** Called just before each fault is injected. */
  readonly onFault?: (fault: Fault) => void;
}

export interface ExperimentOptions {
  readonly seed: string;
  readonly runner: RunnerName;
  readonly version: string;
  /** Name of the cluster, which must not exist. */
  readonly cluster: string;
  /** See `ClusterSpec.ephemeral`. */
  readonly ephemeral: boolean;
  /** Aborts the run, which then rejects with the signal's reason. The cluster is not deleted. */
  readonly signal: AbortSignal;
}

/** Data for a progress display. */
export interface ExperimentProgress {
  readonly phase: 'starting' | 'running' | 'ending';
  /** Time since the cluster became ready. During startup, time since the run began. */
  readonly atMs: number;
  readonly nodes: number;
  readonly serving: number;
  readonly downloads: readonly {
    readonly content: string;
    readonly leeches: number;
    readonly complete: number;
    /** Combined progress of all leeches, from 0 to 1. */
    readonly fraction: number;
  }[];
}

/** Callbacks are called in time order. They must return quickly and must not throw. */
export interface ExperimentListener {
  onEvent(event: RunEvent): void;
  onSample(sample: RunSample): void;
  onProgress(progress: ExperimentProgress): void;
}

/** Max time until all nodes are serving and the ring has a leader. */
const startupTimeoutMs = 300_000;
const pollIntervalMs = 200;
/** Max time that the control API may be unreachable during a run. */
const maxOutageMs = 60_000;
/** Max time that a fault which selects `leader` waits for an election. */
const leaderTimeoutMs = 60_000;

/** Rejects only if the signal aborts. Any other error produces the verdict `inconclusive`. */
export async function runExperiment(
  plan: ScenarioPlan,
  components: ExperimentComponents,
  options: ExperimentOptions,
): Promise<RunRecord> {
  return new Experiment(plan, components, options).run();
}

interface Action {
  readonly atMs: number;
  readonly act: () => Promise<void>;
}

class Experiment {
  readonly #plan: ScenarioPlan;
  readonly #parts: ExperimentComponents;
  readonly #options: ExperimentOptions;
  readonly #subject: Subject;
  readonly #expectations: readonly Expectation[];
  readonly #healing: HealingWatch;
  readonly #downloads: DownloadTracker[] = [];
  readonly #startedAtMs: number;
  #view: ClusterView | undefined;
  #seenAtMs: number;
  /** When the cluster became ready, in monotonic and wall time. The run's times are relative to this. */
  #zeroMs: number | undefined;
  #zeroWallMs = 0;
  #endedAtMs: number | undefined;
  #actionsLeft = 0;
  #redeployments = 0;

  constructor(plan: ScenarioPlan, components: ExperimentComponents, options: ExperimentOptions) {
    const { clock, api } = components;
    this.#plan = plan;
    this.#parts = components;
    this.#options = options;
    this.#subject = new Subject({ api, clock, signal: options.signal }, options.cluster);
    this.#expectations = expectationsOf(plan.expect, options.runner);
    this.#healing = new HealingWatch(plan.cluster);
    this.#startedAtMs = clock.now();
    this.#seenAtMs = this.#startedAtMs;
  }

  async run(): Promise<RunRecord> {
    const { signal } = this.#options;
    let problem: string | undefined;
    let observations: Observations | undefined;
    try {
      await this.#start();
      await this.#proceed();
      this.#endedAtMs = this.#now();
      observations = this.#observations();
      await this.#end();
    } catch (error) {
      signal.throwIfAborted();
      problem =
        error instanceof InconclusiveRun
          ? error.message
          : `Unexpected error during the run: ${messageOf(error)}`;
    }
    return this.#record(observations, problem);
  }

  // ---- Phases

  async #start(): Promise<void> {
    const { cluster, network } = this.#plan;
    const { clock } = this.#parts;
    const spec = {
      ...cluster,
      ephemeral: this.#options.ephemeral,
      ...(network === undefined ? {} : { network }),
    };
    await this.#subject.create(spec);
    for (;;) {
      await this.#poll();
      const unhealthyReason =
        this.#view === undefined ? 'the control API does not respond' : notServing(this.#view);
      this.#reportProgress('starting');
      if (unhealthyReason === undefined) break;
      if (clock.now() - this.#startedAtMs > startupTimeoutMs) {
        throw new InconclusiveRun(
          `The cluster did not come up: ${unhealthyReason} after ${startupTimeoutMs / 1_000} s.`,
        );
      }
      await this.#sleep(pollIntervalMs);
    }
    this.#zeroMs = clock.now();
    this.#zeroWallMs = clock.wallTime();
    await this.#readEvents();
    this.#emit('cluster-serving', { nodes: this.#view!.nodes.length });
  }

  /** Runs until all actions are done and all expectations are decided, or until the time limit. */
  async #proceed(): Promise<void> {
    const { forMs, limitMs, sampleIntervalMs } = this.#plan;
    const actions = this.#actions();
    this.#actionsLeft = actions.length;
    let nextSampleMs = 0;
    for (;;) {
      while (actions[0] !== undefined && actions[0].atMs <= this.#now()) {
        await actions.shift()!.act();
        this.#actionsLeft = actions.length;
      }
      if (this.#now() >= nextSampleMs) {
        await this.#poll();
        await this.#readEvents();
        this.#takeSamples();
        this.#reportProgress('running');
        // Skip the samples that were missed during a slow poll.
        nextSampleMs = Math.max(nextSampleMs + sampleIntervalMs, this.#now());
        if (this.#now() >= limitMs) return;
        if (this.#now() >= forMs && actions.length === 0 && this.#isDecided()) return;
      }
      const nextMs = Math.min(nextSampleMs, actions[0]?.atMs ?? Infinity);
      // Round up, because a tiny floating-point remainder may not advance the clock.
      await this.#sleep(Math.max(1, Math.ceil(nextMs - this.#now())));
    }
  }

  async #end(): Promise<void> {
    this.#reportProgress('ending');
    await this.#readEvents();
    await this.#subject.remove();
  }

  // ---- Actions

  #actions(): Action[] {
    const { content, timeline } = this.#plan;
    const onTimeline = new Set(timeline.map(({ addContent }) => addContent));
    const actions: Action[] = content
      .filter(({ name }) => !onTimeline.has(name))
      .map((plan) => ({ atMs: plan.atMs, act: () => this.#addContent(plan) }));
    for (const [index, entry] of timeline.entries()) {
      actions.push({ atMs: entry.atMs, act: () => this.#doEntry(entry, index) });
    }
    // The sort is stable, so actions with the same time keep their order in the file.
    return actions.sort((one, other) => one.atMs - other.atMs);
  }

  async #doEntry({ fault, addPeers, addContent }: TimelineEntry, index: number): Promise<void> {
    if (addContent !== undefined)
      await this.#addContent(this.#plan.content.find(({ name }) => name === addContent)!);
    if (addPeers !== undefined) {
      const peers = this.#view!.nodes.filter(({ role }) => role === 'peer').length;
      this.#emit('peers-added', { count: addPeers });
      await this.#subject.addPeersUpTo(peers + addPeers);
      await this.#poll();
    }
    if (fault !== undefined) await this.#injectFault(fault, index);
  }

  async #addContent(plan: ContentPlan): Promise<void> {
    const peers = this.#view!.nodes.filter(({ role }) => role === 'peer').map(({ slot }) => slot);
    const seeders = typeof plan.seeders === 'number' ? peers.slice(0, plan.seeders) : plan.seeders;
    const others = peers.filter((slot) => !seeders.includes(slot));
    const leeches = typeof plan.leeches === 'number' ? others.slice(0, plan.leeches) : plan.leeches;
    const content = await this.#parts.content.make(plan, seeders);
    const addedAtMs = this.#now();
    await this.#subject.addTorrent(content, seeders, leeches);
    const rates = (slot: string) => slotRates(slot, this.#plan);
    const boundMs = minimumDistributionMs(content.lengthBytes, {
      seedUpBytesPerSecond: seeders.reduce((sum, slot) => sum + rates(slot).upBytesPerSecond, 0),
      leeches: (leeches === 'all' ? others : leeches).map(rates),
    });
    const tracker = new DownloadTracker({ plan, content, seeders, leeches, addedAtMs, boundMs });
    tracker.observe(this.#view!.nodes, addedAtMs);
    this.#downloads.push(tracker);
    const { infoHash, lengthBytes } = content;
    this.#emit(
      'content-added',
      { content: plan.name, infoHash, lengthBytes, seeders: seeders.join(' ') },
      addedAtMs,
    );
  }

  async #injectFault(plan: NonNullable<TimelineEntry['fault']>, index: number): Promise<void> {
    await this.#poll();
    const giveUpAtMs = this.#now() + leaderTimeoutMs;
    while (needsLeader(plan) && leaderSlot(this.#view!) === undefined) {
      if (this.#now() > giveUpAtMs)
        throw new InconclusiveRun(
          'Cannot inject a fault into the leader: the ring had no leader for a minute.',
        );
      await this.#sleep(pollIntervalMs);
      await this.#poll();
    }
    const { compute } = this.#parts;
    const fault = resolveFault(
      plan,
      this.#view!,
      drawBySeed(compute, this.#options.seed),
      `timeline/${index}`,
    );
    this.#healing.injected(fault, this.#view!.nodes, this.#now());
    this.#emit('fault', eventDataOf(fault));
    this.#parts.onFault?.(fault);
    await this.#subject.inject(fault);
  }

  // ---- Observations

  async #poll(): Promise<void> {
    const view = await this.#subject.poll();
    const nowMs = this.#parts.clock.now();
    if (view === undefined) {
      if (nowMs - this.#seenAtMs > maxOutageMs) {
        throw new InconclusiveRun(`The control API did not respond for ${maxOutageMs / 1_000} s.`);
      }
      return;
    }
    this.#view = view;
    this.#seenAtMs = nowMs;
    if (this.#zeroMs === undefined) return;
    const atMs = this.#now();
    for (const tracker of this.#downloads) tracker.observe(view.nodes, atMs);
    this.#healing.observe(view, atMs);
  }

  #takeSamples(): void {
    if (this.#view === undefined || this.#seenAtMs < this.#zeroMs!) return;
    const atMs = Math.round(this.#seenAtMs - this.#zeroMs!);
    for (const sample of samplesOf(this.#view.nodes, atMs)) this.#parts.listener.onSample(sample);
  }

  async #readEvents(): Promise<void> {
    for (const event of await this.#subject.newEvents()) {
      if (event.kind === 'redeployment-accepted') this.#redeployments += 1;
      const atMs = Math.round(event.atMs - this.#zeroWallMs);
      this.#parts.listener.onEvent({ ...event, atMs, source: 'cluster' });
    }
  }

  #observations(): Observations {
    return {
      nowMs: this.#now(),
      timelineDone: this.#actionsLeft === 0,
      downloads: this.#downloads,
      healing: this.#healing,
      unhealthyReason:
        this.#view === undefined
          ? 'the cluster’s state is unknown'
          : this.#healing.unhealthyReason(this.#view),
      violations: this.#parts.violations?.() ?? [],
    };
  }

  #isDecided(): boolean {
    const observations = this.#observations();
    return this.#expectations.every(
      (expectation) => expectation.evaluate(observations).outcome !== 'undecided',
    );
  }

  #record(observations: Observations | undefined, problem: string | undefined): RunRecord {
    const { seed, runner, version } = this.#options;
    const expectations =
      observations === undefined ? [] : this.#expectations.map((each) => outcomeOf(each, observations));
    const lastEndMs = this.#healing.lastEndMs;
    const healedAfterMs = this.#healing.healedAfterMs(this.#endedAtMs ?? 0);
    return {
      format: bundleFormat,
      scenario: this.#plan.name,
      seed,
      runner,
      versions: { skep: version },
      verdict: problem === undefined ? verdictOf(expectations) : 'inconclusive',
      ...(problem === undefined ? {} : { problem }),
      expectations,
      ...(this.#zeroMs === undefined ? {} : { startupMs: Math.round(this.#zeroMs - this.#startedAtMs) }),
      ...(this.#endedAtMs === undefined ? {} : { durationMs: Math.round(this.#endedAtMs) }),
      metrics: {},
      peers: [],
      faults: [],
      redeployments: [],
      downloads: this.#downloads.map((tracker) => tracker.summary()),
      ...(lastEndMs === undefined
        ? {}
        : {
            healing: {
              faults: this.#healing.faults,
              lastFaultEndedMs: Math.round(lastEndMs),
              ...(healedAfterMs === undefined ? {} : { healedAfterMs: Math.round(healedAfterMs) }),
              redeployments: this.#redeployments,
            },
          }),
      violations: [...(this.#parts.violations?.() ?? [])],
    };
  }

  // ---- Reporting

  #emit(kind: string, data: RunEvent['data'], atMs = this.#now()): void {
    this.#parts.listener.onEvent({ atMs: Math.round(atMs), source: 'run', kind, data });
  }

  #reportProgress(phase: ExperimentProgress['phase']): void {
    const nodes = this.#view?.nodes ?? [];
    this.#parts.listener.onProgress({
      phase,
      atMs: this.#zeroMs === undefined ? this.#parts.clock.now() - this.#startedAtMs : this.#now(),
      nodes: nodes.length,
      serving: nodes.filter(({ state }) => state === 'serving').length,
      downloads: this.#downloads.map((tracker) => tracker.progress(nodes)),
    });
  }

  /** Milliseconds since the cluster became ready. */
  #now(): number {
    return this.#parts.clock.now() - this.#zeroMs!;
  }

  #sleep(ms: number): Promise<void> {
    return sleep(this.#parts.clock, ms, this.#options.signal);
  }
}

function notServing(view: ClusterView): string | undefined {
  const waiting = view.nodes.filter(({ state }) => state !== 'serving');
  if (waiting.length > 0) {
    const shown = waiting
      .slice(0, 5)
      .map(({ slot, state, reason }) => `${slot} is ${state}${reason === undefined ? '' : ` (${reason})`}`);
    return `${shown.join(', ')}${waiting.length > shown.length ? ` and ${waiting.length - shown.length} more` : ''}`;
  }
  return leaderSlot(view) === undefined ? 'the ring has no leader' : undefined;
}

/** Flattens a fault into event data. */
function eventDataOf(fault: object): RunEvent['data'] {
  const facts = Object.entries(fault).map(([key, value]) => [
    key,
    Array.isArray(value) ? value.join(' ') : value,
  ]);
  return Object.fromEntries(facts);
}
