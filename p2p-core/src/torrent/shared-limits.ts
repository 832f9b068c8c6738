/** The limits that all torrents of a node share. Limits per torrent are not enough, because peers can fill each. */
import { HeldMemory } from '@skep/host';
import type { MemoryBudget } from '@skep/host/memory-budget';
import { createClaimMemory } from './download/early-claims.ts';
import { PieceBudget } from './download/piece-budget.ts';
import { PeerQuota } from './peers/peer-quota.ts';
import { WriteLocks } from './storage/write-locks.ts';
import { LongQueues } from './upload/request-queue.ts';

export type SharedLimits = ReturnType<typeof createSharedLimits>;

export function createSharedLimits(
  budget: MemoryBudget,
  maxPeersPerTorrent: number,
  torrents: { readonly size: number },
) {
  return {
    peerQuota: new PeerQuota(maxPeersPerTorrent, budget.peers),
    claimMemory: createClaimMemory(budget.earlyClaimBytes),
    extensionMemory: new HeldMemory(budget.metadataBytes),
    pieceBudget: new PieceBudget(budget.pieceBytes),
    longQueues: new LongQueues(budget.longQueues),
    writeLocks: new WriteLocks(),
    /** Each torrent may remember an equal share of the addresses. */
    knownPeersShare: () => budget.knownPeers / torrents.size,
  };
}
