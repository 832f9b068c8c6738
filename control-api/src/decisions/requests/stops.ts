/** Decisions about an operator's stop of a program. It lasts until the operator starts the program again. */

import { remedyFor, rulesOf, runsProgram } from '@skep/contract';
import type { Observed } from '../healing/redeployment.ts';
import { replaceOnRequest } from '../healing/redeployment.ts';
import { slotChanges, staysEmpty, withCurrentSpec } from '../nodes/differences.ts';
import {
  type ClusterState,
  currentMachine,
  type Decision,
  put,
  type Refused,
  refuse,
} from '../state/decision.ts';
import { isLeaving, isStop, withRequest } from '../state/intent.ts';
import type { SlotRow } from '../state/rows.ts';

/** The slot of a program in a lasting cluster, or the refusal of a request about it. */
export function programSlot({ about, slots }: ClusterState, name: string): SlotRow | Refused {
  const slot = slots.get(name);
  if (about.state === 'deleting') return refuse('cluster-deleting', `${about.name} is being deleted.`);
  if (slot === undefined) return refuse('node-not-found', `${about.name} has no slot ${name}`);
  if (isLeaving(slot)) return refuse('held', `${name} is being removed.`);
  if (!runsProgram(name))
    return refuse('bad-request', `${name} runs no program of yours. Skep's own nodes can only be removed.`);
  if (!rulesOf(about).protectsNodes)
    return refuse('bad-request', `${about.name} belongs to a run. Use the faults \`stop\` and \`restart\`.`);
  return slot;
}

export function decideStopNode(state: ClusterState, name: string, now: number): Decision<undefined> {
  const slot = programSlot(state, name);
  if ('refusal' in slot) return slot;
  return {
    answer: undefined,
    changes: [put.slot(withRequest(slot, 'stop', now))],
    events: [{ kind: 'stop-requested', slot: name, generation: slot.generation, data: {} }],
  };
}

/**
 * How a stopped node gets the current version when it starts. Undefined if it keeps its own: that is safer while an update has not
 * proven the current one.
 */
export function remedyAtStart(state: ClusterState, slot: SlotRow): 'restart' | 'replace' | undefined {
  const machine = currentMachine(state, slot);
  if (staysEmpty(state, slot, machine)) return 'replace';
  if (!isStop(slot.desired) || (state.update?.state ?? 'complete') !== 'complete') return undefined;
  return remedyFor(slotChanges(state, slot));
}

export interface StartInput extends Observed {
  readonly slot: string;
  /** Set if a fault waits for the current machine, which must therefore stay. */
  readonly keepsVersion?: boolean;
}

/** Also starts a program that is down for another reason, such as a crash without an end. */
export function decideStartNode(state: ClusterState, input: StartInput, now: number): Decision<undefined> {
  const slot = programSlot(state, input.slot);
  if ('refusal' in slot) return slot;
  const remedy = input.keepsVersion ? undefined : remedyAtStart(state, slot);
  const started = withRequest(remedy ? withCurrentSpec(state, slot) : slot, 'start', now);
  const event = { kind: 'start-requested', slot: slot.slot, generation: slot.generation, data: {} } as const;
  if (remedy !== 'replace') return { answer: undefined, changes: [put.slot(started)], events: [event] };
  const replaced = replaceOnRequest(state, started, { ...input, reason: 'started by an operator' }, now);
  return { ...replaced, answer: undefined, events: [event, ...replaced.events] };
}
