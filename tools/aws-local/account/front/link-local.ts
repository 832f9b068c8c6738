/**
 * Serves the metadata (HTTP) and DNS (UDP) requests that guests forward from their link-local addresses. The
 * source address identifies the instance. Each guest also fetches its firewall here, from the path `/firewall`.
 */
import { createSocket, type Socket } from 'node:dgram';
import { once } from 'node:events';
import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http';
import { isLocalCaller, refuseRemoteCallers } from '../gateway.ts';
import type { Instances } from './instances.ts';
import type { Metadata } from './metadata.ts';
import type { PrivateNames } from './private-names.ts';
import type { SecurityGroups } from './security-groups.ts';

export interface LinkLocalPorts {
  readonly metadataPort: number;
  readonly resolverPort: number;
}

export class LinkLocal {
  readonly #instances: Instances;
  readonly #metadata: Metadata;
  readonly #names: PrivateNames;
  readonly #securityGroups: SecurityGroups;
  readonly #server: Server = createServer((incoming, outgoing) => this.#serveMetadata(incoming, outgoing));
  readonly #socket: Socket = createSocket('udp4');

  constructor(components: {
    instances: Instances;
    metadata: Metadata;
    names: PrivateNames;
    securityGroups: SecurityGroups;
  }) {
    this.#securityGroups = components.securityGroups;
    this.#instances = components.instances;
    this.#metadata = components.metadata;
    this.#names = components.names;
  }

  async listen(host: string): Promise<LinkLocalPorts> {
    this.#socket.on('message', (datagram, { address, port }) => {
      if (!isLocalCaller(address, host)) return;
      // Drop the query on an error. The client will retry.
      this.#names
        .answer(datagram)
        .then((answer) => this.#socket.send(answer, port, address))
        .catch(() => {});
    });
    refuseRemoteCallers(this.#server, host);
    this.#server.listen(0, host);
    this.#socket.bind(0, host);
    await Promise.all([once(this.#server, 'listening'), once(this.#socket, 'listening')]);
    return {
      metadataPort: (this.#server.address() as { port: number }).port,
      resolverPort: this.#socket.address().port,
    };
  }

  async close(): Promise<void> {
    const closed = Promise.all([once(this.#server, 'close'), once(this.#socket, 'close')]);
    this.#server.close();
    this.#server.closeAllConnections();
    this.#socket.close();
    await closed;
  }

  #serveMetadata(
    { socket, method = '', url = '', headers }: IncomingMessage,
    outgoing: ServerResponse,
  ): void {
    const instance = this.#instances.at(socket.remoteAddress ?? '');
    if (instance !== undefined && url === '/firewall') {
      outgoing.end(this.#securityGroups.firewallOf(instance, socket.localAddress!));
      return;
    }
    const answer =
      instance === undefined
        ? { status: 404, body: '' }
        : this.#metadata.answer(instance, {
            method,
            path: new URL(url, 'http://metadata').pathname,
            headers,
          });
    outgoing.writeHead(answer.status, { 'content-type': 'text/plain' }).end(answer.body);
  }
}
