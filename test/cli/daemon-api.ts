import { type ApiClient, createApiClient } from '@skep/contract';
import { readDaemonRecord } from 'skep/api/records';
import { fetchOnNewConnection } from '../setup/fetch.ts';

/** An admin's client for the control API of this state folder. A poll through it starts no process. */
export function apiOf(state: string): ApiClient {
  const { url, token } = readDaemonRecord(state)!;
  return createApiClient({ baseUrl: url, token, fetch: fetchOnNewConnection });
}
