/** Performs a scenario's actions when they are due. It runs beside the sampling, so neither delays the other. */
import {
  actionNames,
  type Condition,
  countActions,
  firstTimeMs,
  isCheck,
  type RunRecord,
  type ScenarioPlan,
  SelectorError,
  type TimelineEntry,
  timelineWithStages,
  unseenEffectOf,
  updateAbove,
} from '@skep/contract';
import type { Clock } from '@skep/host';
import { sleep } from '@skep/host/timing';
import { FailedAction, InconclusiveRun } from '../../cluster/subject.ts';
import { describeLateActions } from '../../evidence/late-actions.ts';
import { criterionOf, describeCondition, isMet } from '../../judge/criterion.ts';
import type { RunEvidence, ScriptResult, TimelineEvidence } from '../../judge/judge.ts';
import { holdsNow } from '../../judge/metrics/metrics.ts';
import type { SampledCondition } from '../../record/sampled-metrics.ts';
import type { ActionContext, RunParts } from './action-context.ts';
import { ActionLog, type Schedule } from './action-log.ts';
import { perform } from './actions.ts';
import { runCheck, titleOf } from './script.ts';

const UPDATE_POLL_MS = 200;
/** A restart can take less than a second, and a fault with `during` must not miss it. */
const DURING_POLL_MS = 100;

/** One execution of an entry. */
interface Step {
  readonly entry: TimelineEntry;
  readonly atMs: number;
  readonly label: string;
  /** See `Schedule.entry`. */
  readonly path: string;
  /** For an update: its faults with `during`. Their `atMs` is only their delay. */
  readonly faults?: readonly Step[];
}

export class Timeline {
  readonly actions: ActionLog;
  readonly #parts: RunParts;
  readonly #clock: Clock;
  readonly #stop = new AbortController();
  readonly #tasks = new Set<Promise<void>>();
  /** Steps whose condition has not held yet. */
  readonly #waiting = new Set<Step>();
  /** The checks that have not ended, and the work on them once it has begun. */
  #checks: Step[] = [];
  #checking: Promise<void> | undefined;
  readonly #scripts: ScriptResult[] = [];
  readonly #errors: unknown[] = [];

  constructor(parts: RunParts, clock: Clock) {
    this.actions = new ActionLog(parts.monitor.faults);
    this.#parts = parts;
    this.#clock = clock;
  }

  start(): void {
    const steps = stepsOf(this.#parts.plan);
    for (const step of steps) if (step.entry.when !== undefined) this.#waiting.add(step);
    this.#checks = steps.filter(({ entry }) => isCheck(entry));
    this.#schedule(steps.filter((step) => !this.#waiting.has(step) && !isCheck(step.entry)));
    if (this.#parts.plan.target?.awaitsUpdate) void this.#background(() => this.#awaitUpdate());
  }

  async #awaitUpdate(): Promise<void> {
    const { monitor } = this.#parts;
    monitor.emit({ kind: 'update-awaited', data: {} });
    while (!monitor.updates.hasEnded()) await this.#sleep(UPDATE_POLL_MS);
  }

  /** Begins the checks at the end, unless they have begun. They run in the order of the file. */
  beginChecks(): void {
    const runAll = async () => {
      for (const step of [...this.#checks]) {
        await this.#dated(() => runCheck(step.entry, this.#contextOf(step, [])));
        this.#checks.shift();
      }
    };
    this.#checking ??= runAll().catch((error) => void this.#errors.push(error));
  }

  /** Starts the entries whose condition holds in the latest sample. Throws the error of a failed action. */
  advance(evidence: RunEvidence): void {
    if (this.#errors.length > 0) throw this.#errors[0];
    const { monitor } = this.#parts;
    const nowMs = monitor.now();
    const due = [...this.#waiting].filter(
      ({ entry: { when, atMs = 0 } }) => nowMs >= Number(atMs) && this.#holds(when!, evidence),
    );
    for (const step of due) {
      this.#waiting.delete(step);
      monitor.emit({ kind: 'condition-met', data: { condition: describeCondition(step.entry.when!) } });
    }
    this.#schedule(due.map((step) => ({ ...step, atMs: nowMs + (step.entry.afterMs ?? 0) })));
  }

  #holds(condition: Condition, evidence: RunEvidence): boolean {
    const criterion = criterionOf(condition);
    if (criterion.metric.source !== 'cluster') return holdsNow(criterion, evidence);
    return isMet(criterion, this.#parts.monitor.measure(condition as SampledCondition));
  }

  /** The checks do not count, because they wait for the recovery that follows. */
  get isDone(): boolean {
    return !this.isBusy && this.#waiting.size === 0;
  }

  /** Whether an action has yet to begin or to end. One that waits for its condition does not count. */
  get isBusy(): boolean {
    return this.#tasks.size > 0 || this.#errors.length > 0;
  }

  get evidence(): TimelineEvidence {
    const awaited = [...this.#waiting].map(({ entry }) => entry.when!);
    const openChecks = this.#checks.map(({ entry }) => titleOf(entry.script!));
    return { scripts: [...this.#scripts], awaited, openChecks, stopReason: this.#parts.rehearsal?.problem };
  }

  /** Its fields of the run's record. */
  record(): Partial<RunRecord> {
    const actions = this.actions.records();
    const late = describeLateActions({ actions });
    const faults = this.#parts.monitor.faults.all;
    const missed = faults.filter(({ fault }) => 'mayFail' in fault && fault.mayFail);
    const warnings = [
      ...(late ? [`Skep was late: ${late}.`] : []),
      ...missed.flatMap(({ problem }) => problem ?? []).slice(0, 1),
      ...new Set(faults.flatMap(({ fault }) => unseenEffectOf(fault) ?? [])),
    ];
    return { actions, warnings };
  }

  /** Cancels the remaining steps and waits for the actions that are under way. */
  async stop(): Promise<void> {
    this.#stop.abort();
    await Promise.all([...this.#tasks, this.#checking]);
  }

  /** Performs steps in time order. Steps with the same time keep their order in the file. */
  #schedule(steps: readonly Step[]): void {
    if (steps.length === 0) return;
    void this.#background(async () => {
      const { monitor, rehearsal } = this.#parts;
      const waits: Schedule['waits'] = [];
      // Nobody can tell how long an update takes, so the later steps keep their distance from its end.
      let delayMs = 0;
      for (const planned of steps.toSorted((one, other) => one.atMs - other.atMs)) {
        const step = { ...planned, atMs: planned.atMs + delayMs };
        await this.#sleep(step.atMs - monitor.now());
        const action = this.#perform(step, waits);
        await Promise.all([action, this.#injectDuring(action, step.faults ?? [])]);
        if (step.entry.update) delayMs = monitor.now() - planned.atMs;
        if (rehearsal?.problem !== undefined) return;
      }
    });
  }

  #perform(step: Step, waits: Schedule['waits']): Promise<void> {
    const name = actionNames.find((each) => step.entry[each] !== undefined)!;
    return this.#dated(() => perform(name, step.entry[name]!, this.#contextOf(step, waits)));
  }

  /** Starts the delay of each fault when the update reaches its node. Resolves when all have begun, which can be after the update. */
  async #injectDuring(update: Promise<void>, faults: readonly Step[]): Promise<void> {
    if (faults.length === 0) return;
    const { monitor, rehearsal } = this.#parts;
    const waiting = new Set(faults);
    const injections: Promise<void>[] = [];
    // Until this update begins, the monitor has the nodes of the previous one.
    monitor.updates.begun.clear();
    let hasEnded = false;
    const end = () => {
      hasEnded = true;
    };
    update.then(end, end);
    while (waiting.size > 0 && !hasEnded) {
      await this.#sleep(DURING_POLL_MS);
      await monitor.poll();
      for (const step of waiting) {
        if (!monitor.updates.begun.has(step.entry.during!)) continue;
        waiting.delete(step);
        const due = { ...step, atMs: monitor.now() + step.atMs };
        const inject = async () => {
          await this.#sleep(step.atMs);
          if (rehearsal!.problem === undefined) await this.#perform(due, []);
        };
        injections.push(this.#background(inject));
      }
    }
    await Promise.all([update, ...injections]);
    for (const { entry, path } of rehearsal!.problem === undefined ? waiting : [])
      monitor.faults.noteMissed(
        monitor.now(),
        `The fault of ${path} did not happen, because its update did not change ${entry.during}. Name another node in \`during\`.`,
      );
  }

  #contextOf({ atMs, label, path }: Step, waits: Schedule['waits']): ActionContext {
    return {
      ...this.#parts,
      label,
      schedule: { entry: path, plannedMs: atMs, waits },
      actions: this.actions,
      sleep: (ms) => this.#sleep(ms),
      background: (work) => void this.#background(() => this.#dated(work)),
      keep: (result) => this.#scripts.push(result),
    };
  }

  /** Notes in the error of an action when that began, because the error cannot explain an earlier failure. */
  async #dated(work: () => Promise<void>): Promise<void> {
    const sinceMs = this.#parts.monitor.now();
    await work().catch((error) => {
      const isExpected = error instanceof InconclusiveRun || error instanceof SelectorError;
      if (!isExpected || error instanceof FailedAction) throw error;
      throw new FailedAction(error.message, sinceMs, { cause: error.cause });
    });
  }

  /** The result never rejects, because `advance` throws the error. */
  #background(work: () => Promise<void>): Promise<void> {
    const task = work()
      .catch((error) => void this.#errors.push(error))
      .finally(() => this.#tasks.delete(task));
    this.#tasks.add(task);
    return task;
  }

  async #sleep(ms: number): Promise<void> {
    this.#stop.signal.throwIfAborted();
    // Round up, because a tiny floating-point remainder may not advance the clock.
    if (ms > 0) await sleep(this.#clock, Math.ceil(ms), this.#stop.signal);
  }
}

function stepsOf(plan: ScenarioPlan): Step[] {
  const { content } = plan;
  const timeline = timelineWithStages(plan);
  const additions = content.flatMap(({ name }, index) =>
    timeline.some(({ addContent }) => addContent === name)
      ? []
      : { entry: { addContent: name }, atMs: 0, label: `content/${name}`, path: `content.${index}` },
  );
  const entries = timeline.flatMap((entry, index) =>
    Array.from({ length: countActions(entry) }, (_, round) => ({
      entry,
      atMs: firstTimeMs(entry) + round * (entry.everyMs ?? 0),
      label: entry.everyMs === undefined ? `timeline/${index}` : `timeline/${index}/${round}`,
      path: `timeline.${index}`,
      index,
    })),
  );
  const during = entries.filter(({ entry }) => entry.during !== undefined);
  const faultsOf = Map.groupBy(during, ({ index }) => updateAbove(timeline, index));
  const others = entries.filter(({ entry }) => entry.during === undefined);
  return [...additions, ...others.map((step) => ({ ...step, faults: faultsOf.get(step.index) ?? [] }))];
}
