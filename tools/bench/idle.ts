/** Measures what Skep uses while it has nothing to do. Linux only, because it reads /proc. */
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { globSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { buildSync } from 'esbuild';
import { killAndWait } from '../../test/interop/clients/client.ts';
import { median, megabytesOf, printRows, skepProgram, threadSecondsOf, timed } from './measure.ts';

const { values } = parseArgs({
  options: { seconds: { type: 'string', default: '60' }, json: { type: 'boolean', default: false } },
});
const seconds = Number(values.seconds);
const directory = mkdtempSync(join(tmpdir(), 'skep-idle-'));
const env = { ...process.env, SKEP_STATE: join(directory, 'cluster') };

/** Lets the processes settle for `seconds`, watches them as long again, and returns their medians. */
async function watch(name: string, pids: readonly number[], startSeconds: number) {
  await sleep(seconds * 1_000);
  const before = pids.map(threadSecondsOf);
  await sleep(seconds * 1_000);
  return {
    ...{ name, processes: pids.length, startSeconds },
    cpuPercent: median(pids.map((pid, at) => (100 * (threadSecondsOf(pid) - before[at]!)) / seconds)),
    residentMegabytes: median(pids.map((pid) => megabytesOf(pid).resident)),
    ownMegabytes: median(pids.map((pid) => megabytesOf(pid).own)),
  };
}

/** Starts Node, and resolves at its first output. */
async function start(args: readonly string[]) {
  const startMs = performance.now();
  const child = spawn(process.execPath, args, { stdio: ['ignore', 'pipe', 'inherit'] });
  children.push(child);
  await once(child.stdout, 'data');
  return [[child.pid!], (performance.now() - startMs) / 1_000] as const;
}

const children: Parameters<typeof killAndWait>[0][] = [];
try {
  // An installed library is JavaScript. Running the sources would also load Node's TypeScript parser.
  const seeds = join(directory, 'seeds.mjs');
  const entryPoints = [join(import.meta.dirname, 'idle/seeds.ts')];
  buildSync({ entryPoints, outfile: seeds, bundle: true, platform: 'node', format: 'esm' });
  execFileSync(process.execPath, [skepProgram, '--version']);
  const bare = await start(['-e', 'console.log(setInterval(() => {}, 1e6).hasRef())']);
  const library = await start([seeds, directory, '100']);
  const up = timed(process.execPath, [skepProgram, 'up', '--bootstrap', '3', '--peers', '32'], env);
  const agents = (role: string) =>
    globSync(`${env.SKEP_STATE}/**/${role}-*/**/machine.json`).map(
      (path): number => JSON.parse(readFileSync(path, 'utf8')).pid,
    );
  const rows = await Promise.all([
    watch('bare Node', ...bare),
    watch('100 seeds', ...library),
    watch('cluster: peer', agents('peer'), up.seconds),
    watch('cluster: bootstrap', agents('bootstrap'), up.seconds),
  ]);
  printRows(rows, values.json);
} finally {
  for (const child of children) await killAndWait(child);
  timed(process.execPath, [skepProgram, 'down'], env);
  rmSync(directory, { recursive: true });
}
