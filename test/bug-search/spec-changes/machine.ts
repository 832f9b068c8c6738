/** A machine without processes. It has the agent's real state machine, and plays the program that its settings name. */
import type { Report, RunProgram } from '@skep/contract';
import type { FakeAgent } from '@skep/control-api/testing';
import { ProgramLife } from '../../../node-agent/src/programs/life.ts';
import type { LifeInput, LifeOutput } from '../../../node-agent/src/programs/life-step.ts';

export class Machine {
  readonly agent: FakeAgent;
  readonly slot: string;
  /** The settings of the program's latest start. The image is that of the machine. */
  started: RunProgram | undefined;
  readonly #life = new ProgramLife({ firstStart: 1, scrapeEveryMs: 1_000 });
  #command: RunProgram | undefined;
  #hasJoined = false;
  #nowMs = 0;

  constructor(agent: FakeAgent) {
    this.agent = agent;
    this.slot = agent.id.slot;
  }

  get isReady(): boolean {
    return this.#isProgram ? this.#life.state === 'ready' : this.#hasJoined;
  }

  get #isProgram(): boolean {
    return this.agent.launched.config.programGroup !== undefined;
  }

  /** Lets the program run until `nowMs`, and reports once. Resolves with true if the machine must end. */
  async act(nowMs: number): Promise<boolean> {
    this.#nowMs = nowMs;
    if (!this.#hasJoined) await this.agent.join();
    this.#hasJoined = true;
    this.#step({ kind: 'timer' });
    const fields: Partial<Report> = this.#isProgram
      ? { program: { ...this.#life.status(), metrics: {} } }
      : {};
    const state = this.#isProgram && !this.#life.hasBeenReady ? 'joined' : 'serving';
    const { commands = [] } = await this.agent.report(state, { term: 1, ringVersion: 1_000, fields });
    for (const command of commands) {
      if (command.kind !== 'run-program') continue;
      this.#command = command;
      this.#step({ kind: 'command', command });
    }
    return commands.some(({ kind }) => kind === 'stop');
  }

  #step(input: LifeInput): void {
    for (const output of this.#life.step(this.#nowMs, input)) this.#perform(output);
  }

  #perform(output: LifeOutput): void {
    const { start } = this.#life;
    if (output.kind === 'task') {
      if (output.task.kind === 'launch')
        this.started = { ...this.#command!, image: this.agent.launched.config.image };
      this.#step({ kind: 'task-done' });
    } else if (output.kind === 'check-ready') {
      const crashes = this.started!.command === 'crash' || this.started!.image === 'crash';
      this.#step(
        crashes ? { kind: 'exited', start, exit: { code: 1, signal: null } } : { kind: 'checked', start },
      );
    }
  }
}
