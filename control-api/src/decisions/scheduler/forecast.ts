/** Tells a plan when the scheduler will have several nodes of a group down together. It asks the scheduler's own rules. */

import { formatTime, OTHERS } from '@skep/contract';
import { shortList } from '@skep/contract/words';
import type { JudgedNode } from '../nodes/health.ts';
import { isFailing, keepsData, mayRun } from '../nodes/health.ts';
import { sortedNames } from '../nodes/membership.ts';
import type { ClusterState } from '../state/decision.ts';
import { policyOf } from '../state/groups.ts';
import { leavesGroup } from './removals.ts';
import { batchLimitOf } from './safety.ts';
import type { InUpdate, StepInput } from './situation.ts';
import { groupsIn } from './situation.ts';
import { observe } from './step.ts';
import { goesTogether, pendingIn } from './turns.ts';

/** `state` has the update that the plan would start. */
export function forecast(state: ClusterState, input: StepInput, now: number): string[] {
  const situation = observe(state, input, now);
  const update = situation.state.update!;
  return groupsIn(situation)
    .filter(({ nodes }) => nodes.length > 0)
    .flatMap((group) => [...forecastPace({ ...group, update }), ...forecastReturns({ ...group, update })]);
}

function forecastPace(group: InUpdate): string[] {
  const { state, name, nodes, surplus } = group;
  // The plan says this without the reports, because a stack needs it too.
  if (goesTogether(group)) return [];
  const isIdle = (node: JudgedNode) =>
    node.slot.role === 'program' && isFailing(node) && !mayRun(node) && keepsData(state, node);
  const { idle = [], running = [] } = Object.groupBy(pendingIn(group), (node) =>
    isIdle(node) ? 'idle' : 'running',
  );
  const notes = [];
  if (idle.length > 1) {
    const slots = shortList(sortedNames(idle.map(({ slot }) => slot.slot)));
    notes.push(`These programs do not run, so they get the update together: ${slots}.`);
  }
  const changing = running.length + surplus.filter((node) => !leavesGroup(group, node)).length;
  const stoppedCount = nodes.filter(({ intent }) => intent.kind === 'stop').length;
  const most = Math.min(batchLimitOf(group), changing + stoppedCount);
  const subject = name === OTHERS ? 'peers' : `nodes of ${name}`;
  if (changing > 0 && most > 1)
    notes.push(`Up to ${most} ${subject} can be down together, as maxUnavailable allows.`);
  const isUnready = running.length > 1 && running[0]!.slot.role === 'program' && nodes.every(isFailing);
  if (isUnready && running.every((node) => keepsData(state, node))) {
    const { readyWithinMs } = policyOf(state, running[0]!.slot);
    notes.push(
      `No node of ${name} is ready, but its programs run and may work. So the next one goes when the last is ready, or after ${formatTime(readyWithinMs)}. ` +
        `The waits can take ${formatTime(running.length * readyWithinMs)} in all. If the group serves nobody, \`maxUnavailable: 100%\` is quicker.`,
    );
  }
  return notes;
}

/** The spec can want a member whose removal is still open. */
function forecastReturns({ nodes }: InUpdate): string[] {
  return nodes
    .filter(({ intent, record }) => intent.leave && record.phase === 'to-add')
    .map(
      ({ slot }) =>
        `${slot.slot} is still leaving its group. If \`leave\` fails, it stays a member with its disk instead.`,
    );
}
