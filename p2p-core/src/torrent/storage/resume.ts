/**
 * The resume state, which lets a torrent continue after it stops at any point.
 *
 * It consists of these files, named after the infohash:
 * - `.info`: the info dictionary, so that a magnet fetches it only once. It is checked against the infohash.
 * - `.layers`: the piece layers of a v2 torrent, for the same reason.
 * - `.resume`: the stored pieces, totals, peers and file records. It is replaced atomically, and only
 *   after the content is synced.
 *
 * If a file's identity differs from the recorded one, its pieces are hashed again (see `known-pieces.ts`).
 */

import {
  type Address,
  type Compute,
  decodeCompactAddresses,
  encodeCompactAddress,
  type Files,
  HostError,
} from '@skep/host';
import { decodeFileName, encodeFileName, equalBytes, toHex } from '@skep/host/bytes';
import { MAX_INFO_BYTES, matchesInfoHash } from '../../metainfo/info.ts';
import {
  BencodeError,
  type BencodeValue,
  bytesOf,
  decodeBencode,
  dictOf,
  encodeBencode,
  integerOf,
  listOf,
  textOf,
} from '../../wire/bencode.ts';
import type { FileRecord } from './file-state.ts';

const VERSION = 3;
const DIGEST_LENGTH = 20;
export const MAX_STATE_BYTES = 64 * 1024 * 1024;

export interface ResumeSnapshot {
  /** Bitfield of the pieces on disk, in wire form. */
  readonly have: Uint8Array;
  readonly uploadedBytes: number;
  readonly downloadedBytes: number;
  readonly peers: readonly Address[];
  /** The files that belong to Skep, by path. */
  readonly files: ReadonlyMap<string, FileRecord>;
  /** The content was complete and passed the final check. */
  readonly isVerified: boolean;
  /** The run shut down cleanly, so Skep wrote nothing after this snapshot. */
  readonly isClosed: boolean;
  /** The disk failed after this snapshot, so later writes may be lost. @default false */
  readonly hasDiskFailed?: boolean;
}

export class ResumeFiles {
  readonly #files: Files;
  readonly #compute: Compute;
  readonly #directory: string;
  readonly #infoHash: Uint8Array;
  readonly #name: string;

  constructor(
    components: { files: Files; compute: Compute },
    options: { directory: string; infoHash: Uint8Array },
  ) {
    this.#files = components.files;
    this.#compute = components.compute;
    this.#directory = options.directory;
    this.#infoHash = options.infoHash;
    this.#name = toHex(options.infoHash);
  }

  async loadInfo(): Promise<Uint8Array | undefined> {
    const bytes = await this.#read(this.#path('info'), MAX_INFO_BYTES);
    const isValid = bytes && matchesInfoHash(this.#compute, bytes, this.#infoHash);
    return isValid ? bytes : undefined;
  }

  async saveInfo(infoBytes: Uint8Array): Promise<void> {
    await this.#files.writeAtomic(this.#path('info'), infoBytes);
  }

  /** Returns a bencoded `piece layers` dictionary, which the caller must verify. */
  loadLayers(): Promise<Uint8Array | undefined> {
    return this.#read(this.#path('layers'), MAX_STATE_BYTES);
  }

  async saveLayers(bytes: Uint8Array): Promise<void> {
    await this.#files.writeAtomic(this.#path('layers'), bytes);
  }

  /** The last snapshot; undefined if there is none, or if it is damaged. */
  async load(): Promise<ResumeSnapshot | undefined> {
    const bytes = await this.#read(this.#path('resume'), MAX_STATE_BYTES);
    try {
      return bytes && this.#decode(bytes);
    } catch (error) {
      if (error instanceof BencodeError) return undefined;
      throw error;
    }
  }

  async save(snapshot: ResumeSnapshot): Promise<void> {
    const body = encodeBencode({
      version: VERSION,
      have: snapshot.have,
      uploaded: snapshot.uploadedBytes,
      downloaded: snapshot.downloadedBytes,
      peers: snapshot.peers.map(encodeCompactAddress),
      files: Array.from(snapshot.files, ([path, record]) => ({ path: encodeFileName(path), ...record })),
      proven: snapshot.isVerified ? 1 : 0,
      closed: snapshot.isClosed ? 1 : 0,
      failed: snapshot.hasDiskFailed ? 1 : 0,
    });
    const bytes = new Uint8Array(DIGEST_LENGTH + body.length);
    bytes.set(this.#compute.hash('sha1', body), 0);
    bytes.set(body, DIGEST_LENGTH);
    await this.#files.writeAtomic(this.#path('resume'), bytes);
  }

  /** Sets `hasDiskFailed` in the saved snapshot. */
  async recordFailure(): Promise<void> {
    const snapshot = await this.load();
    if (snapshot !== undefined) await this.save({ ...snapshot, hasDiskFailed: true });
  }

  async remove(): Promise<void> {
    await this.#files.remove(this.#path('resume'));
    await this.#files.remove(this.#path('info'));
    await this.#files.remove(this.#path('layers'));
  }

  #path(suffix: string): string {
    return `${this.#directory}/${this.#name}.${suffix}`;
  }

  async #read(path: string, maxBytes: number): Promise<Uint8Array | undefined> {
    try {
      return await this.#files.read(path, maxBytes);
    } catch (error) {
      if (error instanceof HostError && (error.code === 'not-found' || error.code === 'too-large'))
        return undefined;
      throw error;
    }
  }

  #decode(bytes: Uint8Array): ResumeSnapshot | undefined {
    const body = bytes.subarray(DIGEST_LENGTH);
    if (bytes.length <= DIGEST_LENGTH) return undefined;
    if (!equalBytes(this.#compute.hash('sha1', body), bytes.subarray(0, DIGEST_LENGTH))) return undefined;
    const dict = dictOf(decodeBencode(body, { maxBytes: MAX_STATE_BYTES }).value);
    const have = bytesOf(dict?.get('have'));
    const files = listOf(dict?.get('files'));
    const isValid = dict !== undefined && integerOf(dict.get('version')) === VERSION;
    if (!isValid || have === undefined || files === undefined) return undefined;
    return {
      have,
      uploadedBytes: Math.max(0, integerOf(dict.get('uploaded')) ?? 0),
      downloadedBytes: Math.max(0, integerOf(dict.get('downloaded')) ?? 0),
      peers: (listOf(dict.get('peers')) ?? []).flatMap((value) => {
        const compact = bytesOf(value);
        return compact === undefined ? [] : decodeCompactAddresses(compact, compact.length === 6 ? 4 : 6);
      }),
      files: new Map(files.flatMap(decodeFile)),
      isVerified: integerOf(dict.get('proven')) === 1,
      isClosed: integerOf(dict.get('closed')) === 1,
      hasDiskFailed: integerOf(dict.get('failed')) === 1,
    };
  }
}

/** Returns the path and record of one file, or nothing if the entry is invalid. */
function decodeFile(value: BencodeValue): [string, FileRecord][] {
  const entry = dictOf(value);
  const name = bytesOf(entry?.get('path'));
  if (entry === undefined || name === undefined) return [];
  const path = decodeFileName(name);
  const [kind, identity, inode] = ['kind', 'identity', 'inode'].map((key) => textOf(entry.get(key)));
  if (kind === 'synced' && identity !== undefined) return [[path, { kind, identity }]];
  if (kind === 'stale' && inode !== undefined) return [[path, { kind, inode }]];
  return kind === 'missing' ? [[path, { kind }]] : [];
}
