/**
 * Runs swarms in the simulator, and divides the slowest download by the minimum that the links allow. With
 * `--random N`, it runs random swarms instead. `--against COMMIT` also runs each swarm with the code of that commit.
 */
import { readFileSync } from 'node:fs';
import { parseArgs } from 'node:util';
import { Scenario } from '@skep/contract';
import { ratio } from '@skep/experiments';
import { runInSim } from '@skep/sim';
import { parse } from 'yaml';
import { type Simulator, simulatorAt } from './bound/other-commit.ts';
import { randomSwarm } from './bound/random-swarm.ts';
import { median, printRows } from './measure.ts';

const KIB = 1_024;
const MIB = 1_024 * KIB;
const MBIT = 125_000;

/** Seconds that the last leech needs at least (Kumar and Ross, 2006). `leechUp` is the sum of all leeches. */
const fluid = (bytes: number, leeches: number, seedUp: number, leechUp: number, down: number) =>
  Math.max(bytes / seedUp, bytes / down, (leeches * bytes) / (seedUp + leechUp));

/** With equal links, the seeder's upload is the limit. */
const oneCopy = (bytes: number, up = 2 * MBIT) => bytes / up;

/** The bound in seconds and the goal for each file in bound/. */
const suite: Record<string, readonly [bound: number, goal: number]> = {
  crowd: [oneCopy(3 * MIB), 1.25],
  'size-4': [oneCopy(4 * MIB), 1.12],
  'size-32': [oneCopy(4 * MIB), 1.35],
  'size-128': [oneCopy(4 * MIB), 1.5],
  unequal: [fluid(8 * MIB, 20, 8 * MBIT, 52 * MBIT, 8 * MBIT), 1.35],
  far: [oneCopy(32 * MIB, 10 * MBIT), 1.2],
  'fast-seeder': [fluid(8 * MIB, 16, 100 * MBIT, 8 * MBIT, 4 * MBIT), 1.45],
  'slow-leeches': [fluid(3 * MIB, 26, 40 * MBIT, 26 * 0.256 * MBIT, MBIT), 1.5],
  'equal-links': [oneCopy(12 * MIB, 5 * MBIT), 1.62],
  'fast-links': [oneCopy(96 * MIB, 60 * MBIT), 1.2],
  pair: [oneCopy(128 * MIB, 100 * MBIT), 1.12],
  // The cut ends at 35 s. Four leeches then lack all but 5 s of the seeder's upload, and three peers have it.
  partition: [35 + fluid(4 * MIB - 10 * MBIT, 4, 6 * MBIT, 8 * MBIT, 8 * MBIT), 1.12],
  'seeder-dies': [oneCopy(8 * MIB), 1.2],
  // Not a bound, but the time of a leech that is alone with the seeder.
  churn: [oneCopy(2 * MIB), 1.65],
  // The rate limits count only payload. The bounds ignore the attackers.
  sybils: [(40 * 4 * MIB) / (43 * 16 * KIB), 1.45],
  'free-riders': [(28 * 4 * MIB) / (31 * 32 * KIB), 1.65],
};

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    repeats: { type: 'string' },
    seed: { type: 'string', default: '1' },
    random: { type: 'string' },
    against: { type: 'string' },
    json: { type: 'boolean', default: false },
  },
});
const seeds = (count: string) => Array.from({ length: Number(count) }, (_, at) => Number(values.seed) + at);
// Three seeds cannot show a change of 10 %, so a comparison takes more.
const repeats = values.repeats ?? (values.against === undefined ? '3' : '10');
const other = values.against === undefined ? undefined : await simulatorAt(values.against);

async function run(scenario: unknown, seed: number, simulator: Simulator = { Scenario, runInSim }) {
  const ignore = () => {};
  const record = await simulator.runInSim(simulator.Scenario.parse(scenario), {
    seed: String(seed),
    version: 'bench',
    signal: new AbortController().signal,
    onEvent: ignore,
    onSample: ignore,
    onProgress: ignore,
  });
  for (const problem of [record.problem, ...record.violations.map(({ invariant }) => invariant)])
    if (problem !== undefined)
      console.error(`${(scenario as { name: string }).name}, seed ${seed}: ${problem}`);
  return { ...record, seconds: (record.metrics.downloadLast ?? Infinity) / 1_000 };
}

/** The slowest download divided by that of the other commit, as a ratio of medians with its 95 % interval. */
async function compare(scenario: unknown, bound: number, seconds: readonly number[]) {
  const before: number[] = [];
  for (const seed of seeds(repeats)) before.push((await run(scenario, seed, other)).seconds);
  const { value, interval } = ratio(seconds, before);
  return {
    before: median(before) / bound,
    change: value,
    interval: interval?.map((end) => end.toFixed(2)).join(' to '),
  };
}

async function runSuite(names: readonly string[]): Promise<void> {
  const rows = [];
  for (const name of names) {
    if (!Object.hasOwn(suite, name)) throw new Error(`Choose from ${Object.keys(suite).join(', ')}.`);
    const [bound, goal] = suite[name]!;
    const scenario = parse(readFileSync(new URL(`bound/${name}.yaml`, import.meta.url), 'utf8'));
    console.error(`Running ${name}`);
    const records: Awaited<ReturnType<typeof run>>[] = [];
    for (const seed of seeds(repeats)) records.push(await run(scenario, seed));
    const slowest = records.map(({ seconds }) => seconds);
    const of = (metric: keyof (typeof records)[0]['metrics']) =>
      median(records.map(({ metrics }) => metrics[metric] ?? Number.NaN));
    const attack = (['attackerShare', 'attackerBusyShare', 'attackerSlowdown'] as const)
      .filter((metric) => !Number.isNaN(of(metric)))
      .map((metric) => `${metric} ${of(metric).toPrecision(3)}`);
    rows.push({
      name,
      bound,
      median: median(records.map(({ metrics }) => metrics.downloadMedian ?? Infinity)) / 1_000 / bound,
      slowest: median(slowest) / bound,
      goal,
      ...(other && (await compare(scenario, bound, slowest))),
      unfinished: records.filter(({ seconds }) => seconds === Infinity).length,
      seederCopies: of('seederUpload') / records[0]!.downloads[0]!.lengthBytes,
      attack: attack.join(', '),
    });
  }
  printRows(rows, values.json);
}

async function runRandom(count: string): Promise<void> {
  const rows = [];
  for (const seed of seeds(count)) {
    const { scenario, summary, boundSeconds } = randomSwarm(seed);
    const { seconds } = await run(scenario, seed);
    rows.push({
      seed,
      summary,
      seconds,
      slowest: seconds / boundSeconds,
      ...(other && { change: seconds / (await run(scenario, seed, other)).seconds }),
    });
  }
  printRows(rows, values.json);
  console.error(
    `Every leech finished in ${rows.filter(({ seconds }) => seconds < Infinity).length} of ${count}.`,
  );
  if (other !== undefined)
    console.error(
      `${rows.filter(({ change }) => change! <= 1.05).length} took at most 5 % longer than before.`,
    );
}

if (values.random !== undefined) await runRandom(values.random);
else await runSuite(positionals.length > 0 ? positionals : Object.keys(suite));
