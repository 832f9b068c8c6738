/**
 * Makes a web server (BEP 19) look like a seed. This stream speaks the peer protocol and turns block requests into
 * HTTP range requests. The picker, the limits and the hash checks therefore need no second path.
 */

import {
  type Address,
  type ByteStream,
  type Host,
  HostError,
  type StreamHandler,
  type Timer,
} from '@skep/host';
import { concatBytes, encodeFileName, toHex } from '@skep/host/bytes';
import type { TorrentInfo } from '../../metainfo/index.ts';
import { encodeExtensionHandshake } from '../../wire/extension-messages.ts';
import {
  type Block,
  decodeMessage,
  encodeHandshake,
  encodeMessage,
  encodePieceHeader,
} from '../../wire/peer-messages.ts';
import { Bitfield } from '../bitfield.ts';
import { MAX_DEPTH } from '../download/request-pipeline.ts';
import { type FilePlace, placeFiles } from '../storage/file-places.ts';
import { readRange } from './http-range.ts';

const MAX_REQUESTS = 4;
/** A longer run of blocks is split, so that the parts load in parallel. */
const MAX_RUN_BLOCKS = 256;
const SILENCE_MS = 30_000;

export interface WebSeedOptions {
  readonly url: string;
  /** With the torrent's own file names. */
  readonly info: TorrentInfo;
  /** The torrent counts credit and bans under this address. */
  readonly remote: Address;
  /** Indexes of the files that the server lacks. */
  readonly missing: ReadonlySet<number>;
  /** Indexes of the pieces that differ on the server. */
  readonly differing: ReadonlySet<number>;
  onData(): void;
  /** Called at most once, before the stream closes. `file` is the index of the file that failed. */
  onFailure(error: Error, file: number | undefined): void;
}

export class WebSeedStream implements ByteStream {
  readonly remote: Address;
  readonly local: Address = { host: '0.0.0.0', port: 0 };
  readonly queuedBytes = 0;
  readonly highWaterBytes = 2 ** 20;
  readonly #host: Host;
  readonly #options: WebSeedOptions;
  readonly #places: readonly FilePlace[];
  readonly #end = new AbortController();
  #handler!: StreamHandler;
  #queue: Block[] = [];
  #hasHandshake = false;
  #running = 0;
  #timer: Timer | undefined;

  constructor(host: Host, options: WebSeedOptions) {
    this.remote = options.remote;
    this.#host = host;
    this.#options = options;
    this.#places = placeFiles(options.info).filter(({ length }) => length > 0);
  }

  /** Greets `handler` as an incoming peer would. */
  open(handler: StreamHandler, infoHash: Uint8Array): void {
    const { info, missing, differing } = this.#options;
    const has = Bitfield.full(info.pieceCount);
    for (const { firstPiece, endPiece } of this.#places.filter(({ index }) => missing.has(index)))
      for (let piece = firstPiece; piece < endPiece; piece++) has.clear(piece);
    for (const piece of differing) has.clear(piece);
    const supports = { extensions: true, fast: false, dht: false };
    const payload = encodeExtensionHandshake({ ids: new Map(), fields: new Map(), requestQueue: MAX_DEPTH });
    this.#handler = handler;
    handler.onBytes(
      concatBytes([
        encodeHandshake({ infoHash, peerId: this.#host.random.bytes(20), supports }),
        encodeMessage({ type: 'extended', id: 0, payload }),
        encodeMessage({ type: 'bitfield', bits: has.toBytes() }),
        encodeMessage({ type: 'unchoke' }),
      ]),
    );
  }

  /** Our side sends its handshake first, and then only whole messages. */
  send(bytes: Uint8Array): void {
    const cursor = { offset: this.#hasHandshake ? 0 : bytes.length };
    this.#hasHandshake = true;
    for (let message = decodeMessage(bytes, cursor); message; message = decodeMessage(bytes, cursor)) {
      if (message.type === 'request') this.#queue.push(message);
      if (message.type !== 'cancel') continue;
      const { index, begin } = message;
      this.#queue = this.#queue.filter((block) => block.index !== index || block.begin !== begin);
    }
    if (this.#queue.length > 0) this.#timer ??= this.#host.clock.setTimer(0, () => this.#startRuns());
  }

  /** The stream delivers only requested blocks, so it needs no back-pressure. */
  holdInput(): void {}

  close(): void {
    this.destroy();
  }

  destroy(error?: HostError): void {
    if (this.#end.signal.aborted) return;
    this.#end.abort();
    this.#host.clock.setTimer(0, () => this.#handler.onClose(error));
  }

  #offsetOf({ index, begin }: Block): number {
    return index * this.#options.info.pieceLength + begin;
  }

  #startRuns(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
    while (this.#running < MAX_REQUESTS && this.#queue.length > 0 && !this.#end.signal.aborted) {
      const isNext = (block: Block, before: Block) =>
        this.#offsetOf(block) === this.#offsetOf(before) + before.length;
      const gap = this.#queue.findIndex((block, at, all) => at > 0 && !isNext(block, all[at - 1]!));
      void this.#load(this.#queue.splice(0, Math.min(MAX_RUN_BLOCKS, gap < 0 ? Infinity : gap)));
    }
  }

  /** Loads neighbouring blocks with one request per file, and delivers each block when it is complete. */
  async #load(run: Block[]): Promise<void> {
    const start = this.#offsetOf(run[0]!);
    const end = this.#offsetOf(run.at(-1)!) + run.at(-1)!.length;
    // Padding is not on the server, and stays zero.
    const bytes = new Uint8Array(end - start);
    const deliver = (until: number): void => {
      while (
        run.length > 0 &&
        this.#offsetOf(run[0]!) + run[0]!.length <= until &&
        !this.#end.signal.aborted
      ) {
        const block = run.shift()!;
        const from = this.#offsetOf(block) - start;
        this.#options.onData();
        this.#handler.onBytes(
          concatBytes([encodePieceHeader(block), bytes.subarray(from, from + block.length)]),
        );
      }
    };
    const onSilence = () =>
      this.#fail(new HostError('timeout', 'The web seed stopped answering.'), undefined);
    let timer = this.#host.clock.setTimer(SILENCE_MS, onSilence);
    let file: FilePlace | undefined;
    this.#running++;
    try {
      for (file of this.#placesIn(start, end)) {
        let at = Math.max(start, file.start);
        const length = Math.min(end, file.start + file.length) - at;
        const url = fileUrl(this.#options.url, file.path, this.#options.info.files[file.index]!.originalPath);
        const range = { url, start: at - file.start, length };
        for await (const chunk of readRange(this.#host, range, this.#end.signal)) {
          timer.cancel();
          timer = this.#host.clock.setTimer(SILENCE_MS, onSilence);
          bytes.set(chunk, at - start);
          at += chunk.length;
          deliver(at);
        }
      }
      deliver(end);
    } catch (error) {
      this.#fail(error as Error, file?.index);
    }
    timer.cancel();
    this.#running--;
    this.#startRuns();
  }

  #placesIn(start: number, end: number): FilePlace[] {
    const places = this.#places;
    let [low, high] = [0, places.length];
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (places[middle]!.start + places[middle]!.length <= start) low = middle + 1;
      else high = middle;
    }
    while (high < places.length && places[high]!.start < end) high++;
    return places.slice(low, high);
  }

  #fail(error: Error, file: number | undefined): void {
    if (!this.#end.signal.aborted) this.#options.onFailure(error, file);
    this.destroy();
  }
}

/** A torrent of one file may name that file's URL. Otherwise the URL is the folder above the torrent's name. */
export function fileUrl(url: string, path: string, originalPath = path): string {
  const [, base = '', query = ''] = /^([^?#]*)([^#]*)/.exec(url)!;
  if (!path.includes('/') && !base.endsWith('/')) return base + query;
  const escaped = toHex(encodeFileName(originalPath)).replace(/../g, (hex) => {
    const character = String.fromCharCode(parseInt(hex, 16));
    return /[\w./~-]/.test(character) ? character : `%${hex.toUpperCase()}`;
  });
  return `${base.replace(/\/?$/, '/')}${escaped}${query}`;
}
