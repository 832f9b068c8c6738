/** The client through which the command line calls a control API. */
import { type ApiClient, createApiClient, hasEnded } from '@skep/contract';
import type { Host } from '@skep/host';
import { clientOptions } from './client-options.ts';

/** Creates a client of all endpoints. `ApiTarget` explains the arguments. */
export function apiClient(
  host: Host,
  url: string,
  token: string | undefined,
  signal?: AbortSignal,
  directory?: string,
): ApiClient {
  const target = { url, token, signal, directory };
  return createApiClient(clientOptions((address, init) => host.http.fetch(address, init), target));
}

/** Returns the ids of the studies that are queued or running. */
export async function listUnfinishedStudies(api: ApiClient, cursor = 0): Promise<string[]> {
  const { items, next } = await api.listStudies({ query: { cursor } });
  const ids = items.filter((study) => !hasEnded(study)).map(({ id }) => id);
  return next === undefined ? ids : [...ids, ...(await listUnfinishedStudies(api, next))];
}
