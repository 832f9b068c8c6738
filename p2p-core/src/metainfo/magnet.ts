/**
 * Magnet links (BEP 9) identify a torrent by its infohash and may list trackers and peers. They are untrusted
 * input, so the parser validates them and limits their size.
 */
import { concatBytes, encodeFileName, fromHex, toHex } from '../bytes.ts';
import { formatAddress, isHostName, parseAddress } from '../host/address.ts';
import type { Address } from '../host/host.ts';
import { listed, MetainfoError, WEB_SEEDS_ONLY } from './errors.ts';
import { decodeTrackerUrl } from './tracker-url.ts';

export interface Magnet {
  /** 20 bytes. */
  readonly infoHash: Uint8Array;
  /** Name to show until the metadata arrives (`dn`). */
  readonly displayName?: string;
  /** Tracker URLs (`tr`) in their original order, without duplicates. */
  readonly trackers: readonly string[];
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
/** Pairs of characters that may surround a pasted link. */
const WRAPPINGS = ['""', "''", '<>'];

/**
 * Parses a magnet link with a hex or base32 infohash. Ignores unknown parameters, and warns about invalid
 * ones. Throws MetainfoError if the text is not a magnet link with a v1 infohash.
 */
export function parseMagnet(text: string): Magnet {
  const link = unwrap(text.trim());
  if (link.slice(0, SCHEME.length).toLowerCase() !== SCHEME)
    throw notMagnet(`it does not begin with '${SCHEME}'`);
  if (link.length > MAX_MAGNET_LENGTH) throw notMagnet(`it is longer than ${MAX_MAGNET_LENGTH} characters`);

  const topics: string[] = [];
  let displayName: string | undefined;
  const trackers = new Set<string>();
  const peers = new Map<string, Address>();
  const ignored: string[] = [];
  const warnings: string[] = [];
  let hasWebSeeds = false;
  // A link copied from the source of a web page has '&amp;' between its parameters.
  for (const parameter of link.slice(SCHEME.length).split(/&(?:amp;)?/i)) {
    const equals = parameter.indexOf('=');
    if (equals < 0) continue;
    // Several topics or trackers may be numbered: xt.1, tr.2.
    const key = parameter
      .slice(0, equals)
      .trim()
      .toLowerCase()
      .replace(/\.\d*$/, '');
    const encoded = parameter.slice(equals + 1);
    if (key === 'xt') {
      topics.push(decodePercent(encoded).trim());
    } else if (key === 'dn') {
      // Many programs encode spaces as '+', as HTML forms do.
      displayName ??= decodePercent(encoded.replaceAll('+', ' '));
    } else if (key === 'tr') {
      const url = decodeTrackerUrl(percentBytes(encoded));
      if (url === undefined || /%(?![0-9a-f]{2})/i.test(encoded)) ignored.push(parameter);
      else if (url !== '' && trackers.size < MAX_TRACKERS) trackers.add(url);
    } else if (key === 'ws' || key === 'as') {
      hasWebSeeds = true;
    } else if (key === 'so') {
      warnings.push('The magnet link selects only some files. Skep downloads all of them.');
    } else if (key === 'x.pe') {
      const peer = parsePeer(decodePercent(encoded).trim());
      if (peer === undefined) ignored.push(parameter);
      else if (peers.size < MAX_PEERS) peers.set(formatAddress(peer), peer);
    }
  }
  const { infoHash, hasOthers } = findInfoHash(topics);
  if (hasOthers) warnings.push('The magnet link lists several torrents. Skep uses the first.');
  if (hasWebSeeds && trackers.size === 0) warnings.push(WEB_SEEDS_ONLY);
  if (ignored.length > 0) warnings.push(`Invalid parts of the magnet link were ignored: ${listed(ignored)}.`);
  return {
    infoHash,
    ...(displayName === undefined ? {} : { displayName }),
    trackers: [...trackers],
    peers: [...peers.values()],
    warnings,
  };
}

/** Inverse of `parseMagnet`. */
export function formatMagnet(magnet: Omit<Magnet, 'warnings'>): string {
  const parameters = [`xt=${V1_TOPIC}${toHex(magnet.infoHash)}`];
  if (magnet.displayName !== undefined) {
    parameters.push(`dn=${encodeValue(magnet.displayName.toWellFormed())}`);
  }
  for (const url of magnet.trackers) parameters.push(`tr=${encodeValue(url)}`);
  for (const peer of magnet.peers) parameters.push(`x.pe=${formatAddress(peer)}`);
  return SCHEME + parameters.join('&');
}

/** Also escapes apostrophes. They would end the single quotes that people put around a link in a shell. */
function encodeValue(text: string): string {
  return encodeURIComponent(text).replaceAll("'", '%27');
}

function unwrap(text: string): string {
  const isWrapped = text.length > 1 && WRAPPINGS.includes(text[0]! + text.at(-1)!);
  return isWrapped ? text.slice(1, -1).trim() : text;
}

/** Returns the first v1 infohash in the `xt` parameters, and whether there are more. */
function findInfoHash(topics: readonly string[]): { infoHash: Uint8Array; hasOthers: boolean } {
  const isOf = (scheme: string) => (topic: string) => topic.slice(0, scheme.length).toLowerCase() === scheme;
  const candidates = topics.filter(isOf(V1_TOPIC)).map((topic) => topic.slice(V1_TOPIC.length));
  const found = new Map<string, Uint8Array>();
  for (const candidate of candidates) {
    const infoHash = parseInfoHash(candidate);
    if (infoHash !== undefined) found.set(toHex(infoHash), infoHash);
  }
  const [infoHash, another] = found.values();
  if (infoHash !== undefined) return { infoHash, hasOthers: another !== undefined };
  if (candidates.length > 0) throw notMagnet('its infohash must have 40 hexadecimal or 32 base32 characters');
  if (topics.some(isOf(V2_TOPIC))) {
    throw new MetainfoError(
      'v2-unsupported',
      'This magnet link is for a v2 torrent, which is not supported yet.',
    );
  }
  throw notMagnet("it has no infohash ('xt=urn:btih:…')");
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
