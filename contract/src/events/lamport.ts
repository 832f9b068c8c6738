/**
 * Lamport time over HTTP. Agent requests and their responses carry the sender's timestamp, so the effects of
 * a call get later timestamps on both sides.
 */

/** The value is a decimal integer. Receivers ignore any other value. */
export const LAMPORT_HEADER = 'skep-lamport';

/** Returns the Lamport timestamp in the headers, or undefined if it is missing or invalid. */
export function lamportOf(headers: Pick<Headers, 'get'>): number | undefined {
  const text = headers.get(LAMPORT_HEADER);
  // Accept at most 15 digits, so that the value is always a safe integer.
  return text !== null && /^[0-9]{1,15}$/.test(text) ? Number(text) : undefined;
}
