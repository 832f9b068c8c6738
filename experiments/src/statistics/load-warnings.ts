/** Warns if a busy computer or EC2 may have distorted the times of some runs. */

import type { RunLoad, RunRecord } from '@skep/contract';
import { formatMetric } from '@skep/contract';
import { joinTimes } from '../evidence/disturbances.ts';

/** A smaller share of stolen CPU time is normal. */
const MAX_STEAL_SHARE = 0.05;
/** A computer whose cores are busy for more than this share of a run may have delayed the programs. */
const OVERLOAD_SHARE = 0.85;
/** Even light programs can keep the cores busy for the first seconds, so a shorter run gets no warning of overload. */
const MIN_DURATION_MS = 5_000;
/** The scheduler can hold a packet back for a few milliseconds on an idle computer too. */
const MAX_LATE_MS = 10;
/** With fewer packets, one short stall would decide the p99. The median decides about the warning then. */
const MIN_PACKETS_FOR_P99 = 500;

type Run = Pick<RunRecord, 'load' | 'lateness' | 'starved'> & { readonly runner?: string };

/** Whether the computer was so busy that it may have delayed the programs. */
export const isOverload = ({ busyShare }: Pick<RunLoad, 'busyShare'>): boolean => busyShare > OVERLOAD_SHARE;

/** At most one warning of overload and one of late packets, each with the worst figures of the runs. */
export function loadWarnings(runs: readonly Run[]): string[] {
  const overload = overloadWarning(runs);
  return [...(overload.length > 0 ? overload : starvationWarning(runs)), ...latenessWarning(runs)];
}

/** Only the nodes can measure the load of pods and instances. */
function starvationWarning(runs: readonly Run[]): string[] {
  const totalsMs = runs
    .map(({ starved = [] }) =>
      joinTimes(starved).reduce((sum, { fromMs, untilMs }) => sum + untilMs - fromMs, 0),
    )
    .filter((totalMs) => totalMs >= MIN_DURATION_MS);
  if (totalsMs.length === 0) return [];
  const worst = formatMetric(Math.max(...totalsMs), 'ms');
  return [
    `Other work starved the nodes${inRuns(totalsMs.length, runs)} they waited for ${worst}, so times may be too long.`,
  ];
}

function overloadWarning(runs: readonly Run[]): string[] {
  const loads = runs
    .flatMap(({ load }) => load ?? [])
    .filter((load) => load.forMs >= MIN_DURATION_MS && isOverload(load));
  const [worst] = loads.toSorted((one, other) => other.busyShare - one.busyShare);
  if (worst === undefined) return [];
  const percent = Math.round(worst.busyShare * 100);
  return [
    `The computer was overloaded${inRuns(loads.length, runs)} its cores were ${percent}% busy, so times may be too long.`,
  ];
}

function latenessWarning(runs: readonly Run[]): string[] {
  const late = runs
    .flatMap(({ lateness }) => lateness ?? [])
    .filter(
      ({ packets, medianMs, p99Ms }) => (packets < MIN_PACKETS_FOR_P99 ? medianMs : p99Ms) > MAX_LATE_MS,
    );
  const [worst] = late.toSorted((one, other) => other.p99Ms - one.p99Ms);
  if (worst === undefined) return [];
  const mayUseRoot = runs.some(({ runner, load }) => runner === 'process' && !load?.isRoot);
  return [
    `Packets took longer than the scenario says${inRuns(late.length, runs)} they were ${worst.medianMs} ms ` +
      `late at the median, and ${worst.p99Ms} ms at p99. Use less traffic, more cores or a kernel with netem.` +
      (mayUseRoot ? ' Running as root helps too.' : ''),
  ];
}

/** The words between a warning's claim and its figures. */
function inRuns(count: number, runs: readonly Run[]): string {
  return runs.length === 1 ? ':' : ` in ${count} of ${runs.length} runs. At worst,`;
}

export function instanceWarnings(runs: readonly Pick<RunRecord, 'instances'>[]): string[] {
  const all = runs.flatMap(({ instances = {} }) => Object.values(instances));
  const burstable = new Set(all.flatMap(({ type }) => (/^t\d/.test(type) ? type : [])));
  const steal = all.reduce((most, { cpuMs, stealMs }) => Math.max(most, stealMs / (cpuMs || 1)), 0);
  const limits = new Set(
    all.flatMap(({ exceeded }) => Object.keys(exceeded).filter((key) => exceeded[key]! > 0)),
  );
  return [
    burstable.size > 0 &&
      `Burstable instances (${[...burstable].join(', ')}) change their speed over time. For measurements, set ` +
        'placement.instanceTypes to a type such as m7i.large.',
    steal > MAX_STEAL_SHARE &&
      `EC2 withheld up to ${Math.round(steal * 100)}% of an instance's CPU time. Use another instance type.`,
    limits.size > 0 &&
      `EC2 queued or dropped packets above its allowances (${[...limits].join(', ')}). Use larger instances or slower links.`,
  ].filter((warning) => warning !== false);
}
