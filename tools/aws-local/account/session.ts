/**
 * Forwards a local port to an instance's loopback port, like `AWS-StartPortForwardingSession`. Each
 * connection looks up the address again, so the session survives replacing the instance.
 */
import { once } from 'node:events';
import { connect, createServer, type Socket } from 'node:net';
import { SESSION_AGENT_PORT } from './instance/session-agent.ts';

export interface SessionOptions {
  /** Returns the instance's address, or undefined if there is no instance. */
  readonly address: () => string | undefined;
  /** Target port on the instance's loopback interface. */
  readonly port: number;
  /** @default any free port */
  readonly localPort?: number;
}

export interface Session {
  /** Local port on 127.0.0.1. */
  readonly port: number;
  close(): Promise<void>;
}

const LOOPBACK = '127.0.0.1';

export async function openSession({ address, port, localPort = 0 }: SessionOptions): Promise<Session> {
  const sockets = new Set<Socket>();
  const server = createServer((client) => {
    const host = address();
    if (host === undefined) {
      client.destroy();
      return;
    }
    const agent = connect(SESSION_AGENT_PORT, host);
    for (const [socket, other] of [
      [client, agent],
      [agent, client],
    ] as const) {
      sockets.add(socket);
      socket.on('error', () => other.destroy());
      socket.on('close', () => {
        sockets.delete(socket);
        other.destroy();
      });
    }
    agent.write(`${port}\n`);
    client.pipe(agent).pipe(client);
  });
  server.listen(localPort, LOOPBACK);
  await once(server, 'listening');
  return {
    port: (server.address() as { port: number }).port,
    close: async () => {
      const closed = once(server, 'close');
      server.close();
      for (const socket of sockets) socket.destroy();
      await closed;
    },
  };
}
