/** Typed clients, derived from endpoint tables. */
import type * as z from 'zod';
import { type ParseOptions, type Parser, parseIgnoringUnknownParts } from '../stored/unknown-fields.ts';
import { jsonOf } from '../unknown-values.ts';
import { version } from '../versions.ts';
import { ApiError } from './api-error.ts';
import type { Endpoint } from './endpoint.ts';
import type { Problem } from './problem.ts';

/** A body with a media type instead of a schema is sent as bytes. A tar archive may be too large for the memory. */
type Input<T> = T extends z.ZodType
  ? z.input<T>
  : T extends 'application/x-tar' | 'application/octet-stream'
    ? AsyncIterable<Uint8Array>
    : Uint8Array<ArrayBuffer>;

type Part<E, K extends 'params' | 'query' | 'body'> = E extends { readonly [P in K]: infer S }
  ? Record<string, never> extends Input<S>
    ? { readonly [P in K]?: Input<S> }
    : { readonly [P in K]: Input<S> }
  : unknown;

/** With this header, an admin gets the texts of programs with their passwords. It has no effect for other roles. */
export const VERBATIM_HEADER = 'skep-verbatim';

interface CallOptions {
  readonly timeoutMs?: number;
  readonly signal?: AbortSignal;
  /** See `HttpInit.onProgress`. */
  readonly onProgress?: (bytes: { readonly sent: number; readonly received: number }) => void;
}

interface RequestOptions extends CallOptions {
  /** Sends `VERBATIM_HEADER`. */
  readonly isVerbatim?: boolean;
}

/** The arguments of a call: the endpoint's params, query and body, plus a timeout and an abort signal. */
export type CallInput<E> = Part<E, 'params'> & Part<E, 'query'> & Part<E, 'body'> & RequestOptions;

/** The parts of a `Response` that the client needs, and that a caller needs to read a whole body. */
export type BasicResponse = Pick<Response, 'ok' | 'status' | 'text' | 'arrayBuffer'> & {
  readonly body: Pick<ReadableStream, 'cancel'> | null;
};

type Answer<E, Raw> = E extends { readonly response: infer R }
  ? R extends z.ZodType
    ? z.output<R>
    : R extends 'none'
      ? undefined
      : Raw
  : never;

/** One method per endpoint. A method returns validated JSON, or the raw Response for other media types. */
export type ClientOf<E extends Readonly<Record<string, Endpoint>>, Raw = Response> = {
  readonly [N in keyof E]: (input: CallInput<E[N]>) => Promise<Answer<E[N], Raw>>;
};

/** The part of a Host's `Http` that the client needs. */
export type Fetch<Raw = Response> = (
  url: string,
  init: CallOptions & {
    method: string;
    headers: Record<string, string>;
    body?: string | Uint8Array<ArrayBuffer>;
    bodyStream?: AsyncIterable<Uint8Array>;
  },
) => Promise<Raw>;

export interface ApiClientOptions<Raw = Response> {
  /** For instance http://127.0.0.1:7700 */
  readonly baseUrl: string;
  readonly token?: string;
  readonly fetch: Fetch<Raw>;
  readonly parsing?: ParseOptions;
  /**
   * Returns the sentences that name both versions of Skep, and the remedy. The client adds them to each error that another
   * version of the control API can cause.
   */
  readonly explainVersion?: (ofControlApi: string) => string;
}

/** The part of an `Endpoint` that the client needs. */
export interface Route extends Pick<Endpoint, 'method' | 'path' | 'body'> {
  readonly response: string | Parser;
}

/**
 * Creates a client for an endpoint table. `problem` parses the API's errors. A call rejects with ApiError if the
 * API returns an error. If the API is unreachable, it rejects with the error from `fetch` (a HostError).
 */
export function createClient<
  E extends Readonly<Record<string, Endpoint>>,
  Raw extends BasicResponse = Response,
>(
  endpoints: Readonly<Record<keyof E, Route>>,
  problem: Parser<Problem>,
  options: ApiClientOptions<Raw>,
): ClientOf<E, Raw> {
  const methods = Object.entries(endpoints).map(([name, endpoint]) => [
    name,
    (input: LooseInput) =>
      call(options, endpoint, problem, input).catch(async (error) => {
        throw await withVersions(error, options);
      }),
  ]);
  return Object.fromEntries(methods) as ClientOf<E, Raw>;
}

const HEALTH_TIMEOUT_MS = 5_000;

/** Whether the control API lacks the endpoint or a field of the request, or has sent an answer that this client cannot read. */
function mayBeOfOtherVersion({ status, problem }: ApiError): boolean {
  if (problem === undefined) return status < 500;
  const isUnknownPath = status === 404 && problem.detail.startsWith('Unknown path');
  return isUnknownPath || status === 405 || problem.issues !== undefined;
}

async function withVersions(error: unknown, options: ApiClientOptions<BasicResponse>): Promise<unknown> {
  const { baseUrl, explainVersion } = options;
  if (explainVersion === undefined || !(error instanceof ApiError) || !mayBeOfOtherVersion(error))
    return error;
  const health = await options
    .fetch(`${baseUrl}/healthz`, {
      method: 'GET',
      headers: {},
      timeoutMs: HEALTH_TIMEOUT_MS,
    })
    .then((response) => response.text())
    .catch(() => '');
  const theirs = Object(jsonOf(health)).version;
  if (typeof theirs !== 'string' || theirs === version) return error;
  const detail = `${error.message.replace(/\.$/, '')}. ${explainVersion(theirs)}`;
  // Callers print the invalid fields in place of the message, but here the version is the more likely cause.
  return new ApiError(error.status, detail, error.problem && { ...error.problem, detail, issues: undefined });
}

interface LooseInput extends RequestOptions {
  readonly params?: Record<string, string>;
  readonly query?: Record<string, string | number | undefined>;
  readonly body?: unknown;
}

async function call(
  options: ApiClientOptions<BasicResponse>,
  endpoint: Route,
  problem: Parser<Problem>,
  input: LooseInput,
): Promise<unknown> {
  const headers: Record<string, string> = {};
  if (options.token !== undefined) headers.authorization = `Bearer ${options.token}`;
  if (input.isVerbatim) headers[VERBATIM_HEADER] = 'true';
  const { type, ...body } = encodeBody(input.body, endpoint.body);
  if (type !== undefined) headers['content-type'] = type;
  const response = await options.fetch(options.baseUrl + pathOf(endpoint.path, input), {
    method: endpoint.method,
    headers,
    ...body,
    ...(input.timeoutMs === undefined ? {} : { timeoutMs: input.timeoutMs }),
    ...(input.signal === undefined ? {} : { signal: input.signal }),
    ...(input.onProgress && { onProgress: input.onProgress }),
  });
  if (!response.ok) throw apiErrorOf(response.status, await response.text(), problem);
  if (endpoint.response === 'none') {
    await response.body?.cancel();
    return undefined;
  }
  if (typeof endpoint.response === 'string') return response;
  return parseAnswer(
    { ...endpoint, response: endpoint.response },
    problem,
    response.status,
    await response.text(),
    options.parsing,
  );
}

function encodeBody(
  body: unknown,
  declared: Route['body'],
): { type?: string } & Pick<Parameters<Fetch>[1], 'body' | 'bodyStream'> {
  if (body === undefined) return {};
  if (body instanceof Uint8Array) return { type: 'application/gzip', body: body as Uint8Array<ArrayBuffer> };
  if (Symbol.asyncIterator in Object(body))
    return {
      type: typeof declared === 'string' ? declared : 'application/octet-stream',
      bodyStream: body as AsyncIterable<Uint8Array>,
    };
  return { type: 'application/json', body: JSON.stringify(body) };
}

/** Returns the validated JSON of an answer. Throws `ApiError` if the answer is an error, or does not fit the endpoint. */
export function parseAnswer<T>(
  endpoint: Omit<Route, 'response'> & { readonly response: Parser<T> },
  problem: Parser<Problem>,
  status: number,
  text: string,
  options?: ParseOptions,
): T {
  if (status >= 300) throw apiErrorOf(status, text, problem);
  const parsed = parseIgnoringUnknownParts(endpoint.response, jsonOf(text), options);
  if (parsed.success) return parsed.data;
  throw new ApiError(status, `${endpoint.method} ${endpoint.path} returned an unexpected response`);
}

function pathOf(template: string, input: LooseInput): string {
  const path = template.replace(/\{(\w+)\}/g, (_, name: string) =>
    encodeURIComponent(input.params?.[name] ?? ''),
  );
  const query = new URLSearchParams();
  for (const [name, value] of Object.entries(input.query ?? {})) {
    if (value !== undefined) query.set(name, String(value));
  }
  return query.size > 0 ? `${path}?${query}` : path;
}

function apiErrorOf(status: number, text: string, parser: Parser<Problem>): ApiError {
  const json = jsonOf(text);
  const problem = parser.safeParse(json);
  if (problem.success) return new ApiError(status, problem.data.detail, problem.data);
  // A later release may have further codes.
  const { type, detail } = Object(json);
  if (String(type).startsWith('urn:skep:problem:')) return new ApiError(status, String(detail));
  return new ApiError(
    status,
    `the server returned status ${status} and does not appear to be a Skep control API`,
  );
}
