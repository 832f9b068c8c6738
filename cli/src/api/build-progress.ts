/** Shows the progress of an image's build, from the lines of Docker's log. */
import { stripVTControlCharacters } from 'node:util';
import type { Architecture } from '@skep/contract';
import type { Context } from '../basics/context.ts';
import { exitCodes } from '../basics/exit-codes.ts';
import { CliError } from '../basics/failure.ts';
import { formatDuration, printable } from '../basics/terminal/format.ts';
import type { BuildSource } from './build-folder.ts';

const KEPT_LINES = 25;
const MAX_STEP_CHARACTERS = 110;
const REMINDER_MS = 30_000;
/** The line that begins a step: `Step 2/5 : RUN make` from the old builder, or `#6 [build 2/5] RUN make` from BuildKit. */
const stepPattern = /^(?:Step (\d+\/\d+) :|#\d+ \[([^\]]*\d+\/\d+)\]) (.*)/;

/** Prints each step of the Dockerfile when it begins. Other lines appear only if a step is slow or fails. */
export class BuildProgress {
  /** Whether the log comes from the builder that Docker uses without BuildKit. */
  usedOldBuilder = false;
  readonly #context: Context;
  readonly #title: string;
  readonly #startedAtMs: number;
  #stepBeganAtMs: number;
  readonly #lastLines: string[] = [];
  /** BuildKit repeats the line of a step whenever it turns back to that step's output. */
  readonly #shownSteps = new Set<string>();

  constructor(context: Context, { title }: BuildSource, architecture: Architecture) {
    this.#context = context;
    this.#title = title;
    this.#startedAtMs = context.host.clock.now();
    this.#stepBeganAtMs = this.#startedAtMs;
    context.output.note(`Building ${title} for ${architecture}.`);
  }

  add(rawLine: string): void {
    const line = printable(stripVTControlCharacters(rawLine).replaceAll('\t', ' ').trimEnd());
    if (line === '') return;
    if (/^Sending build context|^Step \d+\/\d+ :/.test(line)) this.usedOldBuilder = true;
    this.#lastLines.push(line);
    if (this.#lastLines.length > KEPT_LINES) this.#lastLines.shift();
    const [step, oldNumber, number = oldNumber, instruction] = stepPattern.exec(line) ?? [];
    if (step === undefined || this.#shownSteps.has(step)) return;
    this.#shownSteps.add(step);
    this.#stepBeganAtMs = this.#context.host.clock.now();
    this.#note(`${number}  ${instruction!.replace(/\s+/g, ' ')}`);
  }

  /** Waits for the build. Meanwhile it shows the latest line of a slow step, which may be stuck. */
  async during<Result>(build: Promise<Result>): Promise<Result> {
    const { clock } = this.#context.host;
    const remind = () => {
      const elapsedMs = clock.now() - this.#stepBeganAtMs;
      if (elapsedMs >= REMINDER_MS)
        this.#note(`  after ${formatDuration(elapsedMs)}: ${this.#lastLines.at(-1) ?? 'no output yet'}`);
      timer = clock.setTimer(REMINDER_MS, remind);
    };
    let timer = clock.setTimer(REMINDER_MS, remind);
    return build.finally(() => timer.cancel());
  }

  #note(text: string): void {
    const shortened = text.length > MAX_STEP_CHARACTERS ? `${text.slice(0, MAX_STEP_CHARACTERS)}…` : text;
    this.#context.output.note(`  ${shortened}`);
  }

  finish(): void {
    const elapsedMs = this.#context.host.clock.now() - this.#startedAtMs;
    this.#context.output.note(`Built ${this.#title} in ${formatDuration(elapsedMs)}.`);
  }

  /** Whether one of the last lines matches. */
  hasLine(pattern: RegExp): boolean {
    return this.#lastLines.some((line) => pattern.test(line));
  }

  /** Prints the end of the log, and returns the error that ends the command. */
  failure(advice = 'Correct its Dockerfile.'): CliError {
    const log = this.#lastLines;
    if (log.length > 0)
      this.#context.output.note(
        ['The log of the build ends with:', ...log.map((line) => `  | ${line}`)].join('\n'),
      );
    const message = `Skep could not build ${this.#title}, so it has started no node. ${advice}`;
    return new CliError('build-failed', exitCodes.inconclusive, message, { details: { log } });
  }
}
