/**
 * The HTTP servers of the control API:
 * - the main address, with TLS if an identity is configured
 * - an optional loopback address without TLS, for local users
 * - two optional socket files, for agent processes
 * - the gateway of each cluster's Docker network, on the main port
 */

import { reportSocketOf } from '@skep/contract/api/shared-reports';
import { MAX_REPORT_LINE } from '@skep/control-api';
import {
  type Address,
  formatAddress,
  type Host,
  HostError,
  type HttpHandler,
  type HttpServer,
  isLoopback,
  type ServerIdentity,
} from '@skep/host';
import type { NodeHost } from '@skep/host/node';
import { type Call, serveCalls } from '@skep/host/shared-connection';

/** The TLS identity and request handler for machines and other remote clients. */
export interface TlsEndpoint {
  readonly identity: ServerIdentity;
  readonly handler: HttpHandler;
}

/** Each of up to 10,000 peers keeps a connection, and a server keeps connections only up to half of its limit. */
const MAX_CONNECTIONS = 24_000;
const wildcardHosts = new Set(['0.0.0.0', '::']);

export class Listeners {
  readonly #host: Host;
  readonly #handler: HttpHandler;
  readonly #servers = new Set<Pick<HttpServer, 'close'>>();
  readonly #endpoint: TlsEndpoint | undefined;
  #main: Address | undefined;

  constructor(host: Host, handler: HttpHandler, endpoint?: TlsEndpoint) {
    this.#host = host;
    this.#handler = handler;
    this.#endpoint = endpoint;
  }

  /**
   * Listens on the main address and returns it with the bound port. Rejects with `HostError`.
   *
   * A free one of a container's `publishedPorts` is preferred. Docker forwards such a port from the host's loopback
   * to the container's own address, so the server must listen there too.
   */
  async listen(address: Address, publishedPorts: readonly number[] = []): Promise<Address> {
    for (const port of publishedPorts.filter((each) => address.port === 0 || each === address.port)) {
      try {
        await this.listen({ host: '0.0.0.0', port });
        return { ...address, port };
      } catch (error) {
        if (!(error instanceof HostError && error.code === 'address-in-use')) throw error;
      }
    }
    const { local } = await this.#serve(address, this.#endpoint);
    this.#main = local;
    return local;
  }

  /**
   * Listens without TLS on a loopback address and returns it with the bound port. Rejects with `HostError`.
   */
  async listenLocally(address: Address): Promise<Address> {
    if (!isLoopback(address.host)) {
      throw new Error(
        `${formatAddress(address)} would expose unencrypted traffic to other computers: listen on 127.0.0.1`,
      );
    }
    return (await this.#serve(address)).local;
  }

  /** Listens at a Unix domain socket, and at a second one for the reports of agents that share a process. Rejects with `HostError`. */
  async listenAtFile(
    host: NodeHost,
    path: string,
    handler: HttpHandler,
    answerReportLine: Call,
  ): Promise<void> {
    this.#servers.add(await serveCalls(reportSocketOf(path), MAX_REPORT_LINE, answerReportLine));
    this.#servers.add(await host.serveSocketFile(path, handler, { maxConnections: MAX_CONNECTIONS }));
  }

  /** Listens without TLS on the main port of another local IP address. Rejects with `HostError`. */
  async listenAlsoAt(host: string, handler: HttpHandler): Promise<{ url: string; close(): Promise<void> }> {
    if (this.#main === undefined) throw new Error('the control API is not listening yet');
    const address = { host, port: this.#main.port };
    const url = `http://${formatAddress(address)}`;
    if (wildcardHosts.has(this.#main.host)) return { url, close: async () => undefined };
    const server = await this.#serve(address, { handler });
    return {
      url,
      close: async () => {
        this.#servers.delete(server);
        await server.close();
      },
    };
  }

  async close(): Promise<void> {
    await Promise.all([...this.#servers].map((server) => server.close()));
  }

  async #serve(address: Address, endpoint?: Partial<TlsEndpoint>): Promise<HttpServer> {
    const handler = endpoint?.handler ?? this.#handler;
    const server = await this.#host.http.serve(address, handler, {
      tls: endpoint?.identity,
      maxConnections: MAX_CONNECTIONS,
    });
    this.#servers.add(server);
    return server;
  }
}
