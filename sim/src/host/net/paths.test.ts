/** Tests the latency, loss and cuts of paths. Random behaviour is checked statistically, with fixed seeds. */

import { RandomStream } from '@skep/host';
import { describe, expect, test } from 'vitest';
import { SimWorld } from '../sim-world.ts';
import type { PathEnd, PathOptions } from './paths.ts';
import { Paths } from './paths.ts';

const SAMPLES = 20_000;

function endsOf(paths: Paths, regions: readonly string[]): PathEnd[] {
  return regions.map((region, ordinal) => ({
    ordinal,
    address: `10.0.0.${ordinal + 1}`,
    region: paths.regionOf(region),
    random: new RandomStream(1, `end ${ordinal}`),
  }));
}

function pair(options: PathOptions, seed = 1): { paths: Paths; a: PathEnd; b: PathEnd; c: PathEnd } {
  const paths = new Paths({ seed }, options);
  const [a, b, c] = endsOf(paths, ['east', 'west', 'east']);
  return { paths, a: a!, b: b!, c: c! };
}

const shareOf = (draw: () => boolean): number => {
  let hits = 0;
  for (let sample = 0; sample < SAMPLES; sample++) if (draw()) hits++;
  return hits / SAMPLES;
};

describe('latency', () => {
  test('can be a constant, a function of addresses, or a function of regions', () => {
    const fixed = pair({ latencyMs: 7 });
    expect(fixed.paths.latencyMs(fixed.a, fixed.b)).toBe(7);
    const computed = pair({ latencyMs: (from, to) => (from < to ? 1 : 2) });
    expect([
      computed.paths.latencyMs(computed.a, computed.b),
      computed.paths.latencyMs(computed.b, computed.a),
    ]).toEqual([1, 2]);
    const calls: string[] = [];
    const byRegion = (from: string, to: string) => {
      calls.push(`${from} ${to}`);
      return from === to ? 1 : 30;
    };
    const { paths, a, b, c } = pair({ latencyMs: { byRegion } });
    for (let time = 0; time < 3; time++)
      expect([paths.latencyMs(a, b), paths.latencyMs(b, a), paths.latencyMs(a, c)]).toEqual([30, 30, 1]);
    expect(calls).toEqual(['east west', 'west east', 'east east']);
  });

  test('a range assigns each pair a stable, symmetric, uniformly distributed latency', () => {
    const paths = new Paths({ seed: 3 }, { latencyMs: { minMs: 10, maxMs: 50 } });
    const ends = endsOf(paths, new Array(200).fill(''));
    const drawn: number[] = [];
    for (const a of ends)
      for (const b of ends) {
        if (a.ordinal >= b.ordinal) continue;
        drawn.push(paths.latencyMs(a, b));
        expect(paths.latencyMs(b, a)).toBe(drawn.at(-1));
      }
    const mean = drawn.reduce((sum, each) => sum + each, 0) / drawn.length;
    expect(mean).toBeGreaterThan(29.5);
    expect(mean).toBeLessThan(30.5);
    for (let quarter = 0; quarter < 4; quarter++) {
      const inQuarter = drawn.filter((each) => Math.floor((each - 10) / 10) === quarter).length;
      expect(inQuarter / drawn.length).toBeCloseTo(0.25, 1);
    }
    expect(new Set(drawn).size).toBeGreaterThan(drawn.length * 0.99);
    const other = new Paths({ seed: 4 }, { latencyMs: { minMs: 10, maxMs: 50 } });
    expect(other.latencyMs(ends[0]!, ends[1]!)).not.toBe(drawn[0]);
  });

  test('loopback traffic ignores network conditions and cuts', () => {
    const { paths, a } = pair({
      latencyMs: 100,
      jitterMs: 50,
      udpLossRate: 1,
      udpDuplicateRate: 1,
      udpReorderRate: 1,
    });
    paths.cut({ from: [a.address], to: [a.address] });
    expect(paths.datagramDelayMs(a, a)).toBeLessThan(1);
    expect([paths.losesDatagram(a, a), paths.duplicatesDatagram(a, a), paths.lossRate(a, a)]).toEqual([
      false,
      false,
      0,
    ]);
  });
});

describe('random effects on datagrams', () => {
  test('jitter is uniform in its range', () => {
    const { paths, a, b } = pair({ latencyMs: 10, jitterMs: 8 });
    let sum = 0;
    for (let sample = 0; sample < SAMPLES; sample++) {
      const delayMs = paths.datagramDelayMs(a, b);
      expect(delayMs >= 10 && delayMs < 18).toBe(true);
      sum += delayMs;
    }
    expect(sum / SAMPLES).toBeCloseTo(14, 1);
  });

  test('loss, duplication and reordering occur at the configured rates', () => {
    const { paths, a, b } = pair({
      latencyMs: 10,
      udpLossRate: 0.1,
      udpDuplicateRate: 0.2,
      udpReorderRate: 0.3,
    });
    expect(shareOf(() => paths.losesDatagram(a, b))).toBeCloseTo(0.1, 1.7);
    expect(shareOf(() => paths.duplicatesDatagram(a, b))).toBeCloseTo(0.2, 1.7);
    expect(shareOf(() => paths.datagramDelayMs(a, b) > 19)).toBeCloseTo(0.3, 1.7);
  });
});

describe('cuts', () => {
  test('are one-way, apply to machines created later, and heal independently', () => {
    const { paths, a, b, c } = pair({ latencyMs: 10 });
    const heal = paths.cut({ from: [a.address], to: [b.address, '10.0.0.77'] });
    paths.cut({ from: [c.address], to: [b.address] });
    const late: PathEnd = { ...b, ordinal: 76, address: '10.0.0.77' };
    const cuts = () =>
      [
        [a, b],
        [b, a],
        [a, late],
        [c, b],
        [c, late],
      ].map(([x, y]) => paths.isCut(x!, y!));
    expect(cuts()).toEqual([true, false, true, true, false]);
    heal();
    expect(cuts()).toEqual([false, false, false, true, false]);
  });

  test('drop new and in-flight datagrams until healed', async () => {
    const world = new SimWorld({ seed: 1, network: { latencyMs: 10 } });
    const [a, b] = ['10.0.0.1', '10.0.0.2'].map((address) => world.createHost({ address }));
    let received = 0;
    const at = { host: '0.0.0.0', port: 1 };
    const socket = await world.complete(a!.net.bindUdp(at, () => {}));
    await world.complete(b!.net.bindUdp(at, () => received++));
    const send = () => socket.send(Uint8Array.of(1), { host: '10.0.0.2', port: 1 });
    send();
    await world.run({ untilMs: world.nowMs + 5 });
    const heal = world.cutOneWay(['10.0.0.1'], ['10.0.0.2']);
    await world.run({ untilMs: world.nowMs + 20 });
    send();
    await world.run({ untilMs: world.nowMs + 20 });
    expect(received).toBe(0);
    heal();
    send();
    await world.run();
    expect(received).toBe(1);
  });
});

test('a link sends datagrams at its rate and drops them when its queue is full', async () => {
  const world = new SimWorld({ seed: 1, network: { latencyMs: 10 } });
  const a = world.createHost({ address: '10.0.0.1', upBytesPerSecond: 100_000 });
  const b = world.createHost({ address: '10.0.0.2' });
  const at = { host: '0.0.0.0', port: 1 };
  let received = 0;
  const socket = await world.complete(a.net.bindUdp(at, () => {}));
  await world.complete(b.net.bindUdp(at, () => received++));
  const startMs = world.nowMs;
  for (let sent = 0; sent < 1_000; sent++) socket.send(new Uint8Array(972), { host: b.address, port: 1 });
  await world.run({ untilMs: startMs + 111 });
  // Each datagram is 1,000 bytes with headers and takes 10 ms. With 10 ms of latency, ten have arrived.
  expect(received).toBe(10);
  await world.run();
  expect(received).toBeGreaterThan(60);
  expect(received).toBeLessThan(70);
});
