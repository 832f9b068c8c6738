/** Derives the demo's download progress from node reports. */
import type { NodeView, TorrentHolding } from '@skep/contract';
import type { BoardRow } from '../../basics/terminal/board.ts';
import { formatBytes, formatDuration, formatRate } from '../../basics/terminal/format.ts';

export interface Download {
  readonly node: string;
  /** Time from the download command to the last verified piece, measured by the node. */
  readonly seconds: number;
  /** Whether the copy on the node's disk has the same SHA-256 as the original. */
  readonly sha256Ok: boolean;
}

export function holdingOf(node: NodeView, infoHash: string): TorrentHolding | undefined {
  return node.torrents.find((torrent) => torrent.infoHash === infoHash);
}

/** Returns undefined until the node has downloaded and hashed the content. */
export function downloadOf(node: NodeView, infoHash: string, sha256: string): Download | undefined {
  const holding = holdingOf(node, infoHash);
  if (holding?.sha256 === undefined || holding.seconds === undefined) return undefined;
  return { node: node.slot, seconds: holding.seconds, sha256Ok: holding.sha256 === sha256 };
}

/** Returns the error message of the first node whose torrent has failed. */
export function torrentErrorOf(nodes: readonly NodeView[], infoHash: string): string | undefined {
  for (const node of nodes) {
    const holding = holdingOf(node, infoHash);
    if (holding?.state === 'error')
      return `${node.slot}: ${holding.message ?? 'the torrent stopped with an error'}`;
  }
  return undefined;
}

/** Returns one progress row per slot, even if its node has not started. */
export function downloadRows(
  nodes: readonly NodeView[],
  slots: readonly string[],
  infoHash: string,
  sha256: string,
): BoardRow[] {
  return slots.map((slot) => {
    const node = nodes.find((candidate) => candidate.slot === slot);
    const holding = node === undefined ? undefined : holdingOf(node, infoHash);
    if (node === undefined || holding === undefined) {
      return { label: slot, fraction: undefined, detail: node?.state ?? 'starting' };
    }
    const fraction = holding.lengthBytes > 0 ? holding.haveBytes / holding.lengthBytes : undefined;
    return { label: slot, fraction, detail: detailOf(holding, sha256) };
  });
}

function detailOf(holding: TorrentHolding, sha256: string): string {
  const up = holding.uploadRate >= 1024 ? `  ↑ ${formatRate(holding.uploadRate)}` : '';
  if (holding.state === 'error') return holding.message ?? 'error';
  if (holding.state === 'metadata') return `fetching the metadata from ${holding.peers} peers`;
  if (holding.seconds === undefined) {
    if (holding.state === 'seeding') return `seeding${up}`;
    return `↓ ${formatRate(holding.downloadRate)}${up}  ${holding.peers} peers`;
  }
  const mean = formatRate(holding.lengthBytes / Math.max(holding.seconds, 0.001));
  const took = `${formatDuration(holding.seconds * 1000)}, ${mean}`;
  if (holding.sha256 === undefined) return `${took}; verifying`;
  return holding.sha256 === sha256 ? `SHA-256 ok, ${took}${up}` : 'SHA-256 differs from the original';
}

/** Summarises the progress of each leech, for a timeout message. */
export function progressSummary(
  nodes: readonly NodeView[],
  slots: readonly string[],
  infoHash: string,
): string {
  return slots
    .map((slot) => {
      const node = nodes.find((candidate) => candidate.slot === slot);
      const holding = node === undefined ? undefined : holdingOf(node, infoHash);
      if (holding === undefined) return `${slot} (${node?.state ?? 'unknown'})`;
      return `${slot} (${holding.state}, ${formatBytes(holding.haveBytes)} of ${formatBytes(holding.lengthBytes)})`;
    })
    .join(', ');
}
