/**
 * Opens and accepts peer connections with the node's encryption policy. After the handshake, a plain stream uses
 * the Host's own data path. An encrypted one goes through `overStream`.
 */

import {
  type Address,
  type ByteStream,
  type ConnectOptions,
  type Host,
  type HostError,
  type Network,
  overStream,
  type TcpConnection,
  type TcpHandler,
  type Timer,
} from '@skep/host';
import { concatBytes, equalBytes } from '@skep/host/bytes';
import { WireError } from '../wire/peer-messages.ts';
import {
  type Agreement,
  failure,
  type Handshake,
  initiate,
  MAX_PADDING_BYTES,
  type Need,
  obfuscatedName,
  respond,
  type Side,
} from './handshake.ts';
import type { Rc4 } from './rc4.ts';

/**
 * - `off`: uses only plain connections.
 * - `prefer`: accepts both kinds. It calls with an encrypted handshake, and calls again without one if that fails.
 *   It encrypts the data after the handshake only if the other side wants that.
 * - `require`: encrypts every byte of every peer connection.
 */
export type EncryptionPolicy = 'off' | 'prefer' | 'require';

/** The user of a connection. */
export interface Endpoint extends TcpHandler {
  readonly isClosed: boolean;
  /** Sets the connection to use. A later call replaces it, but only before any byte has passed. */
  attach(tcp: TcpConnection): void;
  close(reason: string, code: 'protocol'): void;
}

const plainStart = new TextEncoder().encode('\x13BitTorrent protocol');
/** Some clients without encryption stay silent instead of closing the connection. */
const ANSWER_TIMEOUT_MS = 4_000;
/** The time to connect on each of two networks. Both attempts must fit into the handshake timeout. */
const ATTEMPT_TIMEOUT_MS = 3_500;
const nothing = new Uint8Array();

export class Connector {
  readonly #host: Host;
  readonly #policy: EncryptionPolicy;
  readonly #networks: readonly Network[];
  /** Infohashes by `obfuscatedName`. */
  readonly #torrents = new Map<string, Uint8Array>();

  /** Calls use the first of `networks`, and the second one if that fails. */
  constructor(host: Host, policy: EncryptionPolicy, networks: readonly Network[] = [host.net]) {
    this.#host = host;
    this.#networks = networks;
    this.#policy = policy;
  }

  /** Lets callers ask for this torrent in an encrypted handshake. */
  serve(infoHash: Uint8Array): void {
    this.#torrents.set(obfuscatedName(this.#host, infoHash), infoHash);
  }

  forget(infoHash: Uint8Array): void {
    this.#torrents.delete(obfuscatedName(this.#host, infoHash));
  }

  connect(remote: Address, endpoint: Endpoint, infoHash: Uint8Array, options: ConnectOptions): void {
    const [first, second] = this.#networks;
    if (second === undefined) {
      this.#call(first!, remote, endpoint, infoHash, options);
      return;
    }
    const brief = { ...options, timeoutMs: ATTEMPT_TIMEOUT_MS };
    const twice: Endpoint = new SecondChance(endpoint, () =>
      this.#call(second, remote, twice, infoHash, brief),
    );
    this.#call(first!, remote, twice, infoHash, brief);
  }

  #call(
    net: Network,
    remote: Address,
    endpoint: Endpoint,
    infoHash: Uint8Array,
    options: ConnectOptions,
  ): void {
    const connectPlainly = () => endpoint.attach(net.connectTcp(remote, endpoint, options));
    if (this.#policy === 'off') {
      connectPlainly();
      return;
    }
    const allowsPlain = this.#policy === 'prefer';
    const start = (side: Side) => initiate(side, infoHash);
    const fallBack = allowsPlain ? connectPlainly : undefined;
    const layer = new EncryptionLayer(this.#host, endpoint, {
      isOutgoing: true,
      allowsPlain,
      start,
      fallBack,
    });
    layer.attach(net.connectTcp(remote, layer, options));
  }

  /** Returns the handler for an incoming connection. */
  accept(tcp: TcpConnection, endpoint: Endpoint): TcpHandler {
    if (this.#policy === 'off') {
      endpoint.attach(tcp);
      return endpoint;
    }
    const start = (side: Side) => respond(side, (name) => this.#torrents.get(name));
    const allowsPlain = this.#policy === 'prefer';
    const layer = new EncryptionLayer(this.#host, endpoint, { isOutgoing: false, allowsPlain, start });
    layer.attach(tcp);
    return layer;
  }
}

/**
 * Calls once more if a connection ends before the peer's first message. An open connection is no proof of success:
 * libtorrent without TCP accepts the call, and then closes it.
 */
class SecondChance implements Endpoint {
  readonly #endpoint: Endpoint;
  readonly #callAgain: () => void;
  #hasHeard = false;
  #firstEnd: { readonly error: HostError | undefined } | undefined;

  constructor(endpoint: Endpoint, callAgain: () => void) {
    this.#endpoint = endpoint;
    this.#callAgain = callAgain;
  }

  get isClosed(): boolean {
    return this.#endpoint.isClosed;
  }

  attach(tcp: TcpConnection): void {
    this.#endpoint.attach(tcp);
  }

  close(reason: string, code: 'protocol'): void {
    this.#endpoint.close(reason, code);
  }

  onOpen(): void {
    this.#endpoint.onOpen?.();
  }

  onBytes(view: Uint8Array): number {
    this.#hasHeard = true;
    return this.#endpoint.onBytes(view);
  }

  onPayload(): void {
    this.#endpoint.onPayload?.();
  }

  onDrain(): void {
    this.#endpoint.onDrain?.();
  }

  onReadError(error: HostError): void {
    this.#endpoint.onReadError?.(error);
  }

  onClose(error?: HostError): void {
    if (this.#hasHeard || this.isClosed) this.#endpoint.onClose(error);
    else if (this.#firstEnd === undefined) {
      this.#firstEnd = { error };
      this.#callAgain();
    }
    // Silence says less about the peer than the first answer did.
    else this.#endpoint.onClose(error?.code === 'timeout' ? this.#firstEnd.error : error);
  }
}

interface LayerOptions {
  readonly isOutgoing: boolean;
  readonly allowsPlain: boolean;
  readonly start: (side: Side) => Handshake;
  /** Replaces an outgoing connection whose handshake has failed. */
  readonly fallBack?: (() => void) | undefined;
}

/** Runs the handshake, and then passes the events of a connection on. */
class EncryptionLayer implements TcpHandler {
  readonly #host: Host;
  readonly #endpoint: Endpoint;
  readonly #options: LayerOptions;
  #tcp!: TcpConnection;
  #running: { readonly handshake: Handshake; need: Need } | undefined;
  #timer: Timer | undefined;
  /** Set after the handshake. */
  #next: TcpHandler | undefined;
  #receiving: Rc4 | undefined;
  /**
   * Decrypted bytes that `#next` has not consumed. The first `#initialBytes` came with the handshake. The Host still
   * holds the others in encrypted form, so that its limits apply to them.
   */
  #unconsumed: Uint8Array = nothing;
  #initialBytes = 0;

  constructor(host: Host, endpoint: Endpoint, options: LayerOptions) {
    this.#host = host;
    this.#endpoint = endpoint;
    this.#options = options;
  }

  attach(tcp: TcpConnection): void {
    this.#tcp = tcp;
    this.#endpoint.attach(tcp);
  }

  onOpen(): void {
    if (!this.#options.isOutgoing) return;
    this.#start();
    if (this.#options.fallBack)
      this.#timer = this.#host.clock.setTimer(ANSWER_TIMEOUT_MS, () => this.#tcp.destroy());
  }

  onBytes(view: Uint8Array): number {
    if (this.#next !== undefined) return this.#pass(view);
    let at: number;
    try {
      at = this.#negotiate(view);
    } catch (error) {
      if (!(error instanceof WireError)) throw error;
      if (this.#options.fallBack) this.#tcp.destroy();
      else this.#endpoint.close(error.message, 'protocol');
      return view.length;
    }
    return this.#next === undefined ? at : at + this.#pass(view.subarray(at));
  }

  onPayload(): void {
    this.#next?.onPayload?.();
  }

  onDrain(): void {
    this.#next?.onDrain?.();
  }

  onReadError(error: HostError): void {
    this.#next?.onReadError?.(error);
  }

  onClose(error?: HostError): void {
    this.#timer?.cancel();
    this.#unconsumed = nothing;
    const { fallBack } = this.#options;
    if (fallBack && this.#running !== undefined && !this.#endpoint.isClosed) fallBack();
    else (this.#next ?? this.#endpoint).onClose(error);
  }

  #start(): void {
    const { start, allowsPlain } = this.#options;
    const handshake = start({ host: this.#host, allowsPlain, send: (bytes) => this.#tcp.send(bytes) });
    this.#running = { handshake, need: handshake.next().value as Need };
  }

  /** Returns the number of bytes that the handshake has consumed. */
  #negotiate(view: Uint8Array): number {
    this.#timer?.cancel();
    if (this.#running === undefined) {
      const start = view.subarray(0, plainStart.length);
      if (!equalBytes(start, plainStart.subarray(0, start.length))) this.#start();
      else if (start.length < plainStart.length) return 0;
      else if (this.#options.allowsPlain) this.#finish({ ciphers: undefined, initial: nothing });
      else throw failure('The peer does not use encryption.');
    }
    let at = 0;
    while (this.#running !== undefined) {
      const { handshake, need } = this.#running;
      const length = typeof need === 'number' ? need : lengthUntil(need, view.subarray(at));
      if (at + length > view.length) break;
      const step = handshake.next(view.slice(at, at + length));
      at += length;
      if (step.done) this.#finish(step.value);
      else this.#running.need = step.value;
    }
    return at;
  }

  #finish({ ciphers, initial }: Agreement): void {
    this.#running = undefined;
    this.#receiving = ciphers?.receiving;
    this.#unconsumed = initial;
    this.#initialBytes = initial.length;
    this.#next = this.#endpoint;
    if (ciphers !== undefined) {
      const connection = overStream(this.#host, encryptingStream(this.#tcp, ciphers.sending), this.#endpoint);
      this.#endpoint.attach(connection);
      this.#next = connection;
    }
    this.#next.onOpen?.();
  }

  #pass(view: Uint8Array): number {
    const next = this.#next!;
    if (this.#receiving === undefined && this.#unconsumed.length === 0) return next.onBytes(view);
    const fresh = view.subarray(this.#unconsumed.length - this.#initialBytes);
    const plain = concatBytes([this.#unconsumed, fresh]);
    const tail = plain.subarray(this.#unconsumed.length);
    this.#receiving?.apply(tail, tail);
    const consumed = next.onBytes(plain);
    const ofInitial = Math.min(consumed, this.#initialBytes);
    this.#initialBytes -= ofInitial;
    this.#unconsumed = plain.slice(consumed);
    return consumed - ofInitial;
  }
}

/** Returns the length up to the end of `marker`, or Infinity if it has not arrived yet. */
function lengthUntil(marker: Uint8Array, view: Uint8Array): number {
  for (let at = 0; at + marker.length <= view.length; at++) {
    if (at > MAX_PADDING_BYTES) throw failure('The peer uses neither BitTorrent nor its encryption.');
    if (view[at] === marker[0] && equalBytes(view.subarray(at, at + marker.length), marker))
      return at + marker.length;
  }
  return Number.POSITIVE_INFINITY;
}

function encryptingStream(tcp: TcpConnection, cipher: Rc4): ByteStream {
  return {
    remote: tcp.remote,
    local: tcp.local,
    highWaterBytes: tcp.highWaterBytes,
    get queuedBytes() {
      return tcp.queuedBytes;
    },
    send: (bytes) => tcp.send(cipher.apply(bytes)),
    holdInput: (isHeld) => tcp.holdInput(isHeld),
    close: () => tcp.close(),
    destroy: (error) => tcp.destroy(error),
  };
}
