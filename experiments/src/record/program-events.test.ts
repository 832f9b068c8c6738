import type { JournalEvent, ScenarioPlan } from '@skep/contract';
import { expect, it } from 'vitest';
import { judgePrograms } from '../judge/programs.ts';
import { ProgramEvents } from './program-events.ts';

it('warns of an unusual exit code, and passes', () => {
  const programs = new ProgramEvents();
  for (const slot of ['app-1', 'app-3'])
    programs.takeEvent({ kind: 'program-stopped', slot, data: { exitCode: 2 } } as JournalEvent, 0);
  expect(
    judgePrograms({ programs, nowMs: 0, plan: {} as ScenarioPlan, stageOf: () => 'present' })[0],
  ).toMatchObject({
    outcome: 'passed',
    detail: 'no program failed (warning: app-1 and 1 more ended with exit code 2 after SIGTERM)',
  });
});
