import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { ApiClient } from '@skep/contract';
import { formatLogLine } from '@skep/contract/cluster/log-lines';
import type { Clock } from '@skep/host';
import { expect, it, onTestFinished } from 'vitest';
import { BundleWriter } from '../bundle/bundle-writer.ts';
import { planStudy } from '../plan/plan.ts';
import { inconclusiveRecord } from '../statistics/results.ts';
import { LogFollower } from './logs.ts';

/** The log of each machine, of which the runner keeps only the last `keptBytes`. */
function world(keptBytes = Infinity) {
  const logs: string[][] = [[], [], []];
  const nodeLogs = async ({ query }: { query: { generation: number; tailBytes: number } }) =>
    new Response(logs[query.generation]!.join('').slice(-Math.min(keptBytes, query.tailBytes)));
  const parts = { api: { nodeLogs } as unknown as ApiClient, clock: { wallTime: () => 0 } as Clock };
  const follower = new LogFollower(parts, 'lab');
  return {
    print(count: number, line: string, generation = 1) {
      const [log, time] = [logs[generation]!, new Date(0).toISOString()];
      while (count-- > 0)
        log.push(`${JSON.stringify({ time, message: 'output', line, number: log.length + 1 })}\n`);
    },
    read: async (generation = 1, tailBytes?: number) =>
      (
        await follower.read(
          { slot: 'app-1', generation },
          tailBytes === undefined ? undefined : { bytes: tailBytes },
        )
      ).map(({ text }) => text),
  };
}

it('returns each line once, even if all lines are alike, and across machines', async () => {
  const { print, read } = world();
  for (const count of [3, 0, 5_000, 1]) {
    print(count, 'same');
    expect(await read()).toEqual(Array(count).fill('same'));
  }
  print(1, 'old');
  print(1, 'new', 2);
  expect(await read(2)).toEqual(['old', 'new']);
});

it('follows from the end, even if the first tail has no whole line', async () => {
  const { print, read } = world();
  print(5, 'old');
  expect(await read(1, 30)).toEqual([]);
  print(1, 'new');
  expect(await read(1, 30)).toEqual(['new']);
});

it('says how many lines the runner has dropped', async () => {
  const { print, read } = world(8_192);
  print(10, 'early');
  await read();
  print(1_000, 'late');
  const [notice, ...lines] = await read();
  expect(notice).toContain(`${1_000 - lines.filter((line) => line === 'late').length} lines are missing`);
});

it('keeps the beginning and the end of a log that is too long', { tags: ['slow'] }, () => {
  const folder = mkdtempSync(join(tmpdir(), 'skep-bundle-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const scenario = '{name: long, cluster: {groups: {app: {command: "yes"}}}, for: 1s}';
  const study = planStudy(scenario, { seed: '1', runner: 'process', version: '1' });
  const bundle = new BundleWriter(join(folder, 'bundle'), scenario);
  for (let atMs = 1; atMs <= 30; atMs++)
    bundle.log('app-1', formatLogLine({ atMs, text: 'x'.repeat(2 ** 14 - 10) }).repeat(64));
  const path = bundle.finish(inconclusiveRecord(study, study.runs[0]!, 'It crashed.')).path!;
  for (const name of ['logs/app-1.log', 'merged.log']) {
    const log = readFileSync(join(path, name), 'utf8');
    expect(log.length).toBeGreaterThan(20e6);
    expect(log.replace(/x{9,}/g, '')).toMatch(/^ +0\.001 .*0\.012 [^\n]*6 MiB are missing.* 0\.030 /s);
  }
});
