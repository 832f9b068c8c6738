/** The check's tracker, over HTTP (BEP 3, 23) and UDP (BEP 15). It records the announces and checks their infohash. */

import type { Address } from '@skep/host';
import { concatBytes, equalBytes, toHex } from '@skep/host/bytes';
import { encodeBencode } from '@skep/p2p-core/wire';
import type { Exchange } from './exchange.ts';
import { type HttpRequest, type HttpResponse, unescaped } from './http.ts';
import { utf8 } from './torrent.ts';
import { peerIdOf } from './wire.ts';

/** The parameters of an announce. Their values are still escaped. */
export type Announce = Readonly<Record<string, string | undefined>>;

const INTERVAL_SECONDS = 1_800;
const PROTOCOL_ID = 0x41727101980n;
const CONNECTION_ID = 0x0123456789abcdefn;
const [CONNECT, ANNOUNCE] = [0, 1];
const [CONNECT_BYTES, ANNOUNCE_BYTES] = [16, 98];

export class Tracker {
  readonly announces: Announce[] = [];
  readonly peers: (Address & { readonly name: string })[] = [];
  /** The form of the peer list for a client that does not ask for one. BEP 3 has only dictionaries. */
  defaultsToCompact = false;
  /** Overrides the client's wish. */
  isCompact: boolean | undefined;
  hasUdpRequest = false;
  readonly #exchange: Exchange;
  readonly #infoHash: Uint8Array;

  constructor(exchange: Exchange, infoHash: Uint8Array) {
    this.#exchange = exchange;
    this.#infoHash = infoHash;
  }

  /** The first announce with event=completed. */
  get completed(): Announce | undefined {
    return this.announces.find(({ event }) => event === 'completed');
  }

  answerHttp({ target }: HttpRequest): HttpResponse {
    const query = /^\/announce\?(.*)/.exec(target)?.[1];
    if (query === undefined) return { status: '404 Not Found', body: utf8('only /announce exists') };
    const announce: Announce = Object.fromEntries(query.split('&').map((pair) => pair.split(/=(.*)/)));
    const { info_hash: escaped, compact } = announce;
    if (escaped === undefined) this.#exchange.fail('The announce has no parameter info_hash.');
    // Trackers disagree on whether a plus sign means a space, so accept both readings.
    else this.#checkInfoHash([escaped, escaped.replaceAll('+', ' ')].map(unescaped));
    this.announces.push(announce);
    const peers =
      (this.isCompact ?? (compact === undefined ? this.defaultsToCompact : compact !== '0'))
        ? this.#compactPeers()
        : this.peers.map(({ host, port, name }) => ({ ip: host, 'peer id': peerIdOf(name), port }));
    return {
      body: encodeBencode({ complete: this.peers.length, incomplete: 1, interval: INTERVAL_SECONDS, peers }),
    };
  }

  /** Returns the response, if the request needs one. */
  answerUdp(request: Uint8Array): Uint8Array | undefined {
    this.hasUdpRequest = true;
    this.#exchange.note('client → tracker', `UDP, ${request.length} bytes: ${toHex(request)}`);
    if (request.length < CONNECT_BYTES)
      return void this.#exchange.fail('The UDP request has fewer than 16 bytes.');
    const fields = new DataView(request.buffer, request.byteOffset);
    const [id, action, transaction] = [fields.getBigUint64(0), fields.getUint32(8), fields.getUint32(12)];
    const expectedId = action === CONNECT ? PROTOCOL_ID : CONNECTION_ID;
    if (id !== expectedId)
      return void this.#exchange.fail(
        `The UDP request starts with 0x${id.toString(16)}, not 0x${expectedId.toString(16)}.`,
      );
    let response: Uint8Array;
    if (action === CONNECT) {
      response = words(
        CONNECT,
        transaction,
        Number(CONNECTION_ID >> 32n),
        Number(CONNECTION_ID & 0xffffffffn),
      );
    } else if (action === ANNOUNCE) {
      if (request.length < ANNOUNCE_BYTES)
        return void this.#exchange.fail('The UDP announce has fewer than 98 bytes.');
      this.#checkInfoHash([request.subarray(16, 36)]);
      this.announces.push({});
      response = concatBytes([
        words(ANNOUNCE, transaction, INTERVAL_SECONDS, 1, this.peers.length),
        this.#compactPeers(),
      ]);
    } else return undefined;
    this.#exchange.note('tracker → client', `UDP, ${response.length} bytes: ${toHex(response)}`);
    return response;
  }

  #checkInfoHash(readings: readonly Uint8Array[]): void {
    if (readings.some((each) => equalBytes(each, this.#infoHash))) return;
    const [given, right] = [toHex(readings[0]!), toHex(this.#infoHash)];
    this.#exchange.fail(`The client announced the infohash ${given}, but the torrent's is ${right}.`);
  }

  #compactPeers(): Uint8Array {
    return Uint8Array.from(
      this.peers.flatMap(({ host, port }) => [...host.split('.').map(Number), port >> 8, port]),
    );
  }
}

/** Encodes 32-bit numbers, most significant byte first. */
const words = (...values: number[]): Uint8Array =>
  Uint8Array.from(values.flatMap((value) => [value >>> 24, value >>> 16, value >>> 8, value]));
