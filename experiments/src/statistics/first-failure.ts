/** Says what went wrong first. Reports and summaries begin with it. */
import { type FaultRecord, formatMetric, type RunRecord } from '@skep/contract';
import { failuresOf } from '@skep/contract/events/node-rows';
import type { StudyResults } from '../study/results.ts';
import { invariantOutcome } from '../verdicts/reasons.ts';
import { formatName } from './format.ts';

const time = (ms: number) => formatMetric(ms, 'ms');

/** Names the first broken rule, its node, its time and the fault before it. Empty unless the run failed. */
export function describeFirstFailure({ verdict, expectations, violations, faults }: RunRecord): string {
  const invariants = violations.map((each) => ({
    ...invariantOutcome(each),
    violation: { atMs: each.atMs },
  }));
  const [first] = failuresOf([...invariants, ...expectations], Infinity);
  if (verdict !== 'failed' || first === undefined) return '';
  const { expectation, detail, slot, atMs } = first;
  // The message of a failed program goes on with its log.
  const finding = detail.split('\n')[0]!.replace(/\. [^.]*:$|[.:]$/, '');
  const hasTime = Number.isFinite(atMs);
  const places = [slot && ` on ${slot}`, hasTime && !/ at [\d.]+ m?s/.test(finding) && ` at ${time(atMs)}`];
  const place = places.filter((words) => words && !finding.includes(words)).join('');
  // The sentence of a workload already has its nodes, its times and its fault.
  if (expectations.some((each) => each.detail === detail && each.reason?.kind === 'workload'))
    return `${expectation} failed: ${finding}.`;
  const fault = hasTime ? faults.findLast((each) => each.atMs <= atMs) : undefined;
  const before = fault ? ` The last fault before it: ${describeFault(fault)}.` : '';
  return `${expectation} failed${place}: ${finding}.${before}`;
}

function describeFault({ kind, nodes, atMs, forMs }: FaultRecord): string {
  const targets = nodes.length > 3 ? `${nodes.length} nodes` : nodes.join(', ');
  return `${kind}${targets && ` of ${targets}`} at ${time(atMs)}${forMs > 0 ? ` for ${time(forMs)}` : ''}`;
}

/** The same for the first failed run of a study. */
export function describeStudyFailure({ variants, repeats }: StudyResults): string {
  for (const { name, runs } of variants) {
    const run = runs.find(describeFirstFailure);
    if (run === undefined) continue;
    if (variants.length > 1)
      return `In ${formatName(name)} with seed ${run.seed}, ${describeFirstFailure(run)}`;
    return `${repeats > 1 ? `With seed ${run.seed}, ` : ''}${describeFirstFailure(run)}`;
  }
  return '';
}
