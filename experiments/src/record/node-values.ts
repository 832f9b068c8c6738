/** Collects what programs and strategies report about themselves, in the form that verdicts take. */
import {
  isOwnMetric,
  isProgram,
  isRunning,
  isTrafficMetric,
  lastMetricsOf,
  type NodeView,
  type OwnMetric,
  parseOwnMetric,
  type RunRecord,
  runsProgram,
  type ScenarioPlan,
  strategyLimits,
  unitOf,
} from '@skep/contract';
import type { FaultLog } from '../evidence/fault-log.ts';
import {
  type Change,
  distributionOf,
  type Reading,
  summaryOf,
  usesObservations,
} from '../evidence/readings.ts';
import type { Audit } from './audit.ts';

const programLives = {
  starting: 'running',
  ready: 'running',
  exited: 'finished',
  paused: 'down',
  restarting: 'down',
  stopped: 'down',
  failed: 'down',
} as const;

export class NodeValues {
  /** In the order of their arrival. */
  readonly crossings: (Change & { readonly name: string })[] = [];
  readonly #groups: ScenarioPlan['cluster']['groups'];
  readonly #audit: Audit;
  /** By slot. A node that has left keeps its last reading. */
  readonly #readings = new Map<string, Reading & { readonly group: string }>();
  readonly #faults: FaultLog;

  constructor({ cluster }: ScenarioPlan, audit: Audit, faults: FaultLog) {
    this.#groups = cluster.groups;
    this.#audit = audit;
    this.#faults = faults;
  }

  /** Whether a fault has killed or paused this machine. Only the agent of a program can report such a fault itself. */
  #isHeldByFault({ slot, generation }: NodeView, atMs: number): boolean {
    const last = this.#faults.lastProcessFault(slot);
    return last?.generations.get(slot) === generation && (last.kind !== 'pause' || atMs < last.endOn(slot));
  }

  /** Reports have different delays, so a crossing can seem older than the one before it. It then gets that one's time. */
  trackCrossing(crossing: (typeof this.crossings)[number]): void {
    const before = this.crossings.findLast(({ slot }) => slot === crossing.slot);
    this.crossings.push({ ...crossing, atMs: Math.max(crossing.atMs, before?.atMs ?? -Infinity) });
  }

  update(nodes: readonly NodeView[], nowMs: number): void {
    for (const node of nodes) {
      const { slot, group = '', generation, program, heardAgoMs } = node;
      const settings = this.#groups?.[group];
      if (settings === undefined || !(settings.strategy || isProgram(settings) || node.traffic)) continue;
      const atMs = Math.round(nowMs - (heardAgoMs ?? 0));
      const isOut = !isRunning(node) || this.#isHeldByFault(node, atMs);
      const machineLife = isOut ? 'down' : 'running';
      const life = isProgram(settings) ? programLives[program?.state ?? 'starting'] : machineLife;
      const before = this.#readings.get(slot);
      const start = program?.starts ?? generation;
      const hasLeft = before?.life === 'left';
      this.#readings.set(slot, {
        slot,
        group,
        life,
        start,
        atMs,
        isSilent: life === 'running' && heardAgoMs !== undefined && this.#audit.isSilent(node),
        // The control API forgets the last report of a machine that has ended.
        values: lastMetricsOf(node) ?? (before?.start === start ? before.values : {}),
        ...printTimes(program, atMs),
        observed: program?.observed ?? before?.observed,
        ...(hasLeft && { life: 'left', atMs: before.atMs, isSilent: false }),
      });
    }
    // A node can begin to leave before its first poll. It had no reading to mark then, so mark it now.
    for (const slot of this.#audit.departed) this.trackDeparture(slot, nowMs);
  }

  trackDeparture(slot: string, nowMs: number): void {
    const reading = this.#readings.get(slot);
    if (reading !== undefined && reading.life !== 'left')
      this.#readings.set(slot, { ...reading, life: 'left', isSilent: false, atMs: Math.round(nowMs) });
  }

  /** The latest reading of each node in the metric's group. */
  of(metric: OwnMetric): Reading[] {
    const { group } = parseOwnMetric(metric);
    const readings = this.all.filter((reading) => reading.group === group);
    // A mean of observations must not take the current value of a node that has observed nothing.
    const isObserved = readings.some((reading) => usesObservations(metric, reading));
    return isObserved && metric.endsWith('.mean')
      ? readings.map((reading) => (usesObservations(metric, reading) ? reading : { ...reading, values: {} }))
      : readings;
  }

  /** The latest reading of each node. */
  get all(): (Reading & { readonly group: string })[] {
    return [...this.#readings.values()];
  }

  /** The nodes of a group whose programs still run. A group without any finished program cannot count as done. */
  unfinished(group: string): string[] {
    const nodes = this.all.filter((reading) => reading.group === group);
    const hasResult = nodes.some(({ life }) => life === 'finished');
    return nodes.filter(({ life }) => life === 'running' || !hasResult).map(({ slot }) => slot);
  }

  /** The figures of all metrics that the nodes have, and of the `wanted` ones. */
  figures(
    wanted: readonly string[],
  ): Pick<RunRecord, 'metrics' | 'coverage' | 'distributions' | 'lastValues'> {
    const [recorded, observed] = [new Set<OwnMetric>(), new Set<OwnMetric>()];
    for (const [group, readings] of Map.groupBy(this.#readings.values(), (reading) => reading.group)) {
      const firstNames = (list: string[]) => [...new Set(list)].slice(0, strategyLimits.metrics);
      // The figures of traffic would crowd each summary, so a scenario must name them.
      const values = readings
        .flatMap((reading) => Object.entries(reading.values))
        .filter(([name]) => !isTrafficMetric(name));
      const valueNames = values.map(([name, value]) =>
        typeof value === 'string' ? `${name}.distinct` : name,
      );
      const observedNames = readings.flatMap((reading) => Object.keys(reading.observed ?? {}));
      for (const name of firstNames(valueNames)) recorded.add(`${group}.${name}`);
      for (const name of firstNames(observedNames)) observed.add(`${group}.${name}`);
    }
    // A share is usually observed as 1 or 0. Its median would be 100 % even if almost half of the operations failed.
    const ofObserved = [...observed].flatMap((name) =>
      unitOf(name) === 'share' ? `${name}.mean` : [50, 90, 99].map((percent) => `${name}.p${percent}`),
    );
    const summaries = [...new Set([...recorded, ...ofObserved, ...wanted])]
      .filter(isOwnMetric)
      .map((metric) => ({ metric, ...summaryOf(metric, this.of(metric)) }));
    const gaps = summaries.filter(({ withValue, nodes }) => withValue < nodes);
    const lastValues = this.all
      .filter(({ slot }) => runsProgram(slot))
      .map(({ slot, life, values }) => ({ slot, life, values }));
    return {
      lastValues: lastValues.length === 0 ? undefined : lastValues,
      metrics: Object.fromEntries(
        summaries.flatMap(({ metric, value }) => (value === undefined ? [] : [[metric, value]])),
      ),
      coverage: recordOf(gaps.map(({ metric, value: _, ...counts }) => [metric, counts])),
      distributions: recordOf(
        [...observed].map((metric) => [metric, distributionOf(metric, this.of(metric))]),
      ),
    };
  }
}

/** Turns the ages in a report of the time `atMs` into times of the run. */
function printTimes(
  program: NodeView['program'],
  atMs: number,
): Pick<Reading, 'printedAtMs' | 'metricsAtMs'> {
  const { metricsAgeMs = Infinity, observedAgeMs = Infinity } = program ?? {};
  const timeOf = (ageMs: number) => (ageMs === Infinity ? undefined : atMs - ageMs);
  return { printedAtMs: timeOf(Math.min(metricsAgeMs, observedAgeMs)), metricsAtMs: timeOf(metricsAgeMs) };
}

function recordOf<T>(entries: [string, T][]): Record<string, T> | undefined {
  return entries.length === 0 ? undefined : Object.fromEntries(entries);
}
