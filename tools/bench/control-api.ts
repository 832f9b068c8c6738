/**
 * Measures the control API's process with synthetic agents over TLS. Each agent is the real `ControlLink` without a
 * node behind it. With BitTorrent peers, the first bootstrap node acts as the leader.
 *
 * It fails if an agent ends or is wrongly replaced. Outside a deliberate outage, it also fails if a request fails or
 * the lease expires. With `--slowdown 2`, the server gets only half of a core.
 */
import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { setDefaultCACertificates } from 'node:tls';
import { parseArgs } from 'node:util';
import { createApiClient } from '@skep/contract';
import type { Host } from '@skep/host';
import { createNodeHost } from '@skep/host/node';
import type { LaunchRequest } from '../../control-api/src/ports/launcher.ts';
import { NodeLists } from '../../node-agent/src/programs/node-lists.ts';
import { LENGTH_BYTES, PIECES, randomTag, SyntheticAgent } from './control-api/agent.ts';
import type { ServerSettings } from './control-api/server.ts';
import { slowDown } from './control-api/slow-core.ts';
import { cpuSecondsOf, median, peakMegabytesOf } from './measure.ts';

/** `overload` deletes the cluster, so it must come last. */
const parts = { steady, changes, pause, restart, overload };
const { values } = parseArgs({
  options: {
    peers: { type: 'string', default: '4000' },
    programs: { type: 'boolean', default: false },
    parts: { type: 'string', default: 'steady,changes,pause,restart' },
    seconds: { type: 'string', default: '60' },
    slowdown: { type: 'string', default: '1' },
    profile: { type: 'string' },
  },
});
const [peers, seconds, slowdown] = [Number(values.peers), Number(values.seconds), Number(values.slowdown)];
if (!Number.isInteger(slowdown) || slowdown < 1)
  throw new Error('--slowdown takes a whole number, such as 2.');
const chosen = values.parts.split(',').filter(Boolean) as (keyof typeof parts)[];
if (!chosen.every((name) => Object.hasOwn(parts, name)))
  throw new Error(`--parts names an unknown part. Choose from ${Object.keys(parts).join(', ')}.`);
/** Agents that start at the same time. They share one process here, which could not serve all at once. */
const STARTING = 100;
const TIMEOUT_MS = 900_000;
const PAUSE_MS = 15_000;
const RECOVERY_MS = 90_000;
const MIN_SERVED_SHARE = 0.7;
const MAX_DELETE_MS = 5_000;
/** An agent gives up on a report this long after its interval. */
const REPORT_MARGIN_MS = 5_000;
/** No change names this program. It fetches its own lists, like an agent that has a machine to itself. */
const BYSTANDER = 'app-1';
const params = { cluster: 'hive' };

const directory = mkdtempSync(join(tmpdir(), 'skep-bench-'));
const running = new Map<string, LaunchRequest>();
const launched: LaunchRequest[] = [];
const agents = new Map<string, SyntheticAgent>();
let server: ChildProcess;
let peakMegabytes = 0;
let bystanderBytes = 0;
let replacedOnPurpose = 0;
const { url, adminToken, certificate } = await startServer(0);
setDefaultCACertificates([certificate]);
const host = createNodeHost();
const admin = createApiClient({ baseUrl: url, token: adminToken, fetch: host.http.fetch });
const all = () => [...agents.values()];
const cpuSeconds = () => cpuSecondsOf(server.pid!, 'own');
const intervalMs = () => Math.max(...all().map((agent) => agent.reportIntervalMs));

async function startServer(port: number): Promise<{ url: string; adminToken: string; certificate: string }> {
  server = fork(join(import.meta.dirname, 'control-api/server.ts'), {
    execArgv: values.profile === undefined ? [] : ['--cpu-prof', `--cpu-prof-dir=${values.profile}`],
  });
  slowDown(server.pid!, slowdown);
  server.on('message', ({ launch }: { launch?: LaunchRequest }) => launch && launched.push(launch));
  server.send({ directory, port, running: [...running.values()] } satisfies ServerSettings);
  const [listening] = await once(server, 'message');
  return listening;
}

async function fetchCounted(...request: Parameters<Host['http']['fetch']>): Promise<Response> {
  const response = await host.http.fetch(...request);
  const body = await response.arrayBuffer();
  bystanderBytes += body.byteLength;
  return new Response(body, response);
}

async function startAgents(): Promise<never> {
  const sharedLists = new NodeLists();
  const countingHost = { ...host, http: { ...host.http, fetch: fetchCounted } };
  // Node has one pool of connections for each address family. Without its own pool, the leader would lose them to new peers.
  const ownPool: Host['http']['fetch'] = (to, init) => host.http.fetch(to, { ...init, family: 4 });
  const ringHost = { ...host, http: { ...host.http, fetch: ownPool } };
  let starting: SyntheticAgent[] = [];
  for (;;) {
    // A program waits for all others before it serves, so its first answer must make room.
    starting = starting.filter((agent) => (values.programs ? !agent.answeredAtMs : !agent.isServing));
    for (const request of launched.splice(0, STARTING - starting.length)) {
      const { config } = request;
      const agent =
        config.slot === BYSTANDER
          ? new SyntheticAgent(countingHost, config, new NodeLists())
          : new SyntheticAgent(config.role === 'bootstrap' ? ringHost : host, config, sharedLists);
      running.set(config.slot, request);
      agents.set(config.slot, agent);
      starting.push(agent);
    }
    await sleep(50);
  }
}

/** Prints how long it takes from the start of `action` until `isDone` returns true. */
async function step(
  name: string,
  action: () => unknown,
  isDone: () => boolean,
  timeoutMs = TIMEOUT_MS,
): Promise<void> {
  const [startMs, startCpu] = [performance.now(), cpuSeconds()];
  const [errorsBefore, ownCpuBefore] = [SyntheticAgent.errors.length, cpuSecondsOf('self', 'own')];
  await action();
  while (!isDone()) {
    if (SyntheticAgent.ended.length > 0) throw new Error(`An agent has ended: ${SyntheticAgent.ended[0]}`);
    if (performance.now() - startMs > timeoutMs) break;
    await sleep(20);
  }
  const tookSeconds = (performance.now() - startMs) / 1_000;
  const cpu = (cpuSeconds() - startCpu).toFixed(1);
  const errors = SyntheticAgent.errors.length - errorsBefore;
  const ofAgents = (cpuSecondsOf('self', 'own') - ownCpuBefore).toFixed(1);
  console.log(
    `${name}: ${tookSeconds.toFixed(2)} s, with ${cpu} s of CPU (agents: ${ofAgents} s) and ${errors} errors`,
  );
  if (!isDone()) throw new Error(`Timed out: ${name}`);
}

/** Reads the event stream, and repeats the calls of an open dashboard. Returns the time of each answer. */
async function watch(infoHash: string | undefined): Promise<Record<string, number[]>> {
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
  const torrent = infoHash === undefined ? undefined : { params: { ...params, infoHash } };
  // The first call waits for the nodes' details.
  if (torrent) await admin.listLinks(torrent);
  while (!signal.aborted) {
    await timed('list of clusters', () => admin.listClusters({ query: { nodes: 'none' } }));
    if (torrent)
      await timed('pieces and links', () =>
        Promise.all([admin.listPieces(torrent), admin.listLinks(torrent)]),
      );
    await sleep(4_000);
  }
  await reading;
  await timed('all nodes', () => admin.getCluster({ params }));
  return timesMs;
}

async function startPeers(): Promise<void> {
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
}

async function startPrograms(): Promise<void> {
  const groups = { app: { count: peers, command: 'app' } };
  const network = { latencyMs: { minMs: 10, maxMs: 100 }, topology: { random: 8 } };
  await step(
    `start of ${peers} programs`,
    () => admin.createCluster({ body: { name: 'hive', groups, network }, timeoutMs: TIMEOUT_MS }),
    () => all().filter((agent) => agent.command('run-program')?.hasStarted).length === peers,
  );
}

async function steady(): Promise<void> {
  // The reports that follow a command to all peers are not part of the steady load.
  await sleep(intervalMs());
  const [startMs, startCpu, reportsBefore] = [performance.now(), cpuSeconds(), SyntheticAgent.reports];
  const timesMs = await watch(agents.get('peer-1')?.command('hold-torrent')?.infoHash);
  const tookSeconds = (performance.now() - startMs) / 1_000;
  console.log(`reports per second: ${((SyntheticAgent.reports - reportsBefore) / tookSeconds).toFixed(0)}`);
  console.log(
    `CPU: ${((100 * (cpuSeconds() - startCpu)) / tookSeconds).toFixed(0)} % of a core (budget: 70)`,
  );
  for (const [name, ms] of Object.entries(timesMs))
    console.log(
      `dashboard, ${name}: median ${median(ms).toFixed(0)} ms, max ${Math.max(...ms).toFixed(0)} ms`,
    );
}

function changes(): Promise<void> {
  return values.programs ? changePrograms() : changePeers();
}

async function changePeers(): Promise<void> {
  const victim = `peer-${peers}`;
  await step(
    'a fault reaches one peer',
    () => admin.injectFault({ params, body: { kind: 'clock', nodes: [victim], skewMs: 1, forMs: 60_000 } }),
    () => agents.get(victim)!.command('set-conditions') !== undefined,
  );
  const { generation } = agents.get(victim)!.config;
  replacedOnPurpose += 1;
  await step(
    'a silent peer is replaced',
    () => agents.get(victim)!.close(),
    () => agents.get(victim)!.config.generation > generation && agents.get(victim)!.isServing,
  );
}

/** Measures the time until a change has reached all programs, and the bytes that the bystander gets meanwhile. */
async function spread(
  name: string,
  action: () => unknown,
  hasArrived: (agent: SyntheticAgent) => unknown,
): Promise<void> {
  // The reports that follow the previous change take about a millisecond each.
  await sleep(1_000 + peers);
  bystanderBytes = 0;
  await step(`${name} reaches all programs`, action, () => all().every(hasArrived));
  console.log(`${name}, sent to an uninvolved node: ${(bystanderBytes / 1_000).toFixed(1)} kB (budget: 10)`);
}

async function changePrograms(): Promise<void> {
  const forMs = TIMEOUT_MS;
  // The crash comes first, because only the first active fault changes the commands of all nodes.
  await spread(
    'a crash',
    () => admin.injectFault({ params, body: { kind: 'crash', nodes: ['app-2'], forMs } }),
    (agent) => agent.command('run-program')?.hasActiveFaults,
  );
  const nodes = [...agents.keys()].slice(peers / 2);
  await spread(
    'a partition',
    () => admin.injectFault({ params, body: { kind: 'partition', nodes, forMs } }),
    (agent) => agent.command('set-conditions')?.faults.length,
  );
  const count = agents.size + 1;
  await spread(
    'a join',
    () => admin.addNode({ params, body: { group: 'app' } }),
    (agent) => agents.size === count && agent.list?.nodes.length === count,
  );
  const tag = randomTag();
  // This time includes the wait for further tags, which grows with the cluster.
  await spread(
    'a new tag',
    () => agents.get('app-2')!.setTag(tag),
    (agent) => agent.list?.nodes[1]?.tags.address === tag,
  );
}

function pause(): Promise<void> {
  return outage('a pause', async () => {
    server.kill('SIGSTOP');
    await sleep(PAUSE_MS);
    server.kill('SIGCONT');
  });
}

function restart(): Promise<void> {
  return outage('a restart', async () => {
    peakMegabytes = Math.max(peakMegabytes, peakMegabytesOf(server.pid!));
    server.kill('SIGKILL');
    await once(server, 'exit');
    await startServer(Number(new URL(url).port));
  });
}

/** The reports per second, and the shares of a core that the server and the agents use for them. */
async function measureReports(forMs: number) {
  const read = () => [
    performance.now() / 1_000,
    SyntheticAgent.reports,
    cpuSeconds(),
    cpuSecondsOf('self', 'own'),
  ];
  const before = read();
  await sleep(forMs);
  const [tookSeconds, ...counts] = read().map((value, at) => value - before[at]!);
  const [rate, server, agents] = counts.map((count) => count / tookSeconds!) as [number, number, number];
  return { rate, server, agents };
}

/** Slows the server down until it can serve at most half of the reports. Then deletes the cluster. */
async function overload(): Promise<void> {
  slowDown(server.pid!, 1);
  await sleep(intervalMs());
  const usual = await measureReports(2 * intervalMs());
  // A report costs less when many arrive together, so half of the usual time would be enough for more than half of them.
  const factor = Math.ceil(3 / usual.server);
  slowDown(server.pid!, factor);
  const { rate, server: used, agents } = await measureReports(seconds * 1_000);
  const capacity = Math.max(usual.rate / usual.server, rate / used) / factor;
  if (capacity > usual.rate / 2) SyntheticAgent.errors.push('the server was not slow enough for this trial');
  const [wanted, possible, served] = [usual.rate, capacity, rate].map((each) => each.toFixed(0));
  console.log(
    `with 1/${factor} of a core, reports per second: ${wanted} wanted, ${possible} possible, ${served} served`,
  );
  console.log(`CPU of the agents meanwhile: ${(100 * agents).toFixed(0)} % of a core`);
  if (rate < MIN_SERVED_SHARE * capacity) SyntheticAgent.errors.push('the server has served too few reports');
  // Like `skep down`, this needs a new connection.
  const fetch: Host['http']['fetch'] = (to, init) =>
    host.http.fetch(to, { ...init, headers: { ...init?.headers, connection: 'close' } });
  const startMs = performance.now();
  SyntheticAgent.isClusterDeleted = true;
  await createApiClient({ baseUrl: url, token: adminToken, fetch }).deleteCluster({ params });
  const tookMs = performance.now() - startMs;
  console.log(`the deletion is accepted after: ${tookMs.toFixed(0)} ms (budget: ${MAX_DELETE_MS})`);
  if (tookMs > MAX_DELETE_MS) SyntheticAgent.errors.push('the deletion was accepted too late');
}

/** Errors do not count from the start of `interrupt` until all agents have got an answer again. */
async function outage(name: string, interrupt: () => Promise<void>): Promise<void> {
  const { errors, slowestLeaseMs } = SyntheticAgent;
  const errorsBefore = errors.length;
  await interrupt();
  const endMs = performance.now();
  const recovered = (what: string, isDone: () => boolean) =>
    step(`after ${name}, ${what}`, () => undefined, isDone, RECOVERY_MS);
  await Promise.all([
    values.programs || recovered('the leader has the lease', () => SyntheticAgent.leasedAtMs! > endMs),
    recovered('all agents report', () => all().every(({ answeredAtMs = 0 }) => answeredAtMs > endMs)),
  ]);
  errors.splice(errorsBefore);
  SyntheticAgent.recoveredAtMs = performance.now();
  SyntheticAgent.slowestLeaseMs = slowestLeaseMs;
  // A relapse would show when the next reports time out.
  await sleep(intervalMs() + REPORT_MARGIN_MS);
}

/** Prints the problems of the whole run. Returns true if there were none. */
function judge(): boolean {
  const { errors, ended, wronglySilent, slowestLeaseMs } = SyntheticAgent;
  const replacements = all().reduce((sum, { config }) => sum + config.generation - 1, 0);
  const falseReplacements = replacements - replacedOnPurpose;
  console.log(`false replacements: ${falseReplacements} (budget: 0)`);
  console.log(`agents that ended: ${ended.length} (budget: 0)`);
  console.log(`failed requests and late renewals outside an outage: ${errors.length} (budget: 0)`);
  for (const [message, same] of Map.groupBy(errors, (message) => message))
    console.log(`failed ${same.length} times: ${message}`);
  if (!values.programs) {
    console.log(`running machines that were called silent: ${wronglySilent.size}`);
    console.log(`slowest renewal of the lease: ${slowestLeaseMs.toFixed(0)} ms`);
  }
  peakMegabytes = Math.max(peakMegabytes, peakMegabytesOf(server.pid!));
  console.log(`peak memory: ${peakMegabytes.toFixed(0)} MB (budget: 1,500)`);
  return falseReplacements === 0 && ended.length === 0 && errors.length === 0;
}

try {
  void startAgents();
  await (values.programs ? startPrograms() : startPeers());
  for (const name of chosen) await parts[name]();
} catch (error) {
  console.log(error);
  process.exitCode = 1;
}
try {
  if (!judge()) process.exitCode = 1;
  server!.disconnect();
  await once(server!, 'exit');
} finally {
  rmSync(directory, { recursive: true });
}
process.exit();
