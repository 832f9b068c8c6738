import { expect, it } from 'vitest';
import { programsOutcome } from './exits.ts';

it('warns of an unusual exit code, and passes', () => {
  expect(programsOutcome(new Map([[2, new Set(['app-1', 'app-3'])]]))).toMatchObject({
    outcome: 'passed',
    detail: 'no program failed (warning: app-1 and 1 more ended with exit code 2 after SIGTERM)',
  });
});
