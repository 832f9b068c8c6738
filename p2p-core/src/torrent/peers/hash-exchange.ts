/** Handles a torrent's hash messages (BEP 52): it fetches missing piece layers and answers requests. */
import type { Host } from '@skep/host';
import { missingLayers } from '../../metainfo/piece-hashes.ts';
import type { HashMessage, HashRange } from '../../wire/hash-messages.ts';
import { HashServer } from '../hashes/hash-server.ts';
import { LayerFetch } from '../hashes/layer-fetch.ts';
import type { LocalContent } from '../storage/local-content.ts';
import type { Peer } from './peer.ts';

/** Limits the answers that one batch of requests can start before any is queued. Each takes about 16 KiB. */
const MAX_PENDING_ANSWERS = 32;

export interface HashExchangeComponents {
  readonly host: Host;
  readonly content: LocalContent;
  readonly peers: ReadonlySet<Peer>;
}

export class HashExchange {
  readonly #parts: HashExchangeComponents;
  #fetch: { readonly layers: LayerFetch<Peer>; readonly onDone: () => void } | undefined;
  #server: HashServer | undefined;
  #pendingAnswers = 0;
  /** These wait for the next tick, because libtorrent repeats a rejected request at once. */
  readonly #rejections: { readonly peer: Peer; readonly range: HashRange }[] = [];

  constructor(components: HashExchangeComponents) {
    this.#parts = components;
  }

  /** Calls `onDone` once the content's `info` has all the hashes that it needs, which may be at once. */
  fetchLayers(onDone: () => void): void {
    const { host, content } = this.#parts;
    if (missingLayers(content.info!).length === 0) {
      onDone();
      return;
    }
    this.#fetch = { layers: new LayerFetch(host.compute, content.info!), onDone };
    this.tick();
  }

  /** Call this every second. */
  tick(): void {
    for (const { peer, range } of this.#rejections.splice(0))
      peer.connection.send({ type: 'hash-reject', range });
    if (this.#fetch !== undefined) for (const peer of this.#parts.peers) this.request(peer);
  }

  /** Asks the peer for missing layers, if there are any. */
  request(peer: Peer): void {
    for (const range of this.#fetch?.layers.requestsFor(peer, this.#parts.host.clock.now()) ?? [])
      peer.connection.send({ type: 'hash-request', range });
  }

  onPeerLeft(peer: Peer): void {
    this.#fetch?.layers.removePeer(peer);
  }

  /** Throws WireError for false hashes. */
  onMessage(peer: Peer, message: HashMessage): void {
    if (message.type === 'hash-request') return void this.#answer(peer, message.range);
    if (this.#fetch === undefined) return;
    const { layers, onDone } = this.#fetch;
    if (message.type === 'hashes') layers.received(peer, message.range, message.hashes);
    else layers.rejected(peer, message.range, this.#parts.host.clock.now());
    if (!layers.isComplete) return void this.request(peer);
    this.#fetch = undefined;
    this.#parts.content.addLayers(layers.layers);
    onDone();
  }

  async #answer(peer: Peer, range: HashRange): Promise<void> {
    const { originalInfo: info, store } = this.#parts.content;
    let hashes: Uint8Array | undefined;
    if (info?.v2 !== undefined && !peer.isCongested && this.#pendingAnswers < MAX_PENDING_ANSWERS) {
      if (this.#server?.info !== info) this.#server = new HashServer(this.#parts.host.compute, info);
      this.#pendingAnswers++;
      // Only a peer that may download may make us read from the disk.
      hashes = await this.#server.answer(range, peer.upload.amChoking ? undefined : store);
      this.#pendingAnswers--;
    }
    if (hashes !== undefined) peer.connection.send({ type: 'hashes', range, hashes });
    else if (this.#rejections.length < MAX_PENDING_ANSWERS) this.#rejections.push({ peer, range });
    else peer.connection.send({ type: 'hash-reject', range });
  }
}
