/**
 * Magnet links (BEP 9) identify a torrent by its infohash and may list trackers and peers. They are untrusted
 * input, so the parser validates them and limits their size.
 */
import { type Address, formatAddress, isHostName, parseAddress } from '@skep/host';
import { concatBytes, encodeFileName, equalBytes, fromHex, toHex } from '@skep/host/bytes';
import { listed, MetainfoError } from './errors.ts';
import { wireHashOf } from './info.ts';
import type { Metainfo } from './metainfo.ts';
import { decodeTrackerUrl, MAX_WEB_SEEDS } from './tracker-url.ts';

/** The parts of a magnet link (BEP 9). `parseMagnet` reads one, and `formatMagnet` writes one. */
export interface Magnet {
  /** 20 bytes: the v1 infohash, or the start of the v2 infohash if the link has no other. */
  readonly infoHash: Uint8Array;
  /** 32 bytes (BEP 52). */
  readonly infoHashV2?: Uint8Array | undefined;
  /** Name to show until the metadata arrives (`dn`). */
  readonly displayName?: string;
  /** Tracker URLs (`tr`) in their original order, without duplicates. */
  readonly trackers: readonly string[];
  /** URLs of web seeds (`ws`, BEP 19). @default none */
  readonly webSeeds?: readonly string[] | undefined;
  /** Inclusive ranges of the files to download, numbered from 0 (`so`, BEP 53). @default all files */
  readonly selection?: readonly (readonly [first: number, last: number])[] | undefined;
  /** Peers to connect to directly (`x.pe`). `host` may be a host name, which the caller must resolve. */
  readonly peers: readonly Address[];
  /** Warnings about ignored parts of the link. */
  readonly warnings: readonly string[];
}

const MAX_MAGNET_LENGTH = 65_536;
const MAX_TRACKERS = 200;
const MAX_PEERS = 200;
const SCHEME = 'magnet:?';
const V1_TOPIC = 'urn:btih:';
const V2_TOPIC = 'urn:btmh:';
/** The start of a multihash: SHA-256, 32 bytes. */
const SHA256_PREFIX = '1220';
/** Pairs of characters that may surround a pasted link. */
const wrappings = ['""', "''", '<>'];

/**
 * Parses a magnet link with a v1 infohash, a v2 infohash or both. Ignores unknown parameters, and warns about
 * invalid ones. Throws MetainfoError if the text is not a magnet link with an infohash.
 */
export function parseMagnet(text: string): Magnet {
  const parameters = parametersOf(text);
  const valuesOf = (wanted: string) =>
    parameters.filter(({ key }) => key === wanted).map(({ encoded }) => encoded);
  const trackers = new Set<string>();
  const peers = new Map<string, Address>();
  const webSeeds = new Set<string>();
  const selection: [number, number][] = [];
  const ignored: string[] = [];
  /** Stores the valid parts of a parameter. Returns false if it has others. */
  const add = (key: string, encoded: string): boolean => {
    if (key === 'tr' || key === 'ws') {
      const [urls, max] = key === 'tr' ? [trackers, MAX_TRACKERS] : [webSeeds, MAX_WEB_SEEDS];
      const url = decodeTrackerUrl(percentBytes(encoded));
      if (url === undefined || /%(?![0-9a-f]{2})/i.test(encoded)) return false;
      if (url !== '' && urls.size < max) urls.add(url);
    } else if (key === 'so') {
      const ranges = decodePercent(encoded).split(',').map(parseRange);
      selection.push(...ranges.filter((range) => range !== undefined));
      return !ranges.includes(undefined);
    } else if (key === 'x.pe') {
      const peer = parsePeer(decodePercent(encoded).trim());
      if (peer === undefined) return false;
      if (peers.size < MAX_PEERS) peers.set(formatAddress(peer), peer);
    }
    return true;
  };
  for (const { parameter, key, encoded } of parameters) if (!add(key, encoded)) ignored.push(parameter);
  // Many programs encode spaces as '+', as HTML forms do.
  const [displayName] = valuesOf('dn').map((name) => decodePercent(name.replaceAll('+', ' ')));
  const { hasOthers, ...hashes } = findInfoHashes(valuesOf('xt').map((topic) => decodePercent(topic).trim()));
  const warnings: string[] = [];
  if (hasOthers) warnings.push('The magnet link lists several torrents. Skep uses the first.');
  if (ignored.length > 0) warnings.push(`Invalid parts of the magnet link were ignored: ${listed(ignored)}.`);
  return {
    ...hashes,
    ...(webSeeds.size > 0 && { webSeeds: [...webSeeds] }),
    ...(selection.length > 0 && { selection }),
    ...(displayName !== undefined && { displayName }),
    trackers: [...trackers],
    peers: [...peers.values()],
    warnings,
  };
}

/** Splits a link into its parameters. Throws MetainfoError if the text is not a magnet link. */
function parametersOf(text: string) {
  const link = unwrap(text.trim());
  if (link.slice(0, SCHEME.length).toLowerCase() !== SCHEME)
    throw notMagnet(`it does not begin with '${SCHEME}'`);
  if (link.length > MAX_MAGNET_LENGTH) throw notMagnet(`it is longer than ${MAX_MAGNET_LENGTH} characters`);
  // A link copied from the source of a web page has '&amp;' between its parameters.
  const parameters = link.slice(SCHEME.length).split(/&(?:amp;)?/i);
  return parameters.flatMap((parameter) => {
    const equals = parameter.indexOf('=');
    if (equals < 0) return [];
    const name = parameter.slice(0, equals).trim().toLowerCase();
    // Several topics or trackers may be numbered: xt.1, tr.2.
    return { parameter, key: name.replace(/\.\d*$/, ''), encoded: parameter.slice(equals + 1) };
  });
}

/** Inverse of `parseMagnet`. */
export function formatMagnet(magnet: Omit<Magnet, 'warnings'>): string {
  const { infoHash, infoHashV2, selection } = magnet;
  const isV2Only = infoHashV2 !== undefined && equalBytes(wireHashOf(infoHashV2), infoHash);
  const parameters = isV2Only ? [] : [`xt=${V1_TOPIC}${toHex(infoHash)}`];
  if (infoHashV2 !== undefined) parameters.push(`xt=${V2_TOPIC}${SHA256_PREFIX}${toHex(infoHashV2)}`);
  if (magnet.displayName !== undefined) {
    parameters.push(`dn=${encodeValue(magnet.displayName.toWellFormed())}`);
  }
  for (const url of magnet.trackers) parameters.push(`tr=${encodeValue(url)}`);
  for (const peer of magnet.peers) parameters.push(`x.pe=${formatAddress(peer)}`);
  for (const url of magnet.webSeeds ?? []) parameters.push(`ws=${encodeValue(url)}`);
  if (selection !== undefined)
    parameters.push(`so=${selection.map((range) => [...new Set(range)].join('-'))}`);
  return SCHEME + parameters.join('&');
}

/** Returns the parts of a torrent's magnet link, for `formatMagnet`. */
export function magnetOf({
  info,
  trackers,
  webSeeds,
}: Pick<Metainfo, 'info' | 'trackers' | 'webSeeds'>): Omit<Magnet, 'warnings'> {
  return {
    infoHash: info.infoHash,
    infoHashV2: info.v2?.infoHash,
    displayName: info.name,
    trackers: trackers.flat(),
    // People share links, so leave out passwords. More than ten URLs would make the link too long to paste.
    webSeeds: webSeeds?.filter((url) => !/^[^/]*\/\/[^/]*@/.test(url)).slice(0, 10),
    peers: [],
  };
}

function parseRange(text: string): [number, number] | undefined {
  const [, first, last = first] = /^(\d{1,9})(?:-(\d{1,9}))?$/.exec(text) ?? [];
  return Number(first) <= Number(last) ? [Number(first), Number(last)] : undefined;
}

/** Also escapes apostrophes. They would end the single quotes that people put around a link in a shell. */
function encodeValue(text: string): string {
  return encodeURIComponent(text).replaceAll("'", '%27');
}

function unwrap(text: string): string {
  const isWrapped = text.length > 1 && wrappings.includes(text[0]! + text.at(-1)!);
  return isWrapped ? text.slice(1, -1).trim() : text;
}

/** Returns the first infohash of each version in the `xt` parameters, and whether there are more. */
function findInfoHashes(topics: readonly string[]) {
  const find = (scheme: string, parse: (text: string) => Uint8Array | undefined) => {
    const texts = topics.filter((topic) => topic.slice(0, scheme.length).toLowerCase() === scheme);
    const hashes = texts.flatMap((topic) => parse(topic.slice(scheme.length)) ?? []);
    return { isGiven: texts.length > 0, first: hashes[0], hasOthers: new Set(hashes.map(toHex)).size > 1 };
  };
  const [v1, v2] = [find(V1_TOPIC, parseInfoHash), find(V2_TOPIC, parseMultihash)];
  const infoHash = v1.first ?? (v2.first && wireHashOf(v2.first));
  if (infoHash !== undefined)
    return { infoHash, ...(v2.first && { infoHashV2: v2.first }), hasOthers: v1.hasOthers || v2.hasOthers };
  if (v1.isGiven) throw notMagnet('its infohash must have 40 hexadecimal or 32 base32 characters');
  if (v2.isGiven) throw notMagnet(`its v2 infohash must be ${SHA256_PREFIX} and 64 hexadecimal characters`);
  throw notMagnet("it has no infohash ('xt=urn:btih:…')");
}

function parseMultihash(text: string): Uint8Array | undefined {
  return text.length === 68 && text.startsWith(SHA256_PREFIX) ? fromHex(text.slice(4)) : undefined;
}

function parseInfoHash(text: string): Uint8Array | undefined {
  return text.length === 40 ? fromHex(text) : text.length === 32 ? fromBase32(text) : undefined;
}

/** RFC 4648, section 6, without padding; undefined if a character is outside the alphabet. */
function fromBase32(text: string): Uint8Array | undefined {
  const bytes = new Uint8Array(Math.floor((text.length * 5) / 8));
  let bits = 0;
  let bitCount = 0;
  let filled = 0;
  for (const character of text.toUpperCase()) {
    const digit = 'ABCDEFGHIJKLMNOPQRSTUVWXYZ234567'.indexOf(character);
    if (digit < 0) return undefined;
    bits = ((bits << 5) | digit) & 0xfff;
    bitCount += 5;
    if (bitCount >= 8) {
      bitCount -= 8;
      bytes[filled++] = (bits >> bitCount) & 0xff;
    }
  }
  return bytes;
}

/** An IP literal or a host name, with a port. */
function parsePeer(text: string): Address | undefined {
  const address = parseAddress(text);
  if (address !== undefined && address.port > 0) return address;
  const [, host = '', portText] = /^(.+):([0-9]{1,5})$/.exec(text) ?? [];
  const port = Number(portText);
  if (!isHostName(host)) return undefined;
  return port > 0 && port < 65_536 ? { host: host.toLowerCase(), port } : undefined;
}

const lossyUtf8 = new TextDecoder('utf-8', { ignoreBOM: true });

/** Leaves invalid escape sequences unchanged. */
function percentBytes(text: string): Uint8Array {
  const parts = text.split(/%([0-9a-f]{2})/i);
  return concatBytes(parts.map((part, index) => (index % 2 === 0 ? encodeFileName(part) : fromHex(part)!)));
}

const decodePercent = (text: string): string => lossyUtf8.decode(percentBytes(text));

function notMagnet(why: string): MetainfoError {
  return new MetainfoError('not-a-magnet', `This is not a magnet link: ${why}.`);
}
