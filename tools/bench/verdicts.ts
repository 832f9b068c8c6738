/**
 * Measures how often Skep's verdict is wrong. It runs correct and broken programs under faults, on an idle computer and beside
 * busy loops. It needs etcd, Redis and Python, and Docker for that runner.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { availableParallelism, tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { parseArgs } from 'node:util';
import type { RunRecord } from '@skep/contract';
import { firstLineOf } from '@skep/contract/words';
import { BASE_IMAGE, productImage } from '../../test/containers/image.ts';
import { root } from '../current-build.ts';
import { dockerfile, knownPrograms } from './verdicts/programs.ts';

const LOOPS_PER_CORE = 8;

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    runners: { type: 'string', default: 'process,docker' },
    loads: { type: 'string', default: 'idle,busy' },
    repeats: { type: 'string', default: '4' },
    jobs: { type: 'string', default: '1' },
    skep: { type: 'string', default: join(root, 'cli/bin/skep.js') },
    out: { type: 'string' },
  },
});
const names = positionals.length > 0 ? positionals : Object.keys(knownPrograms);
const unknown = names.find((name) => !Object.hasOwn(knownPrograms, name));
if (unknown) throw new Error(`There is no program ${unknown}. Use ${Object.keys(knownPrograms).join(', ')}.`);

const folder = mkdtempSync(join(tmpdir(), 'skep-bench-verdicts-'));
const children = new Set<ChildProcess>();
process.on('exit', () => {
  for (const child of children) child.kill('SIGINT');
  rmSync(folder, { recursive: true, force: true });
});
for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => process.exit(130));

/**
 * Linux shares the cores among sessions, and all containers together count as one session. So each loop has its own session,
 * or beside containers its own container. Returns a function that ends the loops. They also end with this process.
 */
function startLoops(runner: string): () => void {
  const loop = ['sh', '-c', 'while :; do :; done & cat; kill $!'];
  const container = ['docker', 'run', '--rm', '--interactive', '--network', 'none', BASE_IMAGE];
  const [command, ...args] = runner === 'docker' ? [...container, ...loop] : loop;
  const loops = Array.from({ length: LOOPS_PER_CORE * availableParallelism() }, () =>
    spawn(command!, args, { detached: true, stdio: ['pipe', 'ignore', 'inherit'] }),
  );
  return () => {
    for (const { stdin } of loops) stdin.end();
  };
}

function startSkep(args: readonly string[], env: NodeJS.ProcessEnv) {
  const child = spawn(process.execPath, [values.skep, ...args], { env, detached: true });
  children.add(child);
  let errors = '';
  child.stderr.on('data', (chunk) => {
    errors += chunk;
  });
  const finished = Promise.all([text(child.stdout), once(child, 'close')]).then(([output]) => {
    children.delete(child);
    return { output, errors };
  });
  async function hasPrinted(words: string): Promise<void> {
    while (!errors.includes(words)) await once(child.stderr, 'data');
  }
  return { finished, hasPrinted };
}

/** A run that leaves no record counts as inconclusive. */
async function perform(
  name: string,
  runner: string,
  load: string,
  seed: number,
): Promise<RunRecord['verdict']> {
  const out = join(values.out ?? folder, `${load}-${runner}-${name}-${seed}`);
  const image = runner === 'docker' ? ['--image', productImage()] : [];
  const env = { ...process.env, SKEP_STATE: mkdtempSync(join(folder, 'state-')) };
  const skep = (...args: string[]) => startSkep(args, env);
  const { isUpdated } = knownPrograms[name]!;
  const place = ['--runner', runner, ...image];
  if (isUpdated) await skep('up', join(folder, `${name}.cluster.yaml`), ...place).finished;
  const target = isUpdated ? ['--cluster', 'lab', '--await-update', '--yes'] : place;
  const run = skep(
    'run',
    join(folder, `${name}.yaml`),
    ...target,
    '--seed',
    String(seed),
    '--out',
    out,
    '--json',
  );
  if (isUpdated) {
    await Promise.race([run.hasPrinted('update-awaited'), run.finished]);
    await skep('nodes', 'redeploy', 'all').finished;
  }
  const { output, errors } = await run.finished;
  if (isUpdated) await skep('down', '--delete-disks', '--yes').finished;
  const record: Partial<RunRecord> = JSON.parse(output || '{}');
  const { verdict = 'inconclusive', expectations = [], problem } = record;
  const failure = expectations.find(({ outcome }) => outcome === 'failed');
  const reason = record.verdict ? (problem ?? failure?.detail ?? '') : errors.trim().split('\n').at(-1)!;
  console.error(`${load} ${runner} ${name} ${seed}: ${verdict}. ${firstLineOf(reason)}`);
  return verdict;
}

cpSync(join(root, 'test/cli/stores'), folder, { recursive: true });
mkdirSync(join(folder, 'image'));
writeFileSync(join(folder, 'image/Dockerfile'), dockerfile(BASE_IMAGE));
for (const name of names) {
  const { scenario, isUpdated } = knownPrograms[name]!;
  const cluster = isUpdated ? undefined : scenario.cluster;
  writeFileSync(join(folder, `${name}.yaml`), JSON.stringify({ name, ...scenario, cluster }));
  writeFileSync(join(folder, `${name}.cluster.yaml`), JSON.stringify({ name: 'lab', ...scenario.cluster }));
}

const runners = values.runners.split(',');
const seeds = Array.from({ length: Number(values.repeats) }, (_, at) => at + 1);
// The image must exist before the loops start, or its build would take most of the time.
if (runners.includes('docker')) productImage();
const rows: string[] = [];
for (const load of values.loads.split(','))
  for (const runner of runners) {
    const stopLoops = load === 'busy' ? startLoops(runner) : undefined;
    const waiting = seeds.flatMap((seed) => names.map((name) => ({ name, seed }))).values();
    const results: { name: string; verdict: string }[] = [];
    const work = async () => {
      for (const { name, seed } of waiting)
        results.push({ name, verdict: await perform(name, runner, load, seed) });
    };
    await Promise.all(Array.from({ length: Number(values.jobs) }, work));
    stopLoops?.();
    for (const name of names) {
      const counts = ['passed', 'inconclusive', 'failed'].map(
        (wanted) => results.filter((each) => each.name === name && each.verdict === wanted).length,
      );
      const truth = knownPrograms[name]!.isCorrect ? 'correct' : 'broken';
      rows.push(`| ${[load, runner, name, truth, ...counts].join(' | ')} |`);
    }
  }
console.log('| Computer | Runner | Program | It is | Passed | Inconclusive | Failed |');
console.log('| --- | --- | --- | --- | ---: | ---: | ---: |');
console.log(rows.join('\n'));
