/** Compliance tests for Network: TCP, UDP, multicast and name resolution. */
import { describe, expect, vi } from 'vitest';
import { spareAddress } from '../spare-addresses.ts';
import { codeOf, connectPair, Probe, pattern, pause, sameBytes, unusedPort } from './probe.ts';
import type { WorldTest } from './world.ts';

export function describeTcp(test: WorldTest): void {
  describe('TCP', () => {
    test('both sides open asynchronously and agree on their addresses', async (world) => {
      const [first, second] = world.machines;
      const client = new Probe();
      const server = new Probe();
      const listener = await first.host.net.listenTcp({ host: first.address, port: 0 }, (connection) => {
        server.connection = connection;
        return server;
      });
      expect(listener.local.host).toBe(first.address);
      expect(listener.local.port).toBeGreaterThan(0);
      client.connection = second.host.net.connectTcp(listener.local, client);
      expect(client.calls).toEqual([]);
      expect(client.connection.remote).toEqual(listener.local);
      await client.until(() => client.calls.length > 0);
      await server.until(() => server.calls.length > 0);
      expect([client.calls, server.calls]).toEqual([['open'], ['open']]);
      expect(server.connection.local).toEqual(listener.local);
      expect(server.connection.remote).toEqual(client.connection.local);
      expect(server.connection.remote.host).toBe(second.address);
    });

    test('a connection cannot come from a foreign address', async (world) => {
      const [first, second] = world.machines;
      const accept = vi.fn(() => new Probe());
      const listener = await first.host.net.listenTcp({ host: first.address, port: 0 }, accept);
      const forger = new Probe();
      forger.connection = second.host.net.connectTcp(listener.local, forger, { localHost: '192.0.2.1' });
      await forger.until(() => forger.closed);
      expect(forger.closeError?.code).toBe('address-unavailable');
      expect(accept).not.toHaveBeenCalled();
    });

    test(
      'a connection can come from a spare address',
      async (world) => {
        const [first, second] = world.machines;
        const sources: string[] = [];
        const listener = await first.host.net.listenTcp({ host: first.address, port: 0 }, (connection) => {
          sources.push(connection.remote.host);
          connection.send(pattern(10));
          return new Probe();
        });
        const client = new Probe();
        const localHost = spareAddress(second.address, 300, 7);
        client.connection = second.host.net.connectTcp(listener.local, client, { localHost });
        await client.until(() => client.received.length === 10);
        expect(sources).toEqual([localHost]);
      },
      ['needs-loopback-range'],
    );

    test('bytes sent before the connection opens are delivered', async (world) => {
      const [first, second] = world.machines;
      const server = new Probe();
      const listener = await first.host.net.listenTcp({ host: first.address, port: 0 }, () => server);
      const client = new Probe();
      client.connection = second.host.net.connectTcp(listener.local, client);
      client.connection.send(pattern(1000));
      client.connection.close();
      await server.until(() => server.closed);
      expect(server.received).toEqual(pattern(1000));
    });

    test('bytes arrive in order in both directions', async (world) => {
      const { client, server } = await connectPair(world);
      const out = pattern(300_000, 2);
      const back = pattern(200_000, 3);
      for (let at = 0; at < out.length; at += 7_001) client.connection.send(out.slice(at, at + 7_001));
      for (let at = 0; at < back.length; at += 111_111) server.connection.send(back.slice(at, at + 111_111));
      await server.until(() => server.received.length >= out.length);
      await client.until(() => client.received.length >= back.length);
      expect(sameBytes(server.received, out)).toBe(true);
      expect(sameBytes(client.received, back)).toBe(true);
      expect(client.connection.queuedBytes).toBe(0);
    });

    test('onBytes receives unconsumed bytes again, followed by new bytes', async (world) => {
      const server = new Probe();
      // Messages of 10,007 bytes, consumed only when whole.
      server.consume = (view) => view.length - (view.length % 10_007);
      const { client } = await connectPair(world, new Probe(), server);
      const sent = pattern(10_007 * 40, 4);
      for (let at = 0; at < sent.length; at += 3_000) client.connection.send(sent.slice(at, at + 3_000));
      await server.until(() => server.received.length === sent.length);
      expect(sameBytes(server.received, sent)).toBe(true);
    });

    test('more than 2 MiB of unconsumed bytes close the connection with "too-large"', async (world) => {
      const server = new Probe();
      let maxLength = 0;
      server.consume = (view) => {
        maxLength = Math.max(maxLength, view.length);
        return 0;
      };
      const { client } = await connectPair(world, new Probe(), server);
      client.connection.send(pattern(6 * 2 ** 20));
      await server.until(() => server.closed);
      await client.until(() => client.closed);
      expect(server.closeError?.code).toBe('too-large');
      expect(maxLength).toBeGreaterThan(2 ** 20);
      expect(maxLength).toBeLessThan(4 * 2 ** 20);
    });

    test('close flushes the queue, then each side closes once without an error', async (world) => {
      const { client, server } = await connectPair(world);
      client.connection.send(pattern(3_000_000, 5));
      client.connection.close();
      client.connection.send(Uint8Array.of(1, 2, 3));
      client.connection.close();
      await server.until(() => server.closed);
      await client.until(() => client.closed);
      await pause(world, 20);
      expect(sameBytes(server.received, pattern(3_000_000, 5))).toBe(true);
      expect([server.closeError, client.closeError]).toEqual([undefined, undefined]);
      expect(server.calls).toEqual(['open', 'close']);
      expect(client.calls.filter((call) => call !== 'drain')).toEqual(['open', 'close']);
    });

    test('when one side closes, the other flushes its queue and closes too', async (world) => {
      const { client, server } = await connectPair(world);
      server.connection.send(pattern(2_000_000, 6));
      client.connection.close();
      await server.until(() => server.closed);
      await client.until(() => client.closed);
      expect(sameBytes(client.received, pattern(2_000_000, 6))).toBe(true);
      expect(server.closeError).toBeUndefined();
    });

    test('a handler with onEnd can keep sending until it calls close', async (world) => {
      const server = new Probe();
      const ended = Promise.withResolvers<void>();
      const halfOpen = Object.assign(server, { onEnd: () => ended.resolve() });
      const { client } = await connectPair(world, new Probe(), halfOpen);
      client.connection.send(pattern(100_000, 7));
      client.connection.close();
      await ended.promise;
      expect(sameBytes(server.received, pattern(100_000, 7))).toBe(true);
      await pause(world, 20);
      expect([server.closed, client.closed]).toEqual([false, false]);
      server.connection.send(pattern(1_500_000, 8));
      server.connection.close();
      await client.until(() => client.closed);
      await server.until(() => server.closed);
      expect(sameBytes(client.received, pattern(1_500_000, 8))).toBe(true);
      expect([server.closeError, client.closeError]).toEqual([undefined, undefined]);
    });

    test('holding input blocks the sender, and releasing it delivers all bytes in order', async (world) => {
      const server = new Probe();
      server.consume = (view) => {
        if (server.received.length > 0) return view.length;
        server.connection.holdInput(true);
        return Math.min(view.length, 3);
      };
      const { client } = await connectPair(world, new Probe(), server);
      const sent = pattern(20 * 2 ** 20, 9);
      client.connection.send(sent);
      await server.until(() => server.received.length > 0);
      client.connection.close();
      await pause(world, 100);
      expect(server.received.length).toBe(3);
      expect(client.connection.queuedBytes).toBeGreaterThan(0);
      expect(server.calls).toEqual(['open']);
      // Count and compare in place. Probe would copy all received megabytes on every call.
      let count = 3;
      let isSame = true;
      server.onBytes = (view) => {
        for (let at = 0; at < view.length && isSame; at++) isSame = view[at] === sent[count + at];
        count += view.length;
        return view.length;
      };
      server.connection.holdInput(false);
      expect(count).toBe(3);
      await server.until(() => server.closed);
      expect([count, isSame, server.closeError]).toEqual([sent.length, true, undefined]);
    });

    test('unconsumed bytes are delivered if one onBytes call holds and releases input', async (world) => {
      const server = new Probe();
      let views = 0;
      server.consume = (view) => {
        if (++views > 1) return view.length;
        server.connection.holdInput(true);
        server.connection.holdInput(false);
        return 1;
      };
      const { client } = await connectPair(world, new Probe(), server);
      client.connection.send(Uint8Array.of(1, 2, 3));
      await server.until(() => server.received.length === 3);
      expect([...server.received]).toEqual([1, 2, 3]);
    });

    test('releasing input delivers buffered bytes and payload without new traffic', async (world) => {
      const server = new Probe();
      const piece = world.machines[0].host.payload.allocatePiece(4);
      let views = 0;
      server.consume = (view) => {
        views++;
        if (views !== 1) return view.length;
        server.connection.receivePayload(4, piece, 0);
        server.connection.holdInput(true);
        return 1;
      };
      const { client } = await connectPair(world, new Probe(), server);
      client.connection.send(Uint8Array.of(1, 9, 9, 9, 9, 2, 3));
      await server.until(() => views === 1);
      await pause(world, 20);
      expect([server.calls, views]).toEqual([['open'], 1]);
      server.connection.holdInput(false);
      await server.until(() => server.received.length === 3);
      expect([...server.received]).toEqual([1, 2, 3]);
      expect(server.calls).toEqual(['open', 'payload']);
      piece.release();
    });

    test('destroy discards data and closes each side once', async (world) => {
      const { client, server } = await connectPair(world);
      client.connection.destroy();
      expect(client.closed).toBe(false);
      client.connection.destroy();
      client.connection.send(Uint8Array.of(1));
      client.connection.close();
      await client.until(() => client.closed);
      await server.until(() => server.closed);
      await pause(world, 20);
      expect(client.calls).toEqual(['open', 'close']);
      expect(server.calls).toEqual(['open', 'close']);
      expect(server.received).toHaveLength(0);
    });

    test('an exception in a callback is reported and closes only that connection', async (world) => {
      const bad = new Probe();
      const pairs = [await connectPair(world), await connectPair(world, new Probe(), bad)] as const;
      bad.consume = () => {
        throw new Error('from onBytes');
      };
      pairs[1].client.connection.send(Uint8Array.of(1));
      await bad.until(() => bad.closed);
      await pairs[1].client.until(() => pairs[1].client.closed);
      expect(world.uncaught.splice(0)).toMatchObject([{ message: 'from onBytes' }]);
      pairs[0].client.connection.send(Uint8Array.of(7));
      await pairs[0].server.until(() => pairs[0].server.received.length === 1);
    });

    test('queuedBytes counts unsent bytes, and onDrain fires when the queue shrinks', async (world) => {
      const { client, server } = await connectPair(world);
      const { highWaterBytes } = client.connection;
      expect(highWaterBytes).toBeGreaterThanOrEqual(65_536);
      const length = highWaterBytes * 2 + 16 * 2 ** 20;
      client.connection.send(new Uint8Array(length));
      expect(client.connection.queuedBytes).toBeGreaterThan(highWaterBytes);
      let queuedAtDrain = Number.POSITIVE_INFINITY;
      client.onDrain = () => {
        queuedAtDrain = Math.min(queuedAtDrain, client.connection.queuedBytes);
        Probe.prototype.onDrain.call(client);
      };
      let arrived = 0;
      server.onBytes = (view) => {
        arrived += view.length;
        return view.length;
      };
      await client.until(() => client.calls.includes('drain'));
      expect(queuedAtDrain).toBeLessThan(highWaterBytes / 2);
      client.connection.close();
      await server.until(() => server.closed);
      expect(arrived).toBe(length);
      expect(client.calls.filter((call) => call === 'drain')).toHaveLength(1);
    });

    test('a connection to a closed port is refused', async (world) => {
      const [first, second] = world.machines;
      const port = await unusedPort(first.host.net, first.address);
      const client = new Probe();
      second.host.net.connectTcp({ host: first.address, port }, client);
      await client.until(() => client.closed);
      expect(client.closeError?.code).toBe('refused');
      expect(client.calls).toEqual(['close']);
    });

    test('a listener owns its port, and closing it affects only new connections', async (world) => {
      const [first, second] = world.machines;
      const { client, server, listener } = await connectPair(world);
      expect(await codeOf(first.host.net.listenTcp(listener.local, () => new Probe()))).toBe(
        'address-in-use',
      );
      await listener.close();
      client.connection.send(Uint8Array.of(9));
      await server.until(() => server.received.length === 1);
      const late = new Probe();
      second.host.net.connectTcp(listener.local, late);
      await late.until(() => late.closed);
      expect(late.closeError?.code).toBe('refused');
    });
  });
}

export function describeNetwork(test: WorldTest): void {
  describeTcp(test);

  describe('UDP', () => {
    test('a message arrives intact with the address of its sender', async (world) => {
      const [first, second] = world.machines;
      const answered = Promise.withResolvers<Uint8Array>();
      const server = await first.host.net.bindUdp({ host: first.address, port: 0 }, (message, from) =>
        server.send(message.slice().reverse(), from),
      );
      const client = await second.host.net.bindUdp({ host: second.address, port: 0 }, (message, from) => {
        expect(from).toEqual(server.local);
        answered.resolve(message.slice());
      });
      const message = pattern(1_200);
      client.send(message, server.local);
      const sent = message.slice();
      message.fill(0);
      expect(await answered.promise).toEqual(sent.reverse());
      client.close();
      client.close();
      client.send(message, server.local);
      server.close();
    });

    test('send ignores closed ports and oversized messages; bind rejects a port in use', async (world) => {
      const [first, second] = world.machines;
      const taken = await first.host.net.bindUdp({ host: first.address, port: 0 }, () => {});
      expect(await codeOf(first.host.net.bindUdp(taken.local, () => {}))).toBe('address-in-use');
      taken.close();
      let received = 0;
      const socket = await second.host.net.bindUdp({ host: second.address, port: 0 }, () => received++);
      socket.send(Uint8Array.of(1), { host: first.address, port: taken.local.port });
      socket.send(new Uint8Array(70_000), taken.local);
      await pause(world, 20);
      expect(received).toBe(0);
      socket.close();
    });
  });

  describe('multicast', () => {
    test('reaches all group members, or joining fails with "address-unavailable"', async (world) => {
      const [first, second] = world.machines;
      const group = { host: '239.192.0.7', port: await unusedPort(first.host.net, first.address) };
      const received = [first, second].map(() => Promise.withResolvers<Uint8Array>());
      const joins = await Promise.allSettled(
        [first, second].map(({ host, address }, index) =>
          host.net.joinMulticast(group, address, (message, from) => {
            expect(from.host).toBe(first.address);
            received[index]!.resolve(message.slice());
          }),
        ),
      );
      const sockets = joins.flatMap((join) => (join.status === 'fulfilled' ? [join.value] : []));
      if (sockets.length === 0)
        return expect(joins[0]).toMatchObject({ reason: { code: 'address-unavailable' } });
      sockets[0]!.send(pattern(100), group);
      for (const { promise } of received) expect(await promise).toEqual(pattern(100));
      for (const socket of sockets) socket.close();
      sockets[0]!.send(pattern(100), group);
    });
  });

  describe('name resolution', () => {
    test('an IP literal resolves to itself; an unknown name fails with "name-not-found"', async (world) => {
      const { net } = world.machines[0].host;
      expect(await net.resolve('192.0.2.7')).toEqual(['192.0.2.7']);
      expect(await net.resolve('2001:db8::1')).toEqual(['2001:db8::1']);
      expect(await codeOf(net.resolve('no-such-name.invalid'))).toBe('name-not-found');
    });
  });
}
