/** Ends the wait for a cluster's start if the runner refuses a launch, for example because of a quota. */
import { type ApiClient, type NodeView, obstacleAmong } from '@skep/contract';
import { exitCodes } from '../basics/exit-codes.ts';
import { CliError } from '../basics/failure.ts';
import { printable } from '../basics/terminal/format.ts';

/** Returns a function that tells the user each new reason why a node has not started. */
export function obstacleNotes(note: (text: string) => void) {
  const shown = new Set<string>();
  return (obstacle: string | undefined): void => {
    if (obstacle === undefined) return;
    // The reasons of a group's nodes differ only in their numbers and addresses.
    const key = obstacle.replace(/\d+/g, '');
    if (shown.has(key)) return;
    shown.add(key);
    note(`A node has not started yet. ${printable(obstacle)}`);
  };
}

/** Whether the runner has refused the first machine of a slot. The control API does not try it again by itself. */
export const isRefused = ({ state, held }: NodeView): boolean => state === 'failed' && held === true;

export const refusalError = ({ slot, reason }: NodeView, advice: string): CliError =>
  new CliError('launch-refused', exitCodes.machine, `${slot} cannot start. ${reason}${advice}`);

/** Returns a check for the cluster's latest nodes, which throws `CliError`. `advice` ends its message. */
export function refusalCheck(api: ApiClient, cluster: string, note: (text: string) => void, advice = '') {
  const showObstacle = obstacleNotes(note);
  const refusals = new Set<string | undefined>();
  let after = 0;
  return async (nodes: readonly NodeView[]): Promise<void> => {
    const failed = nodes.filter(({ state }) => state === 'failed');
    if (failed.length === 0) return showObstacle(obstacleAmong(nodes));
    for (const event of await api.listEvents({ params: { cluster }, query: { after, limit: 1_000 } })) {
      after = event.sequence;
      if (event.kind === 'node-launch-failed' && event.data.isRefused) refusals.add(event.data.reason);
    }
    const node = failed.find((each) => isRefused(each) || refusals.has(each.reason));
    if (node !== undefined) throw refusalError(node, advice);
    showObstacle(failed[0]!.reason);
  };
}
