import { inconclusiveRecord, planStudy } from '@skep/experiments';
import { expect, it, vi } from 'vitest';
import { formatDuration } from '../../basics/terminal/format.ts';
import { StudyBoard } from './study-board.ts';

it('corrects the prediction for all variants by the time that the first run took', () => {
  const text = 'name: ab\nexpect: { invariants: true }\nrepeats: 2\nvary: { cluster.peers: [1, 10] }';
  const study = planStudy(text, { seed: '1', runner: 'sim', version: '1' });
  const first = study.runs[0]!;
  const show = vi.fn();
  let nowMs = 0;
  const board = new StudyBoard({
    board: { show, print() {}, settle() {} },
    now: () => nowMs,
    todo: study.runs,
    reused: 5,
    jobs: 1,
    predictMs: ({ plan }) => plan.cluster.peers! * 1_000,
  });
  const status = () => show.mock.lastCall![0][0].detail;
  board.update(first);
  expect(status()).toBe(`5 done, 1 running, 3 left, ~${formatDuration(22_000)}`);
  nowMs = 2_000;
  board.finish(first, inconclusiveRecord(study, first, ''));
  expect(status()).toBe(`6 done, 0 running, 3 left, ~${formatDuration(42_000)}`);
});

it('prints each line of a problem on a line of its own', () => {
  const study = planStudy('name: ab\nexpect: { invariants: true }', {
    seed: '1',
    runner: 'sim',
    version: '1',
  });
  const print = vi.fn();
  const board = new StudyBoard({
    board: { show() {}, print, settle() {} },
    now: () => 0,
    todo: study.runs,
    reused: 0,
    jobs: 1,
    predictMs: () => 1_000,
  });
  board.finish(
    study.runs[0]!,
    inconclusiveRecord(study, study.runs[0]!, 'No add worked.\nThe command is: false'),
  );
  expect(print.mock.calls.slice(1).flat()).toEqual(['    No add worked.', '    The command is: false']);
});
