/** `npm run soak -- control-api-model` runs the model checker on worlds that are too large for `npm test`. */
import { parseArgs } from 'node:util';
import { explore } from '../control-api-model/explore.ts';
import { allRules } from '../control-api-model/rules.ts';
import { large } from '../control-api-model/worlds.ts';
import { withOptions } from './options.ts';

/** Returns the exit code: 0 for success, 1 for a violation or an incomplete search, 2 for invalid options. */
export async function soakControlApiModel(args: readonly string[]): Promise<number> {
  return withOptions(() => readOptions(args), search);
}

interface Options {
  /** Undefined selects all worlds. */
  readonly world: string | undefined;
  readonly maxStates: number;
}

function readOptions(args: readonly string[]): Options {
  const { values } = parseArgs({
    args: [...args],
    options: { world: { type: 'string' }, most: { type: 'string', default: '3000000' } },
  });
  const { world } = values;
  const maxStates = Number(values.most);
  if (world !== undefined && !Object.hasOwn(large, world))
    throw new Error(`--world takes one of ${Object.keys(large).join(', ')}, not ${world}`);
  if (!(maxStates > 0)) throw new Error(`--most takes a number of states, not "${values.most}"`);
  return { world, maxStates };
}

async function search({ world, maxStates }: Options): Promise<number> {
  let allHold = true;
  for (const name of world === undefined ? Object.keys(large) : [world]) {
    const beganMs = performance.now();
    const { states, steps, depth, complete, found } = explore(large[name]!, allRules, maxStates);
    const seconds = Math.round((performance.now() - beganMs) / 1_000);
    const left = complete || found !== undefined ? '' : ', stopped at the state limit';
    console.log(`${name}: ${states} states, ${steps} steps, depth ${depth}, ${seconds} s${left}`);
    if (found !== undefined) {
      console.log(`  ${found.invariant}: ${found.detail}`);
      for (const label of found.trace) console.log(`    ${label}`);
    }
    allHold &&= complete && found === undefined;
  }
  return allHold ? 0 : 1;
}
