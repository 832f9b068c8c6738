/**
 * Decides when a silent member is declared dead (the verdict), and schedules the final check. In that check,
 * the leader pings the member repeatedly during the last second before the verdict.
 */
import type { Peer } from './peer.ts';
import { MAX_HEALTH_PENALTY } from './prober.ts';

const PINGS = 8;
const CHECK_MS = 1_000;

/** The start of a suspect's silence, as far as this node knows. */
export function silenceStartMs(peer: Peer): number {
  return Math.max(peer.lastHeardMs, peer.suspicion?.sinceMs ?? Number.NEGATIVE_INFINITY);
}

/** When a suspect is declared dead if it stays silent. This node's health penalty can double the timeout. */
export function verdictMs(peer: Peer, healthPenalty: number): number {
  const timeoutMs = peer.suspicion?.timeoutMs ?? Number.POSITIVE_INFINITY;
  return silenceStartMs(peer) + timeoutMs * (1 + healthPenalty / MAX_HEALTH_PENALTY);
}

/** When to call `advanceFinalCheck` next. */
export function finalCheckDueMs(peer: Peer): number {
  if (peer.standing === 'suspect' && peer.silentSinceMs === undefined) return Number.POSITIVE_INFINITY;
  const check = peer.finalCheck;
  if (check === undefined) return verdictMs(peer, 0) - CHECK_MS;
  return check.sent <= PINGS ? check.nextMs : Number.POSITIVE_INFINITY;
}

/**
 * Advances the final check and returns whether to ping `peer` now. `timeoutMs` is the wait after the last
 * ping.
 */
export function advanceFinalCheck(now: number, peer: Peer, timeoutMs: number): boolean {
  if (peer.standing === 'dead' || now < finalCheckDueMs(peer)) return false;
  peer.finalCheck ??= { sent: 0, nextMs: now };
  const check = peer.finalCheck;
  check.sent += 1;
  check.nextMs = now + (check.sent === PINGS ? timeoutMs : CHECK_MS / PINGS);
  return check.sent <= PINGS;
}

export function finalCheckFailed(now: number, { finalCheck }: Peer): boolean {
  return finalCheck !== undefined && finalCheck.sent >= PINGS && now >= finalCheck.nextMs;
}
