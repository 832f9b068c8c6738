/**
 * Skips a test if this computer lacks something that its tags ask for. With SKEP_TEST_SKIP_NOTHING=1, the test
 * fails instead. Otherwise CI could stop running a test without anyone noticing.
 */
import { beforeEach } from 'vitest';
import { needs } from './needs.ts';

beforeEach(async ({ task, skip }) => {
  for (const tag of task.tags ?? []) {
    const need = needs[tag];
    if (need === undefined || (await need.isMet())) continue;
    if (process.env.SKEP_TEST_SKIP_NOTHING === '1') {
      throw new Error(`${need.reason} Fix that, or unset SKEP_TEST_SKIP_NOTHING to skip this test.`);
    }
    skip(need.reason);
  }
});
