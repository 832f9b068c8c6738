/**
 * Parses and encodes .torrent files (BEP 3, 5, 12, 19, 52). The infohash covers only the info dictionary, so its
 * bytes are preserved in `TorrentInfo`. Anyone can change the other fields, such as trackers and DHT nodes.
 */

import type { Compute } from '@skep/host';
import { concatBytes } from '@skep/host/bytes';
import {
  type BencodeDict,
  BencodeError,
  type BencodeValue,
  bytesOf,
  type DecodedBencode,
  decodeBencode,
  dictOf,
  type EncodableValue,
  encodeBencode,
  integerOf,
  listOf,
  textOf,
} from '../wire/bencode.ts';
import { MetainfoError } from './errors.ts';
import { parseInfo, type TorrentInfo } from './info.ts';
import { pieceLayersOf, withPieceLayers } from './piece-hashes.ts';
import { decodeTrackerUrl, MAX_WEB_SEEDS } from './tracker-url.ts';

/**
 * The content of a .torrent file (BEP 3): the info dictionary, and the places where a node can find peers.
 * `parseMetainfo` reads such a file, `createMetainfo` describes files on disk, and `encodeMetainfo` writes the
 * file.
 */
export interface Metainfo {
  readonly info: TorrentInfo;
  /** Tiers of tracker URLs in order of priority (BEP 12). No tier is empty. */
  readonly trackers: readonly (readonly string[])[];
  /** URLs of web servers that have the content (BEP 19). @default none */
  readonly webSeeds?: readonly string[];
  /** DHT bootstrap nodes (BEP 5). `host` may be a host name. */
  readonly nodes: readonly { readonly host: string; readonly port: number }[];
  readonly comment?: string;
  readonly createdBy?: string;
  readonly createdAtMs?: number;
  /** Warnings about ignored data, including `info.warnings`. */
  readonly warnings: readonly string[];
}

export const MAX_TORRENT_BYTES = 10_000_000;
/** Prefixes of files that users often mistake for torrents. */
const mistakes: readonly (readonly [start: string, advice: string])[] = [
  ['<', 'It is a web page. Download the torrent again.'],
  ['magnet:', 'It contains a magnet link. Use the link instead of the file.'],
  ['\x1f\x8b', 'It is compressed. Unpack it with gunzip.'],
];
const MAX_TRACKERS = 200;
const MAX_NODES = 200;
const MAX_HOST_LENGTH = 253;
const DICTIONARY_START = 0x64;

/**
 * Parses a .torrent file. The result does not reference `bytes`. Throws MetainfoError.
 *
 * A torrent with hundreds of thousands of files blocks the event loop for seconds. Set `maxFiles` to reject
 * such torrents early.
 */
export function parseMetainfo(
  compute: Pick<Compute, 'hash'>,
  bytes: Uint8Array,
  limits: { readonly maxFiles?: number } = {},
): Metainfo {
  const decoded = decodeTorrent(bytes);
  const outer = dictOf(decoded.value)!;
  const infoRange = decoded.ranges.get('info');
  if (infoRange === undefined || dictOf(outer.get('info')) === undefined) {
    throw new MetainfoError('not-a-torrent', "This is not a torrent: it has no 'info' dictionary.");
  }
  const bare = parseInfo(compute, new Uint8Array(bytes.subarray(infoRange.start, infoRange.end)), limits);
  const info = withPieceLayers(compute, bare, outer.get('piece layers'));
  const warnings: string[] = [];
  const trackers = readTrackers(outer, warnings);
  const nodes = readNodes(outer.get('nodes'), warnings);
  const comment = readText(outer, 'comment', warnings);
  const createdBy = readText(outer, 'created by', warnings);
  const createdAtMs = readCreationDate(outer, warnings);
  const webSeeds = readWebSeeds(outer.get('url-list'), warnings);
  if (webSeeds.length + trackers.length === 0 && (listOf(outer.get('httpseeds'))?.length ?? 0) > 0)
    warnings.push('The torrent has no tracker, and Skep cannot use its old kind of web seed (BEP 17).');
  const extraBytes = bytes.length - decoded.end;
  if (extraBytes > 0) warnings.push(`Other data follows the torrent and was ignored (bytes: ${extraBytes}).`);
  return {
    info,
    trackers,
    nodes,
    ...(webSeeds.length === 0 ? {} : { webSeeds }),
    ...(comment === undefined ? {} : { comment }),
    ...(createdBy === undefined ? {} : { createdBy }),
    ...(createdAtMs === undefined ? {} : { createdAtMs }),
    warnings: [...warnings, ...info.warnings],
  };
}

/** Encodes a .torrent file, with the original bytes of the info dictionary. */
export function encodeMetainfo(metainfo: Omit<Metainfo, 'warnings'>): Uint8Array {
  const { trackers, webSeeds, nodes, comment, createdBy, createdAtMs, info } = metainfo;
  const several = trackers.length > 1 || (trackers[0]?.length ?? 0) > 1;
  // BEP 3 requires sorted keys, so encode the keys before and after 'info' separately.
  const before = entriesOf({
    announce: trackers[0]?.[0],
    'announce-list': several ? trackers : undefined,
    comment,
    'created by': createdBy,
    'creation date': createdAtMs === undefined ? undefined : Math.floor(createdAtMs / 1000),
  });
  const after = entriesOf({
    nodes: nodes.length > 0 ? nodes.map(({ host, port }) => [host, port]) : undefined,
    'piece layers': pieceLayersOf(info),
    'url-list': webSeeds?.length ? webSeeds : undefined,
  });
  const ascii = (text: string) => new TextEncoder().encode(text);
  return concatBytes([ascii('d'), before, ascii('4:info'), info.infoBytes, after, ascii('e')]);
}

/** Encodes a dictionary without the enclosing 'd' and 'e'. */
function entriesOf(dictionary: Readonly<Record<string, EncodableValue | undefined>>): Uint8Array {
  return encodeBencode(dictionary).subarray(1, -1);
}

function decodeTorrent(bytes: Uint8Array): DecodedBencode {
  if (bytes.length === 0) throw new MetainfoError('empty', 'The torrent file is empty.');
  if (bytes[0] !== DICTIONARY_START) {
    const start = String.fromCharCode(...bytes.subarray(0, 16)).trimStart();
    const advice = mistakes.find(([mistake]) => start.startsWith(mistake))?.[1];
    throw new MetainfoError(
      'not-a-torrent',
      advice === undefined
        ? 'This is not a torrent: it does not begin with a dictionary.'
        : `This is not a torrent. ${advice}`,
    );
  }
  try {
    return decodeBencode(bytes, { maxBytes: MAX_TORRENT_BYTES, allowTrailing: true, tolerant: true });
  } catch (error) {
    if (!(error instanceof BencodeError)) throw error;
    if (error.code === 'truncated') {
      throw new MetainfoError('truncated', 'The torrent file is incomplete. Download it again.', {
        cause: error,
      });
    }
    if (error.code === 'too-large') {
      throw new MetainfoError('too-large', `The torrent file is larger than ${MAX_TORRENT_BYTES} bytes.`, {
        cause: error,
      });
    }
    throw new MetainfoError('not-a-torrent', `This is not a torrent: ${error.message}.`, { cause: error });
  }
}

/**
 * An `announce-list` overrides `announce` if it has a valid tier (BEP 12). The tracker client checks the URL
 * schemes.
 */
function readTrackers(outer: BencodeDict, warnings: string[]): string[][] {
  const seen = new Set<string>();
  const tiers: string[][] = [];
  for (const field of ['announce-list', 'announce']) {
    let hasInvalid = false;
    let hasValidTier = false;
    // Some programs write one URL or a flat list instead of a list of lists. Such URLs do not override
    // `announce`, because other clients ignore them.
    for (const tierValue of asList(outer.get(field))) {
      const tier: string[] = [];
      for (const entry of asList(tierValue)) {
        const url = decodeTrackerUrl(bytesOf(entry));
        if (url === '') continue;
        if (!url?.includes('://')) hasInvalid = true;
        else if (!seen.has(url) && seen.size <= MAX_TRACKERS) {
          seen.add(url);
          if (seen.size <= MAX_TRACKERS) tier.push(url);
          else warnings.push(`Skep uses only the first ${MAX_TRACKERS} trackers. Add others with --tracker.`);
        }
      }
      if (tier.length > 0) tiers.push(tier);
      hasValidTier ||= tier.length > 0 && Array.isArray(tierValue);
    }
    if (hasInvalid) warnings.push(ignored(field));
    if (hasValidTier) break;
  }
  return tiers;
}

function readWebSeeds(value: BencodeValue | undefined, warnings: string[]): string[] {
  const urls = new Set(asList(value).map((entry) => decodeTrackerUrl(bytesOf(entry))));
  urls.delete('');
  const valid = [...urls].filter((url): url is string => url?.includes('://') === true);
  if (valid.length < urls.size) warnings.push(ignored('url-list'));
  return valid.slice(0, MAX_WEB_SEEDS);
}

function asList(value: BencodeValue | undefined): readonly BencodeValue[] {
  return value === undefined ? [] : (listOf(value) ?? [value]);
}

function readNodes(value: BencodeValue | undefined, warnings: string[]): { host: string; port: number }[] {
  const nodes: { host: string; port: number }[] = [];
  let hasInvalid = false;
  for (const entry of asList(value)) {
    const [hostValue, portValue] = listOf(entry) ?? [];
    const host = textOf(hostValue);
    const port = integerOf(portValue);
    if (host === undefined || port === undefined) hasInvalid = true;
    else if (host === '' || host.length > MAX_HOST_LENGTH || port < 1 || port > 65_535) continue;
    else if (nodes.length < MAX_NODES) nodes.push({ host, port });
  }
  if (hasInvalid) warnings.push(ignored('nodes'));
  return nodes;
}

const lossyUtf8 = new TextDecoder('utf-8', { ignoreBOM: true });

function readText(outer: BencodeDict, field: string, warnings: string[]): string | undefined {
  const bytes = bytesOf(outer.get(field));
  if (bytes === undefined && outer.has(field)) warnings.push(ignored(field));
  return bytes === undefined ? undefined : lossyUtf8.decode(bytes);
}

function readCreationDate(outer: BencodeDict, warnings: string[]): number | undefined {
  if (!outer.has('creation date')) return undefined;
  const createdAtMs = (integerOf(outer.get('creation date')) ?? Number.NaN) * 1000;
  if (Number.isSafeInteger(createdAtMs)) return createdAtMs;
  warnings.push(ignored('creation date'));
  return undefined;
}

function ignored(field: string): string {
  return `The torrent has invalid data in the field '${field}', which was ignored.`;
}
