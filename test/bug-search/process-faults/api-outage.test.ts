/**
 * Tests control API outages. A short outage loses no state. After a long one, all machines exit and remove
 * their files. test/cli/cluster.test.ts has a killed demo whose control API survives.
 */
import { spawn } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { signalProcess } from '@skep/host/process-identity';
import { afterEach, describe, expect, it } from 'vitest';
import { until } from '../../setup/waiting.ts';
import { ChaosCluster } from './cluster.ts';
import { shareContent } from './content.ts';
import { processesWith } from './processes.ts';

const TIMEOUT = 180_000;
const MEBIBYTE = 1024 * 1024;

let cluster: ChaosCluster;

describe('a cluster whose control API is down', () => {
  afterEach(async () => {
    expect(await cluster.end()).toEqual({ processes: [], files: [] });
  });

  it('keeps its machines and state until the control API restarts', { timeout: TIMEOUT }, async () => {
    cluster = await ChaosCluster.start({
      bootstrap: 3,
      peers: 3,
      leaseMs: 2_000,
      reportIntervalMs: 100,
      downloadBytesPerSecond: 6 * MEBIBYTE,
    });
    // Replace one machine first, so that there is a redeployment that the restart could lose.
    await cluster.signal('peer-3', 'SIGKILL');
    await cluster.event('a second generation', ({ kind }) => kind === 'redeployment-complete');
    const nodes = await cluster.awaitServing();
    const machines = nodes.map(({ slot, generation, attempt, machine }) => ({
      slot,
      generation,
      attempt,
      machine,
    }));
    const processes = cluster.machines();
    const content = await shareContent(cluster, {
      name: 'content.bin',
      length: 40 * MEBIBYTE,
      seedSlot: 'peer-1',
    });
    const holdings = async () =>
      (await cluster.nodes())?.flatMap(({ slot, torrents }) =>
        torrents.map((torrent) => ({ slot, ...torrent })),
      );
    await until('the download to be under way', async () =>
      (await holdings())?.some(({ state, haveBytes }) => state === 'downloading' && haveBytes > MEBIBYTE),
    );
    const torrents = await cluster.api.listTorrents({ params: cluster.params });
    const redeployments = await cluster.redeployments();
    const { lease } = await cluster.view();
    const known = [...(await cluster.readEvents())];

    await cluster.killApi();
    // Wait long enough for the leader's lease to expire.
    const outageEndMs = performance.now() + 2_500;
    await until('the lease to expire', () => performance.now() > outageEndMs);
    expect(cluster.machines()).toEqual(processes);
    await cluster.startApi();

    await until('both downloads', async () => {
      const done = (await holdings())?.filter(({ sha256 }) => sha256 === content.sha256);
      return done?.length === 3;
    });
    const after = await cluster.awaitServing();
    expect(after).toMatchObject(machines);
    expect(cluster.machines()).toEqual(processes);
    expect(await cluster.api.listTorrents({ params: cluster.params })).toEqual(torrents);
    expect(await cluster.redeployments()).toEqual(redeployments);
    expect((await cluster.awaitLeader()).term).toBeGreaterThanOrEqual(lease.term);
    const everything = await cluster.api.listEvents({ params: cluster.params, query: { limit: 1_000 } });
    expect(everything.slice(0, known.length)).toEqual(known);
    const since = everything.slice(known.length).map(({ kind }) => kind);
    expect(since).not.toContain('node-dead');
    expect(since).not.toContain('node-launched');
    // Each completion is recorded once, even if the peer had to retry its report.
    const complete = everything.filter(({ kind }) => kind === 'content-complete').map(({ slot }) => slot);
    expect(complete.sort()).toEqual(['peer-1', 'peer-2', 'peer-3']);
  });

  it('shuts down and removes its files once the outage exceeds orphanMs', { timeout: TIMEOUT }, async () => {
    cluster = await ChaosCluster.start({ bootstrap: 3, peers: 2, reportIntervalMs: 200, orphanMs: 3_000 });
    await shareContent(cluster, { name: 'content.bin', length: MEBIBYTE, seedSlot: 'peer-1' });
    await until('the download', async () =>
      (await cluster.nodes())?.every(
        ({ role, torrents }) => role === 'bootstrap' || torrents[0]?.sha256 !== undefined,
      ),
    );
    await cluster.killApi();
    await until('every machine to exit', () => cluster.machines().length === 0);
    expect(existsSync(cluster.directory)).toBe(false);
  });
});

describe('a killed demo', () => {
  let scratch: string;
  const demoProcesses = () => processesWith(`TMPDIR=${scratch}/tmp`).map(({ process }) => process);

  afterEach(() => {
    for (const process of demoProcesses()) signalProcess(process, 'SIGKILL');
    rmSync(scratch, { recursive: true, force: true });
  });

  /** Starts the demo and waits for its machines to start. */
  async function startDemo(): Promise<{ kill(): Promise<unknown> }> {
    scratch = mkdtempSync(join(tmpdir(), 'skep-chaos-demo-'));
    mkdirSync(join(scratch, 'tmp'));
    writeFileSync(join(scratch, 'content.bin'), new Uint8Array(MEBIBYTE));
    const program = fileURLToPath(import.meta.resolve('../../../cli/src/main.ts'));
    const child = spawn(
      process.execPath,
      [program, 'demo', '--index', '0', '--peers', '2', '--content', join(scratch, 'content.bin')],
      {
        stdio: ['pipe', 'ignore', 'ignore'],
        env: { ...process.env, TMPDIR: join(scratch, 'tmp') },
      },
    );
    const exited = new Promise((resolve) => child.once('exit', resolve));
    // Wait for three bootstrap nodes and two peers. Count processes that have SKEP_CONFIG, to exclude forked
    // children that do not run the agent yet.
    const machines = () => processesWith(`SKEP_CONFIG=${scratch}`);
    await until('the demo to start', () => machines().length === 5);
    return {
      kill() {
        child.kill('SIGKILL');
        return exited;
      },
    };
  }

  it('is cleaned up by its machines if the control API is killed too', { timeout: TIMEOUT }, async () => {
    const demo = await startDemo();
    const apis = processesWith(`SKEP_STATE_DIRECTORY=${scratch}`);
    await Promise.all([demo.kill(), ...apis.map(({ process }) => signalProcess(process, 'SIGKILL'))]);
    expect(apis.length).toBe(1);
    await until('every process to exit', () => demoProcesses().length === 0);
    expect(readdirSync(join(scratch, 'tmp'))).toEqual([]);
  });
});
