/** Tests `createRing` with real loopback sockets, real files and an in-memory control API. */
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { TcpListener } from '@skep/host';
import { createNodeHost, type NodeHost } from '@skep/host/node';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import {
  type Authority,
  createRing,
  type LeaseAnswer,
  type RedeploymentRequest,
  type Ring,
  type RingConfiguration,
  type RingEvent,
  type RingKeys,
  type RingOptions,
} from './index.ts';
import { createDatagramCodec } from './messages.ts';

/** The keys that the node in `slot` shares with the other nodes. */
const keysOf = (slot: string): RingKeys =>
  new Map(
    ['a', 'b', 'c'].map((other) => [
      other,
      new Uint8Array(32).fill(slot.charCodeAt(0) * other.charCodeAt(0)),
    ]),
  );
/** Shortened timeouts, because these tests run on a real clock. */
const timing = {
  electionTimeoutMs: [150, 300],
  candidacyMs: [150, 300],
  retryMs: [20, 80],
  staggerMs: [5, 30],
  probeIntervalMs: 50,
  probeTimeoutMs: 30,
} as const;

let host: NodeHost;
let stateDirectory: string;
let listeners: Map<string, TcpListener>;
let configuration: RingConfiguration;
let rings: Map<string, Ring>;
let events: { slot: string; event: RingEvent }[];
let waiting: (() => void)[];
let lease: { term: number; holder: string };
let asked: RedeploymentRequest[];

beforeEach(async () => {
  host = createNodeHost();
  stateDirectory = await mkdtemp(join(tmpdir(), 'skep-ring-'));
  [rings, events, waiting, asked, lease] = [new Map(), [], [], [], { term: 0, holder: '' }];
  listeners = new Map();
  const members = [];
  for (const slot of ['a', 'b', 'c']) {
    // Simulates the agent's TCP listener. The ring uses the same port number for UDP.
    const listener = await host.net.listenTcp({ host: '127.0.0.1', port: 0 }, () => ({
      onBytes: (view) => view.length,
      onClose() {},
    }));
    listeners.set(slot, listener);
    members.push({ slot, generation: 1, address: listener.local, voter: true, admittedAtTerm: 0 });
  }
  configuration = { version: 1, members };
});
afterEach(async () => {
  for (const ring of rings.values()) await ring.close();
  await host.close();
  await rm(stateDirectory, { recursive: true });
});

function authorityOf(slot: string): Authority {
  const answer = (term: number): LeaseAnswer =>
    lease.term === term && lease.holder === slot
      ? { granted: true, term, durationMs: 2_000 }
      : { granted: false, term: lease.term };
  return {
    async acquire(term) {
      if (term > lease.term) lease = { term, holder: slot };
      return answer(term);
    },
    renew: async (term) => answer(term),
    async requestRedeployment(request) {
      asked.push(request);
      return { accepted: true };
    },
  };
}

async function startNode(
  slot: string,
  options: Partial<RingOptions> = {},
  authority = authorityOf(slot),
): Promise<Ring> {
  const member = configuration.members.find((each) => each.slot === slot)!;
  const ring = await createRing(
    { host, authority },
    {
      self: member,
      local: member.address!,
      stateDirectory: join(stateDirectory, slot),
      configuration,
      keys: keysOf(slot),
      timing,
      onEvent(event) {
        events.push({ slot, event });
        for (const check of [...waiting]) check();
      },
      ...options,
    },
  );
  ring.setAuthorityReachable(true);
  rings.set(slot, ring);
  return ring;
}

/** Resolves with the first matching event, including past ones. */
function seen(
  matches: (event: RingEvent, slot: string) => boolean,
): Promise<{ slot: string; event: RingEvent }> {
  return new Promise((resolve) => {
    const check = () => {
      const found = events.find(({ slot, event }) => matches(event, slot));
      if (found === undefined) return;
      waiting = waiting.filter((other) => other !== check);
      resolve(found);
    };
    waiting.push(check);
    check();
  });
}

describe('a ring on loopback', () => {
  it('elects a new leader and redeploys the old one when its process exits', async () => {
    for (const slot of ['a', 'b', 'c']) await startNode(slot);
    const first = await seen((event) => event.type === 'lease-granted');
    for (const slot of ['a', 'b', 'c']) {
      await seen(
        (event, by) => by === slot && event.type === 'leader-changed' && event.leader?.slot === first.slot,
      );
    }
    await rings.get(first.slot)!.close();
    await listeners.get(first.slot)!.close();
    const next = await seen((event, by) => by !== first.slot && event.type === 'lease-granted');
    await seen((event) => event.type === 'redeployment-answered');
    expect(asked).toMatchObject([{ slot: first.slot, generation: 1, term: lease.term }]);
    const death = events.find(({ event }) => event.type === 'member-dead')!.event;
    expect(death).toMatchObject({ cause: 'evidence', member: { slot: first.slot, generation: 1 } });
    expect(rings.get(next.slot)!.status()).toMatchObject({ role: 'leader', leading: true, term: lease.term });
  });

  it('waits for a successor when the leader leaves, but not when a follower leaves', async () => {
    const longTransfer = { ...timing, transferMs: 60_000 };
    for (const slot of ['a', 'b', 'c']) await startNode(slot, { timing: longTransfer });
    const first = await seen((event) => event.type === 'lease-granted');
    for (const slot of ['a', 'b', 'c']) {
      await seen((event, by) => by === slot && event.type === 'leader-changed' && event.leader !== undefined);
    }
    await rings.get(first.slot)!.leave();
    const transfer = events.find(({ event }) => event.type === 'leader-transfer')!;
    expect(transfer.slot).toBe(first.slot);
    const elected = events.filter(({ event }) => event.type === 'elected').at(-1)!;
    expect(elected.slot).not.toBe(first.slot);
    expect(asked).toEqual([]);
    const last = ['a', 'b', 'c'].find((slot) => slot !== first.slot && slot !== elected.slot)!;
    await rings.get(last)!.leave();
    await rings.get(last)!.leave();
    await rings.get(last)!.close();
    await rings.get(last)!.leave();
  });

  it('drops and counts invalid datagrams', async () => {
    const ring = await startNode('a');
    const stranger = await host.net.bindUdp({ host: '127.0.0.1', port: 0 }, () => {});
    stranger.send(new Uint8Array(40), ring.local);
    stranger.send(new Uint8Array(1_300), ring.local);
    stranger.send(new Uint8Array(0), ring.local);
    const self = configuration.members[0]!;
    const friend = configuration.members[1]!;
    const suspicion = {
      member: self,
      // The node raises its incarnation whenever the process stalls, and ignores claims about older ones.
      incarnation: 1_000,
      standing: 'suspect',
      accuser: friend,
      silentMs: 600,
    } as const;
    const message = { kind: 'ping', seq: 1 } as const;
    const shown = { sequence: 1, lamport: 1, version: 1, term: 0, leader: undefined, gossip: [suspicion] };
    const codec = createDatagramCodec(host.compute, keysOf('b'));
    // This valid datagram is sent last, so its event shows that the others have been processed.
    stranger.send(codec.encode({ from: friend, to: self, ...shown, message }), ring.local);
    await seen((event) => event.type === 'member-refuted');
    expect(ring.status().dropped).toMatchObject({ 'wrong-key': 1, 'too-long': 1, malformed: 1 });
    stranger.close();
  });

  it('keeps its vote across a restart', async () => {
    configuration = { version: 1, members: configuration.members.slice(0, 1) };
    const before = await startNode('a');
    await seen((event) => event.type === 'lease-granted');
    const { term } = before.status();
    await before.close();
    const after = await startNode('a');
    expect(after.status().term).toBe(term);
  });

  it('reports a lost vote record', async () => {
    configuration = { version: 1, members: configuration.members.slice(0, 1) };
    const ring = await startNode('a');
    await seen((event) => event.type === 'lease-granted');
    await ring.close();
    await rm(join(stateDirectory, 'a', 'ring', 'vote-a-1'));
    await startNode('a');
    await seen((event) => event.type === 'vote-record-lost');
  });

  it('steps down if the control API never responds to lease requests', async () => {
    configuration = { version: 1, members: configuration.members.slice(0, 1) };
    const never = () => new Promise<never>(() => {});
    const authority = { acquire: never, renew: never, requestRedeployment: never };
    const shortTimeouts = { ...timing, authorityTimeoutMs: 30, acquireTimeoutMs: 100, leaseRetryMs: 5 };
    const ring = await startNode('a', { timing: shortTimeouts }, authority);
    const lost = await seen((event) => event.type === 'lease-lost');
    expect(lost.event).toMatchObject({ reason: 'the control API could not be reached' });
    expect(ring.status()).toMatchObject({ role: 'follower', leading: false });
  });

  it('rejects invalid options', async () => {
    const options = {
      self: configuration.members[0]!,
      local: configuration.members[0]!.address!,
      stateDirectory,
      configuration,
      keys: keysOf('a'),
      onEvent() {},
    };
    const authority = authorityOf('a');
    for (const short of [
      new Map([...keysOf('a'), ['c', new Uint8Array(8)]]),
      new Map([['b', new Uint8Array(32)]]),
    ]) {
      await expect(createRing({ host, authority }, { ...options, keys: short })).rejects.toMatchObject({
        code: 'bad-ring-key',
      });
    }
    const twice = { version: 1, members: [configuration.members[0]!, configuration.members[0]!] };
    await expect(createRing({ host, authority }, { ...options, configuration: twice })).rejects.toMatchObject(
      {
        code: 'bad-configuration',
      },
    );
    const ring = await createRing({ host, authority }, options);
    await expect(createRing({ host, authority }, options)).rejects.toMatchObject({
      code: 'address-in-use',
    });
    await ring.close();
  });
});
