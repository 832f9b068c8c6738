/** Repeats the command of a step on one member after another, until it succeeds or its time is over. Only one try runs at a time. */

import { formatTime, hasProcesses, MemberCommand } from '@skep/contract';
import { defined } from '@skep/contract/unknown-values';
import { isUp, type JudgedNode } from '../nodes/health.ts';
import { commandsOf, tryLimitMs, withinMsOf } from '../nodes/membership.ts';
import { isLate } from '../nodes/timing.ts';
import { policyOf } from '../state/groups.ts';
import type { MemberStep } from '../state/membership-row.ts';
import type { WithMembers } from './situation.ts';

const PAUSE_MS = 1_000;
/** The time for a try to reach its node. That node ends the try by itself, so a silent one cannot act after this. */
const DELIVERY_MS = 5_000;

/** `next` is the step with its next try. Undefined while there is nothing to do. */
export type Progress = 'succeeded' | { readonly problem: string } | { readonly next: MemberStep } | undefined;

export function tryCommand(situation: WithMembers, step: MemberStep): Progress {
  const { state, row, nodes, timing, now } = situation;
  const name = MemberCommand.parse(step.phase);
  if (step.run !== undefined) return followTry(situation, step);
  if (commandsOf(state, row.group)?.[name] === undefined) return 'succeeded';
  const withinMs = withinMsOf(state, row.group);
  // The other members may still be starting.
  const startMs = step.tries === 0 && nodes[0] ? policyOf(state, nodes[0].slot).readyWithinMs : 0;
  if (isLate(step.sinceMs, { ...timing, deadlineMs: withinMs + startMs })) {
    const reason = step.last?.problem ?? `No other member was ${name === 'forget' ? 'running' : 'ready'}.`;
    return {
      problem: `\`${name}\` has not succeeded for ${step.member} within ${formatTime(withinMs)}. ${reason}`,
    };
  }
  const able = nodes.filter((node) => canRun(situation, step, node));
  if (able.length === 0 || now < (step.last?.atMs ?? -Infinity) + PAUSE_MS) return undefined;
  const run = {
    id: `${row.version}.${step.sinceMs}.${step.tries}`,
    machine: able[step.tries % able.length]!.name,
    untilMs: now + tryLimitMs(state, row.group) + DELIVERY_MS,
  };
  return { next: { ...step, run, tries: step.tries + 1 } };
}

function canRun({ row }: WithMembers, { member, phase }: MemberStep, node: JudgedNode): boolean {
  const { slot, report, silentMs, health } = node;
  const program = report?.program;
  if (
    slot.slot === member ||
    !row.members?.includes(slot.slot) ||
    silentMs !== undefined ||
    !program?.membership
  )
    return false;
  if (!hasProcesses(program) || program.state === 'paused') return false;
  return phase === 'forget' || health === 'ready';
}

function followTry({ nodes, now }: WithMembers, step: MemberStep): Progress {
  const { id, machine, untilMs } = step.run!;
  const node = nodes.find(({ name }) => name === machine);
  const { result } = node?.report?.program?.membership ?? {};
  const failed = (problem: string) => ({
    next: defined({ ...step, run: undefined, last: { problem, atMs: now } }),
  });
  if (result?.id === id)
    return result.problem === undefined
      ? 'succeeded'
      : failed(`On ${node!.slot.slot}, it ${result.problem.replaceAll('\n', ' ')}`);
  if (node === undefined || !isUp(node.machine)) return failed(`It ran on ${machine}, which has ended.`);
  return now > untilMs ? failed(`It ran on ${machine}, which has not answered.`) : undefined;
}
