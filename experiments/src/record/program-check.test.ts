import type { JournalEvent } from '@skep/contract';
import { expect, it } from 'vitest';
import { ProgramCheck } from './program-check.ts';

it('warns of an unusual exit code, and passes', () => {
  const check = new ProgramCheck();
  for (const slot of ['app-1', 'app-3'])
    check.takeEvent({ kind: 'program-stopped', slot, data: { exitCode: 2 } } as JournalEvent, 0);
  expect(check.outcomes()[0]).toMatchObject({
    outcome: 'passed',
    detail: 'no program failed (warning: app-1 and 1 more ended with exit code 2 after SIGTERM)',
  });
});
