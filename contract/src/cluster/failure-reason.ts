/** Takes the reason for a program's failure from its event `program-failed`. That event has only the output of the failed start. */

/** In the event's message, this separates the problem from the end of the log. */
export const BEFORE_LOG = 'Its log ends with:\n';

const MAX_LINE_LENGTH = 300;
/** The most severe words come first. A program may log ordinary errors while it ends. */
const errorLines = [
  /\b(fatal|panic|panicked)\b/i,
  /(error|exception)\b|\b(failed|invalid|cannot|unknown|denied|not found|no such)\b/i,
];
/** Loggers put a line's level near its start. Such a line may still have a field named `error`. */
const harmlessLine = /^.{0,40}\b(info|debug|trace|notice)\b/i;

/** `reason` has whole sentences. `log` is empty if the program has printed nothing, which the reason then says. */
export function explainFailure({ message, crash }: { message: string; crash?: string | undefined }) {
  const at = message.indexOf(BEFORE_LOG);
  if (at === -1) return { reason: message, log: '' };
  const log = message.slice(at + BEFORE_LOG.length);
  return { reason: message.slice(0, at) + quoteOf(log, crash), log };
}

function quoteOf(log: string, crash: string | undefined): string {
  // Stacks and lists of options are indented.
  const lines = log.split('\n').filter((line) => /^\S/.test(line) && !harmlessLine.test(line));
  const error =
    crash ?? errorLines.map((pattern) => lines.findLast((line) => pattern.test(line))).find(Boolean);
  if (error === undefined) return 'Its last lines name no error.';
  return `Its log has the line “${error.slice(0, MAX_LINE_LENGTH)}”.`;
}

/** The agent's line about a failure quotes the lines above it in the log. This drops that quote. */
export const withoutQuotedLog = (line: string): string =>
  line.replace(/^(skep: program-failed .*?) Its log ends with:.*/, '$1');
