/** Implements `Http` on top of the simulated network. */
import {
  type Address,
  HostError,
  type Http,
  type HttpHandler,
  type HttpInit,
  type HttpServer,
  type HttpServerOptions,
} from '@skep/host';
import type { SimNetwork } from '../net/sockets.ts';
import type { TcpEndpoint } from '../net/tcp.ts';
import type { SimProcess } from '../sim-process.ts';
import { HttpExchange } from './client.ts';
import { ConnectionPool } from './pool.ts';
import { ServedConnection } from './server.ts';

const DEFAULT_TIMEOUT_MS = 30_000;

export class SimHttp implements Http {
  readonly #process: SimProcess;
  readonly #net: SimNetwork;
  readonly #pool: ConnectionPool;

  constructor(components: { process: SimProcess; net: SimNetwork }) {
    this.#process = components.process;
    this.#net = components.net;
    this.#pool = new ConnectionPool(components);
  }

  async fetch(url: string, init: HttpInit = {}): Promise<Response> {
    const target = URL.parse(url);
    if (target?.protocol !== 'http:' && target?.protocol !== 'https:')
      throw new HostError('unreachable', 'Skep supports only HTTP and HTTPS URLs. Check the URL.');
    return await this.#exchange(target, init, init.timeoutMs ?? DEFAULT_TIMEOUT_MS);
  }

  /** Ignores the `tls` option. Simulated traffic is not encrypted, and clients trust every server. */
  async serve(local: Address, handler: HttpHandler, _options?: HttpServerOptions): Promise<HttpServer> {
    const open = new Set<TcpEndpoint>();
    const listener = await this.#net.listen(local, (connection) => {
      open.add(connection);
      const onDone = () => open.delete(connection);
      return new ServedConnection({ process: this.#process, connection, onDone }, handler);
    });
    return {
      local: listener.local,
      close: async () => {
        const closed = listener.close();
        for (const connection of open) connection.destroy();
        await closed;
      },
    };
  }

  #exchange(url: URL, init: HttpInit, timeoutMs: number): Promise<Response> {
    return this.#process.promise((resolve, reject) => {
      const { signal } = init;
      const aborted = () => new HostError('closed', 'The request was aborted.');
      if (signal?.aborted === true) {
        reject(aborted());
        return;
      }
      const onAbort = () => exchange.fail(aborted());
      const onDone = () => {
        this.#process.cancel(timeout);
        signal?.removeEventListener('abort', onAbort);
      };
      const exchange = new HttpExchange({ process: this.#process, pool: this.#pool, onDone }, url, init, {
        resolve,
        reject,
      });
      const timeout = this.#process.later(Math.max(0, timeoutMs), () =>
        exchange.fail(new HostError('timeout', `${url.host} took more than ${timeoutMs} ms.`)),
      );
      signal?.addEventListener('abort', onAbort);
      const name = url.hostname.replace(/^\[|\]$/g, '');
      this.#net.resolve(name).then(
        (addresses) => exchange.start(addresses[0]!),
        (error: HostError) => exchange.fail(error),
      );
    });
  }
}
