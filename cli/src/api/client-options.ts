/** How the command line sends its requests to a control API. */

import { join } from 'node:path';
import type { ApiClientOptions, Fetch } from '@skep/contract';
import { HostError, type HttpInit } from '@skep/host';
import { exitCodes } from '../basics/exit-codes.ts';
import { CliError } from '../basics/failure.ts';
import { readDaemonRecord } from './records.ts';
import { explainVersion } from './versions.ts';

export interface ApiTarget {
  readonly url: string;
  readonly token: string | undefined;
  /** Aborts every call. */
  readonly signal?: AbortSignal | undefined;
  /**
   * For the daemon, its state directory. The client then sends nothing while the daemon is down, because another program
   * could take its port and read the token.
   */
  readonly directory?: string | undefined;
}

type Send<Raw> = (url: string, init: HttpInit) => Promise<Raw>;

/** Returns the options of a client that converts connection errors to `CliError`. */
export function clientOptions<Raw>(
  send: Send<Raw>,
  { url: baseUrl, token, signal, directory }: ApiTarget,
): ApiClientOptions<Raw> {
  const fetch: Fetch<Raw> = async (url, given) => {
    // A tunnel can be slow, so each call asks for compression, and fails only if it stalls.
    const init = { onProgress() {}, ...given, headers: { 'accept-encoding': 'gzip', ...given.headers } };
    if (directory !== undefined && readDaemonRecord(directory)?.url !== baseUrl) {
      throw new CliError('unreachable', exitCodes.unreachable, `The control API at ${baseUrl} has stopped.`);
    }
    const signals = [signal, init.signal].filter((each) => each !== undefined);
    const either = signals.length === 0 ? undefined : AbortSignal.any(signals);
    try {
      return await fetchFrom(send, url, either === undefined ? init : { ...init, signal: either }, directory);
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
  return { baseUrl, fetch, explainVersion, ...(token === undefined ? {} : { token }) };
}

/**
 * Uses the daemon's socket file, because any local program can block the daemon's port. Falls back to the port,
 * because only the process runner creates that file.
 */
async function fetchFrom<Raw>(
  send: Send<Raw>,
  url: string,
  init: HttpInit,
  directory?: string,
): Promise<Raw> {
  if (directory === undefined) return send(url, init);
  try {
    return await send(url, { ...init, socketFile: join(directory, 'control-api', 'agents.sock') });
  } catch (error) {
    if (!(error instanceof HostError && error.code === 'refused')) throw error;
    return send(url, init);
  }
}
