import { connect, type Socket } from 'node:net';
import { expect, test } from 'vitest';
import type { TcpConnection } from '../../host.ts';
import { createNodeHost } from '../index.ts';

test('timers still fire while peers send faster than the process can handle', {
  tags: ['slow'],
}, async () => {
  const host = createNodeHost();
  let reads = 0;
  const listener = await host.net.listenTcp({ host: '127.0.0.1', port: 0 }, () => ({
    onBytes: (view) => {
      reads++;
      const untilMs = performance.now() + 20;
      while (performance.now() < untilMs);
      return view.length;
    },
    onClose: () => {},
  }));
  const sockets = Array.from({ length: 10 }, (): Socket => {
    const socket = connect(listener.local.port, '127.0.0.1').on('error', () => undefined);
    socket.write(new Uint8Array(4_000_000));
    return socket;
  });
  while (reads === 0) await new Promise((resolve) => setTimeout(resolve));
  const before = reads;
  for (let turn = 0; turn < 10; turn++) await new Promise((resolve) => setTimeout(resolve));
  // Without ReadTurns, about 100 reads would happen in this time.
  expect(reads - before).toBeLessThan(60);
  for (const socket of sockets) socket.destroy();
  await host.close();
});

test('a connection that uses up every turn does not starve the others', async () => {
  const host = createNodeHost();
  const newcomerRead = Promise.withResolvers<number>();
  const sockets: Socket[] = [];
  let busyReads = 0;
  const listener = await host.net.listenTcp({ host: '127.0.0.1', port: 0 }, () => ({
    onBytes: (view) => {
      if (view[0] === 1) newcomerRead.resolve(busyReads);
      else if (busyReads++ === 0) send(Uint8Array.of(1));
      const untilMs = performance.now() + 60;
      while (performance.now() < untilMs);
      return view.length;
    },
    onClose: () => {},
  }));
  const send = (bytes: Uint8Array) =>
    sockets.push(
      connect(listener.local.port, '127.0.0.1')
        .on('error', () => {})
        .end(bytes),
    );
  send(new Uint8Array(30_000_000));
  expect(await newcomerRead.promise).toBeLessThan(10);
  for (const socket of sockets) socket.destroy();
  await host.close();
});

test('timers still fire while many connections resume their input', { tags: ['slow'] }, async () => {
  const host = createNodeHost();
  const held: TcpConnection[] = [];
  let consumed = 0;
  const listener = await host.net.listenTcp({ host: '127.0.0.1', port: 0 }, (connection) => ({
    onBytes: (view) => {
      if (!held.includes(connection)) {
        held.push(connection);
        connection.holdInput(true);
        return 0;
      }
      const untilMs = performance.now() + 30;
      while (performance.now() < untilMs);
      consumed++;
      return view.length;
    },
    onClose: () => {},
  }));
  const sockets = Array.from({ length: 20 }, () =>
    connect(listener.local)
      .on('error', () => {})
      .end('x'),
  );
  await expect.poll(() => held, { timeout: 10_000 }).toHaveLength(20);
  for (const connection of held) connection.holdInput(false);
  await new Promise((resolve) => setTimeout(resolve));
  expect(consumed).toBeLessThan(10);
  await expect.poll(() => consumed, { timeout: 10_000 }).toBe(20);
  for (const socket of sockets) socket.destroy();
  await host.close();
});

test('several busy connections do not starve a later one', { tags: ['slow'] }, async () => {
  const host = createNodeHost();
  const laterRead = Promise.withResolvers<number>();
  let [accepted, busyReads] = [0, 0];
  const listener = await host.net.listenTcp({ host: '127.0.0.1', port: 0 }, () => {
    accepted++;
    return {
      onBytes: (view) => {
        if (view[0] === 1) laterRead.resolve(busyReads);
        else if (++busyReads === 5) sockets.at(-1)!.write(Uint8Array.of(1));
        const untilMs = performance.now() + 60;
        while (performance.now() < untilMs);
        return view.length;
      },
      onClose: () => {},
    };
  });
  const sockets: Socket[] = Array.from({ length: 4 }, () => connect(listener.local).on('error', () => {}));
  await expect.poll(() => accepted).toBe(4);
  for (const socket of sockets.slice(0, -1)) socket.write(new Uint8Array(8_000_000));
  expect(await laterRead.promise).toBeLessThan(15);
  for (const socket of sockets) socket.destroy();
  await host.close();
});

test('two busy connections do not take all turns from the other busy ones', { tags: ['slow'] }, async () => {
  const host = createNodeHost();
  const readers: TcpConnection[] = [];
  const listener = await host.net.listenTcp({ host: '127.0.0.1', port: 0 }, (connection) => ({
    onBytes: (view) => {
      readers.push(connection);
      const untilMs = performance.now() + 60;
      while (performance.now() < untilMs);
      return view.length;
    },
    onClose: () => {},
  }));
  const flood = new Uint8Array(20_000_000);
  const sockets = Array.from({ length: 6 }, () => connect(listener.local).on('error', () => {}));
  for (const socket of sockets) socket.write(flood);
  await expect.poll(() => readers.length, { timeout: 10_000 }).toBeGreaterThan(24);
  for (const socket of sockets) socket.destroy();
  await host.close();
  expect(new Set(readers).size).toBe(6);
});
