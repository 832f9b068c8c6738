/** The data that an index keeps about a torrent. All of it comes from the info dictionary. */
import type { TorrentInfo } from '../metainfo/index.ts';

/** Names have no control characters, so a terminal can print them. */
export interface IndexRow {
  /** 20 bytes. */
  readonly infoHash: Uint8Array;
  /** At most 255 bytes. */
  readonly name: string;
  /** Total bytes of all files, without padding. */
  readonly length: number;
  readonly fileCount: number;
  /** The first 4 KiB of paths inside the torrent's folder. Empty if the torrent is a single file. */
  readonly fileNames: readonly string[];
}

export interface SearchPage {
  /** At most 20 rows, newest first. */
  readonly rows: readonly IndexRow[];
  /** Selects the next page, if there is one. It is valid only at the store that returned it. */
  readonly before?: number | undefined;
}

export const ROWS_PER_PAGE = 20;
export const MAX_NAME_BYTES = 255;
export const MAX_FILE_NAMES_BYTES = 4096;

const encoder = new TextEncoder();
const scratch = new Uint8Array(MAX_FILE_NAMES_BYTES);

/** Builds the row for a torrent. */
export function rowOf({ infoHash, name, files }: TorrentInfo): IndexRow {
  const real = files.filter((file) => !file.isPadding);
  let paths = '';
  for (const { path } of real) {
    if (paths.length > MAX_FILE_NAMES_BYTES) break;
    paths += `${printable(path.slice(name.length + 1))}\n`;
  }
  return {
    infoHash,
    name: cleanName(name),
    length: real.reduce((sum, file) => sum + file.length, 0),
    fileCount: real.length,
    fileNames: splitFileNames(paths),
  };
}

/** Makes an untrusted name short and printable. */
export function cleanName(name: string): string {
  return printable(clip(name, MAX_NAME_BYTES));
}

/** Splits untrusted lines into printable names. The size limit may cut the last one. */
export function splitFileNames(lines: string): string[] {
  return clip(lines, MAX_FILE_NAMES_BYTES).split('\n').filter(Boolean).map(printable);
}

/** Replaces characters that control a terminal or reverse text, as in a disguised file extension. */
function printable(text: string): string {
  return text.replace(/[\p{Cc}\p{Cs}\p{Zl}\p{Zp}\p{Bidi_Control}]/gu, '_');
}

function clip(text: string, maxBytes: number): string {
  return text.slice(0, encoder.encodeInto(text, scratch.subarray(0, maxBytes)).read);
}
