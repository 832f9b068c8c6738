/**
 * Performs the faults that can fail to happen: resets, and the user's own commands. Each one ends with the events
 * `fault-started` and `fault-finished`. docs/how-to/use-your-own-checks.md has the rules.
 */
import type { CustomFaultSettings, ProgramFault } from '@skep/contract';
import { scriptLimits } from '@skep/contract/cluster/script';
import { messageOf } from '@skep/contract/unknown-values';
import { sleep } from '@skep/host/timing';
import type { Program, ProgramSpec } from '@skep/linux';
import { tryWithin } from '../basics/trial.ts';
import type { MachineContext } from '../ports/service.ts';
import { endingOf } from './exits.ts';
import type { ListedProgram } from './node-lists.ts';
import { SideCommands } from './side-commands.ts';

const POLL_MS = 100;
const RETRY_MS = 1_000;
const OUTPUT_CHARACTERS = 300;

/** The program beside which the commands run. */
interface TestedProgram {
  /** Gives a script the variables and the folders of the program. */
  specOf(script: string): ProgramSpec;
  /** Whether the program has yet to start, to become ready or to resume. */
  isBusy(): boolean;
}

/** A fault that has declared an exit of the program. */
interface ExpectedExit {
  hasHappened: boolean;
  /** Resolves when the command `start` has ended. */
  readonly started: Promise<unknown>;
}

export class FallibleFaults {
  readonly #context: MachineContext;
  readonly #program: TestedProgram;
  readonly #closing: AbortSignal;
  readonly #commands: SideCommands;
  readonly #work = new Set<Promise<void>>();
  readonly #expectedExits = new Set<ExpectedExit>();
  #command: ListedProgram | undefined;

  /** `closing` kills the commands that still run. */
  constructor(context: MachineContext, program: TestedProgram, closing: AbortSignal) {
    this.#context = context;
    this.#program = program;
    this.#closing = closing;
    this.#commands = new SideCommands(context.host.clock);
  }

  /** Begins the faults that are new in this command. */
  update(command: ListedProgram): void {
    const known = new Set(this.#command?.faults.map(({ id }) => id));
    this.#command = command;
    for (const fault of command.faults.filter(({ id }) => !known.has(id))) {
      if (fault.kind === 'reset') this.#track(this.#reset(fault));
      if (fault.custom !== undefined) this.#track(this.#perform(fault, fault.custom));
    }
  }

  /**
   * Call this when the program has exited by itself. Returns undefined if no fault expects that. Otherwise the result
   * resolves when the program may start again, so that the command `start` can first change its data.
   */
  takeExit(): Promise<unknown> | undefined {
    const expected = [...this.#expectedExits].find(({ hasHappened }) => !hasHappened);
    if (expected !== undefined) expected.hasHappened = true;
    return expected?.started;
  }

  /** Resolves when no command is left. Abort `closing` first. */
  async close(): Promise<void> {
    await Promise.all(this.#work);
    await this.#commands.close();
  }

  #track(work: Promise<void>): void {
    // The work rejects only when the agent closes.
    const tracked = work.catch(() => undefined).then(() => void this.#work.delete(tracked));
    this.#work.add(tracked);
  }

  #emit(kind: 'fault-started' | 'fault-finished', { id }: ProgramFault, problem?: string): void {
    this.#closing.throwIfAborted();
    this.#context.emit({ kind, data: { fault: id, ...(problem && { problem: problem.toWellFormed() }) } });
    this.#context.reportNow();
  }

  async #reset(fault: ProgramFault): Promise<void> {
    const hosts = this.#command!.nodes.map(({ address }) => address);
    const problem = await this.#context.kernel!.resetConnections(hosts).then(({ reset, left }) => {
      if (reset > 0) return undefined;
      return left > 0
        ? 'Its kernel cannot reset connections, because it lacks CONFIG_INET_DIAG_DESTROY.'
        : 'It had no open TCP connection to another node.';
    }, messageOf);
    this.#emit('fault-started', fault, problem);
    this.#emit('fault-finished', fault);
  }

  async #perform(fault: ProgramFault, settings: CustomFaultSettings): Promise<void> {
    const background = new Set<Program>();
    try {
      await this.#followCommands(fault, settings, background);
    } finally {
      await Promise.all([...background].map((program) => program.stop()));
    }
  }

  /** `background` has the command `start` while one of its processes lives. They end with the fault. */
  async #followCommands(
    fault: ProgramFault,
    settings: CustomFaultSettings,
    background: Set<Program>,
  ): Promise<void> {
    const { clock } = this.#context.host;
    const { start, end, exits, limitMs = scriptLimits.defaultMs } = settings;
    const exit = { hasHappened: false, started: this.#run('start', start, limitMs, background) };
    if (exits) this.#expectedExits.add(exit);
    const startProblem = await exit.started;
    const sinceMs = clock.now();
    const isOver = () => {
      const latest = this.#command!.faults.find(({ id }) => id === fault.id);
      if (fault.isActive !== undefined)
        return !latest?.isActive && clock.now() >= sinceMs + (latest?.forMs ?? 0);
      // A command can fail just because the program has exited. That exit may still be on its way.
      return !exits || exit.hasHappened || clock.now() >= sinceMs + (startProblem ? RETRY_MS : limitMs);
    };
    if (exits) await this.#until(() => exit.hasHappened || isOver());
    const isDecided = !exits || exit.hasHappened;
    if (isDecided) this.#emit('fault-started', fault, exits ? undefined : startProblem);
    await this.#until(isOver);
    // A fault without a duration lasts as long as its processes.
    if (fault.isActive === undefined)
      await this.#until(() => background.size === 0 || clock.now() >= sinceMs + limitMs);
    const endProblem = end && (await this.#end(end, limitMs));
    // The program may exit until `end` has removed the cause.
    this.#expectedExits.delete(exit);
    if (!isDecided)
      this.#emit(
        'fault-started',
        fault,
        exit.hasHappened ? undefined : (startProblem ?? 'The program did not exit.'),
      );
    this.#emit('fault-finished', fault, endProblem);
  }

  /** Repeats the command. Other faults can make it fail, so only the time without any of them counts toward the limit. */
  async #end(command: string, limitMs: number): Promise<string | undefined> {
    const { clock } = this.#context.host;
    for (let calmSinceMs = clock.now(); ; ) {
      const wasDisturbed = this.#isDisturbed;
      const problem = await this.#run('end', command, limitMs);
      if (wasDisturbed || this.#isDisturbed) calmSinceMs = clock.now();
      if (problem === undefined || clock.now() >= calmSinceMs + limitMs) return problem;
      await sleep(clock, RETRY_MS, this.#closing);
    }
  }

  get #isDisturbed(): boolean {
    return this.#command!.hasActiveFaults || this.#program.isBusy();
  }

  /** Says why the command failed, or resolves with undefined. Never rejects. `background` collects its processes. */
  async #run(
    name: string,
    command: string,
    limitMs: number,
    background?: Set<Program>,
  ): Promise<string | undefined> {
    const { host, groupPrograms, log } = this.#context;
    try {
      const { program, exited } = await this.#commands.start(groupPrograms!, this.#program.specOf(command));
      background?.add(program);
      const logged = program.exited.then(() => {
        background?.delete(program);
        const output = program.output().trim().slice(-scriptLimits.outputCharacters);
        for (const line of output.split('\n').filter(Boolean))
          log.info('output', { line: `fault ${name}: ${line}` });
        return output;
      });
      const exit = await tryWithin(host.clock, limitMs, this.#closing, () => exited).catch(() =>
        program.stop().then(() => undefined),
      );
      if (exit?.code === 0) return undefined;
      const ending = exit ? `ended with ${endingOf(exit)}` : `was killed after ${limitMs / 1_000} s`;
      const lastWords = (await logged).slice(-OUTPUT_CHARACTERS).replace(/[\s\p{C}]+/gu, ' ');
      return `The command ${name} ${ending}.${lastWords && ` Its output ends with: ${lastWords}`}`;
    } catch (error) {
      return `The command ${name} could not run: ${messageOf(error).slice(0, OUTPUT_CHARACTERS)}`;
    }
  }

  async #until(condition: () => boolean): Promise<void> {
    while (!condition()) await sleep(this.#context.host.clock, POLL_MS, this.#closing);
  }
}
