/**
 * Fake Session Manager agent. A client sends a port number on its first line and is connected to that
 * loopback port. There is no authentication, because only the test host can reach the instances' network.
 * https://docs.aws.amazon.com/systems-manager/latest/userguide/session-manager-working-with-sessions-start.html
 */
import { once } from 'node:events';
import { connect, createServer } from 'node:net';

export const SESSION_AGENT_PORT = 1022;
const LOOPBACK = '127.0.0.1';

export async function startSessionAgent(): Promise<void> {
  const server = createServer((client) => {
    client.on('error', () => client.destroy());
    client.once('data', (first) => {
      const end = first.indexOf('\n');
      const service = connect(Number(first.subarray(0, end).toString()), LOOPBACK);
      service.on('error', () => client.destroy());
      client.on('error', () => service.destroy());
      service.write(first.subarray(end + 1));
      client.pipe(service).pipe(client);
    });
  });
  server.listen(SESSION_AGENT_PORT);
  await once(server, 'listening');
}
