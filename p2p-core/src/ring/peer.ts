/** The state that the detector keeps for each other member. */
import type { Address } from '../host/index.ts';
import { formatMember, isDead, type MemberId, type Standing } from './member.ts';
import type { Suspicion } from './suspicion.ts';

export interface Peer {
  readonly id: MemberId;
  /** Cached result of `formatMember(id)`. */
  readonly key: string;
  address: Address;
  incarnation: number;
  standing: Standing;
  /** Whether the member is known to have started. */
  known: boolean;
  lastHeardMs: number;
  /** When the member last responded to a ping from this node. */
  lastAnswerMs: number | undefined;
  /** When this node sent the first unanswered probe since the last contact. */
  silentSinceMs: number | undefined;
  /** Set when the member becomes suspect, and cleared when it refutes the suspicion. */
  suspicion: Suspicion | undefined;
  lastConnectMs: number;
  lastCall: LastCall | undefined;
}

/** Progress of the pings that the leader sends before it redeploys a silent member. */
export interface LastCall {
  sent: number;
  nextMs: number;
}

export function newPeer({ slot, generation, address }: MemberId & { address: Address }): Peer {
  const id = { slot, generation };
  return {
    id,
    key: formatMember(id),
    address,
    incarnation: 0,
    standing: 'alive',
    known: false,
    lastHeardMs: Number.NEGATIVE_INFINITY,
    lastAnswerMs: undefined,
    silentSinceMs: undefined,
    suspicion: undefined,
    lastConnectMs: Number.NEGATIVE_INFINITY,
    lastCall: undefined,
  };
}

/** Records contact with the peer, which resets its silence. */
export function notSilent(peer: Peer, now: number): void {
  peer.lastHeardMs = now;
  peer.silentSinceMs = undefined;
  peer.lastCall = undefined;
  peer.known = true;
}

/** Clears a refuted suspicion, so that the old silence does not count towards the next one. */
export function notSuspected(peer: Peer): void {
  peer.suspicion = undefined;
  peer.silentSinceMs = undefined;
  peer.lastCall = undefined;
}

/** Subtracts a pause of this node from the peer's silence. */
export function silentForLess(peer: Peer, now: number, byMs: number): void {
  peer.lastHeardMs = Math.min(now, peer.lastHeardMs + byMs);
  peer.lastCall = undefined;
  if (peer.silentSinceMs !== undefined) peer.silentSinceMs = Math.min(now, peer.silentSinceMs + byMs);
  peer.suspicion?.startsLater(Math.min(now, peer.suspicion.sinceMs + byMs));
}

/** Whether the peer is suspect, or is alive but has missed a probe. */
export function isDoubted(peer: Peer): boolean {
  return peer.standing === 'suspect' || (peer.silentSinceMs !== undefined && isUp(peer));
}

/** Whether the peer is alive or suspect. */
export function isUp(peer: Peer): boolean {
  return !isDead(peer.standing) && peer.standing !== 'left';
}
