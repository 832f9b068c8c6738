/**
 * Authenticates a joining agent. The first join binds the agent's token to the machine. A join with the same
 * token is a retry and succeeds. A different token is rejected, because the join secret may have been stolen.
 */

import {
  type AgentVersion,
  formatMachineId,
  type JoinRequest,
  numberOf,
  prefixOf,
  runsProgram,
} from '@skep/contract';
import { defined } from '@skep/contract/unknown-values';
import { reached } from '../healing/redeployment-progress.ts';
import { completeRing } from '../nodes/addresses.ts';
import { type ClusterState, type Decision, put, refuse } from '../state/decision.ts';
import { intentOf } from '../state/intent.ts';
import { type MachineRow, machineKey } from '../state/rows.ts';
import { agentRefusal } from './agent-versions.ts';

/** The body of the request, with the version from its header. */
type Joining = JoinRequest & { readonly agent: AgentVersion | undefined };

/** `secretMatches`: whether the join secret is valid for this slot, generation and attempt. */
export function decideJoin(
  state: ClusterState,
  request: Joining,
  secretMatches: boolean,
  now: number,
): Decision<undefined> {
  const decision = admit(state, request, secretMatches, now);
  if (!('refusal' in decision)) return decision;
  return { ...decision, isFinal: !secretMatches || !isNewerThanRows(state, request) };
}

/** Whether the machine was launched after these rows were written. Another process may have newer rows. */
function isNewerThanRows(state: ClusterState, { machine, attempt }: JoinRequest): boolean {
  const slot = state.slots.get(machine.slot);
  if (slot === undefined) {
    if (runsProgram(machine.slot))
      return machine.generation > (state.removedSlots.get(machine.slot)?.generation ?? 0);
    return numberOf(machine.slot) > (state.about.lastNumbers[prefixOf(machine.slot)] ?? 0);
  }
  const known = state.machines.get(machineKey(machine.slot, machine.generation));
  return known === undefined ? machine.generation >= slot.generation : attempt > known.attempt;
}

function admit(
  state: ClusterState,
  request: Joining,
  secretMatches: boolean,
  now: number,
): Decision<undefined> {
  const { slot, generation } = request.machine;
  const name = formatMachineId(request.machine);
  const row = state.slots.get(slot);
  const machine = state.machines.get(machineKey(slot, generation));
  if (!secretMatches)
    return refuse('join-refused', `wrong join secret for ${name}, attempt ${request.attempt}`);
  // An agent with a disk keeps running after this answer. Its machine may be fine, and the store outdated.
  if (isNewerThanRows(state, request))
    return refuse('join-refused', `the store does not list ${name}, attempt ${request.attempt}`);
  if (row === undefined) return refuse('generation-over', `${slot} has been removed`);
  if (generation < row.generation) {
    return refuse(
      'generation-over',
      `${name} has been replaced: ${slot} is in generation ${row.generation}`,
      row.generation,
    );
  }
  const isOver = machine === undefined || machine.attempt !== request.attempt || machine.state === 'dead';
  if (isOver || intentOf(state, row).isVacant || machine.state === 'stopping') {
    return refuse(
      'generation-over',
      `attempt ${request.attempt} of ${name} is no longer active and must stop`,
    );
  }
  if (state.about.state === 'deleting') {
    return refuse('cluster-deleting', `${state.about.name} is being deleted, so this agent must stop`);
  }
  if (machine.tokenSha256 === request.tokenSha256) return { answer: undefined };
  if (machine.tokenSha256 !== undefined) {
    return refuse('join-refused', `${name} has already joined with another token`);
  }
  const unfit = agentRefusal(state, row, request.agent);
  if (unfit !== undefined) return refuse('generation-over', unfit);
  const acceptedMs = state.redeployments.get(machineKey(slot, generation))?.times.acceptedMs ?? now;
  const bootedMs = Math.max(acceptedMs, now - Math.round(request.runningMs ?? 0));
  const { changes } = reached(state, slot, generation, { bootedMs, joinedMs: now }, now);
  const { tokenSha256, agent } = request;
  const joined: MachineRow = defined({
    ...withoutReason(machine),
    state: 'joined' as const,
    tokenSha256,
    agent,
    sinceMs: now,
  });
  const disk = state.disks.get(slot);
  const ofDisk = disk && disk.usedSince === undefined ? [put.disk({ ...disk, usedSince: generation })] : [];
  return {
    answer: undefined,
    changes: [put.machine(joined), ...ofDisk, ...completeRing(state, joined), ...changes],
    guards: ['about'],
    events: [{ kind: 'node-joined', slot, generation, data: { attempt: machine.attempt } }],
  };
}

function withoutReason<T extends { readonly reason?: string }>({ reason: _, ...rest }: T): Omit<T, 'reason'> {
  return rest;
}
