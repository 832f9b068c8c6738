/** Which version of Skep the agent of each machine runs. */

import {
  type AgentVersion,
  currentAgent,
  fieldsBeyond,
  isTooOld,
  PREVIOUS_RELEASE,
  runsProgram,
} from '@skep/contract';
import { isEarlier } from '@skep/contract/versions';
import { type ClusterState, currentMachine, inSlotOrder } from '../state/decision.ts';
import { ownGroupOf } from '../state/groups.ts';
import { wantsMachine } from '../state/intent.ts';
import type { MachineRow, SlotRow } from '../state/rows.ts';

/**
 * Explains why this agent may not join. It would run the node without a part of its spec, and the node would still
 * look well. An agent from before the previous release may not name its version.
 */
export function agentRefusal(
  state: ClusterState,
  slot: SlotRow,
  agent: AgentVersion | undefined,
): string | undefined {
  const advice = `Give the nodes the image of Skep ${currentAgent.version}.`;
  if (agent === undefined || isTooOld(agent.version))
    return `The agent of ${slot.slot} is older than Skep ${PREVIOUS_RELEASE}. ${advice}`;
  const unknown = fieldsBeyond(agent.abilities, ownGroupOf(state, slot).addedFields);
  if (unknown.length === 0) return undefined;
  return `The agent of ${slot.slot} is from Skep ${agent.version}, and does not know ${unknown.join(', ')}. ${advice}`;
}

/** See `ClusterView.olderAgents`. */
export function slotsWithOlderAgents(state: ClusterState): string[] {
  const newest = state.baseRevision?.image;
  const isOlder = ({ agent, state, revision }: MachineRow) => {
    if (agent === undefined || state === 'dead' || isEarlier(currentAgent.version, agent.version))
      return false;
    const hasOtherImage = newest !== undefined && (revision?.image ?? newest) !== newest;
    return hasOtherImage || isEarlier(agent.version, currentAgent.version);
  };
  return [...state.slots.values()]
    .filter((slot) => runsProgram(slot.slot) && wantsMachine(slot) && isOlder(currentMachine(state, slot)))
    .sort(inSlotOrder(state))
    .map(({ slot }) => slot);
}
