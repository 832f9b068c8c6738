/** Tests the rate limits, delay, jitter and loss of ShapedHost. Virtual time makes the measurements exact. */
import type { Conditions } from '@skep/host';
import { describe, expect, test } from 'vitest';
import { A, B, bench, connect, LATENCY_MS, WIRE_OVERHEAD } from '../testing/shaped-bench.ts';

describe('links', () => {
  for (const way of ['up', 'down'] as const)
    test(`a stream runs within 1 % of the ${way}link rate`, () =>
      bench(async ({ a, b, now }) => {
        const { client, server } = await connect(a, b, B);
        if (way === 'up') a.setConditions({ link: { upBytesPerSecond: 1e6 } });
        else b.setConditions({ link: { downBytesPerSecond: 1e6 } });
        const startMs = now();
        client.connection.send(new Uint8Array(5e6));
        await server.until(() => server.bytes === 5e6);
        expect((now() - startMs) / (5_000 * WIRE_OVERHEAD)).toBeCloseTo(1, 2);
      }));

  test('streams and datagrams share a link fairly, and fill it', () =>
    bench(async ({ a, b, now, pause }) => {
      const pairs = [await connect(a, b, B), await connect(a, b, B), await connect(a, b, B)];
      let datagramBytes = 0;
      const receiver = await b.net.bindUdp({ host: B, port: 0 }, (message) => {
        datagramBytes += message.length + 28;
      });
      const sender = await a.net.bindUdp({ host: A, port: 0 }, () => undefined);
      a.setConditions({ link: { upBytesPerSecond: 4e6 } });
      const startMs = now();
      for (const { client } of pairs) client.connection.send(new Uint8Array(20e6));
      while (now() - startMs < 5_000) {
        for (let message = 0; message < 20; message++) sender.send(new Uint8Array(1_000), receiver.local);
        await pause(10);
      }
      const shares = [...pairs.map(({ server }) => server.bytes * WIRE_OVERHEAD), datagramBytes];
      const total = shares.reduce((sum, share) => sum + share, 0);
      expect(total / 20e6).toBeGreaterThan(0.99);
      expect(total / 20e6).toBeLessThan(1.01);
      for (const share of shares) expect(share / total).toBeCloseTo(0.25, 1);
      // The streams differ by at most one 10 ms turn on the link, which is about 40,000 bytes.
      for (const share of shares.slice(0, 3)) expect(Math.abs(share - shares[0]!)).toBeLessThan(42_500);
    }));

  for (const way of ['up', 'down'] as const)
    test(`hundreds of streams on the ${way}link do not delay a machine's requests and datagrams`, () =>
      bench(async ({ a, b, now, pause }) => {
        const pairs = [];
        while (pairs.length < 300) pairs.push(await connect(a, b, B));
        const api = await b.http.serve({ host: B, port: 0 }, () => new Response('ok'));
        const echoed = Promise.withResolvers<void>();
        const sender = await a.net.bindUdp({ host: A, port: 0 }, () => echoed.resolve());
        const echo = await b.net.bindUdp({ host: B, port: 0 }, (message, from) => echo.send(message, from));
        a.setConditions({ link: { [`${way}BytesPerSecond`]: 250_000 } });
        for (const pair of pairs)
          pair[way === 'up' ? 'client' : 'server'].connection.send(new Uint8Array(3e4));
        await pause(100);
        const startMs = now();
        await (await a.http.fetch(`http://${B}:${api.local.port}/`)).text();
        sender.send(new Uint8Array(100), echo.local);
        await echoed.promise;
        expect(now() - startMs).toBeLessThan(200);
      }));

  test.each([
    ['tiny', 17, 30_000],
    ['large', 2 ** 20, 7],
  ])('%s messages that wait for a link may take only 64 MiB in all', async (_, length, count) => {
    await bench(async ({ a, b, pause }) => {
      const clients = [];
      while (clients.length < 10) clients.push((await connect(a, b, B)).client);
      a.setConditions({ link: { upBytesPerSecond: 1_000 } });
      const message = new Uint8Array(length);
      for (const { connection } of clients) for (let sent = 0; sent < count; sent++) connection.send(message);
      await pause(10);
      expect(clients[0]!.closed?.error?.code).toBe('too-large');
      expect(clients.at(-1)!.closed).toBeUndefined();
    });
  });

  test('messages that have left a link no longer count as memory', () =>
    bench(async ({ a, b }) => {
      const { client, server } = await connect(a, b, B);
      a.setConditions({ link: { upBytesPerSecond: 1e8 } });
      const message = new Uint8Array(5e6);
      for (let sent = 1; sent <= 15; sent++) {
        client.connection.send(message);
        await server.until(() => server.bytes === sent * message.length || server.closed !== undefined);
      }
      expect(client.closed).toBeUndefined();
    }));

  test("a few streams on a very slow link do not delay a machine's requests for long", () =>
    bench(async ({ a, b, now, pause }) => {
      const pairs = [];
      while (pairs.length < 15) pairs.push(await connect(a, b, B));
      const api = await b.http.serve({ host: B, port: 0 }, () => new Response('ok'));
      a.setConditions({ link: { upBytesPerSecond: 8_000 } });
      for (const { client } of pairs) client.connection.send(new Uint8Array(3e4));
      await pause(100);
      const startMs = now();
      await (await a.http.fetch(`http://${B}:${api.local.port}/`)).text();
      expect(now() - startMs).toBeLessThan(1_000);
    }));

  test("a machine's request gets half of the link, even next to only a few streams", () =>
    bench(async ({ a, b, now }) => {
      const pairs = [];
      while (pairs.length < 15) pairs.push(await connect(a, b, B));
      const api = await b.http.serve({ host: B, port: 0 }, () => new Response(new Uint8Array(250_000)));
      a.setConditions({ link: { downBytesPerSecond: 250_000 } });
      for (const { server } of pairs) server.connection.send(new Uint8Array(3e5));
      const startMs = now();
      await (await a.http.fetch(`http://${B}:${api.local.port}/`)).bytes();
      expect(now() - startMs).toBeLessThan(2_500);
    }));

  test('a new rate applies immediately, including to queued data', () =>
    bench(async ({ a, b, now, pause }) => {
      const { client, server } = await connect(a, b, B);
      a.setConditions({ link: { upBytesPerSecond: 1_000 } });
      client.connection.send(new Uint8Array(1e6));
      await pause(1_000);
      a.setConditions({ link: { upBytesPerSecond: 1e6 } });
      const startMs = now();
      await server.until(() => server.bytes === 1e6);
      expect((now() - startMs) / (1_000 * WIRE_OVERHEAD)).toBeCloseTo(1, 2);
      a.setConditions({});
      client.connection.send(new Uint8Array(1e6));
      const freeMs = now();
      await server.until(() => server.bytes === 2e6);
      expect(now() - freeMs).toBeLessThan(5);
    }));

  test('data waiting for a slow link counts in queuedBytes, and onDrain fires as the queue shrinks', () =>
    bench(async ({ a, b }) => {
      const { client, server } = await connect(a, b, B);
      a.setConditions({ link: { upBytesPerSecond: 1e6 } });
      const drained = Promise.withResolvers<number>();
      Object.assign(client, { onDrain: () => drained.resolve(client.connection.queuedBytes) });
      client.connection.send(new Uint8Array(2e6));
      expect(client.connection.queuedBytes).toBeGreaterThan(1.9e6);
      const queuedBytes = await drained.promise;
      expect(queuedBytes).toBeLessThan(2 ** 19);
      expect(queuedBytes).toBeGreaterThan(2 ** 19 - 8_192);
      client.connection.close();
      await server.until(() => server.closed !== undefined);
      expect([server.bytes, server.closed?.error]).toEqual([2e6, undefined]);
    }));

  test('a link drops datagrams when its queue is full', () =>
    bench(async ({ a, b, pause }) => {
      let got = 0;
      const receiver = await b.net.bindUdp({ host: B, port: 0 }, () => got++);
      const sender = await a.net.bindUdp({ host: A, port: 0 }, () => undefined);
      a.setConditions({ link: { upBytesPerSecond: 1e5 } });
      for (let message = 0; message < 1_000; message++) sender.send(new Uint8Array(972), receiver.local);
      await pause(20_000);
      expect(got).toBe(212);
    }));

  test('a burst of datagrams occupies a slow link for only a few seconds', () =>
    bench(async ({ a, b, now, pause }) => {
      let lastMs = 0;
      const receiver = await b.net.bindUdp({ host: B, port: 0 }, () => {
        lastMs = now();
      });
      const sender = await a.net.bindUdp({ host: A, port: 0 }, () => undefined);
      b.setConditions({ link: { downBytesPerSecond: 8_000 } });
      const startMs = now();
      for (let message = 0; message < 200; message++) sender.send(new Uint8Array(972), receiver.local);
      await pause(30_000);
      expect(lastMs - startMs).toBeGreaterThan(2_000);
      expect(lastMs - startMs).toBeLessThan(3_000);
    }));
});

describe('paths', () => {
  test('the first matching rule adds its exact delay, to outbound traffic only', () =>
    bench(async ({ a, b, now }) => {
      const { client, server } = await connect(a, b, B);
      a.setConditions({
        paths: [
          { with: ['10.9.9.9'], delayMs: 500 },
          { with: [B], delayMs: 80 },
          { with: 'any', delayMs: 900 },
        ],
      });
      const startMs = now();
      client.connection.send(Uint8Array.of(1));
      await server.until(() => server.bytes === 1);
      expect(now() - startMs).toBeCloseTo(80 + LATENCY_MS, 3);
      const backMs = now();
      server.connection.send(Uint8Array.of(1));
      await client.until(() => client.bytes === 1);
      expect(now() - backMs).toBeCloseTo(LATENCY_MS, 3);
      const arrived = Promise.withResolvers<void>();
      const receiver = await b.net.bindUdp({ host: B, port: 0 }, () => arrived.resolve());
      const sender = await a.net.bindUdp({ host: A, port: 0 }, () => undefined);
      const datagramMs = now();
      sender.send(Uint8Array.of(1), receiver.local);
      await arrived.promise;
      expect(now() - datagramMs).toBeCloseTo(80 + LATENCY_MS, 3);
    }));

  test('each message of a rapid exchange gets the full delay', () =>
    bench(async ({ a, b, now }) => {
      const { client, server } = await connect(a, b, B);
      a.setConditions({ paths: [{ with: 'any', delayMs: 1 }] });
      const startMs = now();
      for (let turn = 1; turn <= 10; turn++) {
        client.connection.send(Uint8Array.of(turn));
        await server.until(() => server.bytes === turn);
        server.connection.send(Uint8Array.of(turn));
        await client.until(() => client.bytes === turn);
      }
      expect(now() - startMs).toBeCloseTo(10 * (1 + 2 * LATENCY_MS), 3);
    }));

  test('a high-latency path carries at most one window per round trip', () =>
    bench(async ({ a, b, now }) => {
      const { client, server } = await connect(a, b, B);
      a.setConditions({ paths: [{ with: 'any', delayMs: 100 }] });
      const startMs = now();
      client.connection.send(new Uint8Array(40 * 2 ** 20));
      await server.until(() => server.bytes === 40 * 2 ** 20);
      // One 4 MiB window per 200 ms round trip means that 40 MiB take about 2 s.
      expect(now() - startMs).toBeGreaterThan(1_900);
      expect(now() - startMs).toBeLessThan(2_200);
    }));

  test('datagrams are dropped, duplicated and reordered at the configured rates', () =>
    bench(async ({ a, b, pause }) => {
      let got: number[] = [];
      const receiver = await b.net.bindUdp({ host: B, port: 0 }, (message) => {
        got.push(new DataView(message.buffer, message.byteOffset).getUint32(0));
      });
      const sender = await a.net.bindUdp({ host: A, port: 0 }, () => undefined);
      const run = async (conditions: Conditions): Promise<number[]> => {
        got = [];
        a.setConditions(conditions);
        for (let index = 0; index < 10_000; index++) {
          const message = new Uint8Array(4);
          new DataView(message.buffer).setUint32(0, index);
          sender.send(message, receiver.local);
          if (index % 10 === 0) await pause(1);
        }
        await pause(1_000);
        return got;
      };
      const lost = 10_000 - (await run({ paths: [{ with: 'any', lossRate: 0.2 }] })).length;
      // Allow five standard deviations of the number of losses: 5 · √(10,000 · 0.2 · 0.8) = 200.
      expect(Math.abs(lost - 2_000)).toBeLessThan(200);
      const doubled = (await run({ paths: [{ with: 'any', duplicateRate: 0.1 }] })).length - 10_000;
      expect(Math.abs(doubled - 1_000)).toBeLessThan(150);
      const order = await run({ paths: [{ with: 'any', reorderRate: 0.05, delayMs: 20 }] });
      const overtaken = order.filter((value, index) => index > 0 && value < order[index - 1]!).length;
      expect(order.length).toBe(10_000);
      expect(overtaken).toBeGreaterThan(300);
      expect(overtaken).toBeLessThan(600);
      expect(await run({})).toEqual(Array.from({ length: 10_000 }, (_, index) => index));
    }));

  test('loss slows a stream without losing data, and more so at higher latency', () =>
    bench(async ({ a, b, now }) => {
      const durations: number[] = [];
      for (const path of [
        {},
        { lossRate: 0.01, delayMs: 5 },
        { lossRate: 0.01, delayMs: 50 },
        { lossRate: 0.2, delayMs: 50 },
      ]) {
        const { client, server } = await connect(a, b, B);
        a.setConditions({ link: { upBytesPerSecond: 10e6 }, paths: [{ with: 'any', ...path }] });
        const sent = new Uint8Array(1e6).map((_, index) => index * 31);
        const startMs = now();
        client.connection.send(sent);
        await server.until(() => server.bytes === sent.length);
        durations.push(now() - startMs);
        expect(Buffer.compare(server.received, sent)).toBe(0);
        a.setConditions({});
      }
      for (const [index, duration] of durations.slice(1).entries())
        expect(duration).toBeGreaterThan(durations[index]! * 1.2);
    }));

  test('transmission time and delay add up, and jitter does not reorder a stream', () =>
    bench(async ({ a, b, now }) => {
      const { client, server } = await connect(a, b, B);
      a.setConditions({
        link: { upBytesPerSecond: 1e6 },
        paths: [{ with: 'any', delayMs: 50, jitterMs: 30 }],
      });
      const sent = new Uint8Array(1e6).map((_, index) => (index * 2_654_435_761) >>> 24);
      const startMs = now();
      client.connection.send(sent);
      await server.until(() => server.bytes === sent.length);
      expect(Buffer.compare(server.received, sent)).toBe(0);
      expect(now() - startMs).toBeGreaterThan(1_000 * WIRE_OVERHEAD + 50);
      expect(now() - startMs).toBeLessThan(1_000 * WIRE_OVERHEAD + 90);
    }));
});

test('a request occupies the link for the bytes that it sends, not for those that it claims', () =>
  bench(async ({ a, b, now }) => {
    const { local } = await b.http.serve({ host: B, port: 0 }, async (request) =>
      Response.json((await request.text()).length),
    );
    b.setConditions({ link: { downBytesPerSecond: 1e5 } });
    const startMs = now();
    const init = { method: 'POST', headers: { 'content-length': '2000000' }, body: 'x'.repeat(1e5) };
    expect(await (await a.http.fetch(`http://${B}:${local.port}/`, init)).json()).toBe(1e5);
    expect((now() - startMs) / 1_000).toBeCloseTo(1, 0);
  }));
