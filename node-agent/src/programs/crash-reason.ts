/** Finds the line in which a program names the reason for its crash. A stack of any length may follow that line. */
import { printable } from './failure-text.ts';

const MAX_LENGTH = 300;
/** A program that still prints this long after an error has survived it. */
const SURVIVED_MS = 3_000;

const reasonLines = [
  // Go
  /^(panic|fatal error): /,
  // glog and klog begin a fatal line with F, the date and the time.
  /^F(\d{4}){1,2} \d\d:\d\d:\d\d/,
  // Rust
  /^thread .* (panicked|has overflowed)/,
  // Java
  /^Exception in thread /,
  // Node.js, Python and Java. Some names have dots, such as `sqlite3.OperationalError`.
  /^\[?[\w.$]*(Error|Exception)( \[\w+\])?(:|$)/,
  /^FATAL ERROR: /,
  // C and C++: assert, the checks of glibc, an uncaught exception and the sanitizers.
  /Assertion .* failed|^Assertion failed/,
  /^(\*\*\* .* \*\*\*: terminated|(free|malloc|realloc)\(\): |double free|terminate called|==\d+==ERROR: )/,
];

/** The words of dash, BusyBox and bash for a child that a crash has ended. */
const shellLine =
  /^(?:\S+: line \d+: +\d+ )?(Segmentation fault|Aborted|Illegal instruction|Bus error)(?: \(core dumped\)|$| {2})/;

export class CrashReason {
  /** The latest reason, unless the program has survived it. */
  text: string | undefined;
  #atMs = 0;
  #isInTraceback = false;
  #previousLine = '';
  #previousAtMs = -Infinity;
  /** A program that rejects its arguments names the error just before its usage text, which can be long. */
  #beforeUsage: string | undefined;
  #ofShell: { readonly words: string; readonly atMs: number } | undefined;

  /** The line that explains a failure. */
  get ofFailure(): string | undefined {
    return this.text ?? this.#beforeUsage;
  }

  /** The signs of a crash just now. A shell may exit with 0 all the same, as after `./server; echo done`. */
  signs(nowMs: number): { hiddenCrash?: string; crash?: string } {
    const isRecent = (atMs = -Infinity) => nowMs - atMs <= SURVIVED_MS;
    if (isRecent(this.#ofShell?.atMs)) return { hiddenCrash: this.#ofShell!.words };
    return this.text !== undefined && isRecent(this.#atMs) ? { crash: printable(this.text) } : {};
  }

  /** Call this for each line of the log, without its colour codes. */
  take(wholeLine: string, nowMs: number): void {
    const line = wholeLine.slice(0, MAX_LENGTH).trimEnd();
    if (nowMs - this.#atMs > SURVIVED_MS) this.text = undefined;
    if (nowMs - this.#previousAtMs > SURVIVED_MS) this.#beforeUsage = undefined;
    else if (/^usage\b/i.test(line)) this.#beforeUsage ??= this.#previousLine || undefined;
    if (line !== '' && this.#beforeUsage === undefined) {
      this.#previousLine = line;
      this.#previousAtMs = nowMs;
    }
    const words = shellLine.exec(line)?.[1];
    if (words !== undefined) this.#ofShell = { words, atMs: nowMs };
    // Python names the exception after the indented stack. That can be any name, such as `queue.Empty`.
    const endsTraceback = this.#isInTraceback && /^[\w.]+(:|$)/.test(line);
    if (/^\S/.test(line)) this.#isInTraceback = line.startsWith('Traceback (most recent call last)');
    if (/panicked at \S+:$/.test(this.text ?? '')) {
      // Rust prints the place first, and the message on the next line.
      this.text = `${this.text} ${line}`.slice(0, MAX_LENGTH);
    } else if (endsTraceback || reasonLines.some((pattern) => pattern.test(line))) {
      this.text = line;
      this.#atMs = nowMs;
    }
  }
}
