/**
 * Mutation testing. `npm run bench -- faults --in DIR` changes one operator at a time and reports which quick
 * test fails. DIR is a clone with its own `node_modules`. An interrupted run resumes where it stopped.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { appendFileSync, existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { parseArgs, stripVTControlCharacters } from 'node:util';

/** Number of faults to plant in each package. */
const counts: Readonly<Record<string, number>> = {
  'p2p-core': 14,
  'control-api': 9,
  experiments: 1,
  sim: 6,
  cli: 7,
  'node-agent': 4,
  contract: 3,
  infra: 3,
  lambdas: 3,
};
/** Operator replacements. They apply only between spaces, and not in strings or comments. */
const changes: Readonly<Record<string, string>> = {
  '<': '<=',
  '<=': '<',
  '>': '>=',
  '>=': '>',
  '===': '!==',
  '!==': '===',
  '&&': '||',
  '||': '&&',
  '??': '&&',
  '+': '-',
};
/** Tests are killed after this time, because some faults cause an infinite loop. */
const TEST_TIMEOUT_MS = 180_000;

interface Fault {
  readonly file: string;
  /** Character offset of the operator. */
  readonly at: number;
  readonly from: string;
}

const { values } = parseArgs({ options: { in: { type: 'string' }, seed: { type: 'string', default: '1' } } });
const directory = values.in ?? usage();
const results = join(directory, '..', 'faults.ndjson');
const random = randomOf(Number(values.seed));

function usage(): never {
  console.error('Usage: --in DIR [--seed N], where DIR is a clone with its own node_modules.');
  process.exit(2);
}

/** Returns a seeded generator of numbers in [0, 1). The algorithm is Mulberry32. */
function randomOf(seed: number): () => number {
  let state = seed;
  return () => {
    state = (state + 0x6d2b79f5) | 0;
    let mixed = Math.imul(state ^ (state >>> 15), 1 | state);
    mixed = (mixed + Math.imul(mixed ^ (mixed >>> 7), 61 | mixed)) ^ mixed;
    return ((mixed ^ (mixed >>> 14)) >>> 0) / 2 ** 32;
  };
}

function placesIn(file: string): Fault[] {
  const places: Fault[] = [];
  let start = 0;
  let isComment = false;
  for (const line of readFileSync(join(directory, file), 'utf8').split('\n')) {
    isComment ||= line.trimStart().startsWith('/*');
    const code = isComment ? '' : line.replace(/\/\/ .*/, '');
    for (const { index, 1: from = '' } of code.matchAll(/ (<=?|>=?|[!=]==|&&|\|\||\?\?|\+) /g)) {
      const isInText = ["'", '`', '"', '/'].some((mark) => code.slice(0, index).split(mark).length % 2 === 0);
      if (!isInText) places.push({ file, at: start + index + 1, from });
    }
    if (line.includes('*/')) isComment = false;
    start += line.length + 1;
  }
  return places;
}

function faultsOf(name: string, count: number): Fault[] {
  const files = readdirSync(join(directory, name), { recursive: true, encoding: 'utf8' })
    .filter((path) => /\.ts$/.test(path) && !/(\.test\.ts$|node_modules|\btesting\b|compliance)/.test(path))
    .sort();
  const places = files.flatMap((path) => placesIn(join(name, path)));
  return Array.from({ length: count }, () => places.splice(Math.floor(random() * places.length), 1)[0]!);
}

/** Runs the quick tests that match `filter`. Resolves with the first failure, or undefined if they pass. */
async function firstFailure(filter: string): Promise<string | undefined> {
  const child = spawn('npx', ['vitest', 'run', '--bail=1', '--passWithNoTests', filter], {
    cwd: directory,
    // A process group of its own, so that workers in an endless loop can be killed too.
    detached: true,
    stdio: ['ignore', 'ignore', 'pipe'],
  });
  const kill = () => process.kill(-child.pid!, 'SIGKILL');
  const timer = setTimeout(kill, TEST_TIMEOUT_MS);
  process.once('exit', kill);
  let output = '';
  child.stderr.on('data', (chunk) => (output += chunk));
  const [status] = await once(child, 'close');
  clearTimeout(timer);
  process.off('exit', kill);
  if (status === 0) return undefined;
  if (status === null) return `${filter} timed out`;
  return /FAIL +(.*)/.exec(stripVTControlCharacters(output))?.[1] ?? `${filter} exited with ${status}`;
}

/** Plants the fault, runs the file's own test and then its folder's tests, and restores the file. */
async function testThatFinds({ file, at, from }: Fault): Promise<string | undefined> {
  const path = join(directory, file);
  const text = readFileSync(path, 'utf8');
  const restore = () => writeFileSync(path, text);
  process.once('exit', restore);
  writeFileSync(path, text.slice(0, at) + changes[from] + text.slice(at + from.length));
  const failure =
    (await firstFailure(file.replace(/\.ts$/, '.test.ts'))) ?? (await firstFailure(`${dirname(file)}/`));
  process.off('exit', restore);
  restore();
  return failure;
}

process.on('SIGINT', () => process.exit(130));
const lines = existsSync(results) ? readFileSync(results, 'utf8').trim().split('\n') : [];
const known = lines.map((line) => JSON.parse(line) as Fault & { foundBy?: string });
let missed = 0;
for (const fault of Object.entries(counts).flatMap(([name, count]) => faultsOf(name, count))) {
  const { file, at, from } = fault;
  const before = known.find((each) => each.file === file && each.at === at);
  const foundBy = before === undefined ? await testThatFinds(fault) : before.foundBy;
  if (before === undefined) appendFileSync(results, `${JSON.stringify({ ...fault, foundBy })}\n`);
  if (foundBy === undefined) missed += 1;
  const line = readFileSync(join(directory, file), 'utf8').slice(0, at).split('\n').length;
  console.log(`${file}:${line} (${from} became ${changes[from]}): ${foundBy ?? 'missed'}`);
}

console.log(
  `${missed} faults were missed by the tests in the same folder. Run the whole suite against them.`,
);
