/** Wraps `fetch` to add an overall timeout and to reject with HostErrors. */
import type { HttpInit } from '../host.ts';
import { HostError } from '../host.ts';
import { hostErrorFrom } from './errors.ts';
import { endsOf, fetchLeniently, type HttpClientOptions } from './lenient-client.ts';
import { checkedLookup, fetchLocal } from './offline.ts';
import { fetchFromFile, partsOf, type ResponseParts } from './socket-file.ts';

const DEFAULT_TIMEOUT_MS = 30_000;
/** The Response constructor rejects a body for these statuses. */
const BODILESS = new Set([101, 204, 205, 304]);

export async function fetchUrl(
  url: string,
  init: HttpInit = {},
  options: HttpClientOptions,
): Promise<Response> {
  // Name only the host in errors, because a tracker URL may contain a password.
  const exchange = new Exchange(init.isLenient ? (URL.parse(url)?.host ?? 'the server') : url, init);
  try {
    const response = await send(url, init, exchange.signal, options);
    const body =
      response.body === null || BODILESS.has(response.status) ? null : exchange.guard(response.body);
    if (body === null) exchange.end();
    const { status, statusText, headers } = response;
    return new Response(body, { status, statusText: statusText.replace(/[^ -~]/g, ''), headers });
  } catch (error) {
    throw exchange.fail(error);
  }
}

function send(url: string, init: HttpInit, signal: AbortSignal, options: HttpClientOptions) {
  if (init.isLenient) return fetchLeniently(url, init, signal, options);
  const { socketFile, isOffline } = options;
  const path =
    init.socketFile ?? (socketFile && new URL(url).origin === socketFile.origin && socketFile.path);
  if (path) return fetchFromFile(path, url, init, signal);
  if (init.isFromOutgoingHost && options.outgoingHost !== undefined)
    return getFromOutgoingHost(new URL(url), init, signal, options);
  return (isOffline ? fetchLocal : fetch)(url, {
    method: init.method ?? 'GET',
    headers: { ...init.headers },
    body: (init.body ?? null) as NonNullable<RequestInit['body']>,
    redirect: init.redirect ?? 'follow',
    signal,
  });
}

/** Uses `node:http`, because `fetch` has no option for the source address. */
async function getFromOutgoingHost(
  url: URL,
  { headers = {} }: HttpInit,
  signal: AbortSignal,
  { isOffline, outgoingHost }: HttpClientOptions,
): Promise<ResponseParts> {
  const lookup = isOffline ? await checkedLookup(url.hostname, signal) : undefined;
  const { get } =
    url.protocol === 'https:'
      ? process.getBuiltinModule('node:https')
      : process.getBuiltinModule('node:http');
  const options = { ...endsOf(url, outgoingHost), headers, lookup, signal };
  return partsOf(
    await new Promise((resolve, reject) =>
      get(url, options, resolve)
        .on('error', reject)
        // After status 101, Node closes the connection without an error.
        .on('close', () => reject(new HostError('reset', 'The server sent no usable response.'))),
    ),
  );
}

/** Tracks the timeout and cancellation of one request and converts its errors. */
class Exchange {
  readonly #url: string;
  readonly #controller = new AbortController();
  readonly #caller: AbortSignal | undefined;
  readonly #timer: NodeJS.Timeout | undefined;
  readonly #onAbort = (): void => {
    this.#controller.abort(new HostError('closed', `the caller aborted the request to ${this.#url}`));
  };

  constructor(url: string, init: HttpInit) {
    this.#url = url;
    this.#caller = init.signal;
    const timeoutMs = init.timeoutMs ?? DEFAULT_TIMEOUT_MS;
    if (timeoutMs < 2 ** 31)
      this.#timer = setTimeout(() => {
        const message = `${url} did not answer within ${timeoutMs} ms; check that it is up, or allow more time`;
        this.#controller.abort(new HostError('timeout', message));
      }, timeoutMs);
    if (this.#caller?.aborted) this.#onAbort();
    else this.#caller?.addEventListener('abort', this.#onAbort, { once: true });
  }

  get signal(): AbortSignal {
    return this.#controller.signal;
  }

  end(): void {
    clearTimeout(this.#timer);
    this.#caller?.removeEventListener('abort', this.#onAbort);
  }

  /** Cleans up and returns the error to throw. A timeout or abort takes precedence over `error`. */
  fail(error: unknown): HostError {
    this.end();
    const reason: unknown = this.#controller.signal.reason;
    if (reason instanceof HostError) return reason;
    // Close the connection. It is still open if the response has an invalid status.
    this.#controller.abort();
    if (isTruncated(error))
      return new HostError('reset', `${this.#url} sent an incomplete response`, { cause: error });
    return hostErrorFrom(error, `fetching ${this.#url}`);
  }

  /** Wraps `body` to convert its errors and to clean up when it finishes. */
  guard(body: ReadableStream<Uint8Array>): ReadableStream<Uint8Array<ArrayBuffer>> {
    const reader = body.getReader();
    return new ReadableStream<Uint8Array<ArrayBuffer>>(
      {
        pull: async (controller) => {
          try {
            const { done, value } = await reader.read();
            if (!done) return controller.enqueue(value as Uint8Array<ArrayBuffer>);
            this.end();
            controller.close();
          } catch (error) {
            controller.error(this.fail(error));
          }
        },
        cancel: async (reason) => {
          this.end();
          await reader.cancel(reason).catch(() => {});
        },
      },
      { highWaterMark: 0 },
    );
  }
}

/** `fetch` throws `terminated`, sometimes without a code, if the connection drops during the body. */
function isTruncated(error: unknown): boolean {
  return error instanceof TypeError && error.message === 'terminated';
}
