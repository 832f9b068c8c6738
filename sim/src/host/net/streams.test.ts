/** Tests the throughput, fairness and reliability of simulated TCP streams. */
import type { TcpConnection, TcpHandler } from '@skep/host';
import fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import type { SimHost } from '../sim-host.ts';
import type { SimHostOptions, SimWorldOptions } from '../sim-world.ts';
import { SimWorld } from '../sim-world.ts';

const SEGMENT_BYTES = 1_448;
const FIRST_WINDOW_BYTES = 10 * SEGMENT_BYTES;
/** Fraction of the bytes on the wire that are data, not headers. */
const PAYLOAD_SHARE = SEGMENT_BYTES / (SEGMENT_BYTES + 52);

/** Consumes and counts all bytes, and records the time of the last arrival. */
class Sink implements TcpHandler {
  bytes = 0;
  lastMs = 0;
  closed: string | undefined;
  connection!: TcpConnection;
  readonly #world: SimWorld;

  constructor(world: SimWorld) {
    this.#world = world;
  }

  onBytes(view: Uint8Array): number {
    this.bytes += view.length;
    this.lastMs = this.#world.nowMs;
    return view.length;
  }

  onClose(error?: { code: string }): void {
    this.closed = error?.code ?? 'end';
  }
}

type Links = Omit<SimHostOptions, 'address'>;

/** Creates machines at 10.0.0.1, 10.0.0.2 and so on. Each listens on port 80 with `Sink` handlers. */
async function worldOf(network: NonNullable<SimWorldOptions['network']>, links: readonly Links[]) {
  const world = new SimWorld({ seed: 1, network });
  const hosts = links.map((link, i) => world.createHost({ address: `10.0.0.${i + 1}`, ...link }));
  const sinks: Sink[][] = hosts.map(() => []);
  const listening = hosts.map((host, i) =>
    host.net.listenTcp({ host: host.address, port: 80 }, (connection) => {
      const sink = new Sink(world);
      sink.connection = connection;
      sinks[i]!.push(sink);
      return sink;
    }),
  );
  await world.complete(Promise.all(listening));
  /** Opens a connection and returns both ends. */
  const connect = async (from: number, to: number): Promise<{ near: Sink; far: Sink }> => {
    const near = new Sink(world);
    const opened = new Promise<void>((resolve) => {
      const handler = Object.assign(near, { onOpen: resolve });
      near.connection = hosts[from]!.net.connectTcp({ host: hosts[to]!.address, port: 80 }, handler);
    });
    const before = sinks[to]!.length;
    await world.complete(opened);
    return { near, far: sinks[to]![before]! };
  };
  return { world, hosts, sinks, connect };
}

const pattern = (length: number) => new Uint8Array(length).map((_, i) => (i * 31 + (i >> 8) * 7) & 255);

describe('throughput', () => {
  test.each([50_000, 1_250_000, 12_500_000])(
    'a stream fills an uplink of %i bytes per second to within 1 percent',
    async (rate) => {
      const { world, connect } = await worldOf({ latencyMs: 5 }, [{ upBytesPerSecond: rate }, {}]);
      const { near, far } = await connect(0, 1);
      const startMs = world.nowMs;
      near.connection.send(new Uint8Array(rate * 20));
      await world.run();
      expect(far.bytes).toBe(rate * 20);
      expect(((far.lastMs - startMs) * PAYLOAD_SHARE) / 20_000).toBeCloseTo(1, 2);
    },
  );

  test('a short transfer takes the round trips of slow start', async () => {
    const { world, connect } = await worldOf({ latencyMs: 50 }, [{}, {}]);
    for (const [windows, roundTrips] of [
      [1, 0.5],
      [3, 1.5],
      [7, 2.5],
      [7.01, 3.5],
      [63, 5.5],
    ] as const) {
      const { near, far } = await connect(0, 1);
      const startMs = world.nowMs;
      near.connection.send(new Uint8Array(Math.round(windows * FIRST_WINDOW_BYTES)));
      await world.run();
      expect(far.lastMs - startMs).toBeCloseTo(roundTrips * 100);
    }
  });

  test('the 1 MiB receive window limits a stream on a high-latency path', async () => {
    const { world, connect } = await worldOf({ latencyMs: 100 }, [{}, {}]);
    const { near, far } = await connect(0, 1);
    near.connection.send(new Uint8Array(40 * 2 ** 20));
    await world.run({ untilMs: world.nowMs + 2_000 });
    const before = far.bytes;
    await world.run({ untilMs: world.nowMs + 4_000 });
    expect((far.bytes - before) / (20 * 2 ** 20)).toBeCloseTo(1, 1);
  });

  // The formula is throughput = segment size / round-trip time * sqrt(1.5 / loss rate).
  // Source: Mathis, Semke, Mahdavi and Ott 1997.
  test.each([0.001, 0.003, 0.01, 0.03])(
    'throughput at a loss rate of %f is close to the Mathis formula',
    async (lossRate) => {
      const network = { latencyMs: 50, lossRate: 0 };
      const { world, connect } = await worldOf(network, [{}, {}]);
      const { near, far } = await connect(0, 1);
      network.lossRate = lossRate;
      near.connection.send(new Uint8Array(200 * 2 ** 20));
      await world.run({ untilMs: world.nowMs + 300_000 });
      const expected = (SEGMENT_BYTES / 0.1) * Math.sqrt(1.5 / lossRate) * 300;
      expect(far.bytes / expected).toBeGreaterThan(0.6);
      expect(far.bytes / expected).toBeLessThan(1.4);
    },
  );

  test('behind a NAT, inbound connections time out and outbound connections can receive data', async () => {
    const { world, hosts, connect } = await worldOf({ latencyMs: 10 }, [{ nat: 'restricted' }, {}]);
    const refused = new Sink(world);
    hosts[1]!.net.connectTcp({ host: hosts[0]!.address, port: 80 }, refused, { timeoutMs: 5_000 });
    await world.run();
    expect(refused.closed).toBe('timeout');
    const { near, far } = await connect(0, 1);
    far.connection.send(new Uint8Array(50_000));
    await world.run();
    expect(near.bytes).toBe(50_000);
  });
});

describe('fairness', () => {
  test('streams share an uplink equally, including one that starts later', async () => {
    const { world, connect } = await worldOf({ latencyMs: { minMs: 5, maxMs: 60 } }, [
      { upBytesPerSecond: 1e6 },
      {},
      {},
      {},
    ]);
    const first = await connect(0, 1);
    const second = await connect(0, 2);
    const third = await connect(0, 3);
    for (const { near } of [first, second, third]) near.connection.send(new Uint8Array(1));
    await world.run({ untilMs: world.nowMs + 1_000 });
    for (const { near } of [first, second]) near.connection.send(new Uint8Array(100e6));
    const shares = async (flows: readonly { readonly far: Sink }[], seconds: number) => {
      const before = flows.map(({ far }) => far.bytes);
      await world.run({ untilMs: world.nowMs + seconds * 1_000 });
      return flows.map(({ far }, i) => (far.bytes - before[i]!) / seconds / PAYLOAD_SHARE / 1e6);
    };
    await world.run({ untilMs: world.nowMs + 2_000 });
    for (const share of await shares([first, second], 30))
      expect(Math.abs(share - 1 / 2)).toBeLessThan(0.005);
    third.near.connection.send(new Uint8Array(100e6));
    await world.run({ untilMs: world.nowMs + 2_000 });
    for (const share of await shares([first, second, third], 30))
      expect(Math.abs(share - 1 / 3)).toBeLessThan(0.005);
  });

  test('three senders fill a downlink and share it equally, regardless of latency', async () => {
    const latencyMs = (from: string, to: string) => (from.endsWith('2') || to.endsWith('2') ? 5 : 40);
    const { world, connect } = await worldOf({ latencyMs }, [
      { downBytesPerSecond: 1e6 },
      {},
      {},
      { upBytesPerSecond: 2e6 },
    ]);
    const flows = [await connect(1, 0), await connect(2, 0), await connect(3, 0)];
    for (const { near } of flows) near.connection.send(new Uint8Array(100e6));
    await world.run({ untilMs: world.nowMs + 5_000 });
    const before = flows.map(({ far }) => far.bytes);
    await world.run({ untilMs: world.nowMs + 30_000 });
    const moved = flows.map(({ far }, i) => far.bytes - before[i]!);
    const sum = moved.reduce((total, bytes) => total + bytes, 0);
    expect(sum / 3e7 / PAYLOAD_SHARE).toBeCloseTo(1, 2);
    for (const bytes of moved) expect(bytes / sum).toBeCloseTo(1 / 3, 1.5);
  });

  test('a sender that is slower than its share leaves the rest to others', async () => {
    const { world, connect } = await worldOf({ latencyMs: 20 }, [
      { downBytesPerSecond: 1e6 },
      {},
      { upBytesPerSecond: 1e5 },
    ]);
    const fast = await connect(1, 0);
    const slow = await connect(2, 0);
    for (const { near } of [fast, slow]) near.connection.send(new Uint8Array(100e6));
    await world.run({ untilMs: world.nowMs + 30_000 });
    expect(slow.far.bytes / 3e6 / PAYLOAD_SHARE).toBeCloseTo(1, 1);
    expect(fast.far.bytes / 27e6 / PAYLOAD_SHARE).toBeCloseTo(1, 1);
  });

  test('small messages wait behind the bulk data of one other connection', async () => {
    const { world, connect } = await worldOf({ latencyMs: 20 }, [
      { upBytesPerSecond: 250_000 },
      {},
      {},
      {},
      {},
      {},
    ]);
    const small = await connect(0, 1);
    for (const to of [2, 3, 4, 5]) (await connect(0, to)).near.connection.send(new Uint8Array(20e6));
    await world.run({ untilMs: world.nowMs + 1_000 });
    let maxMs = 0;
    for (let round = 1; round <= 50; round++) {
      const sentMs = world.nowMs;
      small.near.connection.send(new Uint8Array(17));
      await world.run({ until: () => small.far.bytes === round * 17 });
      maxMs = Math.max(maxMs, small.far.lastMs - sentMs);
      await world.run({ untilMs: world.nowMs + 37 });
    }
    // The latency is 20 ms, and a turn takes 50 ms.
    expect(maxMs).toBeGreaterThan(20 + 40);
    expect(maxMs).toBeLessThan(20 + 60);
  });

  test('the send buffer hides 64 KiB from the sender', async () => {
    const { connect } = await worldOf({ latencyMs: 20 }, [{ upBytesPerSecond: 1_000 }, {}]);
    const { connection } = (await connect(0, 1)).near;
    connection.send(new Uint8Array(60_000));
    expect(connection.queuedBytes).toBe(0);
    connection.send(new Uint8Array(60_000));
    expect(connection.queuedBytes).toBeGreaterThan(120_000 - 65_536 - 3_000);
  });
});

describe('reliability', () => {
  interface Step {
    readonly atMs: number;
    readonly what: 'send' | 'sendBack' | 'pause' | 'resume' | 'cut' | 'cutOut' | 'heal' | 'rate';
    readonly amount: number;
  }
  /** On slower links, a retransmission can take so long that the connection correctly times out. */
  const slowestBytesPerSecond = 2_000;
  const steps = fc.array(
    fc.record<Step>({
      atMs: fc.nat(8_000),
      what: fc.constantFrom(
        'send',
        'send',
        'send',
        'sendBack',
        'pause',
        'resume',
        'cut',
        'cutOut',
        'heal',
        'rate',
      ),
      amount: fc.integer({ min: 1, max: 300_000 }),
    }),
    { maxLength: 40 },
  );
  const rates = fc.constantFrom(Number.POSITIVE_INFINITY, 30_000, 500_000, 1e7);
  const links = fc.record({ upBytesPerSecond: rates, downBytesPerSecond: rates });

  /** Collects the received bytes. Sometimes leaves the last five bytes of a view unconsumed. */
  class Collector implements TcpHandler {
    readonly parts: Uint8Array[] = [];
    length = 0;
    isOpen = false;
    closed: string | undefined;
    onOpen(): void {
      this.isOpen = true;
    }
    onBytes(view: Uint8Array): number {
      const taken = view.length - (view.length % 5 === 0 && view.length > 5 ? 5 : 0);
      this.parts.push(view.slice(0, taken));
      this.length += taken;
      return taken;
    }
    onClose(error?: { code: string }): void {
      this.closed = error?.code ?? 'end';
    }
    whole(): Uint8Array {
      const whole = new Uint8Array(this.length);
      let at = 0;
      for (const part of this.parts) {
        whole.set(part, at);
        at += part.length;
      }
      return whole;
    }
  }

  test('bytes arrive once and in order despite pauses, cuts, loss and rate changes', async () => {
    await fc.assert(
      fc.asyncProperty(
        fc.nat(),
        links,
        links,
        fc.constantFrom(0, 0.02, 0.3),
        steps,
        async (seed, a, b, lossRate, plan) => {
          const network = { latencyMs: 15, jitterMs: 10, lossRate: 0 };
          const world = new SimWorld({ seed, network });
          const near: SimHost = world.createHost({ address: '10.0.0.1', ...a });
          const far: SimHost = world.createHost({ address: '10.0.0.2', ...b });
          const client = new Collector();
          const server = new Collector();
          let accepted: TcpConnection | undefined;
          await world.complete(
            far.net.listenTcp({ host: far.address, port: 80 }, (connection) => {
              accepted = connection;
              return server;
            }),
          );
          const connection = near.net.connectTcp({ host: far.address, port: 80 }, client, {
            timeoutMs: 60_000,
          });
          // Connect before enabling loss, which could make the handshake fail.
          await world.run({ until: () => client.isOpen && server.isOpen });
          network.lossRate = lossRate;
          const sent: Uint8Array[] = [];
          const sentBack: Uint8Array[] = [];
          const startMs = world.nowMs;
          const heal = () => {
            for (const end of heals.splice(0)) end();
          };
          const heals: (() => void)[] = [];
          const send = (from: TcpConnection, log: Uint8Array[], amount: number) => {
            const bytes = pattern(amount).map((byte) => byte ^ sent.length);
            log.push(bytes);
            from.send(bytes);
          };
          const act = ({ what, amount }: Step): void => {
            if (what === 'send') send(connection, sent, amount);
            else if (what === 'sendBack') send(accepted!, sentBack, amount);
            else if (what === 'pause') far.pause();
            else if (what === 'resume') far.resume();
            else if (what === 'cut') heals.push(world.partition([near.address], [far.address]));
            else if (what === 'cutOut') heals.push(world.cutOneWay([near.address], [far.address]));
            else if (what === 'heal') heal();
            else near.setLink({ upBytesPerSecond: Math.max(slowestBytesPerSecond, amount) });
          };
          for (const step of plan) world.at(startMs + step.atMs, () => act(step));
          world.at(startMs + 8_001, () => {
            heal();
            far.resume();
            near.setLink({ upBytesPerSecond: 1e8, downBytesPerSecond: 1e8 });
            connection.close();
            accepted!.close();
          });
          await world.run({ untilMs: startMs + 3_600_000 });
          const expected = (parts: Uint8Array[]) => Buffer.concat(parts);
          for (const [collector, parts] of [
            [server, sent],
            [client, sentBack],
          ] as const) {
            const whole = collector.whole();
            const all = expected(parts);
            // Even a failed stream must deliver a prefix of the sent data.
            expect(Buffer.compare(whole, all.subarray(0, whole.length))).toBe(0);
            if (server.closed === 'end' && client.closed === 'end')
              expect(whole.length).toBe(all.length - left(whole, all));
          }
          // Expect a clean close, except under heavy loss. Then an end may time out or its reset may be lost.
          if (lossRate < 0.3) expect([server.closed, client.closed]).toEqual(['end', 'end']);
        },
      ),
      { numRuns: 25 },
    );
  });

  /** Bytes that may be missing at the end. A Collector leaves five unconsumed unless more data follows. */
  const left = (whole: Uint8Array, all: Uint8Array) => (whole.length < all.length ? 5 : 0);
});

test('a large chunk does not overtake a small one that waits at a busy downlink', async () => {
  const senders = Array.from({ length: 8 }, () => ({}));
  const { world, connect } = await worldOf({ latencyMs: 5 }, [{ downBytesPerSecond: 100_000 }, ...senders]);
  const streams = [];
  for (let from = 1; from <= senders.length; from++) streams.push(await connect(from, 0));
  streams[0]!.near.connection.send(new Uint8Array(14_000));
  await world.run({ untilMs: world.nowMs + 50 });
  for (const { near } of streams) near.connection.send(new Uint8Array(1_400));
  await world.run({ untilMs: world.nowMs + 1 });
  streams.at(-1)!.near.connection.send(new Uint8Array(2_000));
  await world.run({ untilMs: world.nowMs + 10_000 });
  expect(streams.at(-1)!.far.bytes).toBe(3_400);
});
