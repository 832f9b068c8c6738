/**
 * An API client that calls the handler directly, so that code in this process uses the same API as other
 * clients.
 */
import { type ApiClient, createApiClient } from '@skep/contract';
import type { ControlApi } from '@skep/control-api';

/** A placeholder: the requests never leave the process. */
const BASE_URL = 'http://control-api.invalid';
const remote = { host: '127.0.0.1', port: 0 };

export function inProcessClient(api: Pick<ControlApi, 'handler'>, token: string): ApiClient {
  return createApiClient({
    baseUrl: BASE_URL,
    token,
    fetch: async (url, { method, headers, body }) =>
      api.handler(new Request(url, { method, headers, ...(body !== undefined && { body }) }), remote),
  });
}
