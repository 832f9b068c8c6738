/** The ranking that decides which peers get the regular upload slots. */
import type { Address } from '../../host/host.ts';

export interface RankedPeer {
  readonly peerIdHex: string;
  readonly address: Address;
  /** The peer's credit according to the node's reputation policy. 0 for a stranger. */
  readonly unchokePriority: number;
  /** The peer has not answered our requests for a long time. */
  readonly isSnubbed: boolean;
  readonly connectedMs: number;
  /** Bytes per second from the peer. */
  downloadRate(nowMs: number): number;
  /** Bytes per second to the peer. */
  uploadRate(nowMs: number): number;
}

/**
 * A peer's turn is `waiting` while it is choked, `running` for the first minute after an unchoke, and then
 * `over`.
 */
export type Turn = 'running' | 'waiting' | 'over';

export interface ChokeRound<P> {
  readonly nowMs: number;
  readonly isSeeding: boolean;
  turnOf(peer: P): Turn;
  /**
   * The peer's priority, added up over the rounds since it last lost a slot. A sum is safer than waiting time ×
   * current priority, which an attacker could raise by moving its praise to the identity that waited longest.
   */
  pointsOf(peer: P): number;
  /** The time at which the peer last lost a slot, or -1. */
  lastServedMs(peer: P): number;
}

export interface ChokePolicy {
  /**
   * Orders a torrent's interested peers, best first. Called every 10 s; must not throw. A peer that is left out
   * loses its regular slot. It can still get the optimistic slot, or one that would stay empty.
   */
  rank<P extends RankedPeer>(peers: readonly P[], round: ChokeRound<P>): readonly P[];
}

/** A connection's rate counts in full from this age on. A short burst would otherwise look like a high rate. */
const PROVEN_RATE_MS = 5_000;

const provenRateOf = (peer: RankedPeer, nowMs: number) =>
  peer.downloadRate(nowMs) * Math.min(1, (nowMs - peer.connectedMs) / PROVEN_RATE_MS);

const turnOrder: Record<Turn, number> = { running: 0, waiting: 1, over: 2 };

/**
 * A leech prefers the peers that send it the most (tit-for-tat), because nobody can forge that. Priority breaks
 * ties. A seed gives turns to the peers with the most points first, like eMule's queue. Strangers come after
 * that, longest wait first.
 */
export const defaultChokePolicy: ChokePolicy = {
  rank(peers, { nowMs, isSeeding, turnOf, pointsOf, lastServedMs }) {
    if (!isSeeding)
      return peers
        .filter((peer) => !peer.isSnubbed)
        .map((peer) => ({ peer, rate: provenRateOf(peer, nowMs) }))
        .sort((a, b) => b.rate - a.rate || b.peer.unchokePriority - a.peer.unchokePriority)
        .map(({ peer }) => peer);
    return peers
      .map((peer) => {
        const turn = turnOf(peer);
        const servedMs = turn === 'waiting' ? lastServedMs(peer) : 0;
        const points = turn === 'waiting' ? pointsOf(peer) : 0;
        return { peer, order: turnOrder[turn], points, servedMs, rate: peer.uploadRate(nowMs) };
      })
      .sort((a, b) => a.order - b.order || b.points - a.points || a.servedMs - b.servedMs || b.rate - a.rate)
      .map(({ peer }) => peer);
  },
};
