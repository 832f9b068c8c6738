import { describe, expect, test } from 'vitest';
import { RandomStream } from '../../host/random-stream.ts';
import { defaultChokePolicy } from './choke-policy.ts';
import { Choker, type ChokerPeer, slotsFor } from './choker.ts';

interface TestPeer extends ChokerPeer {
  readonly name: string;
  isReading: boolean;
  isInterested: boolean;
  isSnubbed: boolean;
  connectedMs: number;
  down: number;
  up: number;
}

function peer(name: string, more: Partial<TestPeer> = {}): TestPeer {
  return {
    name,
    peerIdHex: name,
    address: { host: '10.0.0.1', port: 6881 },
    unchokePriority: 0,
    isInterested: true,
    isSnubbed: false,
    connectedMs: -1_000_000,
    down: 0,
    up: 0,
    isReading: true,
    isUploadIdle() {
      return !this.isReading;
    },
    downloadRate() {
      return this.down;
    },
    uploadRate() {
      return this.up;
    },
    ...more,
  };
}

/** Peers `x.1` and `x.2` are in group `x`. */
const groupOf = ({ name }: TestPeer) => name.split('.')[0]!;

/** Creates a choker with two regular slots and the optimistic slot. */
function makeChoker(draw = 0, policy = defaultChokePolicy) {
  const random = { float: () => draw, bytes: (length: number) => new Uint8Array(length) };
  return new Choker<TestPeer>({ random, groupOf, policy }, { uploadBytesPerSecond: 1_000 });
}

const names = (choker: Choker<TestPeer>) => [...choker.unchoked.keys()].map(({ name }) => name).sort();

test.each([
  [1_000, 2],
  [10 * 1024, 3],
  [40 * 1024, 4],
  [100 * 1024, 7],
  [1e9, 50],
  [Infinity, 8],
])('an upload limit of %d bytes per second allows %d slots', (rate, slots) => {
  expect(slotsFor(rate)).toBe(slots);
});

describe('as a leech', () => {
  const five = () => [1, 2, 3, 4, 5].map((down) => peer(`p${down}`, { down }));

  test('unchokes the fastest senders and one random peer', () => {
    const choker = makeChoker();
    expect(choker.tick(five(), false, 0)).toBe(true);
    expect(names(choker)).toEqual(['p1', 'p4', 'p5']);
  });

  test('reassigns the slots every 10 s', () => {
    const choker = makeChoker();
    const peers = five();
    choker.tick(peers, false, 0);
    peers[1]!.down = 100;
    expect(choker.tick(peers, false, 9_999)).toBe(false);
    expect(choker.tick(peers, false, 10_000)).toBe(true);
    expect(names(choker)).toEqual(['p1', 'p2', 'p5']);
  });

  test('rotates the optimistic slot after 30 s', () => {
    let draw = 0;
    const random = { float: () => draw, bytes: () => new Uint8Array(0) };
    const choker = new Choker<TestPeer>(
      { random, groupOf, policy: defaultChokePolicy },
      { uploadBytesPerSecond: 1_000 },
    );
    const peers = five();
    choker.tick(peers, false, 0);
    draw = 0.99;
    choker.tick(peers, false, 10_000);
    choker.tick(peers, false, 20_000);
    expect(names(choker)).toContain('p1');
    choker.tick(peers, false, 30_000);
    expect(names(choker)).toEqual(['p3', 'p4', 'p5']);
  });

  test('a new peer is three times as likely to get the optimistic slot', () => {
    const peers = [
      peer('new', { connectedMs: 0 }),
      peer('old'),
      peer('a', { down: 9 }),
      peer('b', { down: 9 }),
    ];
    const below = makeChoker(0.74);
    below.tick(peers, false, 1);
    expect(names(below)).toContain('new');
    const above = makeChoker(0.76);
    above.tick(peers, false, 1);
    expect(names(above)).toContain('old');
  });

  test('a snubbed peer gets only the optimistic slot, and an uninterested peer gets none', () => {
    const choker = makeChoker();
    const peers = [
      peer('snub', { down: 9, isSnubbed: true }),
      peer('uninterested', { down: 9, isInterested: false }),
      peer('a'),
      peer('b'),
    ];
    choker.tick(peers, false, 0);
    expect(names(choker)).toEqual(['a', 'b', 'snub']);
  });
});

describe('free slots', () => {
  const four = () => [peer('a'), peer('b'), peer('c'), peer('d')];

  test('are assigned immediately', () => {
    const choker = makeChoker();
    expect(choker.fill(four(), 0).map(({ name }) => name)).toEqual(['a', 'b', 'c']);
  });

  test('go to the peer that has waited longest when another peer leaves', () => {
    const choker = makeChoker();
    const peers = [...four(), peer('e')];
    choker.fill(peers, 0);
    choker.removePeer(peers[0]!);
    expect(choker.fill(peers.slice(1), 1).map(({ name }) => name)).toEqual(['d']);
  });

  test('include those of uninterested peers, which stay unchoked until the next round', () => {
    const choker = makeChoker();
    const peers = four();
    choker.fill(peers.slice(0, 3), 0);
    peers[1]!.isInterested = false;
    expect(choker.fill(peers.slice(0, 3), 1)).toEqual([]);
    expect(names(choker)).toEqual(['a', 'b', 'c']);
    choker.fill(peers, 2);
    expect(names(choker)).toEqual(['a', 'b', 'c', 'd']);
    choker.tick(peers, true, 10_000);
    expect(names(choker)).toEqual(['a', 'c', 'd']);
  });
});

describe('as a seed', () => {
  test('every peer gets a turn, even a slow one', () => {
    const choker = makeChoker(0.5);
    const peers = [1, 2, 3, 4, 5, 6].map((up) => peer(`p${up}`, { up }));
    const served = new Set<string>();
    for (let nowMs = 0; nowMs <= 240_000; nowMs += 10_000) {
      choker.tick(peers, true, nowMs);
      expect(choker.unchoked.size).toBeLessThanOrEqual(3);
      for (const name of names(choker)) served.add(name);
    }
    expect(served.size).toBe(6);
  });

  test('chokes the optimistic peer when the optimistic slot rotates', () => {
    let draw = 0;
    const random = { float: () => draw, bytes: () => new Uint8Array(0) };
    const choker = new Choker<TestPeer>(
      { random, groupOf, policy: defaultChokePolicy },
      { uploadBytesPerSecond: 1_000 },
    );
    const peers = [peer('a', { up: 9 }), peer('b', { up: 8 }), peer('c', { up: 7 }), peer('d'), peer('e')];
    choker.tick(peers, true, 0);
    expect(names(choker)).toEqual(['a', 'b', 'c']);
    draw = 0.99;
    for (const nowMs of [10_000, 20_000, 30_000]) choker.tick(peers, true, nowMs);
    expect(names(choker)).toEqual(['a', 'b', 'e']);
  });
});

test('idle peers do not occupy a slot until they download again', () => {
  const choker = makeChoker();
  const suspended = [1, 2, 3].map((number) => peer(`suspended${number}`));
  expect(choker.fill(suspended, 0)).toHaveLength(3);
  const newcomer = peer('newcomer');
  const all = [...suspended, newcomer];
  expect(choker.fill(all, 1_000)).toEqual([]);
  for (const each of suspended) each.isReading = false;
  const others = [1, 2, 3].map((number) => peer(`other${number}`));
  choker.fill([...all, ...others], 2_000);
  expect(names(choker)).toEqual(['newcomer', 'other1', 'other2', 'suspended1', 'suspended2', 'suspended3']);
  choker.tick(all, true, 20_000);
  expect(names(choker)).toContain('newcomer');
  for (const each of suspended) each.isReading = true;
  choker.tick(all, true, 30_000);
  expect(choker.unchoked.size).toBe(3);
});

test.each([true, false])('the policy decides who gets the regular slots (seeding: %s)', (isSeeding) => {
  const choker = makeChoker(0, {
    rank: (peers) => peers.toSorted((a, b) => b.peerIdHex.localeCompare(a.peerIdHex)),
  });
  const peers = [...'abcde'].map((name, index) => peer(name, { down: 9 - index, up: 9 - index }));
  choker.tick(peers, isSeeding, 0);
  // Peer a has the optimistic slot.
  expect(names(choker)).toEqual(['a', 'd', 'e']);
});

describe('priorities and address groups', () => {
  /** Seeds for 3,000 rounds. Returns the part of the unchoked time of the peers with a name prefix. */
  function timeShares(peers: TestPeer[], beforeRound = (_choker: Choker<TestPeer>) => {}) {
    const random = new RandomStream(1, 'choker');
    const choker = new Choker<TestPeer>(
      { random, groupOf, policy: defaultChokePolicy },
      { uploadBytesPerSecond: 1_000 },
    );
    const served: TestPeer[] = [];
    for (let round = 0; round < 3_000; round++) {
      beforeRound(choker);
      choker.tick(peers, true, round * 10_000);
      served.push(...choker.unchoked.keys());
    }
    return (prefix: string) => served.filter(({ name }) => name.startsWith(prefix)).length / served.length;
  }
  const group = (name: string, length: number, unchokePriority = 0) =>
    Array.from({ length }, (_, at) => peer(`${name}.${at}`, { unchokePriority }));
  /** Peers that each have their own group. */
  const apart = (name: string, length: number, unchokePriority: number) =>
    Array.from({ length }, (_, at) => peer(`${name}${at}`, { unchokePriority }));

  test('a leech ranks by rate, and by priority only among equal rates', () => {
    const choker = makeChoker();
    const rich = [1, 3, 2].map((unchokePriority) => peer(`rich${unchokePriority}`, { unchokePriority }));
    choker.tick([peer('lucky'), ...rich, peer('fast', { down: 1 })], false, 0);
    expect(names(choker)).toEqual(['fast', 'lucky', 'rich3']);
  });

  test('a seed divides its regular slots in proportion to priority', () => {
    const shareOf = timeShares([...apart('high', 10, 3), ...apart('low', 10, 1)]);
    // Each kind also has half of the optimistic slot.
    expect(shareOf('high')).toBeCloseTo((2 * 0.75 + 0.5) / 3, 1);
  });

  test.each([1, 50])(
    "%d strangers in one group get only that group's part of the optimistic slot",
    (count) => {
      // Five groups are left for the optimistic slot.
      expect(timeShares([...apart('known', 6, 1), ...group('fake', count)])('fake')).toBeCloseTo(
        1 / 5 / 3,
        1,
      );
    },
  );

  test('moving all credit to the identity that has waited longest wins no extra turns', () => {
    const fakes = group('fake', 40);
    const shareOf = timeShares([...apart('known', 9, 1), ...fakes], ({ unchoked }) => {
      if (unchoked.has(fakes[0]!)) fakes.push(fakes.shift()!);
      for (const fake of fakes) Object.assign(fake, { unchokePriority: fake === fakes[0] ? 1 : 0 });
    });
    expect(shareOf('fake')).toBeCloseTo((2 * 0.1 + 1 / 8) / 3, 1);
  });

  test('free slots go to peers with credit, and then to each group in turn', () => {
    const choker = makeChoker();
    const known = peer('known', { unchokePriority: 1, isInterested: false });
    choker.tick([known], false, 0);
    known.isInterested = true;
    const filled = choker.fill([...group('fake', 5), peer('new'), known], 1);
    expect(filled.map(({ name }) => name)).toEqual(['known', 'fake.0', 'new']);
  });
});

test('a seed gives each waiting group a slot before one group gets a second', () => {
  const choker = makeChoker();
  // These identities connect first and praise each other.
  const sybils = [1, 2, 3, 4, 5, 6].map((number) => peer(`eve.${number}`, { unchokePriority: 1_000 }));
  choker.tick(sybils, true, 0);
  const ann = peer('ann');
  for (let nowMs = 10_000; nowMs < 200_000; nowMs += 10_000) {
    choker.tick([...sybils, ann], true, nowMs);
    expect(names(choker)).toContain('ann');
  }
});

test.each(['isInterested', 'isReading'] as const)(
  'identities that switch %s off and on do not all keep a slot',
  (flag) => {
    const choker = makeChoker();
    choker.tick([peer('ann')], true, 0);
    const sybils = [1, 2, 3, 4, 5].map((number) => peer(`eve.${number}`));
    for (const sybil of sybils) {
      choker.fill([sybil], 1);
      sybil[flag] = false;
    }
    choker.fill([peer('bob')], 2);
    expect(choker.trim(2)).toEqual([]);
    for (const sybil of sybils) sybil[flag] = true;
    expect(choker.trim(3)).toHaveLength(4);
    expect(names(choker)).toEqual(['ann', 'bob', 'eve.1']);
  },
);

test('a leech gives one group at most one slot for praise alone, while other groups wait', () => {
  const choker = makeChoker(0.99);
  const sybils = [1, 2, 3, 4].map((number) => peer(`eve.${number}`, { unchokePriority: 1 }));
  choker.tick([...sybils, peer('ann'), peer('bob')], false, 0);
  expect(names(choker)).toEqual(['ann', 'bob', 'eve.1']);
});

test('a leech gives one group several slots if its peers send data', () => {
  const choker = makeChoker(0.99);
  const classroom = [1, 2].map((number) => peer(`class.${number}`, { down: 1 }));
  choker.tick([...classroom, peer('ann'), peer('bob')], false, 0);
  expect(names(choker)).toEqual(['bob', 'class.1', 'class.2']);
});

test('a burst on a new connection does not beat a steady sender', () => {
  const choker = makeChoker(0.99);
  const bursts = [1, 2].map((number) => peer(`burst${number}`, { down: 100, connectedMs: -300 }));
  choker.tick([...bursts, peer('ann', { down: 10 }), peer('bob', { down: 10 }), peer('last')], false, 0);
  expect(names(choker)).toEqual(['ann', 'bob', 'last']);
});

test('a peer that pauses at the end of its turn still loses its points', () => {
  let points: number[] = [];
  const choker = makeChoker(0.99, {
    rank(peers, round) {
      points = peers.map(round.pointsOf);
      return defaultChokePolicy.rank(peers, round);
    },
  });
  const peers = [...'abcde'].map((name) => peer(name, { unchokePriority: 1 }));
  for (let nowMs = 0; nowMs < 60_000; nowMs += 10_000) choker.tick(peers, true, nowMs);
  // Peers a and b end their turns together, but a pauses and so stays unchoked.
  peers[0]!.isReading = false;
  choker.tick(peers, true, 60_000);
  peers[0]!.isReading = true;
  choker.tick(peers, true, 70_000);
  expect(points[0]).toBe(points[1]);
});
