/** Tells the failures of a hunt's runs apart, and puts faults and failures into words. */
import { type ExpectationOutcome, faultWords, prefixOf, type RunRecord } from '@skep/contract';
import { countOf, firstLineOf } from '@skep/contract/words';
import { wasExcused } from '../judge/excuses.ts';
import { describeFinding, invariantOutcome } from '../judge/reasons.ts';
import type { Course } from '../plan/hunt/scenario-text.ts';
import type { Stages } from '../plan/hunt/stages.ts';
import {
  allNodes,
  groupOf,
  isDuringUpdate,
  type Targets,
  type Timed,
  type TimedFault,
  unitsOf,
} from '../plan/hunt/targets.ts';
import { patternOf } from './unusual-lines.ts';

export interface Symptom {
  /** Equal if the same expectation fails in the same way, and for the same crash. */
  readonly key: string;
  /** A clause without a full stop. */
  readonly text: string;
  readonly atMs: number | undefined;
  /** The failed check. */
  readonly outcome: ExpectationOutcome;
}

/** Equal for the same crash, although that can have other addresses, numbers and ids in each run. */
export function crashKey({ slot, cause, ending, crash }: NonNullable<RunRecord['failedStart']>): string {
  return [prefixOf(slot), cause, ending, crash && patternOf(crash)].join(' ');
}

function describe(outcome: ExpectationOutcome): Pick<Symptom, 'key' | 'text'> {
  const { expectation, detail, reason, notes, expected, violation } = outcome;
  if (expectation === 'check')
    return { key: `check ${expected}`, text: `the check ${firstLineOf(detail).replace(/\.$/, '')}` };
  if (reason === undefined)
    return { key: expectation, text: `${expectation} failed: ${firstLineOf(detail)}` };
  if (reason.kind === 'assertion')
    return { key: `assertion ${reason.message}`, text: `the assertion ${detail}` };
  if (reason.kind === 'invariant')
    return { key: `invariant ${reason.invariant}`, text: `an invariant was violated: ${detail}` };
  if (reason.kind === 'workload' || reason.kind === 'messages') {
    const text = reason.message.replace(/^[A-Z]/, (letter) => letter.toLowerCase()).replace(/\.$/, '');
    return { key: `${expectation} ${reason.problem}`, text };
  }
  if (reason.kind === 'program') {
    const { crash } = reason;
    const key = crashKey({ ...reason, slot: violation?.slot ?? '' });
    // The message goes on with advice and the log, which are too long to show.
    const [headline] = reason.message.replace('The', 'the').split('. It');
    return { key, text: crash ? `${headline} (${crash})` : headline! };
  }
  const verb = ['no-value', 'old-value', 'no-growth'].includes(reason.kind) ? 'had' : 'was';
  const text = `${expectation} ${verb} ${describeFinding(expectation, { reason, notes })}, expected ${expected}`;
  return { key: `${expectation} ${expected} ${reason.kind}`, text };
}

/** The failures of a run, the earliest first. They include those that a disturbance has excused. */
export function symptomsOf(record: RunRecord, targets: Targets): Symptom[] {
  const { verdict, expectations, violations } = record;
  if (verdict !== 'failed' && !wasExcused(record)) return [];
  const failed = expectations.filter(
    ({ expectation, outcome, excuse }) =>
      (outcome === 'failed' || excuse !== undefined) && expectation !== 'invariants',
  );
  return [...violations.map(invariantOutcome), ...failed]
    .map((outcome) => {
      const { atMs, slot = '' } = outcome.violation ?? {};
      const isOutside = outcome.expectation === 'programs' && !targets.nodes.includes(slot);
      const { key, text } = describe(outcome);
      return {
        key,
        text: isOutside ? `${text}. This is a client, which got no faults itself` : text,
        atMs,
        outcome,
      };
    })
    .sort((one, other) => (one.atMs ?? 0) - (other.atMs ?? 0));
}

/** For example "a, b and c". */
export const listed = (words: readonly string[]) => words.join(', ').replace(/, (?=[^,]+$)/, ' and ');

function nodesInWords(nodes: readonly string[], { plan, nodes: pool }: Targets): string {
  const isGroup =
    plan.hunt.nodes === groupOf(plan, nodes[0]!) && nodes.length === pool.length && nodes.length > 1;
  if (isGroup) return `all ${nodes.length} nodes of ${plan.hunt.nodes}`;
  return listed(nodes.length > 4 ? [...nodes.slice(0, 3), `${nodes.length - 3} more`] : nodes);
}

/** The other side of a partition. `isOfAnyNode` is set if the fault's own node varies, so that names would be wrong. */
function otherSideInWords(
  fault: { nodes: string[]; from?: string[] | undefined },
  targets: Targets,
  isOfAnyNode: boolean,
) {
  const { plan, nodes: pool, hasOtherGroups } = targets;
  const count = fault.nodes.length + fault.from!.length;
  if (hasOtherGroups && count === allNodes(plan).length) return 'all other nodes';
  if (hasOtherGroups && count === pool.length)
    return `only the other nodes of ${listed([plan.hunt.nodes].flat())}`;
  if (!isOfAnyNode) return nodesInWords(fault.from!, targets);
  return count === pool.length ? 'the others' : 'some others';
}

function effectInWords(fault: TimedFault['fault'], targets: Targets, isOfAnyNode: boolean): string {
  const was = fault.nodes.length > 1 ? 'were' : 'was';
  const others = 'from' in fault ? ` from ${otherSideInWords(fault, targets, isOfAnyNode)}` : '';
  return `${was} ${faultWords(fault)}${others}`;
}

function seriesInWords(faults: readonly TimedFault[], targets: Targets): string {
  if (faults.length === targets.nodes.length) return 'each node';
  const slots = faults.flatMap(({ fault }) => fault.nodes);
  const group = targets.groupsOf(slots.slice(0, 1));
  const isWholeGroup = group.length === slots.length && slots.every((slot) => group.includes(slot));
  return isWholeGroup ? `each node of ${groupOf(targets.plan, slots[0]!)}` : `each of ${faults.length} nodes`;
}

function faultInWords(faults: readonly TimedFault[], targets: Targets): string {
  const { atMs, fault, role, during } = faults[0]!;
  const duration = 'forMs' in fault ? ` for ${fault.forMs! / 1_000} s` : '';
  const isSeries = faults.length > 1;
  const what = effectInWords(fault, targets, isSeries || role !== undefined);
  let subject = role ? `the node with ${role}` : nodesInWords(fault.nodes, targets);
  if (isSeries) subject = seriesInWords(faults, targets);
  if (during) return `${subject} ${what}${duration}, ${atMs / 1_000} s into the change of ${during}`;
  return `${subject} ${what}${isSeries ? ' in turn from' : ' at'} ${atMs / 1_000} s${duration}`;
}

function actionInWords(position: number, { plan }: Targets): string {
  const [name] = Object.keys(plan.hunt.actions![position]!);
  return `the ${name} began`;
}

/** For example "store-1 was killed at 2 s for 40 s". A long timeline is only counted, because none of its faults may matter alone. */
export function timelineInWords(timeline: readonly Timed[], targets: Targets): string {
  const units = unitsOf(timeline);
  const [first, ...more] = units.map((unit) => {
    const each = unit[0]!;
    if ('fault' in each) return faultInWords(unit as TimedFault[], targets);
    return `${actionInWords(each.action, targets)} at ${each.atMs / 1_000} s`;
  });
  if (first === undefined) return 'no faults';
  if (more.length <= 2) return [first, ...more].join(', and ');
  const names = timeline.map((each) => ('fault' in each ? each.kind : 'action'));
  const counts = [...Map.groupBy(names, (name) => name)].map(([name, { length }]) => `${length} ${name}`);
  const times = isDuringUpdate(timeline)
    ? 'happened'
    : `from ${timeline[0]!.atMs / 1_000} s to ${timeline.at(-1)!.atMs / 1_000} s`;
  return `${timeline.length} ${names.includes('action') ? 'steps' : 'faults'} ${times} (${counts.join(', ')})`;
}

/** For example "the new version on 1 node". */
export function firstStageInWords({ nodes, keepsOldVersion }: Stages): string {
  const place = nodes === undefined ? 'all nodes' : countOf(nodes, 'node');
  return keepsOldVersion ? `a restart of the old version on ${place}` : `the new version on ${place}`;
}

/** The faults of a run, with its stages if it has any. */
export function courseInWords({ timeline, stages }: Course, targets: Targets): string {
  const faults = timelineInWords(timeline, targets);
  if (stages === undefined) return faults;
  const ends = { new: 'the rest of the update', old: 'the rollback' };
  const end = stages.end && (stages.keepsOldVersion ? 'more restarts' : ends[stages.end]);
  if (isDuringUpdate(timeline))
    return `${[firstStageInWords(stages), end].filter(Boolean).join(', then ')}, during which ${faults}`;
  return [firstStageInWords(stages), faults, end].filter(Boolean).join(', then ');
}
