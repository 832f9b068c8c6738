/**
 * Mutable torrents (BEP 46). A publisher stores an infohash in the DHT under its public key. A link with that key
 * then always leads to the latest torrent.
 */
import { fromHex, toHex } from '@skep/host/bytes';
import { bytesOf, decodeBencode, dictOf, encodeBencode } from '../../../wire/bencode.ts';
import type { Dht } from '../dht.ts';
import { ID_LENGTH } from '../node-id.ts';
import { MAX_SALT_BYTES, type MutableItem } from './item.ts';

/** The address of a torrent that its publisher can update (BEP 46). */
export type MutableLink = Pick<MutableItem, 'publicKey' | 'salt'>;

/** Reads `magnet:?xs=urn:btpk:KEY&s=SALT`. Returns undefined for other text, and for a malformed key or salt. */
export function parseMutableLink(text: string): MutableLink | undefined {
  const parameters = new URLSearchParams(/magnet:\?([^\s"'>#]*)/i.exec(text)?.[1]);
  const key = parameters.getAll('xs').find((source) => /^urn:btpk:[0-9a-f]{64}$/i.test(source));
  const salt = fromHex(parameters.get('s') ?? '');
  if (key === undefined || salt === undefined || salt.length > MAX_SALT_BYTES) return undefined;
  return { publicKey: fromHex(key.slice(-64))!, salt };
}

/** Writes the magnet link of a mutable torrent (BEP 46). */
export function formatMutableLink({ publicKey, salt }: MutableLink): string {
  return `magnet:?xs=urn:btpk:${toHex(publicKey)}${salt?.length ? `&s=${toHex(salt)}` : ''}`;
}

/** The value that points to a 20-byte infohash. To publish it, pass it to `signItem` and then to `Dht.putItem`. */
export function torrentPointer(infoHash: Uint8Array): Uint8Array {
  return encodeBencode({ ih: infoHash });
}

/** The infohash in the value of a verified item, or undefined if the value is no torrent pointer. */
export function readTorrentPointer(value: Uint8Array): Uint8Array | undefined {
  const infoHash = bytesOf(dictOf(decodeBencode(value, { tolerant: true }).value)?.get('ih'));
  return infoHash?.length === ID_LENGTH ? infoHash : undefined;
}

/**
 * Looks up the latest infohash of a link (BEP 46). `onDone` receives undefined if the DHT has none. Returns a
 * function that cancels the search.
 */
export function resolveMutableLink(
  dht: Dht,
  link: MutableLink,
  onDone: (infoHash: Uint8Array | undefined) => void,
): () => void {
  return dht.getItem(link, (item) => onDone(item && readTorrentPointer(item.value)));
}
