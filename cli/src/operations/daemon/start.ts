/** Finds or starts the control API on which a command creates a cluster that outlives it. */
import type { ApiClient } from '@skep/contract';
import { apiClient } from '../../api/client.ts';
import type { Context } from '../../basics/context.ts';
import { usageError } from '../../basics/failure.ts';
import { stateDirectory } from '../../basics/state-directory.ts';
import type { RunnerFlags } from '../../runners/interface/flags.ts';
import { chosenRunner, hasKubernetesFlags } from '../../runners/registry.ts';
import { type ApiFlags, type Connection, connect } from './connect.ts';
import { claimDaemon, daemonStartOf, ensureDaemon, releaseDaemon } from './daemon.ts';

export interface Target {
  readonly connection: Connection;
  /** Client for cleanup after Ctrl-C. Only a second Ctrl-C aborts its requests. */
  readonly cleanupApi: ApiClient;
  /** Stops the local control API unless a cluster or another command needs it. */
  abandon(): Promise<void>;
}

/** Rejects with `CliError` if the flags contradict a running control API, or if none can start. */
export async function connectOrStart(
  context: Context,
  flags: ApiFlags & RunnerFlags & { readonly content?: readonly string[] },
): Promise<Target> {
  const { host, interrupts, env } = context;
  if (flags.api !== undefined || flags.tokenFile !== undefined) {
    if ((flags.runner ?? flags.image ?? flags.content) !== undefined || hasKubernetesFlags(flags)) {
      throw usageError(
        '--runner and its options cannot be used with --api, because that control API is already configured.',
      );
    }
    const connection = await connect(context, flags);
    const cleanupApi = apiClient(host, connection.url, connection.token, interrupts.hurry);
    return { connection, cleanupApi, abandon: async () => undefined };
  }
  const directory = stateDirectory(env);
  const { runner, content = [] } = flags;
  const chosen = chosenRunner('up', flags);
  if (content.length > 0 && chosen.name !== 'docker') {
    throw usageError(
      '--content mounts a path in containers, so it requires --runner docker. To put a file into a cluster, run `skep up` and then `skep share PATH`.',
    );
  }
  const requested =
    runner === undefined ? undefined : await chosen.clusters.settings(context, flags, content);
  claimDaemon(directory);
  const daemon = await ensureDaemon(directory, requested, daemonStartOf(context), async () => {
    if (requested !== undefined) await chosen.clusters.install?.(context, flags, requested);
  });
  const { url, token } = daemon;
  const cleanupApi = apiClient(host, url, token, interrupts.hurry, directory);
  return {
    connection: { api: apiClient(host, url, token, interrupts.signal, directory), url, token },
    cleanupApi,
    async abandon() {
      await releaseDaemon(directory, cleanupApi, host.clock, interrupts.hurry);
    },
  };
}
