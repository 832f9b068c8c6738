/** The detector's state for each other member. In the ring, "peer" means such a member, not the peer role. */
import type { Address } from '@skep/host';
import { formatMember, isDead, type MemberId, type Standing } from '../member.ts';
import type { Suspicion } from './suspicion.ts';

export interface Peer {
  readonly id: MemberId;
  /** Cached result of `formatMember(id)`. */
  readonly key: string;
  address: Address | undefined;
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
  finalCheck: FinalCheck | undefined;
}

/** Progress of the pings that the leader sends before it redeploys a silent member. */
export interface FinalCheck {
  sent: number;
  nextMs: number;
}

export function newPeer({ slot, generation, address }: MemberId & { address?: Address | undefined }): Peer {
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
    finalCheck: undefined,
  };
}

/** Records contact with the peer, which resets its silence. */
export function recordContact(peer: Peer, now: number): void {
  peer.lastHeardMs = now;
  peer.silentSinceMs = undefined;
  peer.finalCheck = undefined;
  peer.known = true;
}

/** Clears a refuted suspicion, so that the old silence does not count towards the next one. */
export function clearSuspicion(peer: Peer): void {
  peer.suspicion = undefined;
  peer.silentSinceMs = undefined;
  peer.finalCheck = undefined;
}

/** Subtracts a pause of this node from the peer's silence. */
export function discountPause(peer: Peer, now: number, byMs: number): void {
  peer.lastHeardMs = Math.min(now, peer.lastHeardMs + byMs);
  peer.finalCheck = undefined;
  if (peer.silentSinceMs !== undefined) peer.silentSinceMs = Math.min(now, peer.silentSinceMs + byMs);
  peer.suspicion?.delayStart(Math.min(now, peer.suspicion.sinceMs + byMs));
}

/** Whether the peer is suspect, or is alive but has missed a probe. */
export function isUnresponsive(peer: Peer): boolean {
  return peer.standing === 'suspect' || (peer.silentSinceMs !== undefined && isUp(peer));
}

/** Whether the peer is alive or suspect. */
export function isUp(peer: Peer): boolean {
  return !isDead(peer.standing) && peer.standing !== 'left';
}
