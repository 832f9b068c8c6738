/** `npm run soak -- memory-attacks` fills all memory limits of a node, and measures its peak memory. */
import { fork } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { DEFAULT_MEMORY_BYTES, memoryBudget } from '@skep/host/memory-budget';
import { Attackers } from '../memory-attacks/attackers.ts';
import { MiB } from '../memory-attacks/torrents.ts';
import type { Measurement } from '../memory-attacks/victim.ts';
import { withOptions } from './options.ts';

/** The limits that the node must hit, by the names under which it reports them. */
const limits = {
  'node/tcp': 'TCP buffers',
  'utp/connection': 'uTP buffers',
  'extensions/ut-metadata': 'metadata',
  'torrent/peer': 'early claims',
  'long queues': 'long request queues',
};
/** A count has filled its limit once it reaches this fraction of it. */
const FULL = 0.95;
const MAX_FILL_SECONDS = 45;

type Result = [text: string, isGood: boolean];

/** Returns the exit code: 0 for success, 1 if the node exceeded its budget or a limit stayed unfilled. */
export function soakMemoryAttacks(args: readonly string[]): Promise<number> {
  return withOptions(() => readOptions(args), check);
}

function readOptions(args: readonly string[]) {
  const { values } = parseArgs({
    args: [...args],
    options: {
      mebibytes: { type: 'string', default: `${DEFAULT_MEMORY_BYTES / MiB}` },
      seconds: { type: 'string', default: '20' },
    },
  });
  const [memoryBytes, seconds] = [Number(values.mebibytes) * MiB, Number(values.seconds)];
  if (!(memoryBytes > 0 && seconds > 0)) throw new Error('--mebibytes and --seconds take positive numbers');
  return { memoryBytes, seconds };
}

async function check({ memoryBytes, seconds }: ReturnType<typeof readOptions>): Promise<number> {
  const measurement = await measure(memoryBytes, seconds);
  const { peakBytes } = measurement;
  const peak = `peak memory: ${Math.ceil(peakBytes / MiB)} of ${memoryBytes / MiB} MiB`;
  const results: Result[] = [...filledLimits(measurement, memoryBytes), [peak, peakBytes < memoryBytes]];
  for (const [text, isGood] of results) console.log(`${isGood ? 'ok    ' : 'FAILED'} ${text}`);
  return results.every(([, isGood]) => isGood) ? 0 : 1;
}

function filledLimits({ limitsHit, peaks }: Measurement, memoryBytes: number): Result[] {
  const budget = memoryBudget(memoryBytes);
  const results: Result[] = [];
  for (const [key, name] of Object.entries(limits))
    results.push([`${name}: limit hit`, limitsHit.includes(key)]);
  for (const key of Object.keys(peaks) as (keyof typeof peaks)[])
    results.push([`${key}: ${peaks[key]} of ${budget[key]}`, peaks[key] >= FULL * budget[key]]);
  return results;
}

/** Waits until the load has filled every limit, and then keeps it up for `seconds`. */
async function measure(memoryBytes: number, seconds: number): Promise<Measurement> {
  const directory = mkdtempSync(join(tmpdir(), 'skep-memory-'));
  // In a container, V8 limits its heap by itself. Otherwise it would size the heap for the whole computer.
  const execArgv = [`--max-old-space-size=${Math.floor(memoryBytes / MiB / 2)}`, '--max-semi-space-size=2'];
  const victim = fork(
    join(import.meta.dirname, '../memory-attacks/victim.ts'),
    [directory, `${memoryBytes}`],
    {
      execArgv,
    },
  );
  const failure = new AbortController();
  victim.on('exit', (code, signal) => failure.abort(new Error(`The node exited with ${code ?? signal}.`)));
  const signal = AbortSignal.any([
    failure.signal,
    AbortSignal.timeout((seconds + 4 * MAX_FILL_SECONDS) * 1_000),
  ]);
  const measureAfter = async (delaySeconds: number): Promise<Measurement> => {
    await sleep(delaySeconds * 1_000, undefined, { signal });
    victim.send('measure');
    return (await once(victim, 'message', { signal }))[0];
  };
  let attackers: Attackers | undefined;
  try {
    const [port] = await once(victim, 'message', { signal });
    attackers = new Attackers({ host: '127.0.0.1', port });
    await attackers.start();
    for (let waited = 0; waited < MAX_FILL_SECONDS; waited += 3)
      if (filledLimits(await measureAfter(3), memoryBytes).every(([, isFull]) => isFull)) break;
    return await measureAfter(seconds);
  } finally {
    await attackers?.stop();
    if (victim.kill('SIGKILL')) await once(victim, 'exit');
    rmSync(directory, { recursive: true, force: true });
  }
}
