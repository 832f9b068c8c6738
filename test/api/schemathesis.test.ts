import { describe, expect, it } from 'vitest';
import { fuzz } from './fuzz.ts';

describe('Schemathesis', { timeout: 240_000 }, () => {
  it('reaches every operation, and finds no server error and no undocumented response', async () => {
    const args = ['--phases', 'examples,fuzzing', '--max-examples', '5', '--seed', '1'];
    const { findings, unreached } = await fuzz([{ args, pinsPaths: true }]);
    expect(findings.join('\n')).toBe('');
    expect(unreached).toEqual([]);
  });
});
