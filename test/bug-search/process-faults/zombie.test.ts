/**
 * A zombie is a paused machine that the launcher cannot stop, and that resumes after it was replaced. The
 * cluster must ignore it, and it must exit on its own.
 */
import { fromHex } from '@skep/host/bytes';
import { isAlive } from '@skep/host/process-identity';
import { lookUpThrough } from 'skep/operations/demo/lookup';
import { afterEach, describe, expect, it } from 'vitest';
import { until } from '../../setup/waiting.ts';
import { ChaosCluster, showsActivityOf } from './cluster.ts';
import { shareContent } from './content.ts';
import { errorCodeOf } from './error-code.ts';

const TIMEOUT = 180_000;
/** Timeout for steps that should be almost immediate. */
const SHORT_TIMEOUT_MS = 10_000;

let cluster: ChaosCluster;

afterEach(async () => {
  expect(await cluster.end()).toEqual({ processes: [], files: [] });
});

describe('a leader that resumes after it was replaced', () => {
  it('is ignored and exits', { timeout: TIMEOUT }, async () => {
    cluster = await ChaosCluster.start(
      { bootstrap: 3, peers: 2, graceMs: 3_000, leaseMs: 2_000, reportIntervalMs: 200, orphanMs: 60_000 },
      { preload: './remote-hosts.ts' },
    );
    const { infoHash } = await shareContent(cluster, {
      name: 'sought.bin',
      length: 2 ** 20,
      seedSlot: 'peer-1',
    });
    await until('all peers to have the content', async () =>
      (await cluster.nodes())?.every(({ role, torrents }) => role !== 'peer' || torrents[0]?.sha256),
    );
    const { slot, term } = await cluster.awaitLeader();
    const { address: oldAddress } = (await cluster.nodes())!.find((node) => node.slot === slot)!;
    const zombie = await cluster.signal(slot, 'SIGSTOP');
    await cluster.event(
      'its replacement',
      (event) => event.kind === 'redeployment-complete' && event.slot === slot,
    );
    const leader = await cluster.awaitLeader(term);

    // The control API believes that the zombie is gone, so the slot now has two live machines.
    const [redeployment] = await cluster.redeployments();
    expect(redeployment!.times.goneMs).toBeDefined();
    expect(isAlive(zombie)).toBe(true);
    expect(
      cluster
        .machines(slot)
        .map(({ generation }) => generation)
        .sort(),
    ).toEqual([1, 2]);
    const current = (await cluster.nodes())!.find((node) => node.slot === slot)!;
    expect(current.address!.host).not.toBe(oldAddress!.host);

    const from = await cluster.lastSequence();
    const asZombie = cluster.clientOf(slot, 1);
    process.kill(zombie.pid, 'SIGCONT');
    const { params } = cluster;
    const body = { slot: leader.slot, generation: 1, term, reason: 'requested by a zombie' };
    const holder = { slot, generation: 1 };
    expect(
      await Promise.all([
        errorCodeOf(asZombie.requestRedeployment({ params, body })),
        errorCodeOf(asZombie.requestLease({ params, body: { action: 'renew', holder, term } })),
        errorCodeOf(asZombie.requestLease({ params, body: { action: 'acquire', holder, term: term + 100 } })),
      ]),
    ).toEqual(['generation-over', 'generation-over', 'generation-over']);
    await until('the zombie to exit', () => !isAlive(zombie), { timeoutMs: SHORT_TIMEOUT_MS });
    // It exited on its own: SIGCONT was the only signal after the pause.
    expect(await cluster.log(slot, 1)).toMatch(/"message":"ended","reason":"over"/);

    // A lookup through the new machine finds the content, and the old address is free again.
    const expected = (await cluster.nodes())!
      .filter(({ role }) => role === 'peer')
      .map(({ address }) => address!);
    const signal = AbortSignal.timeout(SHORT_TIMEOUT_MS);
    const lookup = { through: current.address!, infoHash: fromHex(infoHash)!, expected, signal };
    expect(expected).toContainEqual(await lookUpThrough(cluster.host, lookup));
    const socket = await cluster.host.net.bindUdp(oldAddress!, () => undefined);
    socket.close();

    // No new event comes from the zombie, or names it as leader, candidate or requester.
    const since = (await cluster.readEvents()).filter(({ sequence }) => sequence > from);
    expect(since.filter((event) => showsActivityOf({ slot, generation: 1 }, event))).toEqual([]);
    expect(await cluster.awaitLeader()).toEqual(leader);
    expect(await cluster.redeployments()).toHaveLength(1);
    const running = cluster
      .machines()
      .map((machine) => `${machine.slot}@${machine.generation} is ${machine.process.pid}`);
    const reported = (await cluster.awaitServing()).map(
      (node) => `${node.slot}@${node.generation} is ${node.machine}`,
    );
    expect(running.sort()).toEqual(reported.sort());
  });
});
