/** A command's output. With --json, standard output contains only JSON. Progress goes to standard error. */

/** The subset of `WriteStream` that tests replace. */
export interface Sink {
  write(text: string): unknown;
  readonly isTTY?: boolean;
  readonly columns?: number;
  readonly rows?: number;
}

export interface Output {
  readonly json: boolean;
  /** The stream for progress bars. */
  readonly progress: Sink;
  readonly colour: boolean;
  /** Whether a person at a terminal gets all output. If not, a log may keep it, so it must have no credential. */
  readonly isTerminal: boolean;
  /** Prints a line of the result to standard output. Does nothing with --json. */
  line(text: string): void;
  /** Prints a status message or warning to standard error. */
  note(text: string): void;
  /** Prints a JSON value to standard output. Does nothing without --json. */
  result(value: unknown): void;
  /** Whether `result` has printed a value. */
  readonly answered: boolean;
}

export interface OutputOptions {
  readonly json: boolean;
  readonly env: Readonly<Record<string, string | undefined>>;
}

/** `skep` as the start of a suggested command: in backticks, after a colon, or in an indented line or column. */
const suggestedCommand = /(?<=`|: | {2})skep (?=[a-z-])/g;

/** Adds `npx` to the suggested commands if npm started Skep. In a clone, the user's shell does not find `skep`. */
export function withNpx(text: string, env: OutputOptions['env']): string {
  const isStartedByNpm = /^['"]?skep\b|^node cli\/src\/main\.ts /.test(env.npm_lifecycle_script ?? '');
  return isStartedByNpm ? text.replace(suggestedCommand, 'npx skep ') : text;
}

/** Colour follows https://no-color.org and `TERM=dumb`. */
export function createOutput(streams: { stdout: Sink; stderr: Sink }, options: OutputOptions): Output {
  const { json, env } = options;
  const progress = streams.stderr;
  let answered = false;
  const isInCi = Boolean(env.CI) && env.CI !== 'false';
  return {
    json,
    progress,
    colour: progress.isTTY === true && !env.NO_COLOR && env.TERM !== 'dumb',
    // Some CI systems give their jobs a terminal.
    isTerminal: !json && !isInCi && streams.stdout.isTTY === true && progress.isTTY === true,
    line(text) {
      if (!json) streams.stdout.write(`${withNpx(text, env)}\n`);
    },
    note(text) {
      streams.stderr.write(`${withNpx(text, env)}\n`);
    },
    result(value) {
      if (!json) return;
      answered = true;
      streams.stdout.write(`${JSON.stringify(value)}\n`);
    },
    get answered() {
      return answered;
    },
  };
}
