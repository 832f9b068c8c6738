/**
 * Splits a large .torrent file across several rows. The parts are written first, in batches, and the
 * torrent's row last. Parts left by an interrupted upload are overwritten by a retry or deleted with the
 * cluster.
 */
import { commitLimits } from '../../ports/store.ts';
import { type Change, type ClusterState, put, remove } from '../state/decision.ts';
import { type MetainfoPartRow, metainfoPartKey, type TorrentRow } from '../state/rows.ts';

/** Base64 characters per row. */
const PART_CHARACTERS = 256 * 1024;
/** Max parts per commit. */
export const MAX_PARTS_PER_COMMIT = Math.floor(commitLimits.bytes / PART_CHARACTERS) - 2;

/** Caches the joined parts, because the commands of every seed need them. */
const whole = new WeakMap<TorrentRow, string>();

/** Returns the fields for the torrent's row, and the part rows if the file is too large for that row. */
export function splitMetainfo(
  infoHash: string,
  base64: string,
): {
  readonly held: Pick<TorrentRow, 'metainfo' | 'metainfoParts'>;
  readonly parts: readonly MetainfoPartRow[];
} {
  if (base64.length <= PART_CHARACTERS) return { held: { metainfo: base64 }, parts: [] };
  const count = Math.ceil(base64.length / PART_CHARACTERS);
  const parts = Array.from({ length: count }, (_, part) => ({
    infoHash,
    part,
    base64: base64.slice(part * PART_CHARACTERS, (part + 1) * PART_CHARACTERS),
  }));
  return { held: { metainfoParts: count }, parts };
}

/** Whether all parts of the torrent are stored. */
export function hasAllParts(state: ClusterState, { infoHash, metainfoParts = 0 }: TorrentRow): boolean {
  return partNumbers(metainfoParts).every((part) => state.metainfoParts.has(metainfoPartKey(infoHash, part)));
}

/** The base64 length of the .torrent file, rounded up to whole parts if it is split. */
export function lengthOfMetainfo({ metainfo, metainfoParts = 0 }: TorrentRow): number {
  return metainfo?.length ?? metainfoParts * PART_CHARACTERS;
}

/** Returns the .torrent file in base64, or an empty string for an imported magnet link. */
export function metainfoOf(state: ClusterState, torrent: TorrentRow): string {
  if (torrent.metainfo !== undefined) return torrent.metainfo;
  const known = whole.get(torrent);
  if (known !== undefined) return known;
  const { infoHash, metainfoParts = 0 } = torrent;
  const base64 = partNumbers(metainfoParts)
    .map((part) => state.metainfoParts.get(metainfoPartKey(infoHash, part))?.base64 ?? '')
    .join('');
  whole.set(torrent, base64);
  return base64;
}

export function putParts(parts: readonly MetainfoPartRow[]): readonly Change[] {
  return parts.map(put.metainfoPart);
}

/** Removes a torrent's parts, including any left by an interrupted upload. */
export function removeParts(state: ClusterState, infoHash: string): readonly Change[] {
  const changes: Change[] = [];
  for (let part = 0; state.metainfoParts.has(metainfoPartKey(infoHash, part)); part++) {
    changes.push(remove('metainfoParts', metainfoPartKey(infoHash, part)));
  }
  return changes;
}

function partNumbers(count: number): readonly number[] {
  return Array.from({ length: count }, (_, part) => part);
}
