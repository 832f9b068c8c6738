/**
 * The Host seam: the one small set of interfaces through which every line of Skep touches the world.
 *
 * Protocol code receives a Host and never reaches past it, so the same code runs on real sockets
 * (NodeHost), under virtual time (SimHost) and behind injected faults (ShapedHost). Each interface says
 * what it guarantees; `compliance.ts` holds every implementation to it.
 *
 * Rules that hold throughout:
 * - Callbacks are never called from inside the call that registered them, only later.
 * - No callback may throw; a Host that catches a throw reports it through `HostOptions.onUncaught` and
 *   destroys the socket it came from.
 * - A failed operation gives a HostError, whose `code` is one of HostErrorCode.
 * - Times are milliseconds, sizes are bytes, rates are bytes per second.
 */
export interface Host {
  readonly clock: Clock;
  readonly random: Random;
  readonly net: Network;
  readonly http: Http;
  readonly files: Files;
  readonly payload: Payload;
  readonly compute: Compute;
}

export type HostErrorCode =
  | 'refused'
  | 'timeout'
  | 'reset'
  | 'unreachable'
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
  | 'too-large'
  | 'unsafe-path'
  | 'io';

/** A failure of the world, told by code so that callers can decide; `message` says what to do about it. */
export class HostError extends Error {
  readonly code: HostErrorCode;
  constructor(code: HostErrorCode, message: string, options?: ErrorOptions) {
    super(message, options);
    this.name = 'HostError';
    this.code = code;
  }
}

// ---------------------------------------------------------------- time and chance

export interface Clock {
  /** Monotonic milliseconds since an arbitrary origin; never goes back, is not moved by clock changes. */
  now(): number;
  /** Milliseconds since the Unix epoch as this machine believes; may jump either way. */
  wallTime(): number;
  /** Calls `callback` once, no earlier than `delayMs` from now. Timers due at one instant run in the order set. */
  setTimer(delayMs: number, callback: () => void): Timer;
}

export interface Timer {
  /** After this returns the callback will not be called. Harmless if it has been, or twice. */
  cancel(): void;
}

export interface Random {
  /** `length` bytes; cryptographically strong on a NodeHost, seeded on a SimHost. */
  bytes(length: number): Uint8Array;
  /** Uniform in [0, 1). Not for secrets. */
  float(): number;
}

// ---------------------------------------------------------------- network

/** `host` is an IP literal (v4 or v6, no brackets); names are resolved by `Network.resolve` first. */
export interface Address {
  readonly host: string;
  readonly port: number;
}

export interface Network {
  /** Opens a connection; returns at once, and tells `handler` by onOpen or onClose what became of it. */
  connectTcp(remote: Address, handler: TcpHandler, options?: { timeoutMs?: number }): TcpConnection;
  /** Port 0 asks for a free one. `accept` gives the handler of each arriving connection. Rejects address-in-use. */
  listenTcp(local: Address, accept: (connection: TcpConnection) => TcpHandler): Promise<TcpListener>;
  /** Port 0 asks for a free one. `message` is a borrowed view, valid during the call only. */
  bindUdp(local: Address, onMessage: (message: Uint8Array, from: Address) => void): Promise<UdpSocket>;
  /**
   * Joins a multicast group on the network interface that has address `host`, or on all for `0.0.0.0` and `::`. Other
   * programs may share the port. What the socket sends to the group leaves on the same interfaces, and also comes back.
   * Rejects address-unavailable where there is no multicast.
   */
  joinMulticast(
    group: Address,
    host: string,
    onMessage: (message: Uint8Array, from: Address) => void,
  ): Promise<UdpSocket>;
  /** IP literals of a host name, at least one, v4 first. Rejects name-not-found. */
  resolve(name: string): Promise<readonly string[]>;
}

export interface TcpListener {
  readonly local: Address;
  /** Stops accepting; connections already accepted live on. */
  close(): Promise<void>;
}

export interface UdpSocket {
  readonly local: Address;
  /** Sends if it can and forgets: loss is normal, errors are not reported. The bytes are copied. */
  send(message: Uint8Array, to: Address): void;
  close(): void;
}

/**
 * What becomes of a connection's received bytes. Bytes are offered in order and exactly once consumed.
 * After onClose nothing more is called.
 */
export interface TcpHandler {
  onOpen?(): void;
  /**
   * `view` holds the received bytes not consumed yet, is borrowed, and valid during the call only. Returns
   * how many were consumed; the rest is offered again, in front of what arrives next. A handler that will
   * never accept what it sees must call `destroy`: what it leaves is buffered, to 2 MiB, then the
   * connection is destroyed with too-large.
   */
  onBytes(view: Uint8Array): number;
  /** All of the extent asked for by `receivePayload` has arrived in its buffer. */
  onPayload?(): void;
  /** `queuedBytes` fell below half of `TcpConnection.highWaterBytes` after having been above it. */
  onDrain?(): void;
  /**
   * The peer has ended its side: nothing more arrives. A handler that has this must call `close` itself,
   * once it has sent what it will; for one without it the connection closes by itself.
   */
  onEnd?(): void;
  /** A block given to `sendBlocks` could not be read. The connection is destroyed after this. */
  onReadError?(error: HostError): void;
  /** Exactly once: both sides are done. `error` is missing after an orderly end. */
  onClose(error?: HostError): void;
}

export interface TcpConnection {
  readonly remote: Address;
  readonly local: Address;
  /** Bytes accepted by send and sendBlocks that the network has not taken yet. */
  readonly queuedBytes: number;
  /** A sender that respects back-pressure stops above this and waits for onDrain. */
  readonly highWaterBytes: number;
  /** Takes ownership of `bytes`: the caller must not change them afterwards. Ignored once closed. */
  send(bytes: Uint8Array): void;
  /**
   * The data path out: for each block in turn, its header and then its bytes straight from `content`.
   * Order with `send` is kept. Neighbouring blocks are read together.
   */
  sendBlocks(content: Content, blocks: readonly OutgoingBlock[]): void;
  /**
   * The data path in: the next `length` bytes of the stream (after those the current onBytes call
   * reports as consumed) are put into `target` at `targetOffset` without being shown, then onPayload is
   * called, then onBytes goes on. Called from inside onBytes only, which must return right after.
   * `target` undefined discards the bytes. A released target discards them too.
   */
  receivePayload(length: number, target: PieceBuffer | undefined, targetOffset: number): void;
  /**
   * While held, nothing is offered to the handler: arriving bytes wait with the network, where only so many
   * find room, and then the sender waits. When let go, what the handler left is offered again, later.
   */
  holdInput(isHeld: boolean): void;
  /** Sends what is queued, then ends; onClose follows. */
  close(): void;
  /** Drops everything at once; onClose follows. */
  destroy(error?: HostError): void;
}

export interface OutgoingBlock {
  /** Bytes that go before the block: its message header. Owned by the Host from here on. */
  readonly header: Uint8Array;
  readonly offset: number;
  readonly length: number;
}

// ---------------------------------------------------------------- HTTP

export interface Http {
  /**
   * The fetch of the Web, without redirects being followed to other schemes than http and https. Rejects
   * with HostError: `untrusted` if the server has no certificate that this Host trusts for its name. A body that is
   * not read must be cancelled.
   */
  fetch(url: string, init?: HttpInit): Promise<Response>;
  /** Serves with a fetch-shaped handler; a handler's streaming bodies are streamed. Rejects address-in-use. */
  serve(local: Address, handler: HttpHandler, options?: HttpServerOptions): Promise<HttpServer>;
}

export interface HttpInit {
  readonly method?: string;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: string | Uint8Array;
  /** Ends the exchange with `timeout`; covers the body too. Default 30 000; Infinity for streams. */
  readonly timeoutMs?: number;
  readonly signal?: AbortSignal;
  /**
   * For trackers, whose servers often break the rules of HTTP. Accepts malformed answers, credentials in the URL,
   * and ports that browsers forbid. Only for GET. Reads at most 2 MiB of the answer. No error names more of the URL
   * than its host. Torrents come from strangers, so a request to a loopback address, also after a redirect, is refused
   * unless its path begins with `/announce` (`ssrf_mitigation` of libtorrent).
   */
  readonly isLenient?: boolean;
}

export interface HttpServerOptions {
  /** Serves https, and nothing else. @default http */
  readonly tls?: ServerIdentity;
}

/** By what a server is known to who trusts its certificate. Both in PEM. */
export interface ServerIdentity {
  readonly key: string;
  readonly certificate: string;
}

/**
 * A request's body may be of any length, and comes only as it is read: a handler decides first whether it wants it. One
 * that answers without it is heard all the same.
 */
export type HttpHandler = (request: Request, remote: Address) => Response | Promise<Response>;

export interface HttpServer {
  readonly local: Address;
  /** Stops accepting and ends what is open: streams and held requests included. */
  close(): Promise<void>;
}

// ---------------------------------------------------------------- files

/** Small files, read and written whole. Payload goes through `Payload`. */
export interface Files {
  /** Rejects not-found, or too-large before reading if the file is longer than `maxBytes`. */
  read(path: string, maxBytes: number): Promise<Uint8Array>;
  /**
   * Replaces or makes the file so that a crash at any moment leaves the old or the new content, never a
   * mixture, and once resolved the new one survives power loss. Makes missing parent directories.
   */
  writeAtomic(path: string, bytes: Uint8Array): Promise<void>;
  /** Appends, making the file if missing. A crash may keep any prefix; no sync is done. Calls on one path keep their order. */
  append(path: string, bytes: Uint8Array): Promise<void>;
  /** Makes a file that must not exist yet; rejects `exists`. Of two racers one wins. */
  createExclusive(path: string, bytes: Uint8Array): Promise<void>;
  /** Entries of a directory, sorted by name in code-unit order. Rejects not-found. */
  list(path: string): Promise<readonly FileEntry[]>;
  /** Missing files give undefined. Symbolic links are followed. */
  stat(path: string): Promise<FileStat | undefined>;
  /** With parents; harmless if it exists. */
  makeDirectory(path: string): Promise<void>;
  /** Text of a symbolic link: a path that is relative to the link's directory, or absolute. Rejects not-found, io. */
  readLink(path: string): Promise<string>;
  /** A file, or a directory with all that is in it. Harmless if missing. */
  remove(path: string): Promise<void>;
  /** How many bytes can still be written to the disk that holds a directory, which must exist. Rejects not-found. */
  freeBytes(directory: string): Promise<number>;
  /** Rules for the names of files in a directory. If it does not exist, its nearest parent decides. */
  nameRules(directory: string): Promise<NameRules>;
  /**
   * Locks a path, which need not exist, against all other processes of this machine and other Hosts of this one.
   * Nothing is written. The lock ends with `release` or with the process. Rejects locked.
   */
  lock(path: string): Promise<FileLock>;
}

/**
 * `linux`: a name is any bytes but '/' and NUL. `macos`: a name is Unicode, and case does not matter. `windows`: some
 * characters and names are reserved too.
 */
export type NameRules = 'linux' | 'macos' | 'windows';

export interface FileLock {
  release(): Promise<void>;
}

export interface FileEntry {
  /** Bytes that are not UTF-8 are lone surrogates, here and in all paths (see `decodeFileName`). */
  readonly name: string;
  readonly kind: 'file' | 'directory' | 'link' | 'other';
}

export interface FileStat {
  readonly kind: 'file' | 'directory' | 'other';
  readonly sizeBytes: number;
  readonly modifiedMs: number;
  /** Whether the owner may execute the file. */
  readonly isExecutable: boolean;
  /**
   * If two calls give the same identity, the file was neither replaced nor changed between them. The part before the
   * first colon names the file, and stays when the file is changed in place. It is empty where the file system is too
   * imprecise: there a change can leave the identity as it was.
   */
  readonly identity: string;
  /** A program can write to the file through mapped memory, and its identity stays. @default false */
  readonly hidesWrites?: true;
}

// ---------------------------------------------------------------- payload

/** The data path. Payload bytes are the Host's: protocol code moves extents of them and never looks inside. */
export interface Payload {
  /** Opens files laid end to end as one range of bytes. Nothing is created before something is stored. */
  openContent(layout: ContentLayout): Promise<Content>;
  /** A buffer for one piece, pooled; `release` it exactly once. */
  allocatePiece(length: number): PieceBuffer;
  /**
   * Copies `bytes`, which must fit, into a piece. A released piece discards them.
   * Only for `withTransport`: protocol code uses `receivePayload`.
   */
  fillPiece(piece: PieceBuffer, offset: number, bytes: Uint8Array): void;
}

export interface ContentLayout {
  /** The directory below which every file lies; nothing outside it is ever opened. */
  readonly root: string;
  readonly files: readonly ContentFile[];
  /** Symbolic links that `createFiles` makes (BEP 47). Both paths are like those of files. @default none */
  readonly links?: readonly { readonly path: string; readonly target: string }[];
  /** A read-only content is never written: storePiece rejects `permission`. */
  readonly readOnly?: boolean;
}

export interface ContentFile {
  /** Relative, '/'-separated, already sanitised. A Host still refuses paths that leave the root (unsafe-path). */
  readonly path: string;
  readonly length: number;
  /** Zeros that are part of the content but not on disk (BEP 47). */
  readonly isPadding?: boolean;
  /** `createFiles` makes it executable (BEP 47). */
  readonly isExecutable?: boolean;
}

/** What `storePiece` must not change in a file: all of it, or only its data, so that zeros may be replaced. */
export type Protection = 'all' | 'data';

export interface CreateOptions {
  /** Files that are neither created nor changed, by their place in the layout. @default none */
  readonly except?: ReadonlySet<number>;
  /**
   * Runs when the files exist and before a length changes. It receives the files that were missing, by their place in the
   * layout. If it rejects, the lengths stay as they are.
   */
  readonly onCreated?: (created: ReadonlySet<number>) => Promise<void>;
}

export interface Content {
  readonly length: number;
  /**
   * Hashes the piece and, only if the result equals `digest`, writes it at `offset`.
   * Creates sparse files as needed. The buffer may be released once this settles.
   * Rejects disk-full, not-found (root vanished), permission, io; then nothing of the piece counts as stored.
   */
  storePiece(
    piece: PieceBuffer,
    offset: number,
    algorithm: HashAlgorithm,
    digest: Uint8Array,
  ): Promise<'stored' | 'corrupt'>;
  /** Reads a range into a new array. Only for `withTransport`: protocol code uses `sendBlocks`. */
  read(offset: number, length: number): Promise<Uint8Array>;
  /** These files, by their place in the layout, were replaced or removed: opens what has their names now. */
  reopen(files: readonly number[]): void;
  /**
   * Protects these files, by their place in the layout, against `storePiece`: it rejects exists if they hold other
   * bytes than the piece.
   */
  protect(files: readonly number[], protection: Protection): void;
  /**
   * Digest of a range, off the main thread. Rejects not-found if the range is not all there.
   *
   * The system may keep files in memory, and after a failure of the disk it may have there what the disk has not. With
   * `source` disk the range is read from the disk itself, if the file system allows that.
   */
  hashRange(
    offset: number,
    length: number,
    algorithm: HashAlgorithm,
    source?: 'memory' | 'disk',
  ): Promise<Uint8Array>;
  /**
   * Creates missing files and gives every file exactly its length: extends short ones (sparse) and cuts long ones.
   * Makes the links too. Rejects exists if something else has the place of a link.
   */
  createFiles(options?: CreateOptions): Promise<void>;
  /**
   * What has been stored survives power loss once this resolves, and so do the given files, by their place in the
   * layout. If it rejects, the disk may lack any of that. The system may still read it from memory until it restarts,
   * and a second `sync` may succeed without writing anything. Only `rewrite` helps.
   */
  sync(files?: readonly number[]): Promise<void>;
  /** Puts a new copy in the place of each of these files that exists. The copies survive power loss once this resolves. */
  rewrite(files: readonly number[]): Promise<void>;
  close(): Promise<void>;
}

export interface PieceBuffer {
  readonly length: number;
  release(): void;
}

// ---------------------------------------------------------------- compute

export type HashAlgorithm = 'sha1' | 'sha256';

export const DIGEST_BYTES: Readonly<Record<HashAlgorithm, number>> = { sha1: 20, sha256: 32 };

export interface Compute {
  /** Digest of a small message, at once (hashing of payload belongs to Content). */
  hash(algorithm: HashAlgorithm, bytes: Uint8Array): Uint8Array;
  hmacSha256(key: Uint8Array, bytes: Uint8Array): Uint8Array;
  /** How many hashRange calls are worth having under way at once. */
  readonly parallelism: number;
}
