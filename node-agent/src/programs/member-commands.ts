/** Runs the commands of `members` that the control API gives to this node, and repeats the command `leader`. */
import type { MemberRun, MembershipStatus, ProgramStatus, RunProgram } from '@skep/contract';
import { defined, messageOf } from '@skep/contract/unknown-values';
import { sleep } from '@skep/host/timing';
import type { ProgramSpec } from '@skep/linux';
import { tryWithin } from '../basics/trial.ts';
import type { MachineContext } from '../ports/service.ts';
import { endingOf } from './exits.ts';
import { printable } from './failure-text.ts';

const OUTPUT_CHARACTERS = 500;
const LEADER_LIMIT_MS = 10_000;
const leaderEveryMs = { lasting: 2_000, run: 500 };

/** The program beside which the commands run. */
interface MemberProgram {
  specOf(command: RunProgram['command'], more?: Readonly<Record<string, string>>): ProgramSpec;
  /** Whether the program has been ready, and still runs. */
  isRunning(): boolean;
}

export class MemberCommands {
  result: MembershipStatus['result'];
  readonly #context: MachineContext;
  readonly #program: MemberProgram;
  readonly #closing: AbortSignal;
  #command: RunProgram | undefined;
  #run: { readonly id: string; readonly end: AbortController } | undefined;
  #answer: { readonly isLeader: boolean; readonly askedAtMs: number } | undefined;
  #isAsking = false;

  constructor(context: MachineContext, program: MemberProgram, closing: AbortSignal) {
    this.#context = context;
    this.#program = program;
    this.#closing = closing;
  }

  /** Undefined while the program is down. */
  get leader(): ProgramStatus['leader'] {
    if (this.#answer === undefined || this.#command?.leader === undefined || !this.#program.isRunning())
      return undefined;
    return {
      isLeader: this.#answer.isLeader,
      agoMs: Math.round(this.#context.host.clock.now() - this.#answer.askedAtMs),
    };
  }

  /** A try that the control API has withdrawn ends at once, because another member may have got it. */
  update(command: RunProgram): void {
    this.#command = command;
    if (command.leader !== undefined && !this.#isAsking) void this.#askForLeader();
    const { memberRun } = command;
    if (memberRun?.id === this.#run?.id) return;
    this.#run?.end.abort();
    this.#run = memberRun && { id: memberRun.id, end: new AbortController() };
    if (memberRun) void this.#perform(memberRun, AbortSignal.any([this.#closing, this.#run!.end.signal]));
  }

  async #perform(
    { id, name, command, member, members, limitMs }: MemberRun,
    signal: AbortSignal,
  ): Promise<void> {
    const { log, reportNow } = this.#context;
    const spec = this.#program.specOf(command, { SKEP_MEMBER: member, SKEP_MEMBERS: members.join(' ') });
    const { problem, output } = await this.#runOnce(spec, limitMs, signal);
    if (signal.aborted) return;
    const lines = [
      `\`${name}\` for ${member} ${problem ?? 'has succeeded.'}`,
      ...output.split('\n').filter(Boolean),
    ];
    for (const line of lines) log.info('output', { line: `skep: ${line}` });
    const printed = output && ` It printed “${output}”.`;
    this.result = defined({ id, problem: problem && printable(problem + printed).slice(0, 700) });
    reportNow();
  }

  async #askForLeader(): Promise<void> {
    const { host, reportNow } = this.#context;
    this.#isAsking = true;
    while (this.#command!.leader !== undefined && !this.#closing.aborted) {
      const before = this.#answer?.isLeader;
      const askedAtMs = host.clock.now();
      const result =
        this.#program.isRunning() &&
        (await this.#runOnce(this.#program.specOf(this.#command!.leader), LEADER_LIMIT_MS, this.#closing));
      this.#answer = result ? { isLeader: result.problem === undefined, askedAtMs } : undefined;
      if (this.#answer?.isLeader !== before) reportNow();
      const pauseMs = leaderEveryMs[this.#command!.isLasting && result ? 'lasting' : 'run'];
      await sleep(host.clock, pauseMs, this.#closing).catch(() => undefined);
    }
    this.#isAsking = false;
  }

  /** `problem` continues a sentence about the command. Never rejects. */
  async #runOnce(
    spec: ProgramSpec,
    limitMs: number,
    signal: AbortSignal,
  ): Promise<{ problem?: string; output: string }> {
    const { host, groupPrograms } = this.#context;
    try {
      const command = await groupPrograms!.start(spec);
      const exit = await tryWithin(host.clock, limitMs, signal, () => command.exited).catch(() => undefined);
      await command.stop();
      const output = command.output().slice(-OUTPUT_CHARACTERS).trim();
      if (exit?.code === 0) return { output };
      return {
        problem: exit ? `ended with ${endingOf(exit)}.` : `did not end within ${limitMs / 1_000} s.`,
        output,
      };
    } catch (error) {
      return { problem: `could not run: ${messageOf(error)}`, output: '' };
    }
  }
}
