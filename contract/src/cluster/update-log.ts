/** Reads the `log` of a failed update, for the commands and the dashboard. */
import { withoutColours } from './log-lines.ts';

const MAX_LINE_LENGTH = 300;
const usageLine = /^usage\b/i;
/** The most severe words come first. A program may log ordinary errors while it ends. */
const errorLines = [
  /\b(fatal|panic|panicked)\b/i,
  /(error|exception)\b|\b(failed|invalid|cannot|unknown)\b/i,
];

/** The agent's report of a failure quotes the lines above it in the log. This drops that quote. */
export const withoutQuotedLog = (line: string): string =>
  line.replace(/^(skep: program-failed .*?) Its log ends with:.*/, '$1');

export const failureLinesOf = (log: string): string[] =>
  withoutColours(log).trimEnd().split('\n').map(withoutQuotedLog);

/** A sentence that quotes the program's line that most likely explains the failure. Undefined if it has printed nothing. */
export function quoteFailure(log = ''): string | undefined {
  // Stacks and lists of options are indented.
  const lines = failureLinesOf(log).filter((line) => /^\S/.test(line) && !line.startsWith('skep: '));
  // A program that rejects its arguments usually names the error just before its usage text.
  const usage = lines.findIndex((line) => usageLine.test(line));
  const errors = errorLines.map((pattern) => lines.findLast((line) => pattern.test(line)));
  const line = lines[usage - 1] ?? errors.find(Boolean) ?? lines.at(-1);
  return line && `Its log has the line “${line.slice(0, MAX_LINE_LENGTH)}”.`;
}
