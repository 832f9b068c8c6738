/** Keeps a copy of each torrent during an update, on runners whose new machines have empty disks. */

import type { JudgedNode } from '../nodes/health.ts';
import { holdingOf, isAssigned, isComplete, isUp } from '../nodes/health.ts';
import type { ClusterState } from '../state/decision.ts';
import type { TorrentRow } from '../state/rows.ts';

/** The nodes that have a torrent of which the control API has no copy. */
export interface Copies {
  readonly torrent: TorrentRow;
  /** The nodes that should have it. */
  readonly assigned: readonly JudgedNode[];
  /** The nodes that have just reported a complete copy. */
  readonly holders: ReadonlySet<JudgedNode>;
  /** The number of the update's new machines that do not have it yet. */
  readonly missing: number;
}

export function countCopies({ torrents }: ClusterState, nodes: readonly JudgedNode[]): Copies[] {
  const isStarting = ({ record }: JudgedNode) => record.phase === 'starting';
  return [...torrents.values()]
    .filter(({ isKept }) => !isKept)
    .map((torrent) => {
      const assigned = nodes.filter(({ slot, intent }) => isAssigned(torrent, slot.slot) && !intent.isVacant);
      const holders = new Set(
        assigned.filter((node) => node.silentMs === undefined && isComplete(holdingOf(node, torrent))),
      );
      const missing = assigned.filter((node) => isStarting(node) && !holders.has(node)).length;
      return { torrent, assigned, holders, missing };
    });
}

/**
 * Explains why a torrent cannot do without this node's disk now. A batch takes at most half of the copies. Otherwise a
 * single crash during a large batch could take the last one.
 */
export function riskToTorrents(copies: readonly Copies[], node: JudgedNode): string | undefined {
  for (const { torrent, holders, missing } of copies) {
    if (!mayHavePieces(node, torrent)) continue;
    const others = holders.size - Number(holders.has(node));
    if (others <= missing)
      return `Too few other peers have a copy of ${torrent.name}, so ${node.name} must stay.`;
  }
  return undefined;
}

function mayHavePieces(node: JudgedNode, torrent: TorrentRow): boolean {
  if (!isUp(node.machine) || !isAssigned(torrent, node.slot.slot)) return false;
  if (node.silentMs !== undefined) return true;
  const holding = holdingOf(node, torrent);
  return holding !== undefined && (holding.haveBytes > 0 || holding.state === 'checking');
}

/** Explains why the update could only finish by deleting the last copy of a torrent. It then stops as early as possible. */
export function lastCopyRefusal(copies: readonly Copies[]): string | undefined {
  const isPending = ({ record }: JudgedNode) => record.phase === 'pending';
  const isRemoved = ({ record }: JudgedNode) => record.phase === 'to-remove';
  for (const { torrent, assigned, holders } of copies) {
    const [holder] = holders;
    const canSpread = !torrent.settings?.stopped && assigned.length > 1 && !assigned.every(isRemoved);
    const mayKeepCopy = (node: JudgedNode) =>
      mayHavePieces(node, torrent) && !isPending(node) && !isRemoved(node);
    if (holder === undefined || canSpread || assigned.some(mayKeepCopy)) continue;
    const addPeer =
      torrent.leeches === 'all' ? 'Add a peer with `skep nodes add`' : 'Give the torrent another leech';
    const advice = torrent.settings?.stopped ? 'Resume the torrent' : addPeer;
    return `The update would delete the last copy of ${torrent.name}, on ${holder.slot.slot}. ${advice}, or remove the torrent.`;
  }
  return undefined;
}
