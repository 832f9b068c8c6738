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
import { until } from '../../setup/waiting.ts';
import { ChaosCluster, type Spec } from './cluster.ts';
import { settled } from './settled.ts';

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

async function start(): Promise<void> {
  cluster = await ChaosCluster.start(quick);
}

/** Returns the sorted `slot@generation` of all replaced machines, one per redeployment. */
async function replaced(): Promise<string[]> {
  return (await cluster.redeployments()).map((each) => `${each.slot}@${each.fromGeneration}`).sort();
}

describe('leadership', () => {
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

  it('heals through the watchdog when all bootstrap nodes are killed', { timeout: TIMEOUT }, async () => {
    await start();
    const { term } = await cluster.awaitLeader();
    const victims = (await cluster.nodes())!.map((node) => node.slot).sort();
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
  });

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
