/**
 * Serves the metadata (HTTP) and DNS (UDP) requests that guests forward from their link-local addresses. The
 * source address identifies the instance. Each guest also follows its firewall here, from the path `/firewall`.
 */
import { createSocket, type Socket } from 'node:dgram';
import { once } from 'node:events';
import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http';
import { isLocalCaller, refuseRemoteCallers } from '../gateway.ts';
import type { Instance, Instances } from './instances.ts';
import type { Metadata } from './metadata.ts';
import type { PrivateNames } from './private-names.ts';
import type { SecurityGroups } from './security-groups.ts';

/** A new instance needs longer than this to boot, so the others admit it in time. */
const FIREWALL_EVERY_MS = 400;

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

  /** Sends a line of JSON with the rules now, and another after each change. Polling would cost a guest more than its agent does. */
  #streamFirewall(instance: Instance, gateway: string, outgoing: ServerResponse): void {
    let sent = '';
    const sendChange = () => {
      const rules = this.#securityGroups.firewallOf(instance, gateway);
      if (rules !== sent) outgoing.write(`${JSON.stringify(rules)}\n`);
      sent = rules;
    };
    sendChange();
    const timer = setInterval(sendChange, FIREWALL_EVERY_MS);
    outgoing.once('close', () => clearInterval(timer));
  }

  #serveMetadata(
    { socket, method = '', url = '', headers }: IncomingMessage,
    outgoing: ServerResponse,
  ): void {
    const instance = this.#instances.at(socket.remoteAddress ?? '');
    if (instance !== undefined && url === '/firewall') {
      this.#streamFirewall(instance, socket.localAddress!, outgoing);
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
