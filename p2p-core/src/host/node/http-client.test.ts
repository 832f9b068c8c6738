import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import { HostError } from '../host.ts';
import { createNodeHost } from './index.ts';

const HEADS = ['101 Switching\r\nUpgrade: a\r\nConnection: upgrade', '999 Odd'];

test.for(HEADS.flatMap((head) => [true, false].map((isFromOutgoingHost) => ({ head, isFromOutgoingHost }))))(
  'the response $head fails and closes its connection (isFromOutgoingHost: $isFromOutgoingHost)',
  async ({ head, isFromOutgoingHost }) => {
    const closed = Promise.withResolvers();
    const server = createServer((socket) => {
      socket.on('error', () => {}).on('close', closed.resolve);
      socket.once('data', () => socket.write(`HTTP/1.1 ${head}\r\n\r\nbody`));
    });
    await once(server.listen(0, '127.0.0.1'), 'listening');
    onTestFinished(() => void server.close());
    const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/`;
    const { http } = createNodeHost({ outgoingHost: '127.0.0.1' });
    await expect(http.fetch(url, { isFromOutgoingHost })).rejects.toBeInstanceOf(HostError);
    await closed.promise;
  },
);
