/** `npm run soak -- index-replication` checks the invariants of index nodes with many random seeds. */
import { parseArgs } from 'node:util';
import { runWithFaults } from '../index-replication/faulty-run.ts';
import { type Planted, plantedBugs } from '../index-replication/planted.ts';
import { withOptions } from './options.ts';

/** Returns the exit code: 0 for success, 1 for a violation, 2 for invalid options. */
export function soakIndexReplication(args: readonly string[]): Promise<number> {
  return withOptions(() => readOptions(args), search);
}

function readOptions(args: readonly string[]) {
  const { values } = parseArgs({
    args: [...args],
    options: {
      count: { type: 'string', default: '1000' },
      from: { type: 'string', default: '1' },
      planted: { type: 'string' },
    },
  });
  const { count, from, planted } = values;
  if (!/^[1-9]\d*$/.test(count) || !/^\d+$/.test(from))
    throw new Error('--count and --from take whole numbers');
  if (planted !== undefined && !Object.hasOwn(plantedBugs, planted))
    throw new Error(`--planted takes one of ${Object.keys(plantedBugs).join(', ')}, not ${planted}`);
  return { count: Number(count), from: Number(from), planted: planted as Planted | undefined };
}

async function search({ count, from, planted }: ReturnType<typeof readOptions>): Promise<number> {
  const total = { failed: 0, faults: 0, rows: 0 };
  for (let seed = from; seed < from + count; seed++) {
    const { violations, story, promisedRows } = await runWithFaults(seed, planted).catch((cause) => {
      throw new Error(`The run with seed ${seed} threw an error.`, { cause });
    });
    total.faults += story.length;
    total.rows += promisedRows;
    if (violations.length === 0) continue;
    total.failed++;
    const lines = violations.map(({ invariant, detail }) => `violated "${invariant}": ${detail}`);
    console.log([`seed ${seed}:`, ...story, ...lines].join('\n  '));
  }
  console.log(
    `${count} runs, ${total.faults} faults, ${total.rows} acknowledged rows, ${total.failed} failed runs`,
  );
  return total.failed === 0 ? 0 : 1;
}
