/** Results as text and as a file of expected failures. */

import { cases } from './cases/index.ts';
import type { Verdict } from './session.ts';
import type { Result } from './suite.ts';

/** A result, compared with the file of expected failures. */
export interface Judged extends Result {
  /** Whether this result makes the run fail. */
  readonly isProblem: boolean;
  /** The command that runs only this case again. */
  readonly repeat: string;
}

/**
 * Without a list of expected failures, only a failed or inconclusive case is a problem. With one, every difference
 * from it is. So a CI notices a feature that has become unsupported, and a fixed bug cannot return unnoticed.
 */
export function isProblem({ id, verdict }: Result, expected: ReadonlySet<string> | undefined): boolean {
  // The first case guards all others. If it could be an expected failure, a CI could pass without testing anything.
  if (id === cases[0]!.id) return verdict !== 'passed';
  return expected
    ? expected.has(id) === (verdict === 'passed')
    : ['failed', 'inconclusive'].includes(verdict);
}

/** Reads one ID per line. A `#` starts a comment. */
export const parseExpected = (text: string): string[] => text.replace(/#.*/g, '').match(/\S+/g) ?? [];

export function formatExpected(results: readonly Result[]): string {
  const lines = results
    .filter(({ verdict }) => verdict !== 'passed')
    .map(({ id, verdict }) => `${id}  # ${verdict}\n`);
  return `# The cases of \`skep torrent check\` that this client does not pass.\n${lines.join('')}`;
}

const UNCONFIRMED = 'This is only a possible cause. The check has not confirmed it.';

/** Explains a problem, in lines without indentation. The client's output can contain control characters. */
export function explain({ verdict, expected, happened, hint, exchange, output, repeat }: Judged): string[] {
  if (verdict === 'passed') return ['This case passes now. Remove it from the expected failures.'];
  const section = (title: string, lines: readonly string[]) =>
    lines.length > 0 ? [title, ...lines.map((line) => `  ${line}`)] : [];
  return [
    `Expected: ${expected}`,
    `Happened: ${happened}`,
    ...(verdict === 'failed' ? [`Hint:     ${hint}`, `          ${UNCONFIRMED}`] : []),
    ...section('Last messages (seconds since the start):', exchange),
    ...section("The client's last output:", output),
    `Repeat:   ${repeat}`,
  ];
}

export function countVerdicts(results: readonly Result[]): Record<Verdict, number> {
  const counts = { passed: 0, failed: 0, inconclusive: 0, unsupported: 0, skipped: 0 };
  for (const { verdict } of results) counts[verdict]++;
  return counts;
}
