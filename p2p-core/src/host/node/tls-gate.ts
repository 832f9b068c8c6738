/**
 * Performs a server's TLS handshakes within limits on bytes, time and memory. A client needs no token to start
 * a handshake, and can replay its first message for free. Node's own TLS server lets OpenSSL read the socket
 * directly, which leaves no place for such limits.
 */
import type { Socket } from 'node:net';
import { Duplex } from 'node:stream';
import type { SecureContext, TLSSocket } from 'node:tls';
import type { ServerIdentity } from '../host.ts';
import { FairQueue } from './fair-queue.ts';
import { clientOf } from './http-connections.ts';

/** A browser's post-quantum hello has about 2 kB. A HelloRetryRequest makes the client send a second hello. */
const MAX_HANDSHAKE_BYTES = 8 * 1024;
/** OpenSSL can hold over 200 kB for one unfinished handshake. */
const MAX_UNFINISHED = 512;
const HANDSHAKE_TIMEOUT_MS = 120_000;
const WRITE_PART_BYTES = 64 * 1024;
const EVENT_LOOP_SHARE = 1 / 4;
/** Other curves cost up to 5 ms per handshake. */
const CHEAP_CURVES = 'X25519:P-256';

export class TlsGate {
  readonly #context: SecureContext;
  readonly #queue = new FairQueue(EVENT_LOOP_SHARE);
  /** Connections whose handshake OpenSSL has started, oldest first. */
  readonly #unfinished = new Set<Socket>();

  constructor({ key, certificate }: ServerIdentity) {
    this.#context = process
      .getBuiltinModule('node:tls')
      .createSecureContext({ key, cert: certificate, minVersion: 'TLSv1.3', ecdhCurve: CHEAP_CURVES });
  }

  /** Calls `onSecure` when the handshake completes. Closes `raw` if it fails or exceeds a limit. */
  accept(raw: Socket, onSecure: (socket: TLSSocket) => void): void {
    const close = (): void => void raw.destroy();
    const timer = setTimeout(close, HANDSHAKE_TIMEOUT_MS).unref();
    let encrypted: Duplex | undefined;
    let bytesLeft = MAX_HANDSHAKE_BYTES;
    let isSecure = false;
    let isQueued = false;
    let dequeue: (() => void) | undefined;

    const release = (): void => {
      clearTimeout(timer);
      dequeue?.();
      this.#unfinished.delete(raw);
      raw.off('readable', schedule).off('end', close);
    };
    const schedule = (): void => {
      // Only the client's last handshake message can arrive together with a request.
      if (encrypted === undefined && raw.readableLength > bytesLeft) return void raw.destroy();
      if (isQueued) return;
      isQueued = true;
      dequeue = this.#queue.add(clientOf(raw), step);
    };
    const step = (): void => {
      isQueued = false;
      const chunk: Uint8Array | null = raw.read(Math.min(raw.readableLength, bytesLeft));
      if (chunk === null || raw.destroyed) return;
      bytesLeft -= chunk.length;
      encrypted ??= this.#start(raw, (socket) => {
        isSecure = true;
        release();
        onSecure(socket);
      });
      // Unlike `push`, this always runs OpenSSL at once, so the queue can measure the time.
      encrypted.emit('data', chunk);
      if (isSecure) forward(raw, encrypted);
      else if (bytesLeft === 0) close();
    };
    raw.on('readable', schedule).on('end', close).on('error', close).on('close', release);
  }

  /** Creates the TLS socket. Returns its encrypted side, which writes to `raw` but does not read it yet. */
  #start(raw: Socket, onSecure: (socket: TLSSocket) => void): Duplex {
    for (const oldest of this.#unfinished) {
      if (this.#unfinished.size < MAX_UNFINISHED) break;
      this.#unfinished.delete(oldest.destroy());
    }
    this.#unfinished.add(raw);
    const encrypted = new Duplex({
      read: () => void raw.resume(),
      writev: (parts, done) => void raw.write(Buffer.concat(parts.map(({ chunk }) => chunk)), () => done()),
      final: (done) => void raw.end(() => done()),
    });
    const { TLSSocket } = process.getBuiltinModule('node:tls');
    const socket = new TLSSocket(encrypted, { isServer: true, secureContext: this.#context });
    for (const name of ['remoteAddress', 'remotePort', 'localAddress', 'localPort'] as const)
      Object.defineProperty(socket, name, { value: raw[name] });
    // Outside Node's TLS server, a socket reports invalid records only through '_tlsError'.
    for (const event of ['_tlsError', 'error', 'close']) socket.on(event, () => raw.destroy());
    raw.on('close', () => socket.destroy());
    encryptInParts(socket);
    socket.once('secure', () => onSecure(socket));
    return encrypted;
  }
}

/** Passes on all further input, with back-pressure. */
function forward(raw: Socket, encrypted: Duplex): void {
  raw.on('data', (chunk) => encrypted.push(chunk) || raw.pause());
  raw.on('end', () => encrypted.push(null));
}

/**
 * Encrypts large writes only as fast as the client reads. Otherwise TLS keeps several copies of an unread
 * response, and `UnreadResponses` counts only one. Node's HTTP server sends bodies through `_writev`.
 */
function encryptInParts(socket: TLSSocket): void {
  const writev = socket._writev!.bind(socket);
  socket._writev = (writes, done) => {
    if (writes.every(({ chunk }) => chunk.length <= WRITE_PART_BYTES)) return writev(writes, done);
    const left: Buffer[] = writes.map(({ chunk, encoding }) =>
      typeof chunk === 'string' ? Buffer.from(chunk, encoding) : chunk,
    );
    const writeNext = (error?: Error | null): void => {
      const bytes = left.shift();
      if (error || bytes === undefined || socket.destroyed) return void done(error);
      if (bytes.length > WRITE_PART_BYTES) left.unshift(bytes.subarray(WRITE_PART_BYTES));
      writev([{ chunk: bytes.subarray(0, WRITE_PART_BYTES), encoding: 'binary' }], writeNext);
    };
    writeNext();
  };
}
