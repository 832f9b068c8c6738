/**
 * Lamport time over HTTP. Agent requests and their responses carry the sender's timestamp, so the effects of
 * a call get later timestamps on both sides.
 */

/** The value is a decimal integer. Receivers ignore any other value. */
export const LAMPORT_HEADER = 'skep-lamport';

/** Returns the Lamport timestamp in the headers, or undefined if it is missing or invalid. */
export function lamportOf(headers: Pick<Headers, 'get'>): number | undefined {
  return parseLamport(headers.get(LAMPORT_HEADER) ?? '');
}

/** Accepts at most 15 digits, so that the value is always a safe integer. Returns undefined for any other text. */
export function parseLamport(text: string): number | undefined {
  return /^[0-9]{1,15}$/.test(text) ? Number(text) : undefined;
}
