/** The files in which a CI system finds the result of a run, a study or a hunt. */
import { mkdirSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
import type { ExpectationOutcome, Verdict } from '@skep/contract';
import { firstLineOf } from '@skep/contract/words';
import { CliError, describeFailure } from './failure.ts';
import { type TestCase, writeJunit } from './junit.ts';
import { printable } from './terminal/format.ts';

export interface ResultFlags {
  readonly junit?: string;
  readonly markdown?: string;
}

export interface Result {
  /** For example `skep run`. */
  readonly command: string;
  /** The name of the scenario. */
  readonly name: string;
  readonly verdict: Verdict;
  /** The main news, as paragraphs of plain text. */
  readonly summary: readonly string[];
  readonly expectations?: readonly ExpectationOutcome[];
  /** The result as the terminal shows it. */
  readonly lines: readonly string[];
  readonly cases: readonly TestCase[];
}

/** With long lines, these still fit into a comment on GitHub, which takes 65,536 characters. */
const MAX_ROWS = 30;
const MAX_CELL_CHARACTERS = 400;
const MAX_OUTPUT_CHARACTERS = 20_000;
const marks = { passed: '✅', failed: '❌', inconclusive: '⚠️', 'not-judged': '⚠️' };

/** The files that this command has written. */
const written = new Set<string | undefined>();

export function writeResultFiles({ junit, markdown }: ResultFlags, result: Result): void {
  if (junit) writeJunit(junit, result.command, result.cases);
  if (markdown) {
    mkdirSync(dirname(markdown), { recursive: true });
    writeFileSync(markdown, markdownOf(result));
  }
  written.add(junit ?? markdown);
}

/** Performs a command. If that fails before it has a result, the files get its error. They would otherwise show an older result. */
export async function withResultFiles<T>(
  flags: ResultFlags,
  { command, name }: Pick<Result, 'command' | 'name'>,
  action: () => Promise<T>,
): Promise<T> {
  try {
    return await action();
  } catch (error) {
    if (written.has(flags.junit ?? flags.markdown)) throw error;
    const { code, message } = describeFailure(error);
    const lines = (error instanceof CliError && (error.details as { log?: string[] } | undefined)?.log) || [];
    const details = [message, ...lines].join('\n');
    const cases = [{ group: name, name: code, problem: 'error', message, details } as const];
    try {
      writeResultFiles(flags, { command, name, verdict: 'inconclusive', summary: [message], lines, cases });
    } catch {
      // The first error is the one that the user needs.
    }
    throw error;
  }
}

function markdownOf({ command, name, verdict, summary, expectations = [], lines }: Result): string {
  const isMet = ({ outcome }: ExpectationOutcome) => Number(outcome === 'passed');
  const rows = expectations
    .toSorted((one, other) => isMet(one) - isMet(other))
    .slice(0, MAX_ROWS)
    .map(({ outcome, expectation, detail }) => {
      const cells = [expectation, firstLineOf(detail)].map((text) =>
        escaped(text.slice(0, MAX_CELL_CHARACTERS)),
      );
      return `| ${marks[outcome]} | ${cells.join(' | ')} |`;
    });
  // Indented code has no fence that a line of a log could close.
  const output = lines
    .join('\n')
    .slice(0, MAX_OUTPUT_CHARACTERS)
    .split('\n')
    .map((line) => `    ${printable(line)}`);
  const blocks = [
    `### ${marks[verdict]} ${command} ${escaped(name)}: ${verdict}`,
    ...summary.slice(0, MAX_ROWS).filter(Boolean).map(escaped),
    ...(rows.length > 0 ? [['| | Check | Result |', '| --- | --- | --- |', ...rows].join('\n')] : []),
    ...(lines.length > 0 ? ['<details><summary>Output</summary>', output.join('\n'), '</details>'] : []),
  ];
  return `${blocks.join('\n\n')}\n`;
}

/** A program's output must not become a link, HTML or a mention of a person. */
const escaped = (text: string) =>
  printable(text.replace(/\s*\n\s*/g, ' '))
    .replace(/[\\`*_~[\]<>|&#$]/g, '\\$&')
    .replaceAll('@', '@\u200b');
