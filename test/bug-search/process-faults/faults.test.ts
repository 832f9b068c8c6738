/**
 * Injects network faults into real processes through the control API. Each agent applies its own faults. They
 * must look real to other nodes, match their parameters, and expire on their own.
 */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { AgentConfig, Fault } from '@skep/contract';
import { afterEach, describe, expect, it } from 'vitest';
import type * as z from 'zod';
import { until } from '../../setup/waiting.ts';
import { ChaosCluster } from './cluster.ts';
import { shareContent } from './content.ts';

const TIMEOUT = 180_000;
const MEBIBYTE = 1024 * 1024;

let cluster: ChaosCluster;

afterEach(async () => {
  expect(await cluster.end()).toEqual({ processes: [], files: [] });
});

const inject = (body: z.input<typeof Fault>) => cluster.api.injectFault({ params: cluster.params, body });

const heardAgoMs = async (slot: string): Promise<number> =>
  (await cluster.nodes())?.find((node) => node.slot === slot)?.heardAgoMs ?? 0;

// Each process needs its own loopback address, which only Linux provides by default.
describe.skipIf(process.platform !== 'linux')('a partition', () => {
  it('of the leader causes an election and a redeployment', { timeout: TIMEOUT }, async () => {
    cluster = await ChaosCluster.start({
      bootstrap: 3,
      peers: 1,
      graceMs: 1_500,
      leaseMs: 2_000,
      reportIntervalMs: 100,
      network: {},
    });
    const { slot, generation, term } = await cluster.awaitLeader();
    const since = await cluster.lastSequence();
    const fault = await inject({ kind: 'partition', nodes: [slot], way: 'both', forMs: 5_000 });
    const next = await cluster.awaitLeader(term);
    expect(next.slot).not.toBe(slot);
    const isInSlot = (event: { readonly slot?: string | undefined }) => event.slot === slot;
    const replaced = await cluster.event(
      'the replacement',
      (event) => event.kind === 'redeployment-accepted' && isInSlot(event),
      since,
    );
    expect(replaced.data).toMatchObject({ from: generation, heard: false });
    // The redeployment was based on silence alone: no process exit was reported.
    const deaths = (await cluster.readEvents()).filter(
      (event) => event.kind === 'node-dead' && isInSlot(event) && event.sequence < replaced.sequence,
    );
    expect(deaths).toEqual([]);
    const over = await cluster.event('the fault to expire', ({ kind }) => kind === 'fault-ended', since);
    expect(over.atMs - fault.injectedAtMs).toBeGreaterThanOrEqual(5_000);
    // The partition may also isolate the replacement, so accept any later generation.
    await until('the slot to serve again', async () => {
      const node = (await cluster.nodes())?.find((candidate) => candidate.slot === slot);
      return node?.state === 'serving' && node.generation > generation && (node.heardAgoMs ?? 1e9) < 1_000;
    });
  });

  it('from the control API expires on the isolated node', { timeout: TIMEOUT }, async () => {
    cluster = await ChaosCluster.start({
      bootstrap: 1,
      peers: 3,
      heal: [],
      reportIntervalMs: 100,
      network: {},
    });
    const before = cluster.machines();
    const cutOff = (slot: string, forMs: number) =>
      inject({ kind: 'partition', nodes: [slot], from: ['control-api'], way: 'both', forMs });
    await cutOff('peer-1', 4_000);
    await cutOff('peer-2', TIMEOUT);
    await until('peer-1 to go silent', async () => (await heardAgoMs('peer-1')) > 2_000);
    await until('peer-1 to report again', async () => (await heardAgoMs('peer-1')) < 1_000);
    await until('only peer-2 to be silent', async () => {
      return (await heardAgoMs('peer-2')) > 2_000 && (await heardAgoMs('peer-3')) < 1_000;
    });
    // Local health checks come from the same address as the control API, but must bypass the partition.
    const config = readFileSync(join(cluster.dataOf('peer-2'), '../1.1/agent.json'), 'utf8');
    const { healthPort } = JSON.parse(config) as AgentConfig;
    const health = await cluster.host.http.fetch(`http://127.0.0.1:${healthPort}/healthz`, {
      timeoutMs: 30_000,
    });
    expect(await health.json()).toMatchObject({ state: 'serving', slot: 'peer-2' });
    expect(cluster.machines()).toEqual(before);
  });
});

describe.skipIf(process.platform !== 'linux')('a degrade fault', () => {
  it('limits the upload rate of a seed', { timeout: TIMEOUT }, async () => {
    cluster = await ChaosCluster.start({ bootstrap: 1, peers: 2, reportIntervalMs: 100, network: {} });
    const length = 6 * MEBIBYTE;
    await inject({ kind: 'degrade', nodes: ['peer-1'], forMs: 600_000, upBytesPerSecond: MEBIBYTE });
    const content = await shareContent(cluster, { name: 'content.bin', length, seedSlot: 'peer-1' });
    const { seconds } = await until('the download', async () => {
      const leech = (await cluster.nodes())?.find(({ slot }) => slot === 'peer-2');
      return leech?.torrents.find(({ sha256 }) => sha256 === content.sha256);
    });
    // 6 MiB at 1 MiB/s takes 6 s, minus the initial burst. A busy machine can only make it slower, so
    // sim/src/host/net/shaped-links.test.ts checks the exact rate on a virtual clock.
    expect(seconds).toBeGreaterThan(5);
  });
});
