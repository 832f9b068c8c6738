/** The client through which the command line calls a control API. */

import { join } from 'node:path';
import { type ApiClient, createApiClient, type Fetch, hasEnded } from '@skep/contract';
import { HostError, type HttpInit } from '@skep/host';
import type { Host } from '@skep/p2p-core';
import { exitCodes } from '../basics/exit-codes.ts';
import { CliError } from '../basics/failure.ts';
import { readDaemonRecord } from './records.ts';

/**
 * Creates a client that converts connection errors to `CliError`. For the daemon, pass its state `directory`.
 * The client then sends nothing while the daemon is down, because another program could take its port and
 * read the token.
 */
export function apiClient(
  host: Host,
  baseUrl: string,
  token: string | undefined,
  signal?: AbortSignal,
  directory?: string,
): ApiClient {
  const fetch: Fetch = async (url, given) => {
    // A tunnel can be slow, so each call asks for compression, and fails only if it stalls.
    const init = { onProgress() {}, ...given, headers: { 'accept-encoding': 'gzip', ...given.headers } };
    if (directory !== undefined && readDaemonRecord(directory)?.url !== baseUrl) {
      throw new CliError('unreachable', exitCodes.unreachable, `The control API at ${baseUrl} has stopped.`);
    }
    const signals = [signal, init.signal].filter((each) => each !== undefined);
    const either = signals.length === 0 ? undefined : AbortSignal.any(signals);
    try {
      return await fetchFrom(host, url, either === undefined ? init : { ...init, signal: either }, directory);
    } catch (error) {
      if (either?.aborted) throw either.reason;
      if (!(error instanceof HostError)) throw error;
      throw new CliError(
        'unreachable',
        exitCodes.unreachable,
        `The control API at ${baseUrl} cannot be reached (${error.code}). Check that it is running and that the URL is correct.`,
        { cause: error },
      );
    }
  };
  return createApiClient({ baseUrl, fetch, ...(token === undefined ? {} : { token }) });
}

/**
 * Uses the daemon's socket file, because any local program can block the daemon's port. Falls back to the port,
 * because only the process runner creates that file.
 */
async function fetchFrom(host: Host, url: string, init: HttpInit, directory?: string): Promise<Response> {
  if (directory === undefined) return host.http.fetch(url, init);
  try {
    return await host.http.fetch(url, { ...init, socketFile: join(directory, 'control-api', 'agents.sock') });
  } catch (error) {
    if (!(error instanceof HostError && error.code === 'refused')) throw error;
    return host.http.fetch(url, init);
  }
}

/** Returns the ids of the studies that are queued or running. */
export async function listUnfinishedStudies(api: ApiClient, cursor = 0): Promise<string[]> {
  const { items, next } = await api.listStudies({ query: { cursor } });
  const ids = items.filter((study) => !hasEnded(study)).map(({ id }) => id);
  return next === undefined ? ids : [...ids, ...(await listUnfinishedStudies(api, next))];
}
