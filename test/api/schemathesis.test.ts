import { describe, expect, it } from 'vitest';
import { fuzz } from './fuzz.ts';

/** A copy needs an admin and a node at the same time, but the fuzzer sends one request after another. See copy-handlers.test.ts. */
const copies = [
  'copyFromNode',
  'copyToNode',
  'endCopy',
  'getCopy',
  'receiveCopy',
  'runCommand',
  'scrapeNode',
  'sendCommandInput',
  'sendCopy',
];

describe('Schemathesis', { timeout: 240_000 }, () => {
  it('reaches every operation, and finds no server error and no undocumented response', async () => {
    const args = ['--phases', 'examples,fuzzing', '--max-examples', '5', '--seed', '1'];
    const { findings, unreached } = await fuzz([{ args, pinsPaths: true }]);
    expect(findings.join('\n')).toBe('');
    expect(unreached.toSorted()).toEqual(copies);
  });
});
