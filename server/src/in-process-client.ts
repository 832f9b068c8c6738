/**
 * An API client that calls the handler directly, so that code in this process uses the same API as other
 * clients.
 */
import { type ApiClient, createApiClient } from '@skep/contract';
import type { ControlApi } from '@skep/control-api';

/** A placeholder: the requests never leave the process. */
const BASE_URL = 'http://control-api.invalid';
const remote = { host: '127.0.0.1', port: 0 };

/** Each request waits for `started`. The audit record shows it under `name`. */
export function inProcessClient(started: Promise<ControlApi>, name: string, isAudited = true): ApiClient {
  return createApiClient({
    baseUrl: BASE_URL,
    async fetch(url, { method, headers: given, body }) {
      const api = await started;
      const headers = { ...given, authorization: `Bearer ${api.ownToken(name, isAudited)}` };
      return api.handler(new Request(url, { method, headers, ...(body !== undefined && { body }) }), remote);
    },
  });
}
