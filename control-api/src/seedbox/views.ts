/** Describes the torrents of a seedbox in the terms of the API. */
import {
  type DownloadDetail,
  type DownloadView,
  decodePieceMap,
  encodePieceMap,
  type PieceMap,
  type TorrentHolding,
} from '@skep/contract';
import { formatAddress } from '@skep/host';
import type { Torrent, TorrentStatus } from '@skep/p2p-core';
import type { TorrentInfo } from '@skep/p2p-core/metainfo';
import { matchingBytesOf, partsFolderOf, placeFiles } from '@skep/p2p-core/torrent';
import type { Entry } from './saved-list.ts';

/** A rate is 0 after this long without data. The engine's average would need a minute to get there. */
export const QUIET_MS = 3_000;
export const idle = { downloadRate: 0, uploadRate: 0, peers: 0 };
const MAX_LISTED_FILES = 1_000;

export function holdingOf(status: TorrentStatus): TorrentHolding {
  return {
    infoHash: status.infoHash,
    name: status.name?.slice(0, 1_000),
    state: status.state,
    lengthBytes: status.bytes.total,
    haveBytes: status.bytes.have,
    downloadRate: status.downloadBytesPerSecond,
    uploadRate: status.uploadBytesPerSecond,
    downloadedBytes: status.downloadedBytes,
    uploadedBytes: status.uploadedBytes,
    wastedBytes: status.wastedBytes,
    peers: status.peers.connected,
  };
}

export function piecesOf({ info, detail }: Torrent): PieceMap {
  return encodePieceMap(info?.pieceCount ?? 0, (index) => detail.hasPiece(index));
}

/** The place of the content, or its folder while the name is unknown. */
export function pathOf({ contentRoot }: Entry, { lengthBytes, name }: TorrentHolding): string {
  return lengthBytes === 0 ? contentRoot : `${contentRoot}/${name}`;
}

/** Explains a torrent's error, and names the way out. */
export function problemOf(entry: Entry, status: TorrentStatus): Pick<DownloadView, 'message' | 'remedy'> {
  const { code, message = '' } = status.error ?? {};
  if (code === 'content-exists')
    return {
      message: `${message} Use the matching pieces and overwrite the rest, or choose another folder.`,
      remedy: 'overwrite',
    };
  if (code === 'content-incomplete') {
    const what =
      status.bytes.have === 0
        ? 'The files are missing or have changed'
        : 'Some files are missing or have changed';
    return {
      message: `${what} at ${pathOf(entry, holdingOf(status))}. Skep waits for them. Restore them or mount their drive, choose their new folder, or download them again.`,
      remedy: 'download',
    };
  }
  if (code === 'no-piece-layers') return { message, remedy: 'download' };
  // The engine's advice for an unreadable file names the option of `skep get`.
  const plain = message.replace(' (--overwrite)', '');
  return { message: plain || undefined, remedy: plain === message ? undefined : 'overwrite' };
}

/** The problems that do not stop a torrent. Another tracker's answer makes up for silence, but not for a refusal. */
export function warningsOf({ trackers, webSeeds, warning, state }: TorrentStatus): string[] {
  const isAnswered = trackers.some((tracker) => tracker.state === 'working');
  const sources = [
    ...trackers.filter((tracker) => !isAnswered || ['refused', 'working'].includes(tracker.state)),
    ...(state === 'downloading' ? webSeeds : []),
  ];
  const lines = sources.flatMap(({ url, message }) => (message ? `${url}: ${message}` : []));
  return [...new Set(warning ? [warning, ...lines] : lines)];
}

/** `info` lists the files as they are on disk. */
export function filesOf(info: TorrentInfo, from: Torrent | PieceMap): DownloadDetail['files'] {
  const bits = 'detail' in from ? [] : decodePieceMap(from);
  // One bit of a large torrent's map stands for several pieces.
  const bitOf = (piece: number) => Math.ceil(((piece + 1) * bits.length) / info.pieceCount) - 1;
  const has = (piece: number) =>
    'detail' in from ? from.detail.hasPiece(piece) : bits[bitOf(piece)] === true;
  const parts = `${partsFolderOf(info)}/`;
  return placeFiles(info)
    .filter(({ path }) => !path.startsWith(parts))
    .slice(0, MAX_LISTED_FILES)
    .map((file) => ({
      path: file.path,
      lengthBytes: file.length,
      haveBytes: matchingBytesOf(file, { has }, info.pieceLength),
    }));
}

export function peersOf({ detail }: Torrent): DownloadDetail['peers'] {
  return detail.peers().map(({ address, quietMs, ...peer }) => ({
    ...peer,
    // A web seed has no port, and its name begins with its URL.
    address: address.port === 0 ? address.host.split(' ')[0]! : formatAddress(address),
    ...(quietMs > QUIET_MS && { downloadRate: 0, uploadRate: 0 }),
  }));
}
