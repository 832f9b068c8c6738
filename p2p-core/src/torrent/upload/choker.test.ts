import { RandomStream } from '@skep/host';
import { describe, expect, test } from 'vitest';
import { type ChokePeer, type ChokePolicy, defaultChokePolicy } from './choke-policy.ts';
import { Choker, slotsFor } from './choker.ts';

const ROUND_MS = 3_000;
/** This limit gives two regular slots and the optimistic one. */
const load = { limit: 1_000, measured: 0, isSeeding: false, hasSentCopy: false };

/** Peers `x.1` and `x.2` are in subnet `x`. */
function peer(name: string, more: Partial<ChokePeer> & { isInterested?: boolean } = {}) {
  return {
    name,
    isInterested: true,
    isReading: true,
    priority: 0,
    connectedMs: -1_000_000,
    isUnchokingUs: false,
    isSnubbed: false,
    downloadRate: 0,
    uploadRate: 0,
    downloadedBytes: 0,
    uploadedBytes: 0,
    ...more,
  };
}
type TestPeer = ReturnType<typeof peer>;

function setUp(first: TestPeer[], draw: () => number = () => 0, policy = defaultChokePolicy) {
  const unchoked = new Set<TestPeer>();
  const limits = new Map<string, number | undefined>();
  const handleOf = (peer: TestPeer) => ({
    peer,
    get isInterested() {
      return peer.isInterested;
    },
    isUploadIdle: () => unchoked.has(peer) && !peer.isReading,
    measure: () => peer,
  });
  const handles = new Map<TestPeer, ReturnType<typeof handleOf>>();
  const choker = new Choker<ReturnType<typeof handleOf>>(
    {
      random: { float: draw, bytes: (length) => new Uint8Array(length) },
      policy,
      subnetOf: ({ peer }) => peer.name.split('.')[0]!,
      setChoked: ({ peer }, isChoked) => (isChoked ? unchoked.delete(peer) : unchoked.add(peer)),
      setLimit: ({ peer }, limit) => limits.set(peer.name, limit),
    },
    load,
  );
  const add = (...peers: TestPeer[]) => {
    for (const peer of peers) choker.add(handles.set(peer, handleOf(peer)).get(peer)!, 0);
  };
  add(...first);
  const names = () => [...unchoked].map(({ name }) => name).sort();
  return {
    choker,
    unchoked,
    limits,
    add,
    remove(peer: TestPeer) {
      unchoked.delete(peer);
      choker.remove(handles.get(peer)!);
    },
    reasons: () =>
      choker
        .explain()
        .map(
          ({ peer: { peer }, reason }) =>
            `${peer.name} ${unchoked.has(peer) ? 'served' : 'waits'}: ${reason}`,
        ),
    update() {
      choker.update(0);
      return names();
    },
    round(isSeeding: boolean, nowMs = 0) {
      choker.runRound({ ...load, isSeeding }, nowMs);
      return names();
    },
  };
}

const lettered = (letters: string) => [...letters].map((name) => peer(name));

test.each([
  [1_000, 0, 3],
  [10 * 1024, 0, 4],
  [40 * 1024, 0, 5],
  [100 * 1024, 0, 8],
  [1e9, 0, 50],
  [Infinity, 0, 5],
  [Infinity, 4e6, 15],
])('a limit of %d and a rate of %d bytes per second allow %d slots', (limit, measured, slots) => {
  expect(slotsFor({ ...load, limit, measured })).toBe(slots);
});

test('a seed without a limit opens more slots once it has sent a copy', () => {
  expect(slotsFor({ ...load, limit: Infinity, hasSentCopy: true })).toBe(10);
  // Slow leeches leave most of a fast link idle, so its measured rate is low.
  expect(slotsFor({ ...load, limit: Infinity, hasSentCopy: true, measured: 1.25e6 })).toBeGreaterThan(26);
});

test.each([
  ['stays', 600_000, 11],
  ['rises', 900_000, 45],
])(
  'if the rate of a seed %s after its first copy, at %d bytes per second, it has %d slots',
  (_, measured, slots) => {
    const { choker } = setUp([]);
    const seed = { ...load, limit: Infinity, isSeeding: true };
    choker.tick({ ...seed, measured: 590_000 }, 0);
    choker.runRound({ ...seed, measured, hasSentCopy: true }, 1_000);
    expect(choker.freeSlots(1_000)).toBe(slots);
  },
);

test.each([
  [1_000, 3_000],
  [Infinity, 10_000],
])('with a limit of %d bytes per second, a round takes %d ms', (limit, roundMs) => {
  const { choker, round } = setUp([]);
  round(false);
  const isDue = (nowMs: number) => choker.tick({ ...load, limit }, nowMs);
  expect([isDue(roundMs - 1), isDue(roundMs)]).toEqual([false, true]);
});

describe('a leech', () => {
  const five = () => [1, 2, 3, 4, 5].map((downloadRate) => peer(`p${downloadRate}`, { downloadRate }));

  test('unchokes the fastest senders and one random peer', () => {
    const peers = five();
    const { round } = setUp(peers);
    expect(round(false)).toEqual(['p1', 'p4', 'p5']);
    peers[1]!.downloadRate = 100;
    expect(round(false, ROUND_MS)).toEqual(['p1', 'p2', 'p5']);
  });

  test('rotates the optimistic slot after 30 s', () => {
    let draw = 0;
    const { round } = setUp(five(), () => draw);
    round(false);
    draw = 0.99;
    expect(round(false, 27_000)).toContain('p1');
    expect(round(false, 30_000)).toEqual(['p3', 'p4', 'p5']);
  });

  test('gives a new peer the optimistic slot three times as often', () => {
    const peers = [peer('new', { connectedMs: 0 }), peer('old'), ...five().slice(3)];
    const winners = [0, 1, 2, 3].map((sixth) => setUp(peers, () => (sixth + 0.5) / 6).round(false, 1)[0]);
    expect(winners).toEqual(['new', 'new', 'new', 'old']);
  });

  test('gives a snubbed peer only the optimistic slot, and an uninterested peer none', () => {
    const bad = [
      peer('snub', { downloadRate: 9, isSnubbed: true }),
      peer('x', { downloadRate: 9, isInterested: false }),
    ];
    expect(setUp([...bad, ...lettered('abc')]).round(false)).toEqual(['a', 'b', 'snub']);
    expect(setUp([...bad, ...lettered('abc')], () => 0.99).round(false)).toEqual(['a', 'b', 'c']);
  });

  test('ranks by priority only among equal rates', () => {
    const rich = [1, 3, 2].map((priority) => peer(`rich${priority}`, { priority }));
    const { round } = setUp([peer('lucky'), ...rich, peer('fast', { downloadRate: 1 })]);
    expect(round(false)).toEqual(['fast', 'lucky', 'rich3']);
  });

  test('gives one subnet at most one slot for praise alone, while others wait', () => {
    const sybils = [1, 2, 3, 4].map((number) => peer(`eve.${number}`, { priority: 1 }));
    expect(setUp([...sybils, peer('ann'), peer('bob')], () => 0.99).round(false)).toEqual([
      'ann',
      'bob',
      'eve.1',
    ]);
  });

  test('gives one subnet several slots if its peers send data', () => {
    const room = [1, 2].map((number) => peer(`class.${number}`, { downloadRate: 1 }));
    expect(setUp([...room, peer('ann'), peer('bob')], () => 0.99).round(false)).toEqual([
      'bob',
      'class.1',
      'class.2',
    ]);
  });

  test('prefers a steady sender to a burst on a new connection', () => {
    const bursts = [1, 2].map((number) => peer(`burst${number}`, { downloadRate: 100, connectedMs: -300 }));
    const steady = ['ann', 'bob'].map((name) => peer(name, { downloadRate: 10 }));
    expect(setUp([...bursts, ...steady, peer('last')], () => 0.99).round(false)).toEqual([
      'ann',
      'bob',
      'last',
    ]);
  });
});

describe('free slots', () => {
  test('are assigned at once, also when a peer leaves', () => {
    const peers = lettered('abcde');
    const { update, remove } = setUp(peers);
    expect(update()).toEqual(['a', 'b', 'c']);
    remove(peers[0]!);
    expect(update()).toEqual(['b', 'c', 'd']);
  });

  test('include those of uninterested peers, which stay unchoked until the next round', () => {
    const peers = lettered('abcd');
    const { update, round } = setUp(peers);
    update();
    peers[1]!.isInterested = false;
    expect(update()).toEqual(['a', 'b', 'c', 'd']);
    expect(round(true)).toEqual(['a', 'c', 'd']);
  });

  test('include those of idle peers, until they download again', () => {
    const idle = lettered('abc');
    const { update, round } = setUp([...idle, ...lettered('defg')]);
    round(false);
    for (const each of idle) each.isReading = false;
    expect(update()).toEqual([...'abcdef']);
    expect(round(false, ROUND_MS)).toEqual([...'abcdef']);
    for (const each of idle) each.isReading = true;
    expect(update()).toEqual([...'abc']);
  });

  test('go to peers with credit, and then to each subnet in turn', () => {
    const known = peer('known', { priority: 1, isInterested: false });
    const { add, update, round } = setUp([known]);
    round(false);
    known.isInterested = true;
    add(peer('fake.0'), peer('fake.1'), peer('fake.2'), peer('new'));
    expect(update()).toEqual(['fake.0', 'known', 'new']);
  });

  test.each(['isInterested', 'isReading'] as const)(
    'are not kept by all identities that switch %s off and on',
    (flag) => {
      const { add, update, round } = setUp([peer('ann')]);
      round(true);
      const sybils = [1, 2, 3, 4, 5].map((number) => peer(`eve.${number}`));
      for (const sybil of sybils) {
        add(sybil);
        update();
        sybil[flag] = false;
      }
      add(peer('bob'));
      expect(update()).toHaveLength(7);
      for (const sybil of sybils) sybil[flag] = true;
      expect(update()).toEqual(['ann', 'bob', 'eve.1']);
    },
  );
});

test('a policy decides the order, the number of slots, the limits, and who gets nothing', () => {
  const policy: ChokePolicy = {
    choosePeers: ({ peers }) => ({
      queue: peers.slice(2).reverse(),
      slots: 2,
      limits: new Map([[peers[4]!, 500]]),
    }),
  };
  const peers = lettered('abcde');
  const { round, update, limits } = setUp(peers, undefined, policy);
  expect(round(false)).toEqual(['d', 'e']);
  expect([limits.get('d'), limits.get('e')]).toEqual([undefined, 500]);
  for (const each of peers) each.isReading = false;
  expect(update()).toEqual(['c', 'd', 'e']);
});

describe('a seed', () => {
  /** Seeds for 3,000 rounds. Returns the part of the unchoked time of the peers with a name prefix. */
  function timeShares(peers: TestPeer[], beforeRound = (_unchoked: Set<TestPeer>) => {}) {
    const random = new RandomStream(1, 'choker');
    const { round, unchoked } = setUp(peers, () => random.float());
    const served: string[] = [];
    for (let count = 0; count < 3_000; count++) {
      beforeRound(unchoked);
      served.push(...round(true, count * ROUND_MS));
    }
    return (prefix: string) => served.filter((name) => name.startsWith(prefix)).length / served.length;
  }
  const subnet = (name: string, length: number, priority = 0) =>
    Array.from({ length }, (_, at) => peer(`${name}.${at}`, { priority }));
  /** Peers that each have their own subnet. */
  const apart = (name: string, length: number, priority: number) =>
    Array.from({ length }, (_, at) => peer(`${name}${at}`, { priority }));

  test('gives every peer a turn', () => {
    const { round } = setUp(lettered('abcdef'), () => 0.5);
    const rounds = [0, 1, 2].map((count) => round(true, count * ROUND_MS));
    expect(rounds.map(({ length }) => length)).toEqual([3, 3, 3]);
    expect(new Set(rounds.flat()).size).toBe(6);
  });

  test('divides its regular slots in proportion to priority', () => {
    const shareOf = timeShares([...apart('high', 10, 3), ...apart('low', 10, 1)]);
    // Each kind also has half of the optimistic slot.
    expect(shareOf('high')).toBeCloseTo((2 * 0.75 + 0.5) / 3, 1);
  });

  test.each([1, 50])(
    "gives %d strangers in one subnet only that subnet's part of the optimistic slot",
    (count) => {
      // Five subnets are left for the optimistic slot.
      expect(timeShares([...apart('known', 6, 1), ...subnet('fake', count)])('fake')).toBeCloseTo(
        1 / 5 / 3,
        1,
      );
    },
  );

  test('gives no extra turns for moving all credit to the identity that has waited longest', () => {
    const fakes = subnet('fake', 40);
    const shareOf = timeShares([...apart('known', 9, 1), ...fakes], (unchoked) => {
      if (unchoked.has(fakes[0]!)) fakes.push(fakes.shift()!);
      for (const fake of fakes) fake.priority = fake === fakes[0] ? 1 : 0;
    });
    expect(shareOf('fake')).toBeCloseTo((2 * 0.1 + 1 / 8) / 3, 1);
  });

  test('gives each waiting subnet a slot before one subnet gets a second', () => {
    // These identities connect first and praise each other.
    const { add, round } = setUp(subnet('eve', 6, 1_000));
    round(true);
    add(peer('ann'));
    for (let count = 1; count < 20; count++) expect(round(true, count * ROUND_MS)).toContain('ann');
  });

  test('takes the points of a peer that pauses at the end of its turn', () => {
    let points: number[] = [];
    const peers = apart('p', 5, 1);
    const { round } = setUp(peers, () => 0.99, {
      choosePeers(round) {
        points = round.peers.map((each) => each.points);
        return defaultChokePolicy.choosePeers(round);
      },
    });
    round(true);
    peers[0]!.isReading = false;
    round(true, ROUND_MS);
    expect(points.slice(0, 3)).toEqual([1, 1, 2]);
  });
});

describe('the reasons', () => {
  const peers = () => [
    ...[peer('lucky'), peer('fast', { downloadRate: 9 }), peer('good', { downloadRate: 5 })],
    ...[peer('slow', { downloadRate: 1 }), peer('x.1'), peer('x.2'), peer('snub', { isSnubbed: true })],
    peer('done', { isInterested: false }),
  ];

  test('name the rule that placed each peer of a leech', () => {
    const { round, reasons, add } = setUp(peers());
    round(false);
    add(peer('late'));
    expect(reasons()).toEqual([
      ...['fast served: rate', 'good served: rate', 'lucky served: optimistic', 'slow waits: rate'],
      ...['x.1 waits: no-data', 'snub waits: snubbed', 'x.2 waits: subnet', 'late waits: new'],
    ]);
  });

  test('do not credit the draw for a slot that the peer has earned', () => {
    const { round, reasons } = setUp([
      peer('fast', { downloadRate: 9 }),
      peer('known', { priority: 1 }),
      peer('a'),
    ]);
    round(false);
    expect(reasons()).toEqual(['fast served: rate', 'known served: reputation', 'a served: spare']);
    round(true);
    expect(reasons()).toEqual(['known served: turn', 'fast served: turn', 'a served: turn']);
  });

  test('do not apply the default rules to another policy', () => {
    const { round, reasons } = setUp(lettered('ab'), undefined, {
      choosePeers: ({ peers }) => ({ queue: peers.slice(1) }),
    });
    round(false);
    expect(reasons()).toEqual(['b served: strategy', 'a waits: strategy']);
  });

  test('come from the plan, unless they contradict the state of the peer', () => {
    const given = ['rate', 'optimistic', 'no-data', 'rate', 'no-data', 'optimistic'] as const;
    const { round, reasons } = setUp(lettered('abcdef'), undefined, {
      choosePeers: ({ peers }) => ({
        queue: peers,
        slots: 3,
        reasons: new Map(peers.map((peer, place) => [peer, given[place]!])),
      }),
    });
    round(false);
    expect(reasons()).toEqual([
      ...['a served: rate', 'b served: optimistic', 'c served: spare'],
      ...['d waits: rate', 'e waits: no-data', 'f waits: strategy'],
    ]);
  });
});
