/** The two promises of a rolling update: the ring keeps its majority, and each torrent keeps a copy. */
import { holdingOf, isAssigned, isComplete, isUp, type JudgedNode } from '../nodes/health.ts';
import type { ClusterState } from '../state/decision.ts';
import type { TorrentRow, UpdateRow } from '../state/rows.ts';
import { recordOf } from '../state/update-records.ts';

/** A smaller ring has no majority without one of its voters, so no update could keep it. */
const MIN_VOTERS = 3;

/** Explains why the ring cannot do without this node now. */
export function riskToRing(
  { ring }: ClusterState,
  nodes: readonly JudgedNode[],
  node: JudgedNode,
): string | undefined {
  if (node.slot.role !== 'bootstrap' || !isUp(node.machine)) return undefined;
  const voters = ring.members.filter(({ voter }) => voter).length;
  const others = nodes.filter(
    (other) => other !== node && other.slot.role === 'bootstrap' && other.health === 'ready',
  );
  if (voters < MIN_VOTERS || others.length * 2 > voters) return undefined;
  return `The ring would have no majority without ${node.name}.`;
}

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

export function countCopies(
  { torrents }: ClusterState,
  nodes: readonly JudgedNode[],
  update: UpdateRow,
): Copies[] {
  const isStarting = ({ slot }: JudgedNode) => recordOf(update, slot.slot).phase === 'starting';
  return [...torrents.values()]
    .filter(({ isKept }) => !isKept)
    .map((torrent) => {
      const assigned = nodes.filter(({ slot }) => isAssigned(torrent, slot.slot) && !slot.held);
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
export function lastCopyRefusal(copies: readonly Copies[], update: UpdateRow): string | undefined {
  const isPending = ({ slot }: JudgedNode) => recordOf(update, slot.slot).phase === 'pending';
  const isRemoved = ({ slot }: JudgedNode) => recordOf(update, slot.slot).phase === 'to-remove';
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
