/** Forwards an instance's link-local TCP and UDP traffic to the front proxy. */
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { connect, createServer } from 'node:net';

export interface Endpoint {
  readonly address: string;
  readonly port: number;
}

const RESPONSE_TIMEOUT_MS = 10_000;

export async function forwardStreams(from: Endpoint, to: Endpoint): Promise<void> {
  const server = createServer((client) => {
    const front = connect(to.port, to.address);
    client.on('error', () => front.destroy());
    front.on('error', () => client.destroy());
    client.pipe(front).pipe(client);
  });
  server.listen(from.port, from.address);
  await once(server, 'listening');
}

/** Uses one socket per query, so that each response goes back to the right client. */
export async function forwardDatagrams(from: Endpoint, to: Endpoint): Promise<void> {
  const service = createSocket('udp4');
  service.on('message', (question, client) => {
    const front = createSocket('udp4');
    const timer = setTimeout(() => front.close(), RESPONSE_TIMEOUT_MS);
    front.on('message', (answer) => {
      service.send(answer, client.port, client.address);
      clearTimeout(timer);
      front.close();
    });
    front.send(question, to.port, to.address);
  });
  service.bind(from.port, from.address);
  await once(service, 'listening');
}
