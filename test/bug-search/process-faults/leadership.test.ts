/** Tests leadership and redeployment on real processes, and checks the results against the process list. */
import { spawn } from 'node:child_process';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import type { NodeView } from '@skep/contract';
import { findFreePorts } from '@skep/control-api/launchers';
import { isAlive } from '@skep/host/process-identity';
import { afterEach, describe, expect, it } from 'vitest';
import { copyLiveFolder } from '../../../p2p-core/src/testing/copy-live-folder.ts';
import { pause, until } from '../../setup/waiting.ts';
import { ChaosCluster, type Spec } from './cluster.ts';
import { errorCodeOf } from './error-code.ts';
import { formatNodes, settled } from './settled.ts';

/** Timeouts are short, but well above the scheduling delays on a busy machine. */
const quick: Spec = {
  bootstrap: 3,
  peers: 0,
  graceMs: 3_000,
  leaseMs: 2_000,
  watchdogMs: 2_000,
  reportIntervalMs: 200,
  orphanMs: 60_000,
};
const TIMEOUT = 180_000;

let cluster: ChaosCluster;

afterEach(async () => {
  expect(await cluster.end()).toEqual({ processes: [], files: [] });
});

async function start(spec: Spec = {}): Promise<void> {
  cluster = await ChaosCluster.start({ ...quick, ...spec });
}

/** Returns the sorted `slot@generation` of all replaced machines, one per redeployment. */
async function replaced(): Promise<string[]> {
  return (await cluster.redeployments()).map((each) => `${each.slot}@${each.fromGeneration}`).sort();
}

describe('leadership', () => {
  it('redeploys once when two leaders request it, and rejects the old leader', {
    timeout: TIMEOUT,
  }, async () => {
    await start({ bootstrap: 5, graceMs: 30_000, leaseMs: 6_000 });
    const old = await cluster.awaitLeader();
    const victim = (await cluster.nodes())!.find(
      ({ role, slot }) => role === 'bootstrap' && slot !== old.slot,
    )!;
    const frozen = await cluster.signal(old.slot, 'SIGSTOP');
    await cluster.signal(victim.slot, 'SIGKILL');
    // The other nodes elect a new leader, which requests the redeployment.
    const current = await cluster.awaitLeader(old.term);
    expect(current.slot).not.toBe(old.slot);
    await cluster.event(
      'a redeployment',
      ({ kind, slot }) => kind === 'redeployment-accepted' && slot === victim.slot,
    );

    // The resumed leader does not always send its stale request, so the test sends it with that leader's
    // token.
    process.kill(frozen.pid, 'SIGCONT');
    const request = (machine: { slot: string; generation: number }, term: number) =>
      errorCodeOf(
        cluster.clientOf(machine.slot, machine.generation).requestRedeployment({
          params: cluster.params,
          body: { slot: victim.slot, generation: 1, term, reason: 'requested by two leaders' },
        }),
      );
    const requests = [
      request(old, old.term),
      request(current, current.term),
      request(old, old.term),
      request(current, current.term),
    ];
    expect(await Promise.all(requests)).toEqual(['old-term', undefined, 'old-term', undefined]);

    const nodes = await settled(cluster);
    expect(await replaced()).toEqual([`${victim.slot}@1`]);
    expect(nodes.find(({ slot }) => slot === old.slot)).toMatchObject({
      generation: 1,
      machine: String(frozen.pid),
    });
  });

  it('stops a replaced leader that resumes, and rejects its requests', { timeout: TIMEOUT }, async () => {
    await start();
    const old = await cluster.awaitLeader();
    const frozen = await cluster.signal(old.slot, 'SIGSTOP');
    await cluster.event(
      'the silent leader to be replaced',
      ({ kind, slot }) => kind === 'redeployment-accepted' && slot === old.slot,
    );
    const client = cluster.clientOf(old.slot, old.generation);
    process.kill(frozen.pid, 'SIGCONT');
    const body = {
      slot: old.slot,
      generation: 1,
      term: old.term,
      reason: 'requested by a replaced machine',
    };
    expect(await errorCodeOf(client.requestRedeployment({ params: cluster.params, body }))).toBe(
      'generation-over',
    );
    await cluster.awaitGone(frozen);
    await settled(cluster);
    expect(await replaced()).toEqual([`${old.slot}@1`]);
    // This log line shows a graceful exit, not a SIGKILL.
    expect(await cluster.log(old.slot, 1)).toMatch(/"message":"ended","reason":"(over|stopped)"/);
  });

  it('makes a replaced machine exit if it restarts outside the launcher', { timeout: TIMEOUT }, async () => {
    await start();
    const nodes = (await cluster.nodes())!;
    const [first] = nodes as [NodeView];
    const machineDirectory = join(cluster.dataOf(first.slot), '../1.1');
    await cluster.signal(first.slot, 'SIGKILL');
    await cluster.event(
      'its replacement',
      ({ kind, slot }) => kind === 'redeployment-complete' && slot === first.slot,
    );
    // Simulate a restored snapshot: the same configuration and token, on different ports.
    const snapshot = join(cluster.scratch, 'ghost');
    mkdirSync(snapshot);
    copyLiveFolder(cluster.dataOf(first.slot), join(snapshot, 'data'));
    const config = JSON.parse(readFileSync(join(machineDirectory, 'agent.json'), 'utf8'));
    const ports = await findFreePorts(cluster.host.random, '127.0.0.1', 3, new Set());
    const [port, ringPort, healthPort] = ports!;
    const changed = {
      listen: { ...config.listen, port },
      ringPort,
      healthPort,
      dataDirectory: join(snapshot, 'data'),
    };
    writeFileSync(join(snapshot, 'agent.json'), JSON.stringify({ ...config, ...changed }));
    const program = fileURLToPath(import.meta.resolve('@skep/node-agent/main'));
    const child = spawn(process.execPath, [program], {
      stdio: ['ignore', 'pipe', 'inherit'],
      env: { ...process.env, SKEP_CONFIG: join(snapshot, 'agent.json') },
    });
    let log = '';
    child.stdout.setEncoding('utf8').on('data', (text) => {
      log += text;
    });
    expect(await new Promise((resolve) => child.once('close', resolve))).toBe(0);
    expect(log).toContain('"message":"ended","reason":"over"');
    await settled(cluster);
  });

  it('reports a replaced machine as gone only after its process exits', { timeout: TIMEOUT }, async () => {
    await start();
    const { slot } = await cluster.awaitLeader();
    const frozen = await cluster.signal(slot, 'SIGSTOP');
    // A paused process cannot handle SIGTERM, so it stays alive until the launcher sends SIGKILL.
    let seenBefore = false;
    const redeployment = await until(
      'the machine to be gone',
      async () => {
        const [begun] = await cluster.redeployments();
        const alive = isAlive(frozen);
        if (begun?.times.goneMs !== undefined) {
          expect(alive, 'reported as gone, but still alive').toBe(false);
          return begun;
        }
        seenBefore ||= begun !== undefined && alive;
        return undefined;
      },
      { state: () => cluster.describe() },
    );
    expect(seenBefore).toBe(true);
    const launched = await cluster.event(
      'the next generation',
      (event) => event.kind === 'node-launched' && event.slot === slot && event.generation === 2,
    );
    const gone = await cluster.event(
      'the old generation to be gone',
      ({ kind }) => kind === 'generation-gone',
    );
    expect(gone.sequence).toBeLessThan(launched.sequence);
    expect(redeployment.times.goneMs).toBeLessThanOrEqual(launched.atMs);
    await settled(cluster);
  });

  it('does not replace nodes that pause briefly', { timeout: TIMEOUT }, async () => {
    await start({ graceMs: 12_000, peers: 1 });
    const before = formatNodes(await cluster.awaitServing());
    const { slot: leader } = await cluster.awaitLeader();
    const slots = (await cluster.nodes())!.map(({ slot }) => slot);
    for (const slot of [leader, ...slots.filter((other) => other !== leader)]) {
      const paused = await cluster.signal(slot, 'SIGSTOP');
      const from = await cluster.lastSequence();
      if (slot.startsWith('bootstrap')) {
        await cluster.event(
          `a member to suspect ${slot}`,
          ({ kind, data }) => kind === 'member-suspected' && data.member === `${slot}@1`,
          from,
        );
      } else {
        await pause(2_000);
      }
      process.kill(paused.pid, 'SIGCONT');
      await until(`${slot} to report again`, async () =>
        (await cluster.nodes())?.some((node) => node.slot === slot && (node.heardAgoMs ?? 1e9) < 500),
      );
    }
    expect(formatNodes(await settled(cluster))).toEqual(before);
    expect(await replaced()).toEqual([]);
    expect((await cluster.readEvents()).filter(({ kind }) => kind === 'node-dead')).toEqual([]);
  });

  it.each([2, 3])(
    'heals through the watchdog when %i of 3 bootstrap nodes are killed',
    { timeout: TIMEOUT },
    async (count) => {
      await start();
      const { slot, term } = await cluster.awaitLeader();
      const others = (await cluster.nodes())!.map((node) => node.slot).filter((other) => other !== slot);
      const victims = [slot, ...others].slice(0, count).sort();
      await cluster.signalAll(victims, 'SIGKILL');
      const taken = await cluster.event(
        'the watchdog to take the lease',
        ({ kind, slot }) => kind === 'lease-granted' && slot === undefined,
      );
      expect(taken.data).toEqual({ term: term + 1, holder: 'watchdog' });
      // The ring then takes the lease back with a higher term.
      const next = await cluster.awaitLeader(term + 1);
      expect(next.term).toBeGreaterThan(term + 1);
      await settled(cluster);
      expect(await replaced()).toEqual(victims.map((victim) => `${victim}@1`));
    },
  );

  it('lets a surviving leader replace all other members', { timeout: TIMEOUT }, async () => {
    await start();
    const { slot, term } = await cluster.awaitLeader();
    const victims = (await cluster.nodes())!
      .map((node) => node.slot)
      .filter((other) => other !== slot)
      .sort();
    const from = await cluster.lastSequence();
    await cluster.signalAll(victims, 'SIGKILL');
    for (const victim of victims) {
      const accepted = await cluster.event(
        `the redeployment of ${victim}`,
        (event) => event.kind === 'redeployment-accepted' && event.slot === victim,
      );
      expect(accepted.data).toMatchObject({ by: `${slot}@1`, term, cause: 'evidence' });
    }
    await settled(cluster);
    expect(await replaced()).toEqual(victims.map((victim) => `${victim}@1`));
    const since = (await cluster.readEvents()).filter(({ sequence }) => sequence > from);
    expect(since.filter(({ kind }) => kind === 'lease-granted')).toEqual([]);
  });
});
