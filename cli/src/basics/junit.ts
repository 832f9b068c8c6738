/** Results as JUnit XML, which CI systems display. */
import { mkdirSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
import type { RunRecord, Verdict } from '@skep/contract';
import { firstLineOf } from '@skep/contract/words';

export interface TestCase {
  readonly group: string;
  readonly name: string;
  readonly durationMs?: number | undefined;
  /** Absent if the case passed. */
  readonly problem?: 'failure' | 'error' | 'skipped' | undefined;
  readonly type?: string;
  readonly message?: string | undefined;
  readonly details?: string;
}

export const problemOf = (verdict: Verdict) =>
  (({ failed: 'failure', inconclusive: 'error' }) as const)[verdict as 'failed'];

/** `record` is absent if the run is missing. */
export function caseOfRun(group: string, name: string, record: RunRecord | undefined): TestCase {
  const byOutcome = Object.groupBy(record?.expectations ?? [], ({ outcome }) => outcome);
  // The first line becomes the message, so a failure must come before the undecided checks.
  const missed = [...(byOutcome.failed ?? []), ...(byOutcome['not-judged'] ?? [])];
  const lines = [
    record?.problem ?? [],
    missed.map(({ expectation, detail }) => `${expectation}: ${detail}`),
  ].flat();
  const problem = problemOf(record?.verdict ?? 'inconclusive');
  return {
    group,
    name,
    durationMs: record?.durationMs,
    problem,
    message: lines[0] && firstLineOf(lines[0]),
    details: lines.join('\n'),
  };
}

export function writeJunit(path: string, suite: string, cases: readonly TestCase[]): void {
  const lines = cases.map(
    ({ group, name, durationMs = 0, problem, type, message = problem ?? '', details = '' }) => {
      const start = `${problem}${type ? ` type="${type}"` : ''} message="${escaped(message)}"`;
      const body =
        problem === 'skipped' ? `<${start}/>` : problem ? `<${start}>${escaped(details)}</${problem}>` : '';
      return `  <testcase classname="${escaped(group)}" name="${escaped(name)}" time="${durationMs / 1_000}">${body}</testcase>\n`;
    },
  );
  const count = (problem: TestCase['problem']) => cases.filter((each) => each.problem === problem).length;
  const counts = `tests="${cases.length}" failures="${count('failure')}" errors="${count('error')}" skipped="${count('skipped')}"`;
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(
    path,
    `<?xml version="1.0" encoding="UTF-8"?>\n<testsuite name="${suite}" ${counts}>\n${lines.join('')}</testsuite>\n`,
  );
}

/** XML cannot hold control characters, even as entities. */
const escaped = (text: string) =>
  text
    .toWellFormed()
    .replace(/[^\P{Cc}\n]|[\ufffe\uffff]/gu, '\ufffd')
    .replace(/[<>&"]/g, (character) => `&#${character.charCodeAt(0)};`);
