/** The record of one case: all messages between the client and the check, and the first rule that it broke. */
import type { Clock } from '@skep/host';

/** A client that floods a peer must not fill the check's memory. */
const MAX_LINES = 20_000;
const MAX_LINE_LENGTH = 400;
const routine = / {2}((request |cancel )?piece \d+, offset \d+, \d+ bytes|have \d{1,4}|keep-alive)$/;

export class Exchange {
  /** The latest lines. Each starts with the seconds since the start of the case. */
  readonly lines: string[] = [];
  /** The first rule that the client broke. Once it is set, the case fails at its next wait. */
  violation: string | undefined;
  readonly #clock: Clock;
  readonly #startMs: number;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#startMs = clock.now();
  }

  /** Records something that `who` did. For a message, `who` is `sender → receiver`. */
  note(who: string, text: string): void {
    // The lines end with the violation, so that the last ones explain it.
    if (this.violation !== undefined) return;
    const seconds = ((this.#clock.now() - this.#startMs) / 1_000).toFixed(2);
    const shown = text.length > MAX_LINE_LENGTH ? `${text.slice(0, MAX_LINE_LENGTH)}…` : text;
    this.lines.push(`${seconds.padStart(5)}  ${who.padEnd(17)}  ${shown}`);
    if (this.lines.length > 2 * MAX_LINES) this.lines.splice(0, MAX_LINES);
  }

  /** Returns the last lines. It shortens each long run of requests and blocks, which would hide everything else. */
  excerpt(count: number): string[] {
    const shown: string[] = [];
    let hidden = 0;
    for (const [at, line] of this.lines.entries()) {
      const isInsideRun = [-1, 0, 1, 2].every((offset) => routine.test(this.lines[at + offset] ?? ''));
      if (!isInsideRun && hidden > 0)
        shown.push(hidden > 1 ? `       … ${hidden} more like these` : this.lines[at - 1]!);
      if (!isInsideRun) shown.push(line);
      hidden = isInsideRun ? hidden + 1 : 0;
    }
    return shown.slice(-count);
  }

  fail(violation: string): void {
    this.violation ??= violation;
  }
}
