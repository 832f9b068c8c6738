/**
 * Decides when a silent member is declared dead (the verdict), and schedules the final check. In that check,
 * the leader pings the member repeatedly during the last second before the verdict.
 */
import type { Peer } from './peer.ts';
import { MAX_DISTRUST } from './prober.ts';

const PINGS = 8;
const CALL_MS = 1_000;

/** The start of a suspect's silence, as far as this node knows. */
export function silenceStartMs(peer: Peer): number {
  return Math.max(peer.lastHeardMs, peer.suspicion?.sinceMs ?? Number.NEGATIVE_INFINITY);
}

/** When a suspect is declared dead if it stays silent. This node's health penalty can double the timeout. */
export function verdictMs(peer: Peer, distrust: number): number {
  const timeoutMs = peer.suspicion?.timeoutMs ?? Number.POSITIVE_INFINITY;
  return silenceStartMs(peer) + timeoutMs * (1 + distrust / MAX_DISTRUST);
}

/** When to call `callLast` next. */
export function nextCallMs(peer: Peer): number {
  if (peer.standing === 'suspect' && peer.silentSinceMs === undefined) return Number.POSITIVE_INFINITY;
  const call = peer.lastCall;
  if (call === undefined) return verdictMs(peer, 0) - CALL_MS;
  return call.sent <= PINGS ? call.nextMs : Number.POSITIVE_INFINITY;
}

/**
 * Advances the final check and returns whether to ping `peer` now. `timeoutMs` is the wait after the last
 * ping.
 */
export function callLast(now: number, peer: Peer, timeoutMs: number): boolean {
  if (peer.standing === 'dead' || now < nextCallMs(peer)) return false;
  peer.lastCall ??= { sent: 0, nextMs: now };
  const call = peer.lastCall;
  call.sent += 1;
  call.nextMs = now + (call.sent === PINGS ? timeoutMs : CALL_MS / PINGS);
  return call.sent <= PINGS;
}

export function calledInVain(now: number, { lastCall }: Peer): boolean {
  return lastCall !== undefined && lastCall.sent >= PINGS && now >= lastCall.nextMs;
}
