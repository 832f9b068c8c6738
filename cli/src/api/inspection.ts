/** A connection for the commands that must start quickly. It loads only the schemas of the endpoints that they call. */
import {
  type ApiClient,
  type BasicResponse,
  createInspectionClient,
  type InspectionClient,
} from '@skep/contract';
import type { Host, HttpInit } from '@skep/host';
import { type ApiTarget, clientOptions } from './client-options.ts';

export interface Inspection {
  readonly api: InspectionClient;
  readonly url: string;
  readonly token: string | undefined;
  /** Loads the client of all endpoints. */
  wholeApi(): Promise<ApiClient>;
}

export function inspectionOf(host: Host, target: ApiTarget): Inspection {
  const { url, token, signal, directory } = target;
  return {
    api: createInspectionClient(clientOptions((address, init) => fetchBasic(host, address, init), target)),
    url,
    token,
    wholeApi: async () => (await import('./client.ts')).apiClient(host, url, token, signal, directory),
  };
}

/** Creates no `Response`, for which Node would load its whole `fetch` library. */
async function fetchBasic({ http }: Host, url: string, init: HttpInit): Promise<BasicResponse> {
  if (http.fetchPlain === undefined) return http.fetch(url, init);
  const { ok, status, body } = await http.fetchPlain(url, init);
  const arrayBuffer = async () => new Uint8Array(Buffer.concat(await Array.fromAsync(body ?? []))).buffer;
  const text = async () => new TextDecoder().decode(await arrayBuffer());
  return { ok, status, body, arrayBuffer, text };
}
