/** One run of the client under test. A crash, or too much memory, fails the case. */

import type { Clock } from '@skep/host';
import type { Program, ProgramExit } from '@skep/linux';
import type { Exchange } from './exchange.ts';
import { interrupt, memoryOf } from './process-group.ts';

export const MIB = 1_024 * 1_024;
const MEMORY_INTERVAL_MS = 500;
/** The shell reports the signal that ended its command as 128 plus the signal's number. */
const crashes: Readonly<Record<number, string>> = {
  132: 'SIGILL',
  133: 'SIGTRAP',
  134: 'SIGABRT',
  135: 'SIGBUS',
  136: 'SIGFPE',
  139: 'SIGSEGV',
};
const reports: Readonly<Record<string, string>> = {
  'Segmentation fault': 'SIGSEGV',
  'Bus error': 'SIGBUS',
  'Illegal instruction': 'SIGILL',
};
/**
 * The messages of Python, Node, Java and Go for an uncaught stack overflow. These programs then exit with an ordinary
 * error code, so without the message the check would think that the client had rejected its input.
 */
const stackOverflow =
  /^(RecursionError: |RangeError: Maximum call stack|Exception in .*StackOverflowError|fatal error: stack overflow)/m;

export class Client {
  /** Undefined while the client runs. */
  exit: ProgramExit | undefined;
  readonly #program: Program;
  readonly #exchange: Exchange;
  #isKilled = false;

  constructor(program: Program, exchange: Exchange, clock: Clock, maxMemoryBytes: number) {
    this.#program = program;
    this.#exchange = exchange;
    void program.exited.then((exit) => {
      this.exit = exit;
      if (this.#isKilled) return;
      exchange.note('client', this.ending);
      const signal = crashes[exit.code ?? 0];
      if (signal) exchange.fail(`The client crashed with ${signal}.`);
      else if (this.hasFailed && stackOverflow.test(this.output))
        exchange.fail('The client crashed with a stack overflow.');
    });
    const watch = () => {
      if (this.exit) return;
      // A script around the client hides its exit code, but the script's shell still reports a crash.
      const crash = /^(Segmentation fault|Bus error|Illegal instruction)( \(core dumped\))?$/m.exec(
        this.output,
      );
      if (crash) return exchange.fail(`The client crashed with ${reports[crash[1]!]}.`);
      if (this.memoryBytes <= maxMemoryBytes) return void clock.setTimer(MEMORY_INTERVAL_MS, watch);
      exchange.fail(
        `The client used more than ${maxMemoryBytes / MIB} MiB of memory, so the check stopped it.`,
      );
      void this.kill();
    };
    watch();
  }

  get memoryBytes(): number {
    return memoryOf(this.#program.group!);
  }

  /** The end of stdout and stderr. */
  get output(): string {
    return this.#program.output();
  }

  /** For example "exited with code 1". */
  get ending(): string {
    return this.exit?.signal ? `was ended by ${this.exit.signal}` : `exited with code ${this.exit?.code}`;
  }

  /** Whether the client has ended by itself, and not with exit code 0. */
  get hasFailed(): boolean {
    return this.exit !== undefined && this.exit.code !== 0 && !this.#isKilled;
  }

  interrupt(): void {
    if (this.exit) return;
    this.#exchange.note('check → client', 'SIGINT (Ctrl-C)');
    interrupt(this.#program.group!);
  }

  /** Resolves when all of the client's processes are gone. */
  async kill(): Promise<void> {
    this.#isKilled = true;
    await this.#program.stop();
  }
}
