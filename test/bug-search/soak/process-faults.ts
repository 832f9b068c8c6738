/** `npm run soak -- process-faults` injects faults into real processes and measures each phase of healing. */
import { parseArgs } from 'node:util';
import {
  describePhases,
  type KindResult,
  type Phases,
  phasesTable,
} from '../../../tools/bench/healing/processes.ts';
import { seededRandom } from '../process-faults/random.ts';
import { ChaosRounds, type RoundKind, roundKinds } from '../process-faults/rounds.ts';
import { withOptions } from './options.ts';

interface Options {
  readonly rounds: number;
  readonly kinds: readonly RoundKind[];
  readonly seed: number;
  /** Number of clusters to run in parallel. */
  readonly jobs: number;
}

/** Returns the exit code: 0 for success, 1 for violations, 2 for invalid options. */
export async function soakProcessFaults(args: readonly string[]): Promise<number> {
  return withOptions(() => readOptions(args), runKinds);
}

async function runKinds(options: Options): Promise<number> {
  let violations = 0;
  const completed: KindResult[] = [];
  for (const kind of options.kinds) {
    const { violations: more, ...result } = await runRounds(kind, options);
    violations += more;
    completed.push(result);
  }
  const table = phasesTable(completed);
  console.log(`\np50; p95; p99 in ms since the fault ("zombie exited": since SIGCONT)\n\n${table}`);
  return violations > 0 ? 1 : 0;
}

function readOptions(args: readonly string[]): Options {
  const { values } = parseArgs({
    args: [...args],
    options: {
      rounds: { type: 'string', default: '50' },
      kind: { type: 'string' },
      jobs: { type: 'string', default: '1' },
      seed: { type: 'string', default: String(Math.floor(Math.random() * 2 ** 31)) },
    },
  });
  const all = Object.keys(roundKinds) as RoundKind[];
  const kinds = values.kind === undefined ? all : all.filter((kind) => kind === values.kind);
  if (kinds.length === 0) throw new Error(`--kind takes one of ${all.join(', ')}, not ${values.kind}`);
  const rounds = Number(values.rounds);
  const seed = Number(values.seed);
  const jobs = Number(values.jobs);
  if (!(isPositive(rounds) && isPositive(jobs) && Number.isInteger(seed)))
    throw new Error('--rounds and --jobs must be positive integers, and --seed must be an integer');
  return { rounds, kinds, seed, jobs };
}

function isPositive(count: number): boolean {
  return Number.isInteger(count) && count >= 1;
}

async function runRounds(
  kind: RoundKind,
  { rounds, seed, jobs }: Options,
): Promise<KindResult & { readonly violations: number }> {
  console.log(`\n# ${kind}: ${roundKinds[kind]}; ${rounds} rounds, seed ${seed}`);
  const fromMs = performance.now();
  const phases: Phases[] = [];
  let violations = 0;
  let begun = 0;
  let completed = 0;
  const report = (round: number | string, description: string) => {
    violations += 1;
    console.log(`  round ${round}: ${description}`);
  };
  const runCluster = async (job: number): Promise<void> => {
    const chaos = await ChaosRounds.start(kind, seededRandom(seed + job));
    let round = 0;
    try {
      while (begun < rounds) {
        begun += 1;
        round = begun;
        const { victims, violations: found } = await chaos.run();
        phases.push(...victims);
        completed += 1;
        for (const description of found) report(round, description);
      }
    } catch (error) {
      report(round, error instanceof Error ? error.message : String(error));
    }
    const { processes, files } = await chaos.end();
    if (processes.length > 0) report('end', `still running: ${processes.map(({ slot }) => slot).join(', ')}`);
    if (files.length > 0) report('end', `not removed: ${files.join(', ')}`);
  };
  const clusters = Array.from({ length: Math.min(jobs, rounds) }, (_, job) =>
    runCluster(job).catch((error) => report('start', error instanceof Error ? error.message : String(error))),
  );
  await Promise.all(clusters);
  if (phases.length > 0) console.log(describePhases(phases));
  const tookS = Math.round((performance.now() - fromMs) / 1_000);
  console.log(`  ${completed} rounds in ${tookS} s, ${violations} violations`);
  return { kind, rounds: completed, phases, violations };
}
