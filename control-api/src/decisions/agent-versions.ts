/** Which version of Skep the agent of each machine runs. */
import { type AgentVersion, currentAgent, firstAgent, runsProgram } from '@skep/contract';
import { isEarlier } from '@skep/contract/versions';
import { type ClusterState, currentMachine, type Decided, inSlotOrder, put } from './decision.ts';
import { type MachineRow, machineKey } from './rows.ts';

/** Undefined until the machine has joined. */
export function agentOf({ agent, tokenSha256 }: MachineRow): AgentVersion | undefined {
  return tokenSha256 === undefined ? undefined : (agent ?? firstAgent);
}

/** Records the version of an agent that has joined under a control API of 0cddb55c. */
export function decideAgentVersion(
  { machines }: ClusterState,
  { slot, generation, attempt }: MachineRow,
  agent: AgentVersion,
): Decided<undefined> {
  const machine = machines.get(machineKey(slot, generation));
  if (machine?.attempt !== attempt || machine.agent !== undefined) return { answer: undefined };
  return { answer: undefined, changes: [put.machine({ ...machine, agent })] };
}

/** See `ClusterView.olderAgents`. */
export function slotsWithOlderAgents(state: ClusterState): string[] {
  const newest = state.baseRevision?.image;
  const isOlder = (machine: MachineRow) => {
    const agent = agentOf(machine);
    if (agent === undefined || machine.state === 'dead' || isEarlier(currentAgent.version, agent.version))
      return false;
    const hasOtherImage = newest !== undefined && (machine.revision?.image ?? newest) !== newest;
    return hasOtherImage || isEarlier(agent.version, currentAgent.version);
  };
  return [...state.slots.values()]
    .filter((slot) => runsProgram(slot.slot) && !slot.held && isOlder(currentMachine(state, slot)))
    .sort(inSlotOrder(state))
    .map(({ slot }) => slot);
}
