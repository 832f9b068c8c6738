/** A seed must produce the same run regardless of time zone, locale, heap size and CPU load. */
import { type ChildProcess, execFile, spawn } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterEach, beforeAll, expect, it, onTestFinished } from 'vitest';
import { type TraceHashes, traceHashes } from './trace-hashes.ts';

const program = join(import.meta.dirname, 'trace-hashes.ts');
const busyProcesses: ChildProcess[] = [];
let expected: TraceHashes;

beforeAll(async () => {
  expected = await traceHashes();
});

afterEach(() => {
  for (const child of busyProcesses.splice(0)) child.kill('SIGKILL');
});

async function hashesInChildProcess(
  environment: Record<string, string>,
  flags: string[] = [],
): Promise<TraceHashes> {
  const finished = new AbortController();
  onTestFinished(() => finished.abort());
  const { stdout } = await promisify(execFile)(process.execPath, [...flags, program], {
    env: { ...process.env, ...environment },
    signal: finished.signal,
  });
  return JSON.parse(stdout);
}

it('repeats the same traces in the same process', async () => {
  expect(await traceHashes()).toEqual(expected);
});

it('repeats the same traces at UTC+14 with a Turkish locale', async () => {
  const environment = { TZ: 'Pacific/Kiritimati', LANG: 'tr_TR.UTF-8', LC_ALL: 'tr_TR.UTF-8' };
  expect(await hashesInChildProcess(environment)).toEqual(expected);
});

it('repeats the same traces at UTC-3:30, under load, with a small heap', async () => {
  for (let count = 0; count < 2; count++) {
    busyProcesses.push(spawn(process.execPath, ['-e', 'for (;;);'], { stdio: 'ignore' }));
  }
  expect(
    await hashesInChildProcess({ TZ: 'America/St_Johns', LC_ALL: 'C' }, ['--max-old-space-size=128']),
  ).toEqual(expected);
});
