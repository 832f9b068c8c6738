/**
 * Starts scripts and the commands of faults. As in a shell, the processes that such a command leaves behind live on after it has
 * exited with 0. They end with the agent.
 */
import type { Clock } from '@skep/host';
import { sleep } from '@skep/host/timing';
import type { Program, ProgramExit, ProgramSpec, Programs } from '@skep/linux';

/** The processes that a command has left behind keep its pipes open, so its last output gets this long to arrive. */
const OUTPUT_MS = 1_000;

export interface SideCommand {
  /** All its processes. */
  readonly program: Program;
  /** Resolves when the command itself has exited. */
  readonly exited: Promise<ProgramExit>;
  /** The same, but also waits for its output. */
  readonly finished: Promise<ProgramExit>;
  hasProcesses(): boolean;
}

export class SideCommands {
  readonly #clock: Clock;
  readonly #living = new Set<Program>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Rejects like `Programs.start`. */
  async start(programs: Programs, spec: ProgramSpec): Promise<SideCommand> {
    const { promise, resolve: onCommandExit } = Promise.withResolvers<ProgramExit>();
    const program = await programs.start({ ...spec, mayDetach: true, onCommandExit });
    const exited = Promise.race([promise, program.exited]);
    const ended = new AbortController();
    this.#living.add(program);
    void program.exited.then(() => {
      this.#living.delete(program);
      ended.abort();
    });
    const finished = exited.then(async (exit) => {
      if (exit.code !== 0) return program.exited;
      await sleep(this.#clock, OUTPUT_MS, ended.signal).catch(() => undefined);
      return exit;
    });
    return { program, exited, finished, hasProcesses: () => this.#living.has(program) };
  }

  async close(): Promise<void> {
    await Promise.all([...this.#living].map((program) => program.stop()));
  }
}
