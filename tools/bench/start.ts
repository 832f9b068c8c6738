/**
 * Compares startup times with plain Node. Measures the CPU time until `skep get` connects and until an agent
 * listens. Linux only, because it reads /proc.
 */
import { spawn, spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { connect, createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { currentBuild } from '../current-build.ts';
import { median, skepProgram as skep, threadSecondsOf } from './measure.ts';

const { values } = parseArgs({ options: { rounds: { type: 'string', default: '10' } } });
const rounds = Number(values.rounds);
const infoHash = 'a'.repeat(40);
const scratch = mkdtempSync(join(tmpdir(), 'skep-bench-start-'));
const env = { ...process.env, SKEP_OFFLINE: '1', SKEP_STATE: join(scratch, 'state') };
/** The bundled agent. It is measured instead of the source, because the process launcher runs it. */
const agentProgram = join(await currentBuild(), 'agent.cjs');

/** Wall time of a whole process, in milliseconds. */
function wallMs(args: readonly string[]): number {
  const startedMs = performance.now();
  const { status } = spawnSync(process.execPath, args, { env, stdio: 'ignore' });
  if (status !== 0) throw new Error(`${args.join(' ')} exited with ${status}`);
  return performance.now() - startedMs;
}

async function getUntilConnected(): Promise<number> {
  const server = createServer();
  server.listen(0, '127.0.0.1');
  await new Promise((resolve) => server.once('listening', resolve));
  const { port } = server.address() as { port: number };
  const link = `magnet:?xt=urn:btih:${infoHash}&x.pe=127.0.0.1:${port}`;
  const child = spawn(process.execPath, [skep, 'get', link, '-o', join(scratch, 'copy')], {
    env,
    stdio: 'ignore',
  });
  const socket = await new Promise<{ destroy(): void }>((resolve) => server.once('connection', resolve));
  const spentMs = threadSecondsOf(child.pid!) * 1_000;
  // Use SIGINT, so that Node writes its compile cache for the next round before it exits.
  child.kill('SIGINT');
  await new Promise((resolve) => child.once('exit', resolve));
  socket.destroy();
  server.close();
  return spentMs;
}

async function agentUntilListening(round: number): Promise<number> {
  const port = 20_000 + Math.floor(Math.random() * 10_000);
  const directory = mkdtempSync(join(scratch, 'agent-'));
  const config = {
    apiUrl: 'http://127.0.0.1:9',
    cluster: 'bench',
    clusterUid: infoHash.slice(0, 32),
    slot: 'peer-1',
    role: 'peer',
    group: 'others',
    generation: round + 1,
    attempt: 1,
    joinSecret: '0'.repeat(64),
    listen: { host: '127.0.0.1', port },
    healthPort: port + 1,
    dataDirectory: directory,
    reportIntervalMs: 1_000,
    graceMs: 1_000,
    orphanMs: 60_000,
    uploadBytesPerSecond: 0,
    downloadBytesPerSecond: 0,
  };
  const path = join(directory, 'agent.json');
  writeFileSync(path, JSON.stringify(config));
  const child = spawn(process.execPath, [agentProgram], {
    env: { ...env, SKEP_CONFIG: path, NODE_COMPILE_CACHE: join(scratch, 'compiled') },
    stdio: 'ignore',
  });
  while (!(await accepts(port))) {
    if (child.exitCode !== null) throw new Error(`the agent exited with ${child.exitCode}`);
  }
  const spentMs = threadSecondsOf(child.pid!) * 1_000;
  // Let the first agent write the compile cache for later rounds.
  if (round === 0) await sleep(3_000);
  child.kill('SIGKILL');
  return spentMs;
}

function accepts(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect(port, '127.0.0.1', () => {
      socket.destroy();
      resolve(true);
    });
    socket.on('error', () => setTimeout(resolve, 2, false));
  });
}

const subjects: Readonly<Record<string, (round: number) => number | Promise<number>>> = {
  'bare Node, wall time': () => wallMs(['-e', '0']),
  'skep --version, wall time': () => wallMs([skep, '--version']),
  'skep torrent show, wall time': () => wallMs([skep, 'torrent', 'show', infoHash]),
  'skep get until it connects, CPU time': getUntilConnected,
  'agent until it listens, CPU time': agentUntilListening,
};

try {
  const results = new Map<string, number[]>(Object.keys(subjects).map((name) => [name, []]));
  // Round 0 only fills the caches, and is not counted.
  for (let round = 0; round <= rounds; round++)
    for (const [name, measure] of Object.entries(subjects)) {
      const ms = await measure(round);
      if (round > 0) results.get(name)!.push(ms);
    }
  for (const [name, times] of results)
    console.log(
      `${name.padEnd(44)} median ${median(times).toFixed(0).padStart(4)} ms, min ${Math.min(...times)
        .toFixed(0)
        .padStart(4)} ms`,
    );
} finally {
  rmSync(scratch, { recursive: true, force: true });
}
