/**
 * `npm run soak -- ring` simulates rings under bad conditions while all nodes stay alive. Every verdict that
 * a node is dead is therefore false. The search fails if a leader requests a replacement.
 */
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import type { FalseVerdicts, LongRunOptions } from '@skep/p2p-core/ring/testing';
import { withOptions } from './options.ts';
import { runInWorkers, WorkerExited } from './pool.ts';

type Conditions = Pick<LongRunOptions, 'loss' | 'pauses' | 'starved'>;

const MINUTE_MS = 60_000;
const conditions: Readonly<Record<string, Conditions>> = {
  loss: { loss: 0.1 },
  pauses: { loss: 0.3, pauses: { everyMs: MINUTE_MS, forMs: 5_000 } },
  starved: { loss: 0.1, starved: 1 },
};
const program = join(import.meta.dirname, 'ring-worker.ts');
/** Node-hours simulated per seed. */
const WORLD_HOURS = 50;
const PROGRESS_MS = 60_000;

interface Options {
  readonly hours: number;
  readonly members: readonly number[];
  readonly conditions: readonly string[];
  readonly jobs: number;
  readonly from: number;
}

interface Totals {
  worlds: number;
  nodeHours: number;
  suspicions: number;
  verdicts: number;
  replacements: number;
  elections: number;
}

/** Returns the exit code: 0 for success, 1 if a replacement was requested, 2 for invalid options. */
export async function soakRing(args: readonly string[]): Promise<number> {
  return withOptions(() => readOptions(args), search);
}

async function search(options: Options): Promise<number> {
  let replacements = 0;
  for (const name of options.conditions) replacements += await simulate(name, options);
  return replacements > 0 ? 1 : 0;
}

function readOptions(args: readonly string[]): Options {
  const { values } = parseArgs({
    args: [...args],
    options: {
      hours: { type: 'string', default: '1000' },
      members: { type: 'string', default: '5,20,100' },
      weather: { type: 'string' },
      jobs: { type: 'string', default: '1' },
      from: { type: 'string', default: '1' },
    },
  });
  const names = Object.keys(conditions);
  const { weather } = values;
  if (weather !== undefined && !names.includes(weather))
    throw new Error(`--weather takes one of ${names.join(', ')}, not ${weather}`);
  return {
    hours: numberOf('hours', values.hours),
    members: values.members.split(',').map((text) => numberOf('members', text)),
    conditions: weather === undefined ? names : [weather],
    jobs: numberOf('jobs', values.jobs),
    from: numberOf('from', values.from),
  };
}

function numberOf(name: string, text: string): number {
  const number = Number(text);
  if (!(Number.isInteger(number) && number >= 1))
    throw new Error(`--${name} must be a positive integer, not "${text}"`);
  return number;
}

/** Returns the number of requests to replace a live node. */
async function simulate(name: string, { hours, members, jobs, from }: Options): Promise<number> {
  const rows = new Map(members.map((size) => [size, emptyTotals()]));
  let seed = from;
  let lastProgressMs = performance.now();
  const next = (): LongRunOptions | undefined => {
    if ((seed - from) * WORLD_HOURS >= hours) return undefined;
    const size = members[(seed - from) % members.length]!;
    return { ...conditions[name], members: size, nodeHours: WORLD_HOURS, seed: seed++ };
  };
  await runInWorkers<LongRunOptions, FalseVerdicts>(program, jobs, next, (request, result) => {
    if (result instanceof WorkerExited) throw new Error(`${name}, seed ${request.seed}: ${result.message}`);
    add(rows.get(request.members)!, result);
    if (result.verdicts > 0) {
      const when = `${result.verdicts} verdicts, the first at ${result.firstVerdictMs} ms`;
      console.log(
        `  ${name}, ${request.members} members, seed ${request.seed}: ${when}, ${result.replacements} replacement requests`,
      );
    }
    if (performance.now() - lastProgressMs < PROGRESS_MS) return;
    lastProgressMs = performance.now();
    console.log(`  ${name}: ${describe(sum([...rows.values()]))} so far`);
  });
  for (const [size, row] of rows) console.log(`${name}, ${size} members: ${describe(row)}`);
  const all = sum([...rows.values()]);
  console.log(`${name}: ${describe(all)}`);
  return all.replacements;
}

function emptyTotals(): Totals {
  return { worlds: 0, nodeHours: 0, suspicions: 0, verdicts: 0, replacements: 0, elections: 0 };
}

function add(
  totals: Totals,
  result: Omit<FalseVerdicts, 'firstVerdictMs'> & { readonly worlds?: number },
): void {
  totals.worlds += result.worlds ?? 1;
  totals.nodeHours += result.nodeHours;
  totals.suspicions += result.suspicions;
  totals.verdicts += result.verdicts;
  totals.replacements += result.replacements;
  totals.elections += result.elections;
}

function sum(rows: readonly Totals[]): Totals {
  const all = emptyTotals();
  for (const row of rows) add(all, row);
  return all;
}

function describe({ worlds, nodeHours, suspicions, verdicts, replacements, elections }: Totals): string {
  const hours = `${Math.round(nodeHours)} node-hours in ${worlds} runs`;
  return `${hours}: ${replacements} replacement requests, ${verdicts} false verdicts, ${suspicions} suspicions, ${elections} leader changes`;
}
