/**
 * The Host interface provides time, randomness, networking and storage.
 *
 * Protocol code does all I/O through a Host. The same code therefore runs on real sockets (NodeHost), in
 * virtual time (SimHost) and with injected faults (ShapedHost). The tests in `compliance/` check each
 * implementation.
 *
 * General rules:
 * - A callback never runs inside the call that registered it.
 * - Callbacks must not throw. If one does, the Host reports the error to its `onUncaught` option and destroys
 *   the affected socket.
 * - Operations fail with a HostError. "Rejects with `not-found`" refers to its `code`.
 * - Times are in milliseconds, sizes in bytes and rates in bytes per second.
 */
import type { Databases } from './sql.ts';
import type { Uplink } from './uplink.ts';

export type { Database, Databases, SqlRow, SqlStatement, SqlValue } from './sql.ts';

/**
 * The outside world of a node: its clock, random numbers, network and disk. Protocol code uses nothing else, so
 * the same code runs on a real computer and in the simulator. `createNodeHost` returns the real one. Times are in
 * milliseconds, and sizes in bytes. A failed operation reports a `HostError`.
 */
export interface Host {
  readonly clock: Clock;
  readonly random: Random;
  readonly net: Network;
  readonly http: Http;
  readonly files: Files;
  readonly databases: Databases;
  readonly payload: Payload;
  readonly compute: Compute;
}

/** The reason of a `HostError`. The codes are the same on each operating system, and in the simulator. */
export type HostErrorCode =
  | 'refused'
  | 'timeout'
  | 'reset'
  | 'unreachable'
  | 'blocked'
  | 'closed'
  | 'address-in-use'
  | 'address-unavailable'
  | 'name-not-found'
  | 'not-found'
  | 'exists'
  | 'locked'
  | 'permission'
  | 'untrusted'
  | 'disk-full'
  | 'damaged'
  | 'too-large'
  | 'unsafe-path'
  | 'io';

/** An I/O error. Callers branch on `code`; `message` is for the user. */
export class HostError extends Error {
  readonly code: HostErrorCode;
  constructor(code: HostErrorCode, message: string, options?: ErrorOptions) {
    super(message, options);
    this.name = 'HostError';
    this.code = code;
  }
}

// ---------------------------------------------------------------- time and randomness

/** The time and the timers of a `Host`. In the simulator, the time is virtual. */
export interface Clock {
  /** Monotonic milliseconds since an arbitrary origin. Unaffected by changes to the system clock. */
  now(): number;
  /** Milliseconds since the Unix epoch on this machine's clock. May jump forwards or backwards. */
  wallTime(): number;
  /** Calls `callback` once, after at least `delayMs`. Timers that are due together fire in creation order. */
  setTimer(delayMs: number, callback: () => void): Timer;
}

/** A callback that a `Clock` will call later. */
export interface Timer {
  /** Prevents the callback from running. Safe to call twice, or after the timer has fired. */
  cancel(): void;
}

/** The random numbers of a `Host`. In the simulator, the same seed gives the same numbers. */
export interface Random {
  /** Returns random bytes: cryptographically strong on a NodeHost, seeded on a SimHost. */
  bytes(length: number): Uint8Array;
  /** Uniform in [0, 1). Not for secrets. */
  float(): number;
}

// ---------------------------------------------------------------- network

/** `host` is an IPv4 or IPv6 literal without brackets. Resolve names with `Network.resolve` first. */
export interface Address {
  readonly host: string;
  readonly port: number;
}

/** Settings for one outgoing TCP connection. */
export interface ConnectOptions {
  readonly timeoutMs?: number;
  /**
   * The source address. The connection fails with `address-unavailable` if this machine cannot use it.
   * @default the machine's main address
   */
  readonly localHost?: string;
}

/** The TCP and UDP sockets of a `Host`, and its lookup of names. */
export interface Network extends Partial<Uplink> {
  /** Starts connecting and returns immediately. Calls `onOpen` on success and `onClose` on failure. */
  connectTcp(remote: Address, handler: TcpHandler, options?: ConnectOptions): TcpConnection;
  /**
   * Port 0 selects a free port. `accept` returns the handler for each incoming connection. Rejects with
   * `address-in-use`.
   */
  listenTcp(local: Address, accept: (connection: TcpConnection) => TcpHandler): Promise<TcpListener>;
  /**
   * Port 0 selects a free port, and `::` serves both address families. `message` is valid only during the
   * callback; copy it to keep it.
   */
  bindUdp(local: Address, onMessage: UdpHandler): Promise<UdpSocket>;
  /**
   * Joins a multicast group on the interface with address `host`, or on all interfaces for `0.0.0.0` and
   * `::`. The socket sends on the same interfaces and also receives its own messages. Other programs may
   * share the port. Rejects with `address-unavailable` if multicast is not available.
   */
  joinMulticast(group: Address, host: string, onMessage: UdpHandler): Promise<UdpSocket>;
  /** Resolves a host name to one or more IP literals, IPv4 first. Rejects with `name-not-found`. */
  resolve(name: string): Promise<readonly string[]>;
}

/** A port that accepts TCP connections. */
export interface TcpListener {
  readonly local: Address;
  /** Stops accepting connections. Existing connections stay open. */
  close(): Promise<void>;
}

/** Receives one datagram, with the address of its sender. */
export type UdpHandler = (message: Uint8Array, from: Address) => void;

/** A bound UDP port. */
export interface UdpSocket {
  readonly local: Address;
  /** Sends a copy of `message`. Delivery is not guaranteed, and errors are not reported. */
  send(message: Uint8Array, to: Address): void;
  close(): void;
}

/** Receives the events of a connection. Bytes arrive in order. `onClose` is always the last call. */
export interface TcpHandler {
  onOpen?(): void;
  /**
   * Receives all unconsumed bytes and returns how many it consumed. `view` is valid only during the call.
   *
   * The Host buffers the rest and passes it again when more bytes arrive. Above 2 MiB, it destroys the
   * connection with `too-large`. A handler must call `destroy` if it can never consume the input.
   */
  onBytes(view: Uint8Array): number;
  /** All bytes requested with `receivePayload` are now in the target buffer. */
  onPayload?(): void;
  /** `queuedBytes` exceeded `highWaterBytes` and has now fallen below half of it. */
  onDrain?(): void;
  /**
   * The peer has finished sending. A handler that implements this method must call `close` when it has
   * finished sending too. Without this method, the connection closes automatically.
   */
  onEnd?(): void;
  /** A block passed to `sendBlocks` could not be read. The Host then destroys the connection. */
  onReadError?(error: HostError): void;
  /** Called exactly once, when the connection has closed. `error` is undefined after a clean close. */
  onClose(error?: HostError): void;
}

/** One end of a TCP connection. Its `TcpHandler` receives the incoming data. */
export interface TcpConnection {
  readonly remote: Address;
  readonly local: Address;
  /**
   * Bytes from `send` and `sendBlocks` that are still waiting to be sent. A tiny block may count as more than
   * its length, because it needs a whole buffer.
   */
  readonly queuedBytes: number;
  /** Back-pressure threshold. When `queuedBytes` exceeds it, stop sending and wait for `onDrain`. */
  readonly highWaterBytes: number;
  /** Takes ownership of `bytes`: the caller must not change them afterwards. Ignored once closed. */
  send(bytes: Uint8Array): void;
  /**
   * Sends each block's header, followed by its bytes from `content`. Shares one ordered queue with `send`.
   * Adjacent blocks are read together.
   */
  sendBlocks(content: Content, blocks: readonly OutgoingBlock[]): void;
  /**
   * Writes the next `length` bytes of the stream to `target` at `targetOffset`, bypassing `onBytes`. The Host
   * then calls `onPayload` and resumes `onBytes`. It discards the bytes if `target` is undefined or released.
   *
   * Call this only from `onBytes`, and return immediately afterwards. The payload starts after the bytes
   * which that `onBytes` call consumes.
   */
  receivePayload(length: number, target: PieceBuffer | undefined, targetOffset: number): void;
  /**
   * Pauses or resumes delivery to the handler. During a pause, network buffers fill up and then block the
   * sender. Resuming delivers unconsumed bytes again, asynchronously.
   */
  holdInput(isHeld: boolean): void;
  /** Sends the queued bytes and closes the connection. `onClose` follows. */
  close(): void;
  /** Closes immediately and discards the queued bytes. `onClose` follows. */
  destroy(error?: HostError): void;
}

/** A part of a torrent's content to send. `offset` and `length` are in bytes, within the whole `Content`. */
export interface OutgoingBlock {
  /** Message header to send before the block. The Host takes ownership of it. */
  readonly header: Uint8Array;
  readonly offset: number;
  readonly length: number;
}

// ---------------------------------------------------------------- HTTP

/** The HTTP client and server of a `Host`. */
export interface Http {
  /**
   * Sends one request and decompresses its response. Ignores credentials in the URL, and returns a redirect as
   * the response; `webFetch` handles both. The caller must read or cancel the body.
   *
   * Rejects with HostError, which names no more of the URL than its origin. The code is `untrusted` if the
   * server's certificate fails verification.
   */
  fetch(url: string, init?: HttpInit): Promise<Response>;
  /**
   * The same as `fetch`, for a Host on which a `Response` is expensive. Node loads its whole `fetch` library
   * for the first one, which would slow the start of every download.
   */
  fetchPlain?(url: string, init?: HttpInit): Promise<PlainResponse>;
  /** Starts an HTTP server. Supports streaming response bodies. Rejects with `address-in-use`. */
  serve(local: Address, handler: HttpHandler, options?: HttpServerOptions): Promise<HttpServer>;
}

/** The parts of a `Response` that a download needs. */
export interface PlainResponse {
  readonly ok: boolean;
  readonly status: number;
  readonly headers: { get(name: string): string | null };
  readonly body: ReadableStream<Uint8Array> | null;
}

/** Settings for one HTTP request. */
export interface HttpInit {
  readonly method?: string;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: string | Uint8Array;
  /** On a real Host, a body that is read only as fast as the server takes it. If it throws, the request breaks off. */
  readonly bodyStream?: AsyncIterable<Uint8Array>;
  /** Timeout for the whole request, including the response body. Use Infinity for streams. @default 30000 */
  readonly timeoutMs?: number;
  /**
   * On a real Host, receives the bytes of both bodies that have been sent and read so far. `timeoutMs` then limits only the time
   * without progress, so a large transfer can take as long as it needs.
   */
  readonly onProgress?: ((bytes: { readonly sent: number; readonly received: number }) => void) | undefined;
  readonly signal?: AbortSignal;
  /** On a real Host, sends the request to this Unix domain socket instead of the URL's address. */
  readonly socketFile?: string;
  /** On a real Host, connects from the same address as TCP connections do, so that it cannot bypass a VPN. */
  readonly isFromOutgoingHost?: boolean;
  /** On a real Host, uses only this address family for a host name. @default any */
  readonly family?: 4 | 6 | undefined;
  /** Receives each IP address that the request may go to, in canonical form. Throws HostError to refuse it. */
  readonly checkAddress?: (ip: string) => void;
}

/** Settings for an HTTP server. */
export interface HttpServerOptions {
  /** Serves HTTPS only. @default plain HTTP */
  readonly tls?: ServerIdentity;
  /** Bounds a real server's memory. At the limit, the server closes new connections. @default 4096 */
  readonly maxConnections?: number;
}

/** The server's TLS key and certificate, in PEM format. */
export interface ServerIdentity {
  readonly key: string;
  readonly certificate: string;
}

/**
 * The request body has no size limit and is streamed as the handler reads it. The client receives the
 * response even if the handler does not read the body.
 */
export type HttpHandler = (request: Request, remote: Address) => Response | Promise<Response>;

/** A running HTTP server. */
export interface HttpServer {
  readonly local: Address;
  /** Stops listening and closes all connections, including streams and pending requests. */
  close(): Promise<void>;
}

// ---------------------------------------------------------------- files

/** Small files, read and written whole. Payload goes through `Payload`. */
export interface Files {
  /** Rejects with `not-found`, or with `too-large` before reading a file that exceeds `maxBytes`. */
  read(path: string, maxBytes: number): Promise<Uint8Array>;
  /**
   * Creates or replaces a file atomically: a crash leaves either the old or the new content. Once this
   * resolves, the new content survives power loss. Creates missing parent directories.
   */
  writeAtomic(path: string, bytes: Uint8Array): Promise<void>;
  /**
   * Appends to a file, creating it if needed. Does not sync, so a crash may lose the end of the data. Calls
   * on one path take effect in order.
   */
  append(path: string, bytes: Uint8Array): Promise<void>;
  /** Creates a file, or rejects with `exists`. Only one of several concurrent calls succeeds. */
  createExclusive(path: string, bytes: Uint8Array): Promise<void>;
  /** Lists a directory, sorted by name in code-unit order. Rejects with `not-found`. */
  list(path: string): Promise<readonly FileEntry[]>;
  /** Follows symbolic links. Returns undefined if the file is missing. */
  stat(path: string): Promise<FileStat | undefined>;
  /** Creates a directory and its parents, unless they exist. */
  makeDirectory(path: string): Promise<void>;
  /**
   * Returns a symbolic link's target, absolute or relative to the link's directory. Rejects with `not-found`
   * or `io`.
   */
  readLink(path: string): Promise<string>;
  /** Removes a file or a directory tree. Ignores a missing path. */
  remove(path: string): Promise<void>;
  /** Returns the free space on the disk that holds `directory`. Rejects with `not-found`. */
  freeBytes(directory: string): Promise<number>;
  /** Returns the file name rules of a directory, or of its nearest existing parent. */
  nameRules(directory: string): Promise<NameRules>;
  /**
   * Locks a path against all other processes and Hosts on this machine. The path need not exist, and nothing
   * is written to it. The lock lasts until `release` or process exit. Rejects with `locked`.
   */
  lock(path: string): Promise<FileLock>;
}

/**
 * - `linux`: a name may contain any byte except '/' and NUL.
 * - `macos`: names are Unicode and case-insensitive.
 * - `windows`: like `macos`, and some characters and names are reserved.
 */
export type NameRules = 'linux' | 'macos' | 'windows';

/** An exclusive lock on a file, which lasts until `release`. */
export interface FileLock {
  release(): Promise<void>;
}

/** One entry of a directory. */
export interface FileEntry {
  /** Names and paths encode invalid UTF-8 bytes as lone surrogates (see `decodeFileName`). */
  readonly name: string;
  readonly kind: 'file' | 'directory' | 'link' | 'other';
}

/** The kind, size and time of a file. */
export interface FileStat {
  readonly kind: 'file' | 'directory' | 'other';
  readonly sizeBytes: number;
  readonly modifiedMs: number;
  /** Whether the owner may execute the file. */
  readonly isExecutable: boolean;
  /**
   * A fingerprint that changes when the file is modified or replaced. The part before the first colon is the
   * file ID, which survives in-place changes. The ID is empty on file systems with imprecise metadata, where
   * the fingerprint can miss a change.
   */
  readonly identity: string;
  /** True if writes through a memory mapping may leave `identity` unchanged. @default false */
  readonly hidesWrites?: true;
}

// ---------------------------------------------------------------- payload

/** The data path. The Host moves payload bytes; protocol code refers to them only by offset and length. */
export interface Payload {
  /** Opens a list of files as one contiguous byte range. Opening creates no files. */
  openContent(layout: ContentLayout): Promise<Content>;
  /** Takes a buffer for one piece from a pool. Call `release` on it exactly once. */
  allocatePiece(length: number): PieceBuffer;
  /**
   * Copies `bytes`, which must fit, into a piece. A released piece discards them.
   * For transports and padding. Protocol code receives payload with `receivePayload`.
   */
  fillPiece(piece: PieceBuffer, offset: number, bytes: Uint8Array): void;
}

/** The files of a torrent on disk, in the order in which they form its `Content`. */
export interface ContentLayout {
  /** The directory that contains all files. The Host never opens a file outside it. */
  readonly root: string;
  readonly files: readonly ContentFile[];
  /** Symbolic links for `createFiles` (BEP 47). Both paths are relative to `root`. @default none */
  readonly links?: readonly { readonly path: string; readonly target: string }[];
  /** Makes writes reject with `permission`. */
  readonly readOnly?: boolean;
}

/** One file of a `ContentLayout`. Its `length` is in bytes. */
export interface ContentFile {
  /** Sanitised, '/'-separated path relative to the root. Paths that escape it fail with `unsafe-path`. */
  readonly path: string;
  readonly length: number;
  /** Zeros that are part of the content but not on disk (BEP 47). */
  readonly isPadding?: boolean;
  /** `createFiles` makes it executable (BEP 47). */
  readonly isExecutable?: boolean;
}

/** The bytes of a file that `storePiece` must not change: `all` bytes, or only the non-zero `data`. */
export type Protection = 'all' | 'data';

/** Settings for `Content.createFiles`. */
export interface CreateOptions {
  /** Layout indexes of the files to skip. @default none */
  readonly except?: ReadonlySet<number>;
  /**
   * Called with the layout indexes of the newly created files, before any file is resized. If it rejects, no
   * file is resized.
   */
  readonly onCreated?: (created: ReadonlySet<number>) => Promise<void>;
}

/** The files of a torrent as one sequence of bytes. Offsets and lengths refer to that sequence. */
export interface Content {
  readonly length: number;
  /**
   * Writes the piece at `offset` if its hash equals `digest`. Creates sparse files as needed. The caller may
   * release the buffer once this settles. `isUnwanted` says that no connected peer lacks the piece, so a Host
   * need not keep it in the page cache.
   *
   * Rejects with `disk-full`, `not-found` (missing root), `permission` or `io`. Treat the whole piece as not
   * stored in that case.
   */
  storePiece(
    piece: PieceBuffer,
    offset: number,
    algorithm: PieceAlgorithm,
    digest: Uint8Array,
    isUnwanted?: boolean,
  ): Promise<'stored' | 'corrupt'>;
  /** Reads into a new array; protocol code uses `sendBlocks`. May reject with `closed` after an abort. */
  read(offset: number, length: number, signal?: AbortSignal): Promise<Uint8Array>;
  /** Reopens the files with these layout indexes. Call it after they were replaced or removed. */
  reopen(files: readonly number[]): void;
  /**
   * Protects the files with these layout indexes. `storePiece` rejects with `exists` if it would change
   * protected bytes.
   */
  protect(files: readonly number[], protection: Protection): void;
  /**
   * Hashes a range without stalling timers. Rejects with `not-found` if part of the range is missing.
   *
   * After a disk error, the page cache may hold data that never reached the disk. Set `source` to `disk` to
   * bypass the cache, on file systems that support this.
   */
  hashRange(
    offset: number,
    length: number,
    algorithm: PieceAlgorithm,
    source?: 'memory' | 'disk',
  ): Promise<Uint8Array>;
  /**
   * Creates missing files and links. Extends short files sparsely and truncates long ones. Rejects with
   * `exists` if another entry occupies the path of a link.
   */
  createFiles(options?: CreateOptions): Promise<void>;
  /**
   * Flushes all stored pieces to disk, and also the files with these layout indexes.
   *
   * If this rejects, any of that data may be missing from the disk. Reads may still succeed from the page
   * cache until a reboot, and a second `sync` may succeed without writing. Use `rewrite` to recover.
   */
  sync(files?: readonly number[]): Promise<void>;
  /** Replaces each of these files with a new copy and flushes it to disk. Skips missing files. */
  rewrite(files: readonly number[]): Promise<void>;
  close(): Promise<void>;
}

/** Memory for one piece while it arrives. Its `length` is in bytes. Call `release` when you no longer need it. */
export interface PieceBuffer {
  readonly length: number;
  release(): void;
}

// ---------------------------------------------------------------- compute

/** SHA-1 for torrents of version 1, and SHA-256 for those of version 2 (BEP 52). */
export type HashAlgorithm = 'sha1' | 'sha256';

/** The length of each algorithm's hash, in bytes. */
export const digestBytes: Readonly<Record<HashAlgorithm, number>> = { sha1: 20, sha256: 32 };

/** The hash functions of a `Host`. */
export interface Compute {
  /** Hashes a small message synchronously. Use `Content` to hash payload. */
  hash(algorithm: HashAlgorithm, bytes: Uint8Array): Uint8Array;
  hmacSha256(key: Uint8Array, bytes: Uint8Array): Uint8Array;
  /** Recommended number of concurrent `hashRange` calls. */
  readonly parallelism: number;
}

/** A plain hash, or the root of a Merkle tree with room for 2^`merkleHeight` leaves. */
export type PieceAlgorithm = HashAlgorithm | { readonly merkleHeight: number };
