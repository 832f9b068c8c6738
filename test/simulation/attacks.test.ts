/** Each behaviour must have its effect on a victim without the matching defence, or a limit proves nothing. */

import { isSpareAddress } from '@skep/host';
import { createNode, type NodeOptions } from '@skep/p2p-core';
import { type Behaviour, behaviours, createAttacker } from '@skep/p2p-core/attacks';
import { decodeCredit, SK_CREDIT, subnetOf } from '@skep/p2p-core/reputation';
import { SimWorld } from '@skep/sim';
import { describe, expect, test } from 'vitest';
import { attackedSwarm, type Member, sum } from './attacked-swarm.ts';

const MIB = 2 ** 20;
const small = { seeds: 1, leeches: 3, mebibytes: 1, options: { reputation: 'none' } } as const;
/** Makes a peer that the harness counts as an attacker, for comparison. */
const harmless = () => ({});

const standingOf = (peer: Member, { node }: Member) =>
  node.reputation.standings().find((standing) => standing.peer === peer.host.address);
const givenBy = (peer: Member, to: readonly Member[]) =>
  sum(to.map((member) => standingOf(peer, member)?.received ?? 0));

/** Options for a victim that reads every `sk_credit` message, and the lists that it fills. */
function gullible() {
  const peerIds = new Set<string>();
  const named = new Set<string>();
  const options: Partial<NodeOptions> = {
    reputation: 'none',
    extensions: [
      {
        name: SK_CREDIT,
        start: () => ({
          onPeerLeft: ({ peerIdHex }) => void peerIds.add(peerIdHex),
          onMessage(_peer, payload) {
            for (const { address } of decodeCredit(payload)!) named.add(address.host);
          },
        }),
      },
    ],
  };
  return { options, peerIds, named };
}

describe('the effect of each behaviour', () => {
  test.each([
    ['an ordinary peer', harmless, true],
    ['a free rider', 'free-ride', false],
    ['a colluder', 'collude', false],
  ] as const)('%s gets the file, and only the ordinary peer uploads', async (_name, behaviour, uploads) => {
    const { finish, attackers, leeches } = await attackedSwarm({ ...small, attack: { behaviour } });
    await finish([...attackers, ...leeches]);
    expect(givenBy(attackers[0]!, leeches) > 0).toBe(uploads);
  });

  test('colluders get credit from a victim that believes them, and plain free riders get none', async () => {
    const creditOf = async (behaviour: Behaviour) => {
      const swarm = await attackedSwarm({
        ...small,
        options: { reputation: 'max-flow-2' },
        attack: { behaviour, peers: 2 },
      });
      await swarm.finish(swarm.attackers);
      return standingOf(swarm.attackers[0]!, swarm.seeds[0]!)!.priority;
    };
    expect(await creditOf('free-ride')).toBe(0);
    expect(await creditOf('collude')).toBeGreaterThan(0);
  });

  test('slanderers cost an honest uploader its credit at the seed, but cannot get it banned', async () => {
    const creditOf = async (behaviour: Behaviour | typeof harmless) => {
      const swarm = await attackedSwarm({
        ...small,
        leeches: 1,
        mebibytes: 4,
        options: {},
        attack: { behaviour, peers: 2 },
      });
      await swarm.runFor(80);
      const [seed, leech] = swarm.honest;
      expect(givenBy(leech!, swarm.attackers)).toBeGreaterThan(0);
      expect(seed!.node.reputation.bans()).toEqual([]);
      return standingOf(leech!, seed!)!.reported;
    };
    expect(await creditOf(harmless)).toBeGreaterThan(0);
    expect(await creditOf('slander')).toBe(0);
  });

  test('a whitewasher spreads its debt over a new address and peer id for each MiB', async () => {
    const { options, peerIds } = gullible();
    const swarm = await attackedSwarm({
      seeds: 1,
      leeches: 0,
      mebibytes: 4,
      options,
      attack: { behaviour: 'whitewash' },
    });
    // The seed's upload limit alone takes 102 s.
    expect(await swarm.finish(swarm.attackers)).toBeLessThan(115);
    await swarm.runFor(1);
    const debts = swarm.seeds[0]!.node.reputation.standings();
    expect(debts.map(({ peer, sent }) => [isSpareAddress(peer), Math.round(sent / MIB)])).toEqual(
      Array(4).fill([true, 1]),
    );
    expect(peerIds.size).toBe(4);
  });

  test('Sybils take most of the upload, from as many addresses and groups as ordered', async () => {
    const { options, named } = gullible();
    const swarm = await attackedSwarm({
      ...small,
      mebibytes: 4,
      options,
      attack: { behaviour: 'sybil', identities: 30, subnets: 3 },
    });
    await swarm.runFor(200);
    expect(swarm.attackerShare()).toBeGreaterThan(0.7);
    expect([named.size, new Set([...named].map(subnetOf)).size]).toEqual([30, 3]);
  });

  test('each Sybil identity downloads as fast as a real node, and praises the others', async () => {
    const swarm = await attackedSwarm({
      seeds: 1,
      leeches: 0,
      mebibytes: 32,
      kibPerSecond: 900,
      // A seed gives little to the plain Sybil, which asks for one piece again and again.
      attack: { behaviour: 'following-sybil', identities: 2 },
    });
    await swarm.runFor(11);
    const identities = swarm.seeds[0]!.node.reputation.standings().filter(({ peer }) => isSpareAddress(peer));
    expect(identities.map(({ witnesses }) => witnesses.length)).toEqual([2, 2]);
    for (const { sent } of identities) expect(sent).toBeGreaterThan(2.5 * MIB);
  });

  test.each([
    ['none', false],
    ['shares', true],
  ] as const)('a hog locks leeches out unless the seed counts groups: %s', async (reputation, getsIn) => {
    const swarm = await attackedSwarm({
      ...small,
      mebibytes: 16,
      leechesAtMs: 10_000,
      options: { reputation, maxPeers: 20 },
      attack: { behaviour: 'hog', subnets: 2 },
    });
    await swarm.runFor(150);
    expect(swarm.leeches.map(({ torrent }) => torrent!.status().bytes.have > 0)).toEqual(
      Array(3).fill(getsIn),
    );
  });

  test('a polluter wastes the download of its victims until they ban it', async () => {
    const { finish, leeches, attackers } = await attackedSwarm({
      ...small,
      attack: { behaviour: 'corrupt' },
    });
    await finish(leeches);
    for (const { torrent, node } of leeches) {
      expect(torrent!.status().corruptBytes).toBeGreaterThan(0);
      expect(node.reputation.bans().map(({ peer }) => peer)).toEqual([attackers[0]!.host.address]);
    }
  });

  test('a flood fills the memory of a victim that keeps every report, but not that of a real node', async () => {
    const flooded = async (options: Partial<NodeOptions>) => {
      const swarm = await attackedSwarm({
        seeds: 1,
        leeches: 0,
        mebibytes: 4,
        options,
        attack: { behaviour: 'flood' },
      });
      await swarm.runFor(60);
      return swarm.seeds[0]!.node.reputation;
    };
    const { options, named } = gullible();
    await flooded(options);
    expect(named.size).toBeGreaterThan(5_000);
    // The flooder and the 50 peers of one report.
    expect((await flooded({})).standings()).toHaveLength(51);
  });
});

describe.each(Object.keys(behaviours) as Behaviour[])('%s', (behaviour) => {
  test('repeats with the same seed, and leaves nothing running after its node closes', async () => {
    const traceHash = async () => {
      const { world, runFor, honest, attackers } = await attackedSwarm({
        ...small,
        leeches: 1,
        attack: { behaviour, identities: 10 },
      });
      await runFor(10);
      await world.complete(attackers[0]!.node.close());
      await runFor(2);
      expect(honest[0]!.torrent!.status().peers.connected).toBe(1);
      await world.complete(Promise.all(honest.map(({ node }) => node.close())));
      expect((await world.run({ until: () => world.nowMs > 600_000 })).reason).toBe('idle');
      return world.traceHash();
    };
    expect(await traceHash()).toBe(await traceHash());
  });

  test('talks to a node only while the roster names it', async () => {
    const world = new SimWorld({ seed: 1 });
    const [inside, outside] = [
      { host: '10.1.0.1', port: 6881 },
      { host: '10.2.0.1', port: 6881 },
    ] as const;
    const hostAt = ({ host }: { host: string }) => ({ host: world.createHost({ address: host }) });
    const attacker = await world.complete(
      createAttacker(
        hostAt(inside),
        { listen: inside, dht: { bootstrap: [outside] } },
        { behaviour, index: 0, identities: 10, subnets: 2 },
      ),
    );
    const stranger = await world.complete(
      createNode(hostAt(outside), { listen: outside, dht: { bootstrap: [inside] } }),
    );
    const wanted = {
      magnet: `magnet:?xt=urn:btih:${'ab'.repeat(20)}`,
      contentRoot: '/data',
      mode: 'download',
    } as const;
    await world.complete(attacker.node.add({ ...wanted, peers: [outside] }));
    const torrent = await world.complete(stranger.add({ ...wanted, peers: [inside] }));
    await world.run({ untilMs: 20_000 });
    expect([torrent.status().peers.connected, stranger.dht!.stats().nodes]).toEqual([0, 0]);
    attacker.setRoster({ accomplices: [], targets: [{ ...outside, role: 'peer' }] });
    await world.run({ untilMs: 50_000 });
    expect(torrent.status().peers.connected).toBeGreaterThan(0);
  });
});
