/** HTTP for index nodes and their clients, with limits on size and time. */

import { type Address, type Clock, formatAddress, type Host } from '@skep/host';
import { concatBytes } from '@skep/host/bytes';
import { errorStatus, IndexError, type IndexErrorCode } from './errors.ts';
import { MAX_ANSWER_BYTES } from './messages.ts';

/** A transfer fails after this much silence. A new connection recovers sooner than TCP's back-off does. */
const SILENCE_MS = 4_000;
/** The slowest transfer that may continue. */
const MIN_BYTES_PER_MS = 4;

/** Sends a GET, or a POST if there is a body, and returns the answer's body. Rejects with IndexError or HostError. */
export async function call(
  { clock, http }: Pick<Host, 'clock' | 'http'>,
  address: Address,
  { path, body, signal }: { path: string; body?: Uint8Array; signal: AbortSignal },
): Promise<Uint8Array> {
  const timeout = new AbortController();
  const timer = clock.setTimer(SILENCE_MS + (body?.length ?? 0) / MIN_BYTES_PER_MS, () => timeout.abort());
  const cancel = () => timeout.abort();
  signal.addEventListener('abort', cancel);
  if (signal.aborted) cancel();
  try {
    const response = await http.fetch(`http://${formatAddress(address)}${path}`, {
      ...(body && { method: 'POST', body }),
      timeoutMs: Infinity,
      signal: timeout.signal,
    });
    timer.cancel();
    const bytes = await readBody(clock, response, MAX_ANSWER_BYTES);
    if (response.ok) return bytes;
    const code = Object.entries(errorStatus).find(([, status]) => status === response.status)?.[0];
    throw new IndexError(
      (code ?? 'unavailable') as IndexErrorCode,
      `The index node answered with status ${response.status}.`,
    );
  } catch (error) {
    throw timeout.signal.aborted ? timedOut() : error;
  } finally {
    timer.cancel();
    signal.removeEventListener('abort', cancel);
  }
}

/** Reads a whole body. Rejects with IndexError `too-large`, or `unavailable` if it stalls, trickles or breaks off. */
export async function readBody(
  clock: Clock,
  { body }: Request | Response,
  maxBytes: number,
): Promise<Uint8Array> {
  if (body === null) return new Uint8Array(0);
  const reader: ReadableStreamDefaultReader<Uint8Array> = body.getReader();
  const startMs = clock.now();
  let parts: Uint8Array[] = [];
  try {
    for (let length = 0; length <= maxBytes; ) {
      const behindMs = Math.max(0, clock.now() - startMs - length / MIN_BYTES_PER_MS);
      const part = await readPart(clock, reader, SILENCE_MS - behindMs);
      if (part === undefined) return concatBytes(parts);
      length += part.length;
      // Tiny parts would cost far more memory than their bytes.
      if (parts.push(part) > 4096) parts = [concatBytes(parts)];
    }
    throw new IndexError('too-large', `The message has more than ${maxBytes} bytes.`);
  } catch (error) {
    reader.cancel().catch(() => {});
    throw error;
  }
}

function readPart(clock: Clock, reader: ReadableStreamDefaultReader<Uint8Array>, timeoutMs: number) {
  const { promise, resolve, reject } = Promise.withResolvers<Uint8Array | undefined>();
  const timer = clock.setTimer(Math.max(0, timeoutMs), () => reject(timedOut()));
  reader.read().then(
    ({ value }) => resolve(value),
    () => reject(new IndexError('unavailable', 'The connection closed early.')),
  );
  return promise.finally(() => timer.cancel());
}

function timedOut(): IndexError {
  return new IndexError('unavailable', 'The request timed out.');
}
