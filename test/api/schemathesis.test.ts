import { endpoints } from '@skep/contract';
import { describe, expect, it } from 'vitest';
import { OPERATOR_TOKEN } from './fixture.ts';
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
    // Only the launcher of AWS has IAM roles. See iam-role-handler.test.ts.
    expect(unreached.toSorted()).toEqual([...copies, 'getRoleCredentials'].toSorted());
  });

  it('reaches the operations of an operator with that role, and none of an admin or an agent', async () => {
    const args = ['--phases', 'examples,fuzzing', '--max-examples', '1', '--seed', '2'];
    const { findings, unreached } = await fuzz([{ args, pinsPaths: true, token: OPERATOR_TOKEN }]);
    expect(findings.join('\n')).toBe('');
    const named = (...kinds: string[]) =>
      Object.entries(endpoints).flatMap(([name, { access }]) => (kinds.includes(access) ? [name] : []));
    expect(unreached).toEqual(expect.arrayContaining(named('admin', 'agent')));
    expect(named('operator').filter((name) => unreached.includes(name as never))).toEqual([]);
  });
});
