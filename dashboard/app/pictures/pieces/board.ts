/** Works out which peer has which piece at a moment, and how many copies each piece has. */

import { decodePieceMap, MAX_PIECE_BITS } from '@skep/contract/cluster/piece-map';
import { isTorrentPeer } from '@skep/contract/cluster/roles';
import { isRunning, type Moment } from '../../model/moment.ts';
import type { Recording } from '../../model/recording.ts';
import { cached } from '../shared.ts';

export interface Row {
  readonly slot: string;
  /** A `gone` peer has died or left. Its row shows the pieces that it had then. */
  readonly kind: 'seed' | 'downloader' | 'gone';
  readonly has: readonly boolean[];
}

/**
 * No running peer has a `lost` or a `missing` piece, but a gone peer had the lost one. The other three tell whether
 * only seeds, some downloaders or all downloaders have a piece.
 */
export type Supply = 'lost' | 'missing' | 'seed' | 'some' | 'all';

export interface Column {
  /** The copies on running peers, of which `onSeeds` are on seeds. */
  readonly copies: number;
  readonly onSeeds: number;
  readonly supply: Supply;
}

export interface Board {
  readonly rows: readonly Row[];
  /** One per piece. In a very large torrent, one per run of pieces. */
  readonly columns: readonly Column[];
  readonly unit: 'piece' | 'part';
  /** The number of downloaders that do not report their pieces, such as other clients. */
  readonly unknown: number;
}

const flagsOf = cached(decodePieceMap);

/** Returns undefined if the recording has no pieces for that moment. */
export function boardOf({ torrent, timeMs, nodes }: Moment, recording: Recording): Board | undefined {
  const pieces = recording.detailAt(torrent?.infoHash, timeMs)?.pieces ?? [];
  const pieceCount = Math.max(0, ...pieces.map((each) => each.pieceCount));
  if (pieceCount === 0) return undefined;
  const whole = Array<boolean>(Math.min(pieceCount, MAX_PIECE_BITS)).fill(true);
  const maps = new Map(pieces.map((each) => [each.slot, each]));
  const present = new Map(nodes.map((node) => [node.slot, node]));

  function lastPiecesOf(slot: string) {
    const changes = recording.story.lives.get(slot)?.filter(({ atMs }) => atMs <= timeMs) ?? [];
    const end = changes[changes.findLastIndex(({ life }) => life === 'serving') + 1];
    const detail = end && recording.detailAt(torrent?.infoHash, end.atMs);
    return detail?.pieces.find((each) => each.slot === slot);
  }

  const rows: Row[] = [];
  let unknown = 0;
  for (const slot of recording.slots.filter(isTorrentPeer)) {
    const node = present.get(slot);
    const kind = !node || !isRunning(node) ? 'gone' : node.isSeed ? 'seed' : 'downloader';
    const map = kind === 'gone' ? lastPiecesOf(slot) : maps.get(slot);
    const reported = map?.pieceCount ? flagsOf(map) : undefined;
    const has = node?.share === 1 ? whole : (reported ?? (node?.share === 0 ? [] : undefined));
    if (has) rows.push({ slot, kind, has });
    else if (kind !== 'gone' && node?.share !== undefined) unknown += 1;
  }
  const [seeds, downloaders, gone] = (['seed', 'downloader', 'gone'] as const).map((wanted) => {
    const counts = new Uint16Array(whole.length);
    for (const { kind, has } of rows)
      if (kind === wanted) for (let piece = 0; piece < has.length; piece++) if (has[piece]) counts[piece]!++;
    return counts;
  });
  const downloaderCount = rows.filter(({ kind }) => kind === 'downloader').length;
  const columns = whole.map((_, piece): Column => {
    const [onSeeds, onDownloaders] = [seeds![piece]!, downloaders![piece]!];
    const absent = gone![piece]! > 0 && unknown === 0 ? 'lost' : 'missing';
    const shared = onDownloaders === downloaderCount ? 'all' : 'some';
    const supply = onDownloaders > 0 ? shared : onSeeds > 0 ? 'seed' : absent;
    return { copies: onSeeds + onDownloaders, onSeeds, supply };
  });
  const lost = piecesWith({ columns }, 'lost');
  return {
    // A peer that has left matters only if it took a last copy with it.
    rows: rows.filter(({ slot, has }) => present.has(slot) || lost.some((piece) => has[piece])),
    columns,
    unit: pieceCount > whole.length ? 'part' : 'piece',
    unknown,
  };
}

export const piecesWith = ({ columns }: Pick<Board, 'columns'>, ...wanted: Supply[]): number[] =>
  columns.flatMap(({ supply }, piece) => (wanted.includes(supply) ? piece : []));
