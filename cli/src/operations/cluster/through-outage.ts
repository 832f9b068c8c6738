/** Lets a command follow work of the control API, which survives a restart but not the end of its cluster. */
import { ApiError } from '@skep/contract';
import type { Context } from '../../basics/context.ts';
import { exitCodes } from '../../basics/exit-codes.ts';
import { CliError, isTransient } from '../../basics/failure.ts';
import { stateDirectory } from '../../basics/state-directory.ts';
import type { ApiFlags } from '../daemon/connect.ts';
import { isWanted } from '../daemon/daemon.ts';

export const clusterStopped = (cluster: string): CliError =>
  new CliError(
    'cluster-stopped',
    exitCodes.failed,
    `Someone has stopped the cluster ${cluster}, so this work has ended unfinished.`,
  );

/** Returns the handler for a failed read. That gives undefined while the control API is away, and throws all other errors. */
export function throughOutage(
  { env }: Context,
  cluster: string,
  flags: ApiFlags,
): (error: unknown) => undefined {
  const hasDaemon = () => flags.api === undefined && isWanted(stateDirectory(env));
  const hadDaemon = hasDaemon();
  return (error) => {
    const isGone =
      error instanceof ApiError && ['not-found', 'cluster-deleting'].includes(error.problem?.code ?? '');
    // `skep down` also stops the user's own control API, often before the next read.
    if (isGone || (isTransient(error) && hadDaemon && !hasDaemon())) throw clusterStopped(cluster);
    if (!isTransient(error)) throw error;
    return undefined;
  };
}
