/**
 * Peer exchange (BEP 11). A node tells its peers which others it has connected to or lost since its last message.
 * Private torrents do not use the extension (BEP 27).
 */

import {
  type Address,
  decodeCompactAddresses,
  encodeCompactAddress,
  formatAddress,
  isSharable,
} from '@skep/host';
import { concatBytes } from '@skep/host/bytes';
import { bytesOf, encodeBencode } from '../../wire/bencode.ts';
import { decodeExtensionDict } from '../../wire/extension-messages.ts';
import type { Extension, ExtensionContext, ExtensionPeer, ExtensionSession } from './extension.ts';

/** BEP 11 allows one message a minute, with 50 added and 50 dropped peers. */
const INTERVAL_MS = 60_000;
const MAX_LISTED = 50;
/** The first message may be longer. */
const MAX_READ = 200;
/** A node reads this many messages from a peer in any `INTERVAL_MS`, and ignores the rest. */
const MAX_MESSAGES = 2;
const SEED_FLAG = 0x02;

export const utPex: Extension = { name: 'ut_pex', start: (context) => new PexSession(context) };

interface Partner {
  /** The peers that we have told it about, by address. */
  readonly told: Map<string, Address>;
  nextMessageMs: number;
  /** The times of the last messages that we read. */
  readMs: number[];
}

class PexSession implements ExtensionSession {
  readonly #context: ExtensionContext;
  readonly #partners = new Map<ExtensionPeer, Partner>();

  constructor(context: ExtensionContext) {
    this.#context = context;
  }

  /** A magnet waits for its metadata, because the torrent may turn out to be private. */
  isOffered(): boolean {
    return this.#context.info()?.private === false;
  }

  onHandshake(peer: ExtensionPeer): void {
    if (!this.#partners.has(peer))
      this.#partners.set(peer, { told: new Map(), nextMessageMs: 0, readMs: [] });
  }

  onPeerLeft(peer: ExtensionPeer): void {
    this.#partners.delete(peer);
  }

  /** Ignores dropped peers. Another node's word is no reason to forget an address. */
  onMessage(peer: ExtensionPeer, payload: Uint8Array): void {
    const partner = this.#partners.get(peer);
    if (partner === undefined || !this.isOffered()) return;
    const nowMs = this.#context.host.clock.now();
    partner.readMs = partner.readMs.filter((atMs) => nowMs - atMs < INTERVAL_MS);
    if (partner.readMs.length >= MAX_MESSAGES) return;
    partner.readMs.push(nowMs);
    const dict = decodeExtensionDict(payload)?.dict;
    const read = (key: string, family: 4 | 6) =>
      decodeCompactAddresses(bytesOf(dict?.get(key))?.subarray(0, 18 * MAX_READ) ?? new Uint8Array(), family);
    const added = [...read('added', 4), ...read('added6', 6)].filter((address) => isFor(peer, address));
    this.#context.addPeers(added.slice(0, MAX_READ));
  }

  tick(nowMs: number): void {
    const due = [...this.#partners].filter(([, { nextMessageMs }]) => nowMs >= nextMessageMs);
    if (due.length === 0 || !this.isOffered()) return;
    const connected = new Map<string, ExtensionPeer>();
    for (const peer of this.#context.peers())
      if (peer.listenAddress !== undefined) connected.set(formatAddress(peer.listenAddress), peer);
    for (const [peer, partner] of due) {
      const message = news(peer, partner.told, connected);
      // Without news, check again soon, so that a new swarm does not wait a minute for its first message.
      partner.nextMessageMs = nowMs + (message === undefined ? INTERVAL_MS / 12 : INTERVAL_MS);
      if (message !== undefined) this.#context.send(peer, message);
    }
  }
}

/** Encodes the changes since `told`, and updates it. Returns undefined if there are none. */
function news(
  receiver: ExtensionPeer,
  told: Partner['told'],
  connected: ReadonlyMap<string, ExtensionPeer>,
): Uint8Array | undefined {
  const added = [...connected]
    .filter(([key, peer]) => peer !== receiver && !told.has(key) && isFor(receiver, peer.listenAddress!))
    .slice(0, MAX_LISTED);
  const dropped = [...told].filter(([key]) => !connected.has(key)).slice(0, MAX_LISTED);
  if (added.length + dropped.length === 0) return undefined;
  for (const [key, peer] of added) told.set(key, peer.listenAddress!);
  for (const [key] of dropped) told.delete(key);
  const fields: Record<string, Uint8Array> = {};
  for (const suffix of ['', '6']) {
    const isOfFamily = ({ host }: Address) => host.includes(':') === (suffix === '6');
    const peers = added.map(([, peer]) => peer).filter((peer) => isOfFamily(peer.listenAddress!));
    const compact = (addresses: Address[]) => concatBytes(addresses.map(encodeCompactAddress));
    fields[`added${suffix}`] = compact(peers.map((peer) => peer.listenAddress!));
    fields[`added${suffix}.f`] = Uint8Array.from(peers, (peer) => (peer.isSeed ? SEED_FLAG : 0));
    fields[`dropped${suffix}`] = compact(dropped.map(([, address]) => address).filter(isOfFamily));
  }
  return encodeBencode(fields);
}

function isFor(peer: ExtensionPeer, address: Address): boolean {
  return isSharable(address.host, peer.address.host);
}
