/** NodeHost implements the Host interface with Node's sockets and files. */

import { HeldMemory } from '../held-memory.ts';
import type {
  Address,
  ContentLayout,
  Host,
  Http,
  HttpHandler,
  HttpServer,
  HttpServerOptions,
  Payload,
} from '../host.ts';
import { memoryBudget } from '../memory-budget.ts';
import { Semaphore } from '../timing/semaphore.ts';
import { PiecePool, PooledPiece, ReadBuffers } from './buffers.ts';
import { type Guard, NodeClock, nodeCompute, nodeRandom } from './clock.ts';
import { BlockingIo } from './disk/blocking-io.ts';
import { type ContentContext, FILE_TASKS, NodeContent } from './disk/content.ts';
import { NodeDatabases } from './disk/databases.ts';
import { NodeFiles } from './disk/files.ts';
import { OpenFiles } from './disk/open-files.ts';
import { fetchPlain, fetchUrl } from './http/client.ts';
import { serveHttp } from './http/server.ts';
import { NodeNetwork } from './net/network.ts';
import { isOffline, publicAddresses } from './net/offline.ts';
import { ReadTurns } from './net/read-turns.ts';
import type { TcpContext } from './net/tcp.ts';

export { isOffline } from './net/offline.ts';

/** Settings for `createNodeHost`. */
export interface NodeHostOptions {
  /**
   * Receives exceptions from callbacks. By default they become uncaught exceptions, which exit the process.
   */
  readonly onUncaught?: (error: unknown) => void;
  /**
   * Lets the main thread open, read and write content on a local disk while that disk is fast. This saves about a third
   * of the CPU time, but a stalled disk then also stalls timers and sockets. Set it only if the program does
   * nothing but transfer files.
   * @default false
   */
  readonly mayBlock?: boolean;
  /**
   * If false, `writeAtomic` and `createExclusive` do not wait for the disk. Their files then survive a crash of the process,
   * but not a power cut.
   * @default true
   */
  readonly syncsFiles?: boolean;
  /**
   * Source IP address for TCP connections, HTTP trackers and web seeds of the same address family. Linux accepts
   * any address in 127.0.0.0/8, so each local process can have its own.
   * @default chosen by the operating system
   */
  readonly outgoingHost?: string;
  /**
   * Applies an `outgoingHost` in 127.0.0.0/8 only to destinations in that range, so that others stay reachable.
   * @default false
   */
  readonly mayLeaveLoopback?: boolean;
  /**
   * The only certificates to trust, in PEM format. This setting affects the whole process, including other
   * Hosts.
   * @default Node's bundled certificates
   */
  readonly trustedCertificates?: readonly string[];
  /** Sends the HTTP requests for `origin` to the Unix domain socket at `path`, like `curl --unix-socket`. */
  readonly socketFile?: { readonly origin: string; readonly path: string };
  /**
   * Blocks public addresses: connections and HTTP requests to them fail, and UDP messages to them are dropped.
   * @default true if the environment has SKEP_OFFLINE=1
   */
  readonly isOffline?: boolean;
  /** The memory that the process may use. Pass the same number to `createNode`. @default 512 MiB */
  readonly memoryBytes?: number | undefined;
}

/** The `Host` of a real computer, from `createNodeHost`. */
export interface NodeHost extends Host {
  /**
   * Serves HTTP at a Unix domain socket that only this user can connect to. Replaces any file at `path`.
   * Rejects with `HostError`.
   */
  serveSocketFile(path: string, handler: HttpHandler, options?: HttpServerOptions): Promise<HttpServer>;
  /** Closes all connections, listeners, servers and files. */
  close(): Promise<void>;
}

/** Shared by all Hosts in this thread. */
const readTurns = new ReadTurns();

/** Creates a Host for this machine. Only sockets, servers, timers and pending work keep the process alive. */
export function createNodeHost(options: NodeHostOptions = {}): NodeHost {
  const report = options.onUncaught ?? throwLater;
  if (options.trustedCertificates !== undefined)
    process.getBuiltinModule('node:tls').setDefaultCACertificates([...options.trustedCertificates]);
  const guard: Guard = (callback) => {
    try {
      callback();
    } catch (error) {
      report(error);
    }
  };
  const blocksPublic = options.isOffline ?? isOffline(process.env);
  const budget = memoryBudget(options.memoryBytes);
  const { outgoingHost, mayLeaveLoopback, socketFile } = options;
  const outgoingHostFor = (remoteHost: string) =>
    mayLeaveLoopback && outgoingHost?.startsWith('127.') && !remoteHost.startsWith('127.')
      ? undefined
      : outgoingHost;
  const sockets: TcpContext = {
    buffers: new ReadBuffers(budget.readBufferBytes),
    memory: new HeldMemory(budget.tcpBytes),
    readTurns,
    guard,
    report,
    open: new Set(),
    outgoingHostFor,
    blockList: blocksPublic ? publicAddresses : undefined,
  };
  const storage: ContentContext = {
    openFiles: new OpenFiles(),
    buffers: sockets.buffers,
    blocking: options.mayBlock ? new BlockingIo() : undefined,
    contents: new Set(),
    semaphore: new Semaphore(FILE_TASKS),
  };
  const databases = new NodeDatabases();
  const pieces = new PiecePool(budget.pieceBytes);
  const servers = new Set<{ close(): Promise<void> }>();

  const serve = async (local: Address | string, handler: HttpHandler, options?: HttpServerOptions) => {
    const server = await serveHttp(local, handler, report, options);
    servers.add(server);
    const close = (): Promise<void> => {
      servers.delete(server);
      return server.close();
    };
    return { local: server.local, close };
  };
  const client = { isOffline: blocksPublic, outgoingHostFor, socketFile };
  const http: Http = {
    fetch: (url, init) => fetchUrl(url, init, client),
    fetchPlain: (url, init) => fetchPlain(url, init, client),
    serve,
  };
  const payload: Payload = {
    openContent: async (layout: ContentLayout) => new NodeContent(storage, layout),
    allocatePiece: (length) => pieces.allocate(length),
    fillPiece(piece, offset, bytes) {
      if (!(piece instanceof PooledPiece)) throw new TypeError('the piece belongs to another Host');
      if (!piece.released) piece.bytes.set(bytes, offset);
    },
  };

  return {
    clock: new NodeClock(guard),
    random: nodeRandom,
    net: new NodeNetwork(sockets),
    http,
    files: new NodeFiles(storage.blocking, options.syncsFiles),
    databases,
    payload,
    compute: nodeCompute,
    serveSocketFile: serve,
    async close() {
      for (const entry of [...sockets.open]) entry.destroy();
      await Promise.all([...servers].map((server) => server.close()));
      databases.close();
      await Promise.all([...storage.contents].map((content) => content.close()));
    },
  };
}

/** Rethrows in a microtask, so that the exception does not interrupt the Host's own code. */
function throwLater(error: unknown): void {
  queueMicrotask(() => {
    throw error;
  });
}
