import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { planStudy } from '../plan/plan.ts';
import { inconclusiveRecord } from '../statistics/results.ts';
import { StudyFolder } from '../study/study-folder.ts';
import { performRun, type RunTask } from './perform-run.ts';

const study = planStudy('name: small\nexpect: { invariants: true }', {
  seed: '1',
  runner: 'sim',
  version: '1',
});
const run = study.runs[0]!;
const violations = [{ invariant: 'one leader', atMs: 1, detail: 'two leaders' }];

/** Interrupts a run that has found a violation. */
async function interrupt(task: Partial<RunTask> = {}): Promise<StudyFolder> {
  const root = mkdtempSync(join(tmpdir(), 'skep-perform-'));
  onTestFinished(() => rmSync(root, { recursive: true }));
  const folder = StudyFolder.open(join(root, 'study'), study);
  const performing = performRun({
    study,
    run,
    bundle: folder.begin(run),
    signal: AbortSignal.abort(new Error('Ctrl-C')),
    tolerates: () => true,
    async measure(listener) {
      listener.onInterrupt({ ...inconclusiveRecord(study, run, ''), verdict: 'failed', violations });
      throw new Error('killed');
    },
    ...task,
  });
  await expect(performing).rejects.toThrow('Ctrl-C');
  return folder;
}

it('a study keeps an interrupted run, leaves it out of the statistics, and repeats it', async () => {
  const folder = await interrupt();
  expect(folder.savedRecordOf(run)).toMatchObject({ verdict: 'inconclusive', interrupted: true, violations });
  expect(folder.results().variants[0]!.runs).toEqual([]);
  expect(folder.isDecided(run)).toBe(false);
});

it.each([
  ['is unwanted', { keeps: () => false }],
  ['has not begun', { measure: () => Promise.reject(new Error('killed')) }],
])('an interrupted run that %s leaves nothing', async (_, task) => {
  expect(readdirSync(join((await interrupt(task)).path, 'runs'))).toEqual([]);
});

it('a bundle has no secret of the cluster, and keeps the times of its logs', async () => {
  const root = mkdtempSync(join(tmpdir(), 'skep-perform-'));
  onTestFinished(() => rmSync(root, { recursive: true }));
  const folder = StudyFolder.open(join(root, 'study'), study);
  const { path } = await performRun({
    study,
    run,
    bundle: folder.begin(run),
    async measure(listener) {
      listener.secrets!.add({ kind: 'secret', name: 'pin', value: btoa('4711\n') });
      listener.secrets!.add({ kind: 'env', name: 'MODE', value: 'gossipsub' });
      listener.onLog('peer-1', '4711.000 gossipsub refuses 4711\n');
      return inconclusiveRecord(study, run, 'gossipsub refuses 4711');
    },
  });
  expect(readFileSync(join(path!, 'logs/peer-1.log'), 'utf8')).toBe(
    '4711.000 gossipsub refuses [secret pin]\n',
  );
  expect(folder.savedRecordOf(run)!.problem).toBe('[env MODE] refuses [secret pin]');
});
