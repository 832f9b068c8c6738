/** Turns a table of scenarios and their results into tests. */
import type { RunRecord } from '@skep/contract';
import { expect, it } from 'vitest';
import type { Bug } from './scripted-store.ts';
import { simulatedRun } from './simulated-run.ts';

export const fault = (kind: string, nodes: string, fields = {}, at = '2s') => ({
  at,
  fault: { kind, nodes, ...fields },
});

/** The verdict, followed by everything that the record says in words. */
export const textOf = ({ verdict, problem, expectations, warnings = [] }: RunRecord) =>
  [`${verdict}: ${problem}`, ...expectations.map(({ detail }) => detail), ...warnings].join('\n');

type Row = readonly [name: string, scenario: object, result: RegExp, bug?: Bug];

export function expectResults(...rows: Row[]): void {
  for (const [name, scenario, result, bug] of rows)
    it(name, { timeout: 60_000 }, async () =>
      expect(textOf(await simulatedRun(scenario, bug))).toMatch(result),
    );
}
