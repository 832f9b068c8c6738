import { connect } from 'node:net';
import { basename } from 'node:path';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { expect, onTestFinished, test, vi } from 'vitest';
import { createNodeHost } from '../index.ts';

const [message, answer] = [new Uint8Array(2 ** 20), new Uint8Array(2 ** 24)];

test.each(['an unfinished message', 'an unread answer'])(
  'keeps only 32 connections that each hold 1 MiB of %s',
  { tags: ['slow'] },
  async (kind) => {
    const host = createNodeHost();
    const codes: unknown[] = [];
    const { local } = await host.net.listenTcp({ host: '127.0.0.1', port: 0 }, (connection) => ({
      onOpen: () => void (kind.includes('answer') && connection.send(answer)),
      onBytes: () => 0,
      onClose: (error) => void codes.push(error?.code),
    }));
    const sockets = Array.from({ length: 36 }, () => connect(local).on('error', () => {}));
    onTestFinished(async () => {
      for (const socket of sockets) socket.destroy();
      await host.close();
    });
    if (kind.includes('message')) for (const socket of sockets) socket.write(message);
    await expect.poll(() => codes, { timeout: 20_000 }).toEqual(Array(4).fill('too-large'));
  },
);

test('a closed connection frees its unfinished message', { tags: ['slow'] }, async () => {
  setFlagsFromString('--expose-gc');
  const collectGarbage: () => void = runInNewContext('gc');
  const host = createNodeHost();
  const kept: unknown[] = [];
  let closed = 0;
  const { local } = await host.net.listenTcp({ host: '127.0.0.1', port: 0 }, (connection) => {
    kept.push(connection);
    return { onBytes: () => 0, onClose: () => void closed++ };
  });
  const usedBytes = async () => {
    collectGarbage();
    await new Promise((resolve) => setTimeout(resolve, 20));
    collectGarbage();
    return process.memoryUsage().arrayBuffers;
  };
  const [message, before] = [new Uint8Array(2 ** 20), await usedBytes()];
  for (let count = 1; count <= 50; count++) {
    connect(local.port, local.host).end(message).resume();
    await vi.waitUntil(() => closed === count, { interval: 2, timeout: 10_000 });
  }
  expect((await usedBytes()) - before).toBeLessThan(20 * 2 ** 20);
  expect(kept).toHaveLength(50);
  await host.close();
});

test('counts the records of unsent blocks, however small the blocks are', async () => {
  const host = createNodeHost();
  const files = [{ path: basename(import.meta.filename), length: 1 }];
  const content = await host.payload.openContent({ root: import.meta.dirname, files });
  const blocks = Array(300_000).fill({ header: new Uint8Array(13), offset: 0, length: 1 });
  const codes: unknown[] = [];
  const { local } = await host.net.listenTcp({ host: '127.0.0.1', port: 0 }, (connection) => ({
    onOpen: () => connection.sendBlocks(content, blocks),
    onBytes: () => 0,
    onClose: (error) => void codes.push(error?.code),
  }));
  const socket = connect(local).on('error', () => {});
  onTestFinished(async () => {
    socket.destroy();
    await content.close();
    await host.close();
  });
  await expect.poll(() => codes, { timeout: 10_000 }).toEqual(['too-large']);
});
