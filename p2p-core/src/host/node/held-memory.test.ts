import { connect } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import { createNodeHost } from './index.ts';

const [message, answer] = [new Uint8Array(2 ** 20), new Uint8Array(2 ** 24)];

test.each(['an unfinished message', 'an unread answer'])(
  'keeps only 64 connections that each hold 1 MiB of %s',
  async (kind) => {
    const host = createNodeHost();
    const codes: unknown[] = [];
    const { local } = await host.net.listenTcp({ host: '127.0.0.1', port: 0 }, (connection) => ({
      onOpen: () => void (kind.includes('answer') && connection.send(answer)),
      onBytes: () => 0,
      onClose: (error) => void codes.push(error?.code),
    }));
    const sockets = Array.from({ length: 68 }, () => connect(local).on('error', () => {}));
    onTestFinished(async () => {
      for (const socket of sockets) socket.destroy();
      await host.close();
    });
    if (kind.includes('message')) for (const socket of sockets) socket.write(message);
    await expect.poll(() => codes, { timeout: 20_000 }).toEqual(Array(4).fill('too-large'));
  },
);
