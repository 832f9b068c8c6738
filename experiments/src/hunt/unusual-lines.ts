/** Finds the log lines of a failed run that no run without faults has printed. They are a hint, and not the cause. */
import { bundleLinesOf, type LogLine, withoutColours } from '@skep/contract/cluster/log-lines';

export interface NodeLine extends LogLine {
  readonly slot: string;
}

const MAX_LINES = 6;
const MAX_LENGTH = 240;
/** A program can print random words without end. Further kinds of lines are then not remembered. */
const MAX_PATTERNS = 100_000;

/** A line gets the position of the first of these that it matches. */
const urgencies = [
  /^\[?[\w.$]*(Error|Exception)\b|\b(panic|panicked|fatal|corrupt\w*|assertion)\b/i,
  /\b(err|error|exception|fail\w*|conflict\w*|invalid|cannot|unable)\b/i,
  /\b(warn\w*|wrn)\b/i,
  /^/,
];

/** Numbers and ids differ between runs, and so do their counts in a list. An id may also have only hex letters. */
export function patternOf(text: string): string {
  return text
    .replace(/\w+/g, (word) => (/\d|^[a-f]{6,}$/i.test(word) ? '#' : word))
    .replace(/#(\W*#)+/g, '#')
    .replace(/\s+/g, ' ');
}

/** The program's own lines. The frames of a stack are left out, because they would fill the list. */
function linesOf(log: string): LogLine[] {
  return bundleLinesOf(withoutColours(log))
    .map(({ atMs, text }) => ({ atMs, text: text.slice(0, MAX_LENGTH).trimEnd() }))
    .filter(({ text }) => /[a-z]{3}/i.test(text) && !/^(skep: |\t|\s+(at|File) )/.test(text));
}

export class UsualLines {
  readonly #patterns = new Set<string>();

  /** `log` has whole lines in the format of a bundle's log. */
  add(log: string): void {
    for (const { text } of linesOf(log))
      if (this.#patterns.size < MAX_PATTERNS) this.#patterns.add(patternOf(text));
  }

  addAll(other: UsualLines): void {
    for (const pattern of other.#patterns) this.#patterns.add(pattern);
  }

  /** The first line of each unknown pattern: errors first, and then in order of time. `logs` has a log for each node. */
  unusualIn(logs: Iterable<readonly [slot: string, log: string]>): NodeLine[] {
    const firsts = new Map<string, NodeLine>();
    for (const [slot, log] of logs) {
      // The set-up before the timeline has had no fault.
      for (const line of linesOf(log).filter(({ atMs }) => atMs >= 0)) {
        const pattern = patternOf(line.text);
        const isFirst = line.atMs < (firsts.get(pattern)?.atMs ?? Infinity);
        if (isFirst && !this.#patterns.has(pattern)) firsts.set(pattern, { ...line, slot });
      }
    }
    return [...firsts.values()]
      .map((line) => ({ line, urgency: urgencies.findIndex((words) => words.test(line.text)) }))
      .sort((one, other) => one.urgency - other.urgency || one.line.atMs - other.line.atMs)
      .slice(0, MAX_LINES)
      .map(({ line }) => line);
  }
}
