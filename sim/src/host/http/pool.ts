/** Keeps HTTP connections open between requests, as the real client does. On a lossy link, a lost SYN costs a second. */
import type { Address, HostError, TcpHandler } from '@skep/host';
import type { SimEvent } from '../event-queue.ts';
import type { SimNetwork } from '../net/sockets.ts';
import type { TcpEndpoint } from '../net/tcp.ts';
import type { SimProcess } from '../sim-process.ts';

/** The same as in host/src/node/http/client.ts. */
const IDLE_MS = 4_000;

interface Pooled {
  /** The request that uses the connection. Undefined while it is idle. */
  user: TcpHandler | undefined;
  idleTimer?: SimEvent;
}

export class ConnectionPool {
  readonly #process: SimProcess;
  readonly #net: SimNetwork;
  readonly #connections = new Map<TcpEndpoint, Pooled>();

  constructor(components: { process: SimProcess; net: SimNetwork }) {
    this.#process = components.process;
    this.#net = components.net;
  }

  /** Returns an idle connection or a new one. */
  take(remote: Address, user: TcpHandler): TcpEndpoint {
    for (const [connection, pooled] of this.#connections) {
      if (pooled.user || connection.remote.host !== remote.host || connection.remote.port !== remote.port)
        continue;
      this.#process.cancel(pooled.idleTimer!);
      pooled.user = user;
      return connection;
    }
    const pooled: Pooled = { user };
    const handler = {
      onBytes: (view: Uint8Array) => pooled.user?.onBytes(view) ?? view.length,
      onClose: (error?: HostError) => {
        this.#connections.delete(connection);
        pooled.user?.onClose(error);
      },
    };
    const connection = this.#net.connect(remote, handler, Number.POSITIVE_INFINITY);
    this.#connections.set(connection, pooled);
    return connection;
  }

  /** Call this after a complete response. */
  release(connection: TcpEndpoint): void {
    const pooled = this.#connections.get(connection)!;
    pooled.user = undefined;
    pooled.idleTimer = this.#process.later(IDLE_MS, () => {
      this.#connections.delete(connection);
      connection.close();
    });
  }
}
