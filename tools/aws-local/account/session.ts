/**
 * Forwards a local port to an instance's loopback port, like `AWS-StartPortForwardingSession`. Each
 * connection looks up the address again, so the session survives replacing the instance.
 */
import { once } from 'node:events';
import { createServer as createHttpServer } from 'node:http';
import { connect, createServer, type Socket } from 'node:net';
import { Transform } from 'node:stream';
import { SESSION_AGENT_PORT } from './instance/session-agent.ts';

export interface SessionOptions {
  /** Returns the instance's address, or undefined if there is no instance. */
  readonly address: () => string | undefined;
  /** Target port on the instance's loopback interface. */
  readonly port: number;
  /** Returns the speed in each direction. @default unlimited */
  readonly bytesPerSecond?: () => number;
  /** @default any free port */
  readonly localPort?: number;
}

export interface Session {
  /** Local port on 127.0.0.1. */
  readonly port: number;
  close(): Promise<void>;
}

const LOOPBACK = '127.0.0.1';

/** One direction of the tunnel. Returns a function that gives each connection a stream. They all share the speed. */
function link(bytesPerSecond: () => number): () => Transform {
  let freeAtMs = 0;
  return () =>
    new Transform({
      transform(chunk: Buffer, _encoding, done) {
        const nowMs = performance.now();
        freeAtMs = Math.max(freeAtMs, nowMs) + (1_000 * chunk.length) / bytesPerSecond();
        if (freeAtMs - nowMs < 1) done(null, chunk);
        else setTimeout(() => done(null, chunk), freeAtMs - nowMs);
      },
    });
}

export async function openSession({
  address,
  port,
  localPort = 0,
  bytesPerSecond = () => Infinity,
}: SessionOptions): Promise<Session> {
  const sockets = new Set<Socket>();
  const [up, down] = [link(bytesPerSecond), link(bytesPerSecond)];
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
        // The link may still hold bytes for the other side.
        if (!socket.readableEnded) other.destroy();
      });
    }
    agent.write(`${port}\n`);
    client.pipe(up()).pipe(agent).pipe(down()).pipe(client);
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

/**
 * Serves the calls of fake-tunnel.js. `GET /INSTANCE/PORT` opens a session to that instance, and answers with its local port. The
 * status is 404 if the instance does not run.
 */
export async function serveSessions(
  addressOf: (instanceId: string) => string | undefined,
  bytesPerSecond: () => number,
): Promise<Session> {
  const sessions: Session[] = [];
  const server = createHttpServer(async ({ url = '' }, response) => {
    const [, instanceId = '', port] = url.split('/');
    const address = () => addressOf(instanceId);
    if (address() === undefined) {
      response.writeHead(404).end();
      return;
    }
    const session = await openSession({ address, port: Number(port), bytesPerSecond });
    sessions.push(session);
    // The response lasts as long as the instance, so that the tunnel ends with it.
    response.write(`${session.port}`);
    const timer = setInterval(() => address() ?? response.end(), 500);
    response.once('close', () => clearInterval(timer));
  });
  await once(server.listen(0, LOOPBACK), 'listening');
  return {
    port: (server.address() as { port: number }).port,
    async close() {
      server.close().closeAllConnections();
      await Promise.all(sessions.map((session) => session.close()));
    },
  };
}
