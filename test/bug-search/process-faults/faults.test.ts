/**
 * Injects network faults into real processes through the control API. Each agent applies its own faults. They
 * must expire on their own. The simulator tests their effects on elections and on rates.
 */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { AgentConfig, Fault } from '@skep/contract';
import { afterEach, describe, expect, it } from 'vitest';
import type * as z from 'zod';
import { until } from '../../setup/waiting.ts';
import { ChaosCluster } from './cluster.ts';

const TIMEOUT = 180_000;

let cluster: ChaosCluster;

afterEach(async () => {
  expect(await cluster.end()).toEqual({ processes: [], files: [] });
});

const inject = (body: z.input<typeof Fault>) => cluster.api.injectFault({ params: cluster.params, body });

const heardAgoMs = async (slot: string): Promise<number> =>
  (await cluster.nodes())?.find((node) => node.slot === slot)?.heardAgoMs ?? 0;

// Each process needs its own loopback address, which only Linux provides by default.
describe.skipIf(process.platform !== 'linux')('a partition', () => {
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
