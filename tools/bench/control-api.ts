/**
 * Measures the control API's process with 10,000 synthetic agents over TLS. Each agent is the real `ControlLink`
 * without a node behind it. The first bootstrap node acts as the leader.
 */
import { fork } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { setDefaultCACertificates } from 'node:tls';
import { parseArgs } from 'node:util';
import { type AgentConfig, createApiClient, peerReportIntervalMs } from '@skep/contract';
import { createNodeHost } from '@skep/host/node';
import { LENGTH_BYTES, PIECES, SyntheticAgent } from './control-api/agent.ts';
import { cpuSecondsOf, median, peakMegabytesOf } from './measure.ts';

const { values } = parseArgs({
  options: {
    peers: { type: 'string', default: '10000' },
    seconds: { type: 'string', default: '60' },
    profile: { type: 'string' },
  },
});
const [peers, seconds] = [Number(values.peers), Number(values.seconds)];
/** Agents that start at the same time. They share one process here, which could not serve all at once. */
const STARTING = 100;
const TIMEOUT_MS = 900_000;
const params = { cluster: 'hive' };

const directory = mkdtempSync(join(tmpdir(), 'skep-bench-'));
const server = fork(join(import.meta.dirname, 'control-api/server.ts'), [directory], {
  execArgv: values.profile === undefined ? [] : ['--cpu-prof', `--cpu-prof-dir=${values.profile}`],
});
const [{ url, adminToken, certificate }] = await once(server, 'message');
setDefaultCACertificates([certificate]);
const host = createNodeHost();
const admin = createApiClient({ baseUrl: url, token: adminToken, fetch: host.http.fetch });
const launched: AgentConfig[] = [];
const agents = new Map<string, SyntheticAgent>();
server.on('message', (config: AgentConfig) => launched.push(config));
const all = () => [...agents.values()];
const cpuSeconds = () => cpuSecondsOf(server.pid!, 'own');

async function startAgents(): Promise<void> {
  while (server.connected) {
    const room = STARTING - all().filter((agent) => !agent.isServing).length;
    for (const config of launched.splice(0, room)) agents.set(config.slot, new SyntheticAgent(host, config));
    await sleep(50);
  }
}

/** Prints how long it takes from the start of `action` until `isDone` returns true. */
async function step(name: string, action: () => Promise<unknown>, isDone: () => boolean): Promise<void> {
  const [startMs, startCpu] = [performance.now(), cpuSeconds()];
  await action();
  while (!isDone()) {
    if (performance.now() - startMs > TIMEOUT_MS) throw new Error(`Timed out: ${name}`);
    await sleep(20);
  }
  const tookSeconds = (performance.now() - startMs) / 1_000;
  console.log(`${name}: ${tookSeconds.toFixed(2)} s, with ${(cpuSeconds() - startCpu).toFixed(1)} s of CPU`);
}

/** Reads the event stream, and repeats the calls of an open dashboard. Returns the time of each answer. */
async function watch(infoHash: string): Promise<Record<string, number[]>> {
  const signal = AbortSignal.timeout(seconds * 1_000);
  const timesMs: Record<string, number[]> = {};
  const timed = async (name: string, call: () => Promise<unknown>) => {
    const startMs = performance.now();
    await call();
    timesMs[name] = [...(timesMs[name] ?? []), performance.now() - startMs];
  };
  const stream = await admin.streamEvents({
    params,
    query: { samplesAfter: 0 },
    timeoutMs: Infinity,
    signal,
  });
  const reading = stream.body!.pipeTo(new WritableStream()).catch((error) => {
    if (!signal.aborted) throw error;
  });
  const torrent = { params: { ...params, infoHash } };
  // The first call waits for the nodes' details.
  await admin.listLinks(torrent);
  while (!signal.aborted) {
    await timed('list of clusters', () => admin.listClusters({ query: { nodes: 'none' } }));
    await timed('pieces and links', () => Promise.all([admin.listPieces(torrent), admin.listLinks(torrent)]));
    await sleep(4_000);
  }
  await reading;
  await timed('all nodes', () => admin.getCluster({ params }));
  return timesMs;
}

try {
  void startAgents();
  await step(
    `start of ${peers} peers`,
    () => admin.createCluster({ body: { name: 'hive', bootstrap: 3, peers }, timeoutMs: TIMEOUT_MS }),
    () => all().filter((agent) => agent.isServing).length === peers + 3,
  );
  const info = `6:lengthi${LENGTH_BYTES}e4:name4:film12:piece lengthi${LENGTH_BYTES / PIECES}e`;
  const metainfo = btoa(`d4:infod${info}6:pieces${20 * PIECES}:${'x'.repeat(20 * PIECES)}ee`);
  const seeds = [{ slot: 'peer-1', contentRoot: '/data' }];
  await step(
    'a torrent reaches all peers',
    () => admin.addTorrent({ params, body: { metainfo, seeds } }),
    () => all().filter((agent) => agent.command('hold-torrent')).length === peers,
  );
  // The reports that follow a command to all peers are not part of the steady load.
  await sleep(peerReportIntervalMs(agents.get('peer-1')!.config, peers + 3));

  const [startMs, startCpu, reportsBefore] = [performance.now(), cpuSeconds(), SyntheticAgent.reports];
  const timesMs = await watch(agents.get('peer-1')!.command('hold-torrent')!.infoHash);
  const tookSeconds = (performance.now() - startMs) / 1_000;
  console.log(`reports per second: ${((SyntheticAgent.reports - reportsBefore) / tookSeconds).toFixed(0)}`);
  console.log(
    `CPU: ${((100 * (cpuSeconds() - startCpu)) / tookSeconds).toFixed(0)} % of a core (budget: 70)`,
  );
  for (const [name, ms] of Object.entries(timesMs))
    console.log(
      `dashboard, ${name}: median ${median(ms).toFixed(0)} ms, max ${Math.max(...ms).toFixed(0)} ms`,
    );

  const victim = `peer-${peers}`;
  await step(
    'a fault reaches one peer',
    () => admin.injectFault({ params, body: { kind: 'clock', nodes: [victim], skewMs: 1, forMs: 60_000 } }),
    () => agents.get(victim)!.command('set-conditions') !== undefined,
  );
  await step(
    'a silent peer is replaced',
    () => agents.get(victim)!.close(),
    () => agents.get(victim)!.config.generation > 1 && agents.get(victim)!.isServing,
  );
  const nodes = await admin.listNodes({ params });
  const falseReplacements = nodes.reduce((sum, node) => sum + node.generation - 1, 0) - 1;
  console.log(`false replacements: ${falseReplacements} (budget: 0)`);
  console.log(`running machines that were called silent: ${SyntheticAgent.wronglySilent.size}`);
  for (const [message, errors] of Map.groupBy(SyntheticAgent.errors, (message) => message))
    console.log(`failed ${errors.length} times: ${message}`);
  console.log(`slowest renewal of the lease: ${SyntheticAgent.slowestLeaseMs.toFixed(0)} ms`);
  console.log(`peak memory: ${peakMegabytesOf(server.pid!).toFixed(0)} MB (budget: 1,500)`);
  if (falseReplacements > 0) process.exitCode = 1;
} finally {
  server.disconnect();
  await once(server, 'exit');
  rmSync(directory, { recursive: true });
}
process.exit();
