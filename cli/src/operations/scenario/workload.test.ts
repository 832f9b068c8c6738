/** What the command line says about a scenario with a workload. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { ApiClient, RunRecord, RunView } from '@skep/contract';
import { analyse, inconclusiveRecord, planStudy, runSizeOf } from '@skep/experiments';
import { expect, onTestFinished, test, vi } from 'vitest';
import { eventsAfter } from '../../api/event-stream.ts';
import { RemoteStudy, type RemoteStudyComponents } from '../../runners/shared/remote/remote-study.ts';
import { summaryLines } from '../run/summary.ts';
import { studySummaryLines } from '../study/study-summary.ts';
import { packFiles } from './program-files.ts';
import { Project } from './project.ts';
import { scriptWarning } from './scenario-file.ts';

const scenario = {
  name: 'store',
  cluster: { groups: { store: { count: 1, command: 'serve' }, client: { count: 1 } } },
  workload: { nodes: 'client', add: 'sh add.sh', read: 'list' },
  recovery: '30s',
};
const study = planStudy(JSON.stringify(scenario), { seed: '1', runner: 'process', version: '0' });
const variant = study.variants[0]!;

function runWith(lost: number, longestOutage = 3_000): RunRecord {
  const ofAdds = { longestNodeOutage: 9_000, failedAdds: 4, refusedAdds: 30, addMedian: 12, addP99: 80 };
  const metrics = { acknowledged: 200, lost, stale: 2, longestOutage, ...ofAdds };
  return { ...inconclusiveRecord(study, study.runs[0]!, ''), verdict: 'passed', problem: undefined, metrics };
}

test('the summary of a run has the figures', () => {
  expect(summaryLines(runWith(7)).slice(1, 3)).toEqual([
    '  workload      200 acknowledged, 7 lost, 2 stale, longest outage 3.00 s (of one node 9.00 s)',
    '    adds        4 failed, 30 refused, median 12 ms, 99 % 80 ms',
  ]);
});

test.each([
  [7, 'Lost values by variant: 0 (a), 7 (b).'],
  [0, 'No run lost an acknowledged value. Longest outage by variant: 3 s (a), 5 s (b).'],
])('a study compares losses, or else outages (%i lost)', (lost, sentence) => {
  const variants = [
    { ...variant, name: 'a', runs: [runWith(0)] },
    { ...variant, name: 'b', runs: [runWith(lost, 5_000)] },
  ];
  const keyMetrics = ['lost', 'longestOutage', 'acknowledged'];
  expect(analyse({ variants, repeats: 1, command: '' })).toMatchObject({ keyMetrics, sentence });
});

test('the estimate includes the recovery', () => {
  expect(runSizeOf(variant.plan).durationMs).toBeGreaterThan(30_000);
});

test('the warning lists both commands, but not the idle program of the clients', () => {
  expect(scriptWarning(study)).toContain('on every node: `serve`, `sh add.sh`, `list`.');
});

test('the warning lists the commands of the faults that a hunt may try', () => {
  const hunt = { nodes: 'store', faults: [{ name: 'lock', start: 'lock-it', end: 'unlock-it' }] };
  const hunted = planStudy(JSON.stringify({ ...scenario, hunt }), {
    seed: '1',
    runner: 'process',
    version: '0',
  });
  expect(scriptWarning(hunted)).toContain('`lock-it`, `unlock-it`');
});

test('a command must not name a file that its nodes lack', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'skep-workload-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  writeFileSync(join(folder, 'add.sh'), '');
  await expect(
    packFiles(
      new Project(folder),
      join(folder, 'store.yaml'),
      study.variants.map(({ plan }) => plan),
      'docker',
    ),
  ).rejects.toThrow('Set `files: [add.sh]` in the group client.');
});

test('lists of events leave out the history', async () => {
  const api = { listEvents: async () => [{ kind: 'workload-history' }, { kind: 'program-ready' }] };
  const events = await Array.fromAsync(eventsAfter(api as unknown as ApiClient, 'lab', 0));
  expect(events).toEqual([{ kind: 'program-ready' }]);
});

test('the download of a remote run includes its history', async () => {
  const api = {
    getRun: async () => ({ record: runWith(0) }),
    listRunEvents: async () => ({ items: [] }),
    listRunSamples: async () => ({ items: [] }),
    getRunHistory: async () => new Response('{"kind":"stop"}\n'),
  };
  const { signal } = new AbortController();
  const parts = {
    api,
    clock: { now: () => 0, setTimer: () => ({ cancel() {} }) },
    interrupts: { signal, hurry: signal },
  };
  const listener = { onEvent() {}, onSample() {}, onLog() {}, onTable() {}, onHistory: vi.fn() };
  await new RemoteStudy(parts as unknown as RemoteStudyComponents, 'a').download(
    { id: 'a-1' } as RunView,
    listener,
  );
  expect(listener.onHistory).toHaveBeenCalledWith([{ kind: 'stop' }]);
});

test('the summary of a study keeps the lines of the evidence', () => {
  const expectations = [{ expectation: 'durable', outcome: 'failed', detail: 'Lost.\nadd' } as const];
  const runs = [{ ...runWith(1), expectations }];
  const lines = studySummaryLines(analyse({ variants: [{ ...variant, runs }], repeats: 1, command: '' }));
  expect(lines.join('\n')).toContain('✗ durable: Lost.\n  | add\n');
});

test('the summary of a study keeps the lines of a log in a warning', () => {
  const runs = [{ ...runWith(1), verdict: 'inconclusive' as const, problem: 'Its log ends with:\nboom' }];
  const lines = studySummaryLines(analyse({ variants: [{ ...variant, runs }], repeats: 1, command: '' }));
  expect(lines.join('\n')).toContain('Its log ends with:\n  | boom\n');
});
