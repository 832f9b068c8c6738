/**
 * A small tracker for private swarms and tests. It serves announces and scrapes over HTTP (BEP 3, 7, 23, 48) and
 * UDP (BEP 15), and keeps its peers only in memory. It lists a peer under the address that its request came from.
 */

import { type Address, addressFamily, type Host, HostError, type Timer, type UdpSocket } from '@skep/host';
import { concatBytes } from '@skep/host/bytes';
import { type EncodableValue, encodeBencode } from '../../wire/bencode.ts';
import { type AnnounceRequest, TrackerError } from './messages.ts';
import { SwarmTable, type SwarmTableOptions } from './swarm-table.ts';
import {
  actions,
  decodeAnnounce,
  decodeRequest,
  encodeCounts,
  encodeResponse,
  encodeWords,
  MAX_SCRAPED,
  PROTOCOL_ID,
  type UdpRequest,
  viewOf,
} from './udp-messages.ts';

/** The settings of a tracker, for `startTracker`. */
export interface TrackerServerOptions extends SwarmTableOptions {
  /** The address for both TCP and UDP. Port 0 picks a free port. */
  readonly listen: Address;
  /** The time between announces that the tracker asks for. @default 120 */
  readonly intervalSeconds?: number | undefined;
}

/** A running tracker for HTTP (BEP 3) and UDP (BEP 15), from `startTracker`. */
export interface TrackerServer {
  /** The listen address, with the port that was actually bound. */
  readonly local: Address;
  readonly totals: SwarmTable['totals'];
  close(): Promise<void>;
}

/** A connection id is valid for one or two of these periods. BEP 15 asks for two minutes. */
const ID_PERIOD_MS = 120_000;
/** Some clients announce only every five minutes, even if the interval is shorter. */
const MIN_EXPIRY_MS = 600_000;
const SWEEP_MS = 60_000;
const PORT_TRIES = 20;

/** Rejects with HostError if it cannot listen. */
export async function startTracker(
  { host }: { host: Host },
  options: TrackerServerOptions,
): Promise<TrackerServer> {
  const tracker = new Tracker(host, options);
  for (let tries = 1; ; tries++) {
    const http = await host.http.serve(options.listen, (request, from) => tracker.answerHttp(request, from));
    let udp: UdpSocket;
    try {
      udp = await host.net.bindUdp(http.local, (message, from) => {
        const answer = tracker.answerUdp(message, from);
        if (answer !== undefined) udp.send(answer, from);
      });
    } catch (error) {
      await http.close();
      const isTaken = error instanceof HostError && error.code === 'address-in-use';
      if (isTaken && options.listen.port === 0 && tries < PORT_TRIES) continue;
      throw error;
    }
    tracker.sweep();
    return {
      local: http.local,
      get totals() {
        return tracker.table.totals;
      },
      close() {
        tracker.timer?.cancel();
        udp.close();
        return http.close();
      },
    };
  }
}

class Tracker {
  readonly table: SwarmTable;
  timer: Timer | undefined;
  readonly #host: Host;
  readonly #interval: number;
  readonly #secret: Uint8Array;

  constructor(host: Host, options: TrackerServerOptions) {
    this.#host = host;
    this.table = new SwarmTable(options);
    this.#interval = options.intervalSeconds ?? 120;
    this.#secret = host.random.bytes(32);
  }

  sweep(): void {
    const { clock } = this.#host;
    this.table.expire(clock.now() - Math.max(MIN_EXPIRY_MS, 2_000 * this.#interval));
    this.timer = clock.setTimer(SWEEP_MS, () => this.sweep());
  }

  answerHttp(request: Request, from: Address): Response {
    const { pathname, search, searchParams } = new URL(request.url);
    if (pathname !== '/announce' && pathname !== '/scrape')
      return new Response('This is a BitTorrent tracker. Its announce URL ends in /announce.\n', {
        status: 404,
      });
    const infoHashes = infoHashesIn(search);
    try {
      if (infoHashes[0] === undefined) throw new TrackerError('refused', 'Send an info_hash of 20 bytes.');
      if (pathname === '/scrape') return this.#scrapeHttp(infoHashes);
      const event = (['completed', 'stopped'] as const).find((name) => name === searchParams.get('event'));
      const numberOf = (name: string) => Number(/^\d+$/.exec(searchParams.get(name) ?? '')?.[0]);
      const announce: AnnounceRequest = {
        infoHash: infoHashes[0],
        peerId: new Uint8Array(20),
        uploadedBytes: 0,
        downloadedBytes: 0,
        port: numberOf('port'),
        leftBytes: numberOf('left'),
        event,
        peersWanted: numberOf('numwant') >= 0 ? numberOf('numwant') : undefined,
      };
      const peers = this.table.announce(announce, from.host, this.#host.clock.now());
      const { seeds, leeches } = this.table.counts(announce.infoHash);
      const ofLength = (bytes: number) => concatBytes(peers.filter(({ length }) => length === bytes));
      const counts = { complete: seeds, incomplete: leeches };
      return bencoded({ ...counts, interval: this.#interval, peers: ofLength(6), peers6: ofLength(18) });
    } catch (error) {
      if (!(error instanceof TrackerError)) throw error;
      return bencoded({ 'failure reason': error.message });
    }
  }

  /** Builds the bencoding by hand, because its keys are binary. */
  #scrapeHttp(infoHashes: readonly Uint8Array[]): Response {
    const unique = new Map(
      infoHashes.slice(0, MAX_SCRAPED).map((hash) => [String.fromCharCode(...hash), hash]),
    );
    const entries = [...unique.keys()].sort().flatMap((key) => {
      const { seeds, leeches, downloads } = this.table.counts(unique.get(key)!);
      const counts = { complete: seeds, downloaded: downloads, incomplete: leeches };
      return [encodeBencode(unique.get(key)!), encodeBencode(counts)];
    });
    const text = new TextEncoder();
    return new Response(concatBytes([text.encode('d5:filesd'), ...entries, text.encode('ee')]).slice());
  }

  /** A sender without a connection id may be forged. It gets no response that is longer than its request. */
  answerUdp(message: Uint8Array, from: Address): Uint8Array | undefined {
    const request = decodeRequest(message);
    if (request === undefined) return undefined;
    const { action, connectionId, transactionId } = request;
    const period = Math.floor(this.#host.clock.now() / ID_PERIOD_MS);
    const idAt = (at: number) =>
      this.#host.compute
        .hmacSha256(this.#secret, new TextEncoder().encode(`${at} ${from.host}`))
        .subarray(0, 8);
    if (action === actions.connect)
      return connectionId === PROTOCOL_ID
        ? encodeResponse({ action, transactionId, body: idAt(period) })
        : undefined;
    const isConnected = [period, period - 1].some((at) => viewOf(idAt(at)).getBigUint64(0) === connectionId);
    try {
      if (!isConnected) throw new TrackerError('refused', 'Connect again.');
      return encodeResponse({ action, transactionId, body: this.#bodyFor(request, from) });
    } catch (error) {
      if (!(error instanceof TrackerError)) throw error;
      const body = new TextEncoder().encode(error.message);
      const response = encodeResponse({ action: actions.error, transactionId, body });
      return isConnected ? response : response.subarray(0, message.length);
    }
  }

  #bodyFor({ action, body }: UdpRequest, from: Address): Uint8Array {
    if (action === actions.scrape) {
      const length = Math.min(MAX_SCRAPED, Math.floor(body.length / 20));
      const countsAt = (index: number) => this.table.counts(body.subarray(20 * index, 20 * index + 20));
      return concatBytes(Array.from({ length }, (_, index) => encodeCounts(countsAt(index))));
    }
    const announce = action === actions.announce ? decodeAnnounce(body) : undefined;
    if (announce === undefined) throw new TrackerError('refused', 'The request is not valid.');
    const compactBytes = addressFamily(from.host) === 4 ? 6 : 18;
    const peers = this.table.announce(announce, from.host, this.#host.clock.now(), compactBytes);
    const { seeds, leeches } = this.table.counts(announce.infoHash);
    return concatBytes([encodeWords(this.#interval, leeches, seeds), ...peers]);
  }
}

const bencoded = (value: EncodableValue) => new Response(encodeBencode(value).slice());

/** The valid `info_hash` values of a URL's query. URLSearchParams would decode their bytes as UTF-8. */
export function infoHashesIn(query: string): Uint8Array[] {
  const byteOf = (part: string) =>
    part.length === 3 ? Number.parseInt(part.slice(1), 16) : part.charCodeAt(0);
  return [...query.matchAll(/[?&]info_hash=([^&]*)/g)]
    .map(([, value]) => Uint8Array.from(value!.match(/%[0-9a-f]{2}|./gi) ?? [], byteOf))
    .filter(({ length }) => length === 20);
}
