/** uTP (BEP 29) on simulated networks: the guarantees of a stream, congestion control and hostile packets. */

import { type Address, type Host, withNetwork, withTransport } from '@skep/host';
import { concatBytes } from '@skep/host/bytes';
import type { WorldTest } from '@skep/host/compliance';
import { describe, expect, test } from 'vitest';
import { describeTcp } from '../../host/src/compliance/network.ts';
import { describeDataPath } from '../../host/src/compliance/payload.ts';
import { Probe, pattern } from '../../host/src/compliance/probe.ts';
import {
  DATA,
  decodePacket,
  encodePacket,
  noBytes,
  type Packet,
  RESET,
  STATE,
  SYN,
} from '../../p2p-core/src/utp/packet.ts';
import { UtpSocket } from '../../p2p-core/src/utp/socket.ts';
import { type SimHostOptions, SimWorld, type SimWorldOptions } from '../../sim/src/host/sim-world.ts';

const PORT = 6881;

/** A machine with a uTP socket. `host.net` opens uTP connections instead of TCP connections. */
async function startMachine(world: SimWorld, options: SimHostOptions, adapt = (host: Host) => host) {
  const raw = world.createHost(options);
  const local = { host: options.address, port: PORT };
  const machine = {
    raw,
    local,
    address: options.address,
    scratch: '/scratch',
    /** Sees each incoming packet. Returns false to drop it. */
    filter: (_packet: Packet): boolean => true,
  };
  const udp = await world.complete(
    raw.net.bindUdp(
      local,
      (message, from) => machine.filter(decodePacket(message)!) && utp.receive(message, from),
    ),
  );
  const utp = new UtpSocket(adapt(raw), udp);
  return Object.assign(machine, { udp, host: withTransport(raw, utp) });
}

/** Compares the incoming bytes with `expected`, which repeats, and keeps none of them. */
class Sink extends Probe {
  count = 0;
  isSame = true;
  expected: Uint8Array = noBytes;

  override onBytes(view: Uint8Array): number {
    const { expected } = this;
    for (let at = 0; at < view.length; at++)
      this.isSame &&= view[at] === expected[this.count++ % expected.length];
    return view.length;
  }
}

interface Setting {
  readonly seed?: number;
  readonly network?: SimWorldOptions['network'];
  readonly upBytesPerSecond?: number;
  readonly adaptClient?: (host: Host) => Host;
}

/** Starts a connection from `near` to `far`. `upBytesPerSecond` limits the link of `near`. */
async function startPair({
  seed = 1,
  network = { latencyMs: 20 },
  upBytesPerSecond,
  adaptClient,
}: Setting = {}) {
  const world = new SimWorld({ seed, network });
  const limit = upBytesPerSecond === undefined ? {} : { upBytesPerSecond };
  const near = await startMachine(world, { address: '10.0.0.1', ...limit }, adaptClient);
  const far = await startMachine(world, { address: '10.0.0.2' });
  const [client, server] = [new Sink(), new Sink()];
  const accepted: Address[] = [];
  await far.host.net.listenTcp(far.local, (connection) => {
    if (accepted.push(connection.remote) > 1) return new Probe();
    server.connection = connection;
    return server;
  });
  client.connection = near.host.net.connectTcp(far.local, client, { timeoutMs: 60_000 });
  const wait = (ms: number) =>
    world.complete(new Promise<void>((resolve) => world.at(world.nowMs + ms, resolve)));
  const upload = (bytes: Uint8Array) => {
    server.expected = bytes;
    client.connection.send(bytes);
  };
  const uploadForEver = (chunk = pattern(200_000)) => {
    client.onDrain = () => upload(chunk);
    upload(chunk);
  };
  const finish = async () => {
    client.connection.close();
    await world.complete(Promise.all([client, server].map((end) => end.until(() => end.closed))));
  };
  return { world, near, far, client, server, accepted, wait, upload, uploadForEver, finish };
}

describe('uTP complies with the Host interface', () => {
  /**
   * One UDP socket has one port and one source address. `withTransport` does not count one huge message in
   * `queuedBytes`, so other tests check back-pressure.
   */
  const notForUtp = /(spare|foreign) address|owns its port|^holding input|^queuedBytes/;
  const overUtp: WorldTest = (title, body) => {
    if (notForUtp.test(title)) return;
    test(title, async () => {
      const uncaught: unknown[] = [];
      const world = new SimWorld({ seed: title });
      const start = (address: string) =>
        startMachine(world, { address, onUncaught: (error) => uncaught.push(error) });
      const machines = [await start('10.0.0.1'), await start('10.0.0.2')] as const;
      await world.complete(Promise.all(machines.map(({ host }) => host.files.makeDirectory('/scratch'))));
      await world.complete(body({ machines, uncaught, run: (run) => run(), close: async () => {} }));
      expect(uncaught).toEqual([]);
    });
  };
  describeTcp(overUtp);
  describeDataPath('uTP', overUtp);
});

test('the first messages get a packet each, for Transmission, and later ones share packets', async () => {
  const { far, wait, upload } = await startPair();
  const lengths: number[] = [];
  far.filter = ({ type, payload }) => type !== DATA || lengths.push(payload.length) > 0;
  await wait(100);
  for (let count = 0; count < 12; count++) upload(pattern(10));
  await wait(100);
  expect(lengths).toEqual([10, 10, 10, 10, 10, 10, 10, 10, 40]);
});

describe('on a bad network', () => {
  const all = { udpLossRate: 0.1, udpReorderRate: 0.1, udpDuplicateRate: 0.1, jitterMs: 30 };
  test.each([
    ['loss', { udpLossRate: 0.05 }],
    ['reordering', { udpReorderRate: 0.2, jitterMs: 10 }],
    ['duplication', { udpDuplicateRate: 0.3 }],
    ['a long delay', { latencyMs: 900 }],
    ['all faults', all],
  ])('bytes arrive intact in both directions despite %s', async (_, network) => {
    for (let seed = 0; seed < 8; seed++) {
      const { client, server, upload, finish } = await startPair({ seed, network });
      client.expected = pattern(90_001, 2);
      server.onOpen = () => server.connection.send(client.expected);
      upload(pattern(150_000));
      await finish();
      expect([server.count, client.count, server.isSame, client.isSame]).toEqual([
        150_000,
        90_001,
        true,
        true,
      ]);
      expect([client.closeError, server.closeError]).toEqual([undefined, undefined]);
    }
  });

  test('sequence numbers wrap around, also with packets out of order', async () => {
    const nearTheEnd = (host: Host): Host => ({
      ...withNetwork(host, {}),
      random: { float: () => 0, bytes: () => Uint8Array.of(0xff, 0xe0) },
    });
    const { far, server, upload, finish } = await startPair({ adaptClient: nearTheEnd });
    const toDrop = new Set([65_534, 1]);
    far.filter = ({ type, seq }) => type !== DATA || !toDrop.delete(seq);
    upload(pattern(200_000));
    await finish();
    expect([toDrop.size, server.count, server.isSame]).toEqual([0, 200_000, true]);
  });

  test('the sender resends only the lost packets, and does not wait for a timeout', async () => {
    const { world, far, server, upload, finish } = await startPair();
    const arrivals = new Map<number, number[]>();
    far.filter = ({ type, seq }) => {
      if (type !== DATA) return true;
      const isFirst = !arrivals.has(seq);
      arrivals.set(seq, [...(arrivals.get(seq) ?? []), world.nowMs]);
      return !(isFirst && [30, 31, 35].includes(arrivals.size));
    };
    upload(pattern(200_000));
    await finish();
    const resent = [...arrivals.values()].filter((times) => times.length > 1);
    expect([resent.length, server.count]).toEqual([3, 200_000]);
    for (const [first, second] of resent) expect(second! - first!).toBeLessThan(100);
  });

  test('the timeout doubles, and a silent peer ends the connection', async () => {
    const { world, far, client, wait, upload } = await startPair();
    await wait(1_000);
    const times: number[] = [];
    far.filter = () => times.push(world.nowMs) < 0;
    upload(pattern(100));
    await world.complete(client.until(() => client.closed));
    expect(times.slice(1).map((ms, at) => Math.round(ms - times[at]!))).toEqual([
      500, 1_000, 2_000, 4_000, 8_000,
    ]);
    expect(client.closeError?.code).toBe('timeout');
  });

  test('a transfer continues after a long hold, even if the window update is lost', async () => {
    const { near, far, client, server, wait, upload, finish } = await startPair();
    await wait(100);
    server.connection.holdInput(true);
    let arrivedBytes = 0;
    far.filter = ({ payload }) => {
      arrivedBytes += payload.length;
      return true;
    };
    upload(pattern(1_500_000));
    await wait(120_000);
    expect([server.count, client.closed]).toEqual([0, false]);
    // One window, and a probe of one byte twice per second.
    expect(arrivedBytes).toBeLessThanOrEqual(2 ** 20 + 240);
    near.filter = () => false;
    server.connection.holdInput(false);
    await wait(100);
    near.filter = () => true;
    await finish();
    expect([server.count, server.isSame]).toEqual([1_500_000, true]);
  });
});

describe('LEDBAT', () => {
  const RATE = 100_000;

  /** Uploads through a bottleneck. `measure` returns the share of the link and the median delay in its queue. */
  async function startUpload(setting: Setting = {}) {
    const pair = await startPair({ upBytesPerSecond: RATE, ...setting });
    const { world, near, far, server, wait } = pair;
    const delaysMs: number[] = [];
    const pings = { host: far.address, port: 7 };
    await world.complete(
      far.raw.net.bindUdp(pings, (message) =>
        delaysMs.push(world.nowMs - 20 - Number(new TextDecoder().decode(message))),
      ),
    );
    const measure = async (seconds: number) => {
      const before = server.count;
      for (let step = 0; step < 5 * seconds; step++) {
        near.udp.send(new TextEncoder().encode(`${world.nowMs}`), pings);
        await wait(200);
      }
      const sorted = delaysMs.splice(0).sort((a, b) => a - b);
      return { share: (server.count - before) / seconds / RATE, queueMs: sorted[sorted.length >> 1]! };
    };
    pair.uploadForEver();
    return { ...pair, measure };
  }

  function expectOnTarget({ share, queueMs }: { share: number; queueMs: number }): void {
    expect(share).toBeGreaterThan(0.9);
    expect(queueMs).toBeGreaterThan(70);
    expect(queueMs).toBeLessThan(125);
  }

  test('fills a bottleneck, and keeps its queue near 100 ms for longer than the delay history', async () => {
    const { wait, measure } = await startUpload();
    await wait(3_000);
    expectOnTarget(await measure(10));
    await wait(12 * 60_000);
    expectOnTarget(await measure(10));
  });

  test.each([
    ['loses 2 ms per second, and wraps around after 5 s', 2 ** 32 / 1000 - 5_000, 0.998],
    ['is 70 ms ahead, so that the delay samples wrap around', 70, 1],
  ])('is not misled by a clock that %s', async (_, offsetMs, speed) => {
    const drifting = (host: Host): Host => ({
      ...withNetwork(host, {}),
      clock: {
        now: () => offsetMs + speed * host.clock.now(),
        wallTime: () => 0,
        setTimer: (delayMs, callback) => host.clock.setTimer(delayMs / speed, callback),
      },
    });
    const { wait, measure } = await startUpload({ adaptClient: drifting });
    await wait(90_000);
    expectOnTarget(await measure(10));
  });

  test('yields to traffic that fills the queue, and takes the link back afterwards', async () => {
    const { world, near, far, wait, measure } = await startUpload();
    await wait(5_000);
    // The competitor keeps a fixed window of 30 kB in flight, like TCP that ignores the delay.
    let isCompeting = true;
    const echo = await world.complete(
      far.raw.net.bindUdp({ host: far.address, port: 80 }, (_, from) => echo.send(noBytes, from)),
    );
    const send = () => isCompeting && competitor.send(new Uint8Array(1_000), echo.local);
    const competitor = await world.complete(near.raw.net.bindUdp({ host: near.address, port: 0 }, send));
    for (let count = 0; count < 30; count++) send();
    await wait(3_000);
    expect((await measure(10)).share).toBeLessThan(0.06);
    isCompeting = false;
    await wait(5_000);
    expectOnTarget(await measure(10));
  });

  test('slow start fills a fast, long path within a few seconds', async () => {
    const { server, wait, uploadForEver } = await startPair({ network: { latencyMs: 100 } });
    uploadForEver();
    await wait(2_500);
    // Without slow start, the window would grow by 3 kB per round trip, and deliver about 250 kB.
    expect(server.count).toBeGreaterThan(2_000_000);
  });
});

describe('hostile packets', () => {
  const blank = {
    connectionId: 0,
    timestamp: 1,
    timestampDifference: 0,
    windowBytes: 2 ** 20,
    seq: 0,
    ack: 0,
  };
  const forge = ({ payload = noBytes, ...fields }: Partial<Packet>) =>
    concatBytes([
      encodePacket({ type: DATA, ...blank, selectiveAck: noBytes, payload: noBytes, ...fields }),
      payload,
    ]);

  /** Adds a machine that sends hand-made packets to `far`, and records the answers. */
  async function startAttack() {
    const pair = await startPair();
    await pair.wait(100);
    const attacker = await startMachine(pair.world, { address: '10.0.0.3' });
    const answers: Packet[] = [];
    attacker.filter = (packet) => answers.push({ ...packet, selectiveAck: packet.selectiveAck.slice() }) < 0;
    const send = (fields: Partial<Packet>) => attacker.udp.send(forge(fields), pair.far.local);
    /** Opens a connection whose next sequence number is 1. Returns a function that sends on it. */
    const open = async (id: number) => {
      send({ type: SYN, connectionId: id });
      await pair.wait(50);
      const ack = answers.findLast(({ connectionId }) => connectionId === id)!.seq - 1;
      return (fields: Partial<Packet>) => send({ connectionId: id + 1, ack, ...fields });
    };
    return { ...pair, answers, send, open };
  }

  test('a SYN gets one bare header, and a wrong guess of its number ends the attempt', async () => {
    const { accepted, answers, send, wait } = await startAttack();
    send({ type: SYN, connectionId: 10 });
    await wait(10_000);
    expect(answers).toMatchObject([{ type: STATE, connectionId: 10, payload: noBytes }]);
    for (const ack of [answers[0]!.seq + 5, answers[0]!.seq - 1]) send({ connectionId: 11, seq: 1, ack });
    await wait(60_000);
    expect(answers.map(({ type }) => type)).toEqual([STATE, RESET, RESET]);
    expect(accepted).toHaveLength(1);
  });

  test('a flood of SYNs displaces old attempts, and leaves room for new ones', async () => {
    const { accepted, send, open, wait } = await startAttack();
    const early = await open(0);
    for (let id = 1; id <= 4_096; id++) send({ type: SYN, connectionId: 2 * id });
    const late = await open(20_000);
    early({ type: STATE, seq: 1 });
    await wait(100);
    expect(accepted).toHaveLength(1);
    late({ type: STATE, seq: 1 });
    await wait(100);
    expect(accepted).toHaveLength(2);
  });

  test('the receiver keeps early packets only within its window', async () => {
    const { answers, open, wait } = await startAttack();
    const send = await open(0);
    send({ seq: 1_025, payload: Uint8Array.of(1) });
    for (let seq = 2; seq < 30; seq++) send({ seq, payload: new Uint8Array(60_000) });
    await wait(100);
    // 17 packets fit into 1 MiB.
    expect(answers.at(-1)).toMatchObject({ ack: 0, selectiveAck: Uint8Array.of(0xff, 0xff, 1, 0) });
  });

  test('the oldest connections are reset when all of them together hold too much memory', async () => {
    const { far, answers, open, wait } = await startAttack();
    // The reader waits for the end of a message that never comes.
    await far.host.net.listenTcp(far.local, () => ({ onBytes: () => 0, onClose: () => {} }));
    const payload = new Uint8Array(65_000);
    for (let id = 0; id < 160 && !answers.some(({ type }) => type === RESET); id += 2) {
      const send = await open(id);
      for (let seq = 1; seq <= 31; seq++) {
        send({ seq, payload });
        if (seq % 6 === 0) await wait(1);
      }
    }
    expect(answers.find(({ type }) => type === RESET)?.connectionId).toBe(0);
    // Each holds about 2 MB, so more than ten fit into 24 MiB. The ids count in twos.
    expect(answers.at(-1)!.connectionId).toBeGreaterThan(20);
  });

  test('data and resets with a wrong acknowledgement number have no effect', async () => {
    const { near, far, server, upload, finish, wait } = await startPair();
    let seen!: Packet;
    far.filter = (packet) => {
      seen = packet;
      return true;
    };
    await wait(100);
    const { connectionId, seq, ack } = seen;
    for (const type of [DATA, RESET])
      for (const offset of [2, 30_000, -2_000])
        near.udp.send(
          forge({ type, connectionId, seq, ack: ack + offset, payload: Uint8Array.of(9) }),
          far.local,
        );
    upload(pattern(5_000));
    await finish();
    expect([server.count, server.isSame, server.closeError]).toEqual([5_000, true, undefined]);
  });

  test('a peer that has forgotten the connection resets it', async () => {
    const { world, near, client, server, upload, wait } = await startPair();
    await wait(100);
    near.filter = () => false;
    server.connection.destroy();
    await wait(100);
    near.filter = () => true;
    upload(pattern(10));
    await world.complete(client.until(() => client.closed));
    expect(client.closeError?.code).toBe('reset');
  });
});
