/**
 * Lays out a download of only some files. The other files become padding, so nothing creates or reads them. A
 * piece can only be verified as a whole, so the bytes that other files add to a wanted piece go into hidden part
 * files.
 */
import { toHex } from '@skep/host/bytes';
import type { Magnet, TorrentFile, TorrentInfo } from '../../metainfo/index.ts';
import { Bitfield } from '../bitfield.ts';
import { TorrentError } from '../status.ts';
import { placeFiles } from './file-places.ts';

/**
 * Chooses a file or link. `path` starts with the torrent's name. `index` is the place in the torrent's own list,
 * as in BEP 53, and is undefined for a link.
 */
export type FileFilter = (path: string, index: number | undefined) => boolean;

/** The filter for a magnet's `so` parameter. */
export const filterOf = (ranges: Magnet['selection']): FileFilter | undefined =>
  ranges && ((_, index = -1) => ranges.some(([first, last]) => index >= first && index <= last));

/** The `so` parameter for the files that `filter` chooses. */
export function rangesOf(info: TorrentInfo, filter: FileFilter): [first: number, last: number][] {
  const ranges: [number, number][] = [];
  for (const [at, index] of indexesOf(info).entries()) {
    if (!filter(info.files[at]!.path, index)) continue;
    const last = ranges.at(-1);
    if (last?.[1] === index - 1) last[1] = index;
    else ranges.push([index, index]);
  }
  return ranges;
}

/** The index of each file in the torrent's own list, which also has the links. */
function indexesOf({ files, linkIndexes }: TorrentInfo): number[] {
  let linksBefore = 0;
  return files.map((_, at) => {
    while (linkIndexes[linksBefore] === at + linksBefore) linksBefore++;
    return at + linksBefore;
  });
}

/** The folder of the part files, relative to the content root. */
export const partsFolderOf = ({ infoHash }: TorrentInfo): string => `.skep-parts-${toHex(infoHash)}`;

export interface Selection {
  /** The torrent with the files and links that go on disk. */
  readonly info: TorrentInfo;
  /** The chosen files, with padding in the place of all others. */
  readonly files: readonly TorrentFile[];
  /** The pieces to download. */
  readonly wanted: Bitfield;
}

const padding = (length: number): TorrentFile => ({ path: '.pad', length, isPadding: true });

/** Throws TorrentError `nothing-selected` if `filter` chooses nothing. */
export function selectFiles(info: TorrentInfo, filter: FileFilter | undefined): Selection {
  const everything = { info, files: info.files, wanted: Bitfield.full(info.pieceCount) };
  if (filter === undefined) return everything;
  const indexes = indexesOf(info);
  const files = info.files.map((file, at) =>
    file.isPadding || filter(file.path, indexes[at]) ? file : padding(file.length),
  );
  const links = info.links.filter(({ path }) => filter(path, undefined));
  if (files.every((file, at) => file === info.files[at]) && links.length === info.links.length)
    return everything;
  const places = placeFiles({ ...info, files });
  if (places.length + links.length === 0)
    throw new TorrentError('nothing-selected', `No file of ${info.name} matches the selection.`);
  const wanted = new Bitfield(info.pieceCount);
  for (const { firstPiece, endPiece } of places)
    for (let piece = firstPiece; piece < endPiece; piece++) wanted.set(piece);
  return { info: { ...info, files: withParts(info, files, wanted), links }, files, wanted };
}

/** Replaces each run of skipped files. Only its first and its last piece can be wanted. */
function withParts(info: TorrentInfo, files: readonly TorrentFile[], wanted: Bitfield): TorrentFile[] {
  const { pieceLength } = info;
  const layout: TorrentFile[] = [];
  let [start, end] = [0, 0];
  const endRun = () => {
    const headEnd = Math.min(end, Math.ceil(start / pieceLength) * pieceLength);
    const tailStart = Math.max(headEnd, Math.floor(end / pieceLength) * pieceLength);
    for (const [from, to] of [
      [start, headEnd],
      [headEnd, tailStart],
      [tailStart, end],
    ] as const) {
      const part = { path: `${partsFolderOf(info)}/${from}-${to}`, length: to - from };
      if (to > from) layout.push(wanted.has(Math.floor(from / pieceLength)) ? part : padding(part.length));
    }
  };
  for (const [at, file] of files.entries()) {
    const isSkipped = file !== info.files[at];
    if (!isSkipped) endRun();
    end += file.length;
    if (isSkipped) continue;
    layout.push(file);
    start = end;
  }
  endRun();
  return layout;
}
