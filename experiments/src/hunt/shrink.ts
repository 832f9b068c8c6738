/**
 * Proposes smaller timelines, the most promising first. Real runs are slow, so the first steps guess the whole answer.
 * After those, lists lose large parts before single items, as in delta debugging (Zeller and Hildebrandt, 2002).
 */
import type { ExpectationOutcome, Fault, RunRecord } from '@skep/contract';
import {
  faultsIn,
  isDuringUpdate,
  lengthOf,
  type Targets,
  type Timed,
  type TimedFault,
  unitsOf,
} from '../plan/hunt/targets.ts';
import { FIRST_FAULT_MS, inTurn, onAllNodes, onOneNode, SHORT_FAULT_MS } from '../plan/hunt/timelines.ts';
import type { Roles } from './roles.ts';

export interface Step {
  /** Names the change. A hunt tries each change only once. */
  readonly id: string;
  readonly timeline: readonly Timed[];
  /** True if it hits fewer nodes than before. It may then fail only because one of them happens to be the leader. */
  readonly needsLuck?: boolean;
}

interface Failing {
  readonly timeline: readonly Timed[];
  readonly roles?: Roles;
  readonly record?: Pick<RunRecord, 'stages'>;
}

/** The faults of a rehearsal happen this much later than their timeline says, because they wait for its first stage. */
const delayOf = ({ record }: Failing) => record?.stages?.[0]?.tookMs ?? 0;

type Violation = NonNullable<ExpectationOutcome['violation']>;

/** The number of faults before a failure that are tried alone. */
const SUSPECTS = 3;
/** A timeline is moved forward only if that saves this much time. */
const MIN_SAVING_MS = 10_000;

/** Halves, then quarters and so on, each from the end of the list. Never the whole list. */
function* partsOf<T>(list: readonly T[]): Generator<T[]> {
  for (let size = Math.floor(list.length / 2); size >= 1; size = Math.floor(size / 2))
    for (let end = list.length; end > 0; end -= size) yield list.slice(Math.max(0, end - size), end);
}

const keeping = (timeline: readonly Timed[]): Step => ({ id: JSON.stringify(timeline), timeline });

/**
 * A fault becomes one on the role that one of its nodes had, because another node may have that role in the next run.
 */
function withRole(targets: Targets, each: TimedFault, failing: Failing): TimedFault[] {
  // The time of a fault during an update does not say which node had the role.
  if (each.role !== undefined || each.during !== undefined) return [];
  return each.fault.nodes.flatMap((slot) => {
    const role =
      targets.groupsOf([slot]).length > 1 ? failing.roles?.of(slot, each.atMs + delayOf(failing)) : undefined;
    const fault = role === undefined ? undefined : onOneNode(targets, each.fault, slot);
    return fault === undefined ? [] : { ...each, fault, role };
  });
}

/** Timelines with only one fault, or with one fault on each node in turn. */
function* guesses(targets: Targets, failing: Failing, violation: Violation): Generator<Step> {
  const { timeline } = failing;
  const { sinceMs } = violation;
  const suspects = faultsIn(timeline)
    .filter(({ atMs }) => atMs <= violation.atMs)
    .reverse();
  if (sinceMs !== undefined)
    suspects.sort((one, other) => Math.abs(one.atMs - sinceMs) - Math.abs(other.atMs - sinceMs));
  const alone = (each: TimedFault) => keeping([{ ...each, turn: undefined }]);
  for (const each of suspects.flatMap((each) => withRole(targets, each, failing)).slice(0, SUSPECTS))
    yield alone(each);
  // The trouble began near these faults, and one of their nodes may be enough. The nearest may only have hidden its start.
  for (const each of sinceMs === undefined ? [] : suspects.slice(0, 2))
    for (const slot of each.fault.nodes.slice(0, SUSPECTS)) {
      const fault = each.fault.nodes.length === 1 ? each.fault : onOneNode(targets, each.fault, slot);
      if (fault !== undefined) yield alone({ ...each, fault });
    }
  // A fault on all nodes, or on each in turn, does not depend on the roles. So these are more reliable than the rest.
  const isForAll = ({ fault }: TimedFault) => fault.nodes.length === targets.nodes.length;
  for (const each of suspects.filter(isForAll).slice(0, 1)) yield alone(each);
  for (const unit of unitsOf(timeline)) if (unit.length > 1) yield keeping(unit);
  // A series can hit one node several times, and each further trial of that would show the same.
  const singles = suspects.filter(({ fault }) => fault.nodes.length === 1);
  const byNode = Map.groupBy(singles, ({ kind, fault }) => `${kind} ${fault.nodes}`);
  for (const [each] of byNode.values().take(SUSPECTS)) yield alone(each!);
}

/** Changes of single faults: one node instead of several, and a shorter time. */
function* reductions(timeline: readonly Timed[]): Generator<Step> {
  const changed = (target: TimedFault, id: string, fields: object): Step => ({
    id: `${target.id} ${id}`,
    timeline: timeline.map((each) =>
      each === target ? { ...target, fault: { ...target.fault, ...fields } as Fault } : each,
    ),
  });
  for (const each of faultsIn(timeline)) {
    const {
      nodes,
      forMs = 0,
      lossRate,
    } = each.fault as { nodes: string[]; forMs?: number; lossRate?: number };
    // Two of three nodes would include the leader in most runs, and look reliable. So this tries only one node.
    // A loss of 100 % cuts the links among the fault's own nodes, so it needs them all.
    if (nodes.length > 1 && lossRate !== 1) yield changed(each, 'one node', { nodes: nodes.slice(0, 1) });
    // A short fault stays as it is, and a long one is halved only once. The shortest time that fails would rarely fail.
    if (forMs >= 2 * SHORT_FAULT_MS) yield changed(each, 'short', { forMs: SHORT_FAULT_MS });
    if (forMs >= 4 * SHORT_FAULT_MS) yield changed(each, 'half', { forMs: Math.ceil(forMs / 2_000) * 1_000 });
  }
}

/** The times of these faults say nothing about their order or about the failure. So each one is tried alone. */
function* stepsDuringUpdate(timeline: readonly Timed[]): Generator<Step> {
  for (const each of timeline) yield keeping([each]);
  for (const part of partsOf(timeline)) yield keeping(timeline.filter((each) => !part.includes(each)));
  yield* reductions(timeline);
}

function* allSteps(targets: Targets, failing: Failing, violation: Violation): Generator<Step> {
  const { timeline } = failing;
  if (isDuringUpdate(timeline)) return yield* stepsDuringUpdate(timeline);
  const [best, ...others] = guesses(targets, failing, violation);
  // If the best guess fails at the start of the run, one short trial replaces two.
  const early = best && earlyForm(targets, best.timeline);
  yield* [early, best, ...others].filter((step) => step !== undefined);
  // A series can mix kinds, and then one of them is often enough.
  for (const ofKind of Map.groupBy(faultsIn(timeline), ({ kind }) => kind).values())
    if (ofKind.length > 1) yield keeping(ofKind);
  // The same holds for groups. A fault on a client can even cure the failure that one on the server has caused.
  const groupsHit = ({ fault }: TimedFault) => targets.groupsOf(fault.nodes).join();
  for (const ofGroups of Map.groupBy(faultsIn(timeline), groupsHit).values())
    yield keeping(ofGroups.length === 1 ? [{ ...ofGroups[0]!, turn: undefined }] : ofGroups);
  const units = unitsOf(timeline);
  yield keeping(units.filter(([first]) => first!.atMs <= violation.atMs).flat());
  for (const part of partsOf(units)) yield keeping(units.filter((unit) => !part.includes(unit)).flat());
  yield* reductions(timeline);
  for (let index = 1; index < timeline.length; index++) yield* movedForward(targets, timeline, index);
}

/** The timeline without the quiet time before this entry. Empty if that would save little. */
function movedForward(targets: Targets, timeline: readonly Timed[], index: number): Step[] {
  const [each, earlier] = [timeline[index]!, timeline.slice(0, index)];
  const quietMs = Math.max(FIRST_FAULT_MS, ...earlier.map((other) => targets.endOf(other) + 1_000));
  const gapMs = each.atMs - targets.firstFreeTime({ ...each, atMs: quietMs }, earlier);
  const moved = timeline.slice(index).map((other) => ({ ...other, atMs: other.atMs - gapMs }));
  return gapMs >= MIN_SAVING_MS ? [{ id: `${each.id} earlier`, timeline: [...earlier, ...moved] }] : [];
}

/** The same timeline from the start of the run on. Undefined if it begins early anyway. */
export function earlyForm(targets: Targets, timeline: readonly Timed[]): Step | undefined {
  const steps = timeline.length === 0 ? [] : movedForward(targets, timeline, 0);
  return steps.find((step) => targets.allows(step.timeline));
}

/**
 * Aims each fault on a single node at the role that this node had. Another node may have that role in the next run, and the
 * same timeline would then miss it.
 */
export function byRole(targets: Targets, failing: Failing): readonly Timed[] {
  const { timeline } = failing;
  let aimed = timeline;
  for (const each of faultsIn(timeline)) {
    // A series hits every node anyway.
    const [changed] = each.fault.nodes.length === 1 && !each.turn ? withRole(targets, each, failing) : [];
    const candidate = aimed.map((other) => (other === each ? (changed ?? each) : other));
    if (targets.allows(candidate)) aimed = candidate;
  }
  return aimed;
}

/** The nodes that some faults may hit. */
function nodesHitBy(targets: Targets, timeline: readonly Timed[]): string[] {
  return [
    ...new Set(
      faultsIn(timeline).flatMap(({ fault, role }) => (role ? targets.groupsOf(fault.nodes) : fault.nodes)),
    ),
  ];
}

/** Only the nodes of one group can take each other's place. So faults need no luck if they hit their groups completely. */
function hitsWholeGroups(targets: Targets, timeline: readonly Timed[]): boolean {
  const hit = nodesHitBy(targets, timeline);
  return hit.length === targets.groupsOf(hit).length;
}

/**
 * Forms of a timeline that hit every node of its groups, the gentlest first. A timeline that names only some of them may fail only
 * in the runs in which one of them is the leader. As a test, it would then pass by luck.
 */
export function formsWithoutLuck(targets: Targets, timeline: readonly Timed[]): Timed[][] {
  const faults = faultsIn(timeline);
  // The scenario limits how many nodes may lose their disks.
  const losesDisks = faults.some(({ fault }) => 'disk' in fault && fault.disk === 'lose');
  if (losesDisks || isDuringUpdate(timeline)) return [];
  // Each kind counts alone, because a pause of the leader does not show a bug that needs its crash.
  const incomplete = [...Map.groupBy(faults, ({ kind }) => kind).values()].filter(
    (ofKind) => !hitsWholeGroups(targets, ofKind),
  );
  if (incomplete.length === 0) return [];
  // Several faults may have remained only because they hit the leader more often. One of them in turn is then enough.
  const onEach = incomplete.flatMap((ofKind) => {
    const [longest] = ofKind.toSorted((one, other) => lengthOf(other.fault) - lengthOf(one.fault));
    const group = targets.groupsOf(longest!.fault.nodes.slice(0, 1));
    const hitsOneGroup = nodesHitBy(targets, ofKind).every((slot) => group.includes(slot));
    return hitsOneGroup ? [inTurn(targets, { ...longest!, atMs: ofKind[0]!.atMs }, group)] : [];
  });
  const onAll = onAllNodes(targets, timeline, incomplete.flat());
  return [...onEach, onAll].filter((form) => form.length > 0 && targets.allows(form));
}

/** No step is empty, because the control tries that. */
export function stepsFrom(
  targets: Targets,
  failing: Failing,
  { atMs, sinceMs }: Violation = { atMs: Infinity },
): Step[] {
  const violation = { atMs: atMs - delayOf(failing), sinceMs: sinceMs && sinceMs - delayOf(failing) };
  const steps = new Map([...allSteps(targets, failing, violation)].map((step) => [step.id, step]));
  steps.delete(keeping(failing.timeline).id);
  return [...steps.values()]
    .filter(({ timeline }) => timeline.length > 0 && targets.allows(timeline))
    .map((step) => ({
      ...step,
      needsLuck:
        nodesHitBy(targets, step.timeline).length < nodesHitBy(targets, failing.timeline).length &&
        !hitsWholeGroups(targets, step.timeline),
    }));
}
