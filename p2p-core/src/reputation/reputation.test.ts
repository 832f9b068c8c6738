import type { Clock } from '@skep/host';
import { describe, expect, test } from 'vitest';
import { MAX_BANS } from './bans.ts';
import { MAX_ACCOUNTS } from './ledger.ts';
import { peerNameOf, subnetOf } from './peer-name.ts';
import { createEigenTrust, reputationPolicies } from './policies/index.ts';
import { Reputation } from './reputation.ts';
import { MAX_WITNESSES } from './witnesses.ts';

const KIB = 1024;
const HOUR = 3_600_000;
const WEEK = 168 * HOUR;
const [ANN, BOB, CAT, EVE] = ['10.0.1.1', '10.0.2.1', '10.0.3.1', '10.0.4.1'];
const at = (host: string) => ({ host, port: 6881 });
const hosts = (count: number, prefix = '10.9') =>
  Array.from({ length: count }, (_, n) => `${prefix}.${n >> 8}.${n & 255}`);

function makeNode(policy = reputationPolicies.shares, startMs = 100 * WEEK) {
  const time = { nowMs: 0, startMs };
  const clock = { now: () => time.nowMs, wallTime: () => time.startMs + time.nowMs } as Clock;
  const node = new Reputation({ clock, policy });
  const report = (witness: string, named: string[], swarm = 'film') =>
    node.recordCredits(
      at(witness),
      swarm,
      named.map((host) => ({ address: at(host), weight: 255 })),
    );
  const totalKib = (peers: string[]) => peers.reduce((sum, peer) => sum + node.priorityOf(peer), 0) / KIB;
  return { node, time, report, totalKib };
}

test.each([
  ['10.1.2.3', '10.1.2.3', '10.1.2.0/24'],
  ['127.77.0.5', '127.77.0.5', '127.77.0.0/24'],
  ['127.0.0.1', '127.0.0.1:6881', '127.0.0.0/24'],
  ['::1', '[::1]:6881', '::/48'],
  ['2001:db8:1:2:3::4', '2001:db8:1:2::/64', '2001:db8:1::/48'],
  ['fe80::1%eth0', 'fe80::1%eth0', 'fe80::/10'],
  ['fe80::2', 'fe80::2', 'fe80::/10'],
  ['febf:1::2', 'febf:1::2', 'fe80::/10'],
])('%s has the name %s and the subnet %s', (host, name, subnet) => {
  expect([peerNameOf(at(host)), subnetOf(host)]).toEqual([name, subnet]);
});

describe('priorities', () => {
  test.each([
    ['none', 0],
    ['own', 100],
    ['shares', 100 + (784 + 16) / 2 / 2],
    ['max-flow-2', 100 + 784],
  ] as const)(
    '%s gives %d KiB to a peer that gave 100 and is one of two that a witness names',
    (name, kib) => {
      const { node, report, totalKib } = makeNode(reputationPolicies[name]);
      node.recordTransfer(ANN, { received: 784 * KIB });
      node.recordTransfer(BOB, { received: 100 * KIB });
      report(ANN, [BOB, CAT]);
      expect(totalKib([BOB])).toBe(kib);
    },
  );

  test('a standing shows both terms and the three main witnesses', () => {
    const { node, report } = makeNode();
    node.recordTransfer(BOB, { received: 5, sent: 7 });
    for (const [index, witness] of [ANN, CAT, EVE, '10.0.5.1'].entries()) {
      node.recordTransfer(witness, { received: index * 2 * KIB });
      report(witness, [BOB]);
    }
    const witnesses = [{ witness: '10.0.5.1', credit: 11 * KIB }, { witness: EVE }, { witness: CAT }];
    expect(node.standings(1)).toMatchObject([
      { peer: BOB, direct: 5, sent: 7, reported: 38 * KIB, priority: 38 * KIB + 5, witnesses },
    ]);
  });

  test.each([1, 50])(
    '%d identities in one subnet get the same credit in total, whatever they take',
    (count) => {
      const { node, report, totalKib } = makeNode();
      const fakes = hosts(count);
      node.recordTransfer(EVE, { received: 784 * KIB });
      report(EVE, fakes);
      for (const fake of fakes) {
        node.recordTransfer(fake, { sent: 1e9 });
        report(fake, [EVE, ...fakes]);
      }
      expect(totalKib([EVE, ...fakes])).toBeCloseTo(784 + 400 + 8);
    },
  );

  test('a witness gains nothing from naming itself, repeating names or joining more swarms', () => {
    const { report, totalKib } = makeNode();
    report(EVE, [EVE, BOB, BOB], 'first');
    report(EVE, [CAT], 'second');
    expect([EVE, BOB, CAT].map((peer) => totalKib([peer]))).toEqual([0, 4, 4]);
  });

  test('slander withdraws only the praise of the slanderer', () => {
    const { report, totalKib } = makeNode();
    report(ANN, [BOB]);
    report(EVE, [BOB]);
    report(EVE, []);
    expect(totalKib([BOB])).toBe(8);
  });

  test('a remote witness cannot name programs on our localhost', () => {
    const { node, report } = makeNode();
    report(EVE, ['127.0.0.1']);
    expect(node.standings()).toEqual([]);
  });

  test('credit halves in a week, even if the system clock jumps', () => {
    const { node, time } = makeNode();
    node.recordTransfer(ANN, { received: 800 });
    Object.assign(time, { nowMs: WEEK, startMs: 0 });
    node.recordTransfer(ANN, { received: 100 });
    expect(node.priorityOf(ANN)).toBe(500);
  });

  test('eigentrust follows long chains across nodes, and ignores a clique that nobody names', () => {
    const policy = createEigenTrust([at(ANN)]);
    const [first, second] = [makeNode(policy), makeNode(policy)];
    first.report(ANN, [BOB]);
    first.report(BOB, [CAT]);
    first.report(EVE, hosts(1));
    first.report(hosts(1)[0]!, [EVE]);
    expect(second.node.priorityOf(CAT) / second.node.priorityOf(ANN)).toBeCloseTo(0.85 ** 2, 1);
    expect(second.node.priorityOf(EVE)).toBe(0);
  });
});

test('our report names the 50 largest givers of the swarm, once each', () => {
  const { node } = makeNode();
  const members = hosts(60);
  for (const [index, host] of members.entries()) node.recordTransfer(host, { received: 255 - index });
  for (const host of [ANN, 'fe80::1%eth0']) node.recordTransfer(host, { received: 1e6 });
  expect(node.creditsFor([BOB, 'fe80::1%eth0', ...members.toReversed(), ...members].map(at))).toEqual(
    members.slice(0, 50).map((host, index) => ({ address: at(host), weight: 255 - index })),
  );
});

describe('floods of identities', () => {
  test('do not push a giver out of the bounded ledger', () => {
    const { node } = makeNode();
    node.recordTransfer(ANN, { received: 1 });
    for (const fake of hosts(MAX_ACCOUNTS + 1)) node.recordTransfer(fake, { sent: 1e6 });
    expect(node.standings().length).toBeLessThanOrEqual(MAX_ACCOUNTS);
    expect(node.priorityOf(ANN)).toBe(1);
  });

  test('do not push out the witness of another subnet', () => {
    const { node, report, totalKib } = makeNode();
    report(ANN, [BOB]);
    for (const fake of hosts(300)) report(fake, [fake.replace('10.9', '10.8')]);
    expect(node.standings()).toHaveLength(MAX_WITNESSES);
    expect(totalKib([BOB])).toBe(8);
  });

  test('leave a bounded list of bans', () => {
    const { node } = makeNode();
    for (const fake of hosts(MAX_BANS + 1)) node.ban(fake, 'Corrupt.');
    expect(node.bans()).toHaveLength(MAX_BANS);
  });
});

describe('bans', () => {
  test('double from an hour to a week, and start again after a clean week', () => {
    const { node, time } = makeNode();
    const hours: number[] = [];
    node.onBan(({ sinceMs, untilMs }) => hours.push((untilMs - sinceMs) / HOUR));
    for (let count = 0; count < 10; count++) {
      node.ban(EVE, 'First piece.');
      node.ban(EVE, 'Second piece.');
      time.nowMs += hours.at(-1)! * HOUR - 1;
      expect(node.bans()).toMatchObject([{ peer: EVE, reason: 'First piece.' }]);
      time.nowMs += 1;
      expect(node.bans()).toEqual([]);
    }
    time.nowMs += WEEK;
    node.ban(EVE, 'Again.');
    expect(hours).toEqual([1, 2, 4, 8, 16, 32, 64, 128, 168, 168, 1]);
  });

  test('erase credit and reports, and on parole only new bytes count', () => {
    const { node, time, report, totalKib } = makeNode();
    const act = () => {
      node.recordTransfer(EVE, { received: 1e6 });
      report(EVE, [BOB]);
      report(ANN, [EVE]);
    };
    act();
    node.ban(EVE, 'Corrupt.');
    act();
    time.nowMs = HOUR;
    expect(totalKib([EVE, BOB])).toBe(0);
    node.recordTransfer(EVE, { received: 5 });
    expect(node.standings()).toMatchObject([{ peer: EVE, priority: 5, isOnParole: true }]);
  });

  test('end early only after a growing minimum time', () => {
    const { node, time } = makeNode();
    const seconds = [1, 2, 3, 4].map(() => {
      const sinceMs = time.nowMs;
      node.ban(EVE, 'Corrupt.');
      while (node.isBanned(EVE)) {
        time.nowMs += 1_000;
        node.parole(EVE);
      }
      return (time.nowMs - sinceMs) / 1_000;
    });
    expect(seconds).toEqual([2, 8, 15, 15]);
  });
});

describe('snapshots', () => {
  test.each([
    ['at once', 0, 800, true],
    ['a week later', WEEK, 400, false],
    ['after the clock went back', -50 * WEEK, 800, true],
  ])('restore credit and bans %s', (_, laterMs, priority, isBanned) => {
    const old = makeNode();
    old.node.recordTransfer(ANN, { received: 800 });
    old.node.ban(EVE, 'Corrupt.');
    const { node, time } = makeNode(undefined, old.time.startMs + laterMs);
    node.restore(old.node.snapshot());
    expect([node.priorityOf(ANN), node.isBanned(EVE)]).toEqual([priority, isBanned]);
    time.nowMs = HOUR;
    expect(node.isBanned(EVE)).toBe(false);
  });

  test.each([
    '{"version":1,"sav',
    'null',
    '{"version":1,"savedMs":1,"accounts":7,"bans":[null,3,{"peer":"a","untilMs":1e15}]}',
    '{"version":1,"savedMs":1,"accounts":[{"peer":"a","received":1e999,"sent":0}]}',
  ])('ignore the damaged text %s', (text) => {
    const { node } = makeNode();
    node.restore(new TextEncoder().encode(text));
    expect([...node.standings(), ...node.bans()]).toEqual([]);
  });
});

test('gives each address a whole vote if the node counts the addresses of a subnet separately', () => {
  const clock = { now: () => 0, wallTime: () => WEEK } as Clock;
  const creditWith = (addressGroupOf: (host: string) => string) => {
    const node = new Reputation({ clock, policy: reputationPolicies.shares }, addressGroupOf);
    for (const witness of hosts(10))
      node.recordCredits(at(witness), 'film', [{ address: at(ANN), weight: 255 }]);
    return node.priorityOf(ANN);
  };
  expect(creditWith((host) => host) / creditWith(subnetOf)).toBeCloseTo(10);
});
