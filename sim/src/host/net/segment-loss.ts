/**
 * Models random loss on a stream as a delay and a smaller congestion window. No data is dropped. With enough
 * segments in flight, fast retransmit repairs a loss in one round trip. Otherwise the sender waits for a
 * timeout and restarts slow start.
 */

import type { RandomStream } from '@skep/host';
import type { Chunk } from './chunk.ts';
import { SEGMENT_BYTES } from './chunk.ts';
import type { SendStream } from './send-stream.ts';

/** Min bytes in flight for a fast retransmit (RFC 5681, 3.2). */
const FAST_RETRANSMIT_BYTES = 4 * SEGMENT_BYTES;
/** Max consecutive timeouts for one lost segment. */
const MAX_TIMEOUTS = 6;

/** Draws the delay that loss adds to a chunk, and shrinks the window on a loss. `lossRate` is per segment. */
export function lossDelayMs(
  sender: SendStream,
  chunk: Chunk,
  lossRate: number,
  random: RandomStream,
): number {
  if (lossRate <= 0) return 0;
  const segments = Math.ceil(chunk.lengthBytes / SEGMENT_BYTES);
  if (!random.chance(1 - (1 - lossRate) ** segments)) return 0;
  const { window, flightBytes, sentBytes } = sender;
  if (flightBytes >= FAST_RETRANSMIT_BYTES && !random.chance(lossRate)) {
    window.onLoss(chunk.offset, sentBytes);
    return sender.roundTripMs();
  }
  window.onTimeout(sentBytes);
  const timeoutMs = sender.retransmitMs();
  let delayMs = timeoutMs;
  for (let tries = 1; tries < MAX_TIMEOUTS && random.chance(lossRate); tries++)
    delayMs += timeoutMs * 2 ** tries;
  return delayMs;
}
