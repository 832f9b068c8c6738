/** Finds the node that `skep exec`, `skep cp` or `skep port-forward` enters. */
import { type ClusterView, PROGRAM_CONTAINER, runsProgram } from '@skep/contract';
import { exitCodes } from '../../basics/exit-codes.ts';
import { CliError, usageError } from '../../basics/failure.ts';
import type { ExecTarget } from '../../runners/interface/runner.ts';
import { nodeNamed } from './selection.ts';

export function refuseGroup(cluster: ClusterView, slot: string): void {
  const member = cluster.nodes.find(({ group }) => group === slot);
  if (member) throw usageError(`${slot} is a group. Name one of its nodes, such as ${member.slot}.`);
}

/** Returns the ID of the node's EC2 instance, or undefined if it runs elsewhere. Throws `CliError` for a wrong name. */
export function instanceOf(cluster: ClusterView, slot: string): string | undefined {
  refuseGroup(cluster, slot);
  const { machine } = nodeNamed(cluster, slot);
  return machine?.startsWith('i-') ? machine : undefined;
}

export const notAProgram = (slot: string): CliError =>
  usageError(`${slot} runs no program of yours. To run a script on it, use \`skep nodes test\`.`);

/** Throws `CliError` unless the node has started a user's program, or keeps it stopped. */
export function programTarget(cluster: ClusterView, slot: string): ExecTarget {
  const node = nodeNamed(cluster, slot);
  if (!runsProgram(slot)) throw notAProgram(slot);
  const isSetUp = node.program !== undefined && (node.program.starts > 0 || node.stop === 'complete');
  if (!isSetUp || node.machine === undefined || node.state === 'dead')
    throw new CliError(
      'not-running',
      exitCodes.refused,
      `${slot} has not started its program. See \`skep nodes\`.`,
    );
  return {
    ...node,
    machine: node.machine,
    clusterUid: cluster.uid,
    container: node.revision?.groupImage && (node.program!.container ?? PROGRAM_CONTAINER),
    isTerminal: Boolean(process.stdin.isTTY && process.stdout.isTTY),
  };
}
