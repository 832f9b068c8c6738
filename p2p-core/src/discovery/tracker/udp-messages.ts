/** The datagrams of the UDP tracker protocol (BEP 15), with URL data (BEP 41). Decoders never throw. */
import { concatBytes, fromHex } from '@skep/host/bytes';
import type { AnnounceRequest, SwarmCounts } from './messages.ts';

/** The connection id of a `connect` request. */
export const PROTOCOL_ID = 0x417_2710_1980n;
export const actions = { connect: 0, announce: 1, scrape: 2, error: 3 } as const;
/** The most infohashes that fit into one scrape. */
export const MAX_SCRAPED = 74;

const events = [undefined, 'completed', 'started', 'stopped'] as const;
const ANNOUNCE_BYTES = 82;
const URL_DATA = 2;
const MAX_OPTION_BYTES = 255;

export interface UdpResponse {
  readonly action: number;
  readonly transactionId: number;
  readonly body: Uint8Array;
}

export interface UdpRequest extends UdpResponse {
  readonly connectionId: bigint;
}

export const viewOf = (bytes: Uint8Array) => new DataView(bytes.buffer, bytes.byteOffset, bytes.length);

/** Encodes 32-bit numbers in network byte order. */
export function encodeWords(...words: number[]): Uint8Array {
  const bytes = new Uint8Array(4 * words.length);
  for (const [index, word] of words.entries()) viewOf(bytes).setUint32(4 * index, word);
  return bytes;
}

export function encodeResponse({ action, transactionId, body }: UdpResponse): Uint8Array {
  return concatBytes([encodeWords(action, transactionId), body]);
}

/** `body` is a view into `bytes`. */
export function decodeResponse(bytes: Uint8Array): UdpResponse | undefined {
  if (bytes.length < 8) return undefined;
  const view = viewOf(bytes);
  return { action: view.getUint32(0), transactionId: view.getUint32(4), body: bytes.subarray(8) };
}

export function encodeRequest(request: UdpRequest): Uint8Array {
  const bytes = concatBytes([new Uint8Array(8), encodeResponse(request)]);
  viewOf(bytes).setBigUint64(0, request.connectionId);
  return bytes;
}

export function decodeRequest(bytes: Uint8Array): UdpRequest | undefined {
  const rest = decodeResponse(bytes.subarray(8));
  return rest && { ...rest, connectionId: viewOf(bytes).getBigUint64(0) };
}

/** `urlData` is the path and query of the tracker's URL, which may hold a passkey. */
export function encodeAnnounce(request: AnnounceRequest, urlData: Uint8Array): Uint8Array {
  const bytes = new Uint8Array(ANNOUNCE_BYTES);
  const view = viewOf(bytes);
  bytes.set(request.infoHash, 0);
  bytes.set(request.peerId, 20);
  view.setBigUint64(40, BigInt(request.downloadedBytes));
  view.setBigUint64(48, BigInt(request.leftBytes));
  view.setBigUint64(56, BigInt(request.uploadedBytes));
  view.setUint32(64, events.indexOf(request.event));
  // The address at 68 stays 0, so the tracker uses the datagram's source.
  bytes.set(fromHex(request.key ?? '')?.subarray(0, 4) ?? [], 72);
  view.setInt32(76, request.peersWanted ?? -1);
  view.setUint16(80, request.port);
  const parts: Uint8Array[] = [bytes];
  for (let at = 0; at < urlData.length; at += MAX_OPTION_BYTES) {
    const part = urlData.subarray(at, at + MAX_OPTION_BYTES);
    parts.push(Uint8Array.of(URL_DATA, part.length), part);
  }
  return concatBytes(parts);
}

/** Ignores the key and the options. The two ids are views into `body`. */
export function decodeAnnounce(body: Uint8Array): AnnounceRequest | undefined {
  if (body.length < ANNOUNCE_BYTES) return undefined;
  const view = viewOf(body);
  const peersWanted = view.getInt32(76);
  return {
    infoHash: body.subarray(0, 20),
    peerId: body.subarray(20, 40),
    downloadedBytes: Number(view.getBigUint64(40)),
    leftBytes: Number(view.getBigUint64(48)),
    uploadedBytes: Number(view.getBigUint64(56)),
    event: events[view.getUint32(64)],
    peersWanted: peersWanted < 0 ? undefined : peersWanted,
    port: view.getUint16(80),
  };
}

export const encodeCounts = ({ seeds, downloads = 0, leeches }: SwarmCounts): Uint8Array =>
  encodeWords(seeds, downloads, leeches);

/** Reads the first torrent of a scrape response. */
export function decodeCounts(body: Uint8Array): SwarmCounts | undefined {
  if (body.length < 12) return undefined;
  const countAt = (at: number) => Math.max(0, viewOf(body).getInt32(at));
  return { seeds: countAt(0), downloads: countAt(4), leeches: countAt(8) };
}
