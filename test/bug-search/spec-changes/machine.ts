/** A machine without processes. It has the agent's real state machine, and plays the program that its settings name. */
import type {
  AgentEvent,
  DiskUsage,
  Download,
  NodeEvent,
  ProgramStatus,
  Report,
  RunProgram,
} from '@skep/contract';
import type { FakeAgent } from '@skep/control-api/testing';
import { ProgramLife } from '../../../node-agent/src/programs/life.ts';
import type { LifeInput, LifeOutput } from '../../../node-agent/src/programs/life-step.ts';
import type { Etcd } from './etcd.ts';
import { MachineMembers, type ModelDisk } from './machine-members.ts';

/**
 * The commands of bad programs. `crash` fails at once, and `crash late` after 15 s. `hang` stops answering after 3 s, and `exit` ends
 * with 0 at that time. `break quorum` then makes all checks of its group fail. The command `quorum` is good, but
 * it is ready only while most of its group runs. No machine can pull the image `missing`. The check `ask` needs a running program.
 * The command `etcd` plays the model in etcd.ts.
 */
export const badCommands = ['crash', 'crash late', 'hang', 'exit', 'break quorum'];

export interface Surroundings {
  readonly disk: ModelDisk | undefined;
  readonly etcd: Etcd;
  /** Otherwise it reports only its failures, which makes long tests quicker. */
  readonly tellsAllEvents: boolean;
  digestOf(machine: Machine): string | undefined;
  /** The machines of this one's group, with itself. */
  group(): Machine[];
  /** The size of its group that the command `quorum` assumes. By default, the number of machines. */
  quorumSize(): number | undefined;
  /** Called just before the control API stops a program that is ready. */
  onReadyStop(): void;
  /** Called when the program starts. */
  onLaunch(): void;
  usageOf(machine: Machine): DiskUsage | undefined;
  /** The time that the pull of an image takes. */
  pullMs(): number;
}

export class Machine {
  readonly agent: FakeAgent;
  readonly slot: string;
  readonly disk: ModelDisk | undefined;
  readonly members: MachineMembers;
  /** The settings of the program's latest start, with the image that the machine then had. */
  started: RunProgram | undefined;
  isRunning = false;
  readonly #life = new ProgramLife({ scrapeEveryMs: 1_000 });
  #command: RunProgram | undefined;
  /** The image in use, and the one before it. */
  images: (string | undefined)[];
  #pulled: string | undefined;
  /** The pull in progress. Without `update`, the state machine waits for it. */
  #pull: (Download & { update?: number | undefined; endMs: number }) | undefined;
  #download: ProgramStatus['download'];
  #hasJoined = false;
  #events: AgentEvent[] = [];
  #eventCount = 0;
  #nowMs = 0;
  #startedAtMs = 0;
  /** Since when the control API has known that the program is not ready. */
  notReadySinceMs = Infinity;
  readonly #surroundings: Surroundings;

  constructor(agent: FakeAgent, surroundings: Surroundings) {
    this.#surroundings = surroundings;
    this.agent = agent;
    this.slot = agent.id.slot;
    this.images = [agent.launched.config.image];
    const { disk, etcd } = surroundings;
    this.disk = disk;
    this.members = new MachineMembers(disk, {
      run: (command) => etcd.run(this, command),
      leads: () => (['ready', 'unready'].includes(this.#life.state) ? etcd.leader === this.slot : undefined),
    });
  }

  get isReady(): boolean {
    return this.#isProgram ? this.#life.state === 'ready' : this.#hasJoined;
  }

  get hasJoined(): boolean {
    return this.#hasJoined;
  }

  get #isProgram(): boolean {
    return this.agent.launched.config.role === 'program';
  }

  /** Lets the program run until `nowMs`, and reports once. Resolves with true if the machine must end. */
  async act(nowMs: number): Promise<boolean> {
    this.#nowMs = nowMs;
    // The control API has decided on the basis of the last report.
    const wasReady = this.isReady;
    if (!this.#hasJoined) await this.agent.join();
    this.#hasJoined = true;
    this.#endIfDue();
    this.#finishPull();
    this.#step({ kind: 'timer' });
    const [image] = this.images;
    const imageDigest = this.#surroundings.digestOf(this);
    const ofMembers = this.agent.version && this.members.act(nowMs);
    const status = {
      ...this.#life.status(nowMs),
      ...ofMembers,
      image,
      imageDigest,
      download: this.#download,
    };
    const fields: Partial<Report> = this.#isProgram
      ? { program: { ...status, metrics: {}, disk: this.#surroundings.usageOf(this) } }
      : {};
    const state = this.#isProgram && !this.#life.hasStartedUp ? 'joined' : 'serving';
    const { commands = [], eventsTaken } = await this.agent.report(state, {
      term: 1,
      ringVersion: 1_000,
      fields,
      events: this.#events,
    });
    this.#events = this.#events.filter(({ sequence }) => sequence > eventsTaken);
    const isWell = this.isReady || this.#life.state === 'exited';
    this.notReadySinceMs = isWell ? Infinity : Math.min(nowMs, this.notReadySinceMs);
    for (const command of commands) {
      const stops =
        command.kind === 'stop' ||
        (command.kind === 'run-program' &&
          (command.specVersion !== this.started?.specVersion || command.heldFor));
      const isByOperator = command.kind === 'run-program' && command.desired?.isStopped;
      if (stops && wasReady && this.#isProgram && !isByOperator) this.#surroundings.onReadyStop();
      if (command.kind !== 'run-program') continue;
      if (this.agent.version) await this.members.follow(command);
      this.#command = command;
      this.#step({ kind: 'command', command });
      const { next } = command;
      const isKnown = [this.#pull?.update, this.#download?.update].includes(next?.update);
      if (next && !isKnown && (this.#pull === undefined || this.#pull.update)) this.#beginPull(next);
    }
    return commands.some(({ kind }) => kind === 'stop');
  }

  #beginPull(wanted: Download): void {
    const isThere =
      !this.agent.launched.config.imageKey || [...this.images, this.#pulled].includes(wanted.image);
    this.#pull = { ...wanted, endMs: this.#nowMs + (isThere ? 0 : this.#surroundings.pullMs()) };
    this.#finishPull();
  }

  #finishPull(): void {
    if (this.#pull === undefined) return;
    const { image, specVersion, update, endMs } = this.#pull;
    const isAbandoned = update === undefined && specVersion !== this.#command!.specVersion;
    if (this.#nowMs < endMs && !isAbandoned) return;
    const problem = image === 'missing' && !this.images.includes(image) ? 'not found' : undefined;
    if (update !== undefined || problem) this.#download = { specVersion, update, problem };
    if (update === undefined && problem && !isAbandoned) return;
    this.#pull = undefined;
    if (!problem && !isAbandoned) this.#pulled = image;
    if (update !== undefined) return;
    if (!isAbandoned && this.agent.launched.config.imageKey && image !== this.images[0])
      this.images = [image, this.images[0]];
    this.#step({ kind: 'task-done' });
  }

  crashProgram(): void {
    this.#step({ kind: 'exited', start: this.#life.start, exit: { code: 1, signal: null } });
  }

  #step(input: LifeInput): void {
    if (input.kind === 'exited') this.isRunning = false;
    for (const output of this.#life.step(this.#nowMs, input)) this.#perform(output);
  }

  /** Undefined while the program is down. */
  get #behaviour(): unknown {
    if (!this.isRunning || this.#life.state === 'paused') return undefined;
    return this.started?.image === 'crash' ? 'crash' : this.started?.command;
  }

  #endIfDue(): void {
    if (this.#behaviour === 'etcd' && this.#surroundings.etcd.isObsolete(this.disk!)) this.crashProgram();
    const endsAfterMs = { crash: 0, 'crash late': 15_000, exit: 3_000 }[String(this.#behaviour)] ?? Infinity;
    const exit = { code: this.#behaviour === 'exit' ? 0 : 1, signal: null };
    if (this.#nowMs - this.#startedAtMs >= endsAfterMs)
      this.#step({ kind: 'exited', start: this.#life.start, exit });
  }

  /** Says why the check fails. */
  #check(): string | undefined {
    if (this.started?.command === 'etcd') return this.#surroundings.etcd.check(this);
    const own = this.#behaviour;
    const group = this.#surroundings.group().map((machine) => machine.#behaviour);
    const actsAs = (behaviour: string) => (machine: Machine) =>
      machine.#behaviour === behaviour && this.#nowMs - machine.#startedAtMs >= 3_000;
    if (actsAs('hang')(this) || (!this.isRunning && this.started?.ready?.command === 'ask'))
      return 'no answer';
    if (this.#surroundings.group().some(actsAs('break quorum'))) return 'no quorum';
    // Only an operator can undo this one, because an update must not stop the last ready node.
    if (own !== 'break others' && group.includes('break others')) return 'no quorum';
    const working = group.filter((each) => each !== undefined && each !== 'hang');
    const size = this.#surroundings.quorumSize() ?? group.length;
    return own === 'quorum' && size > 0 && working.length * 2 <= size ? 'no quorum' : undefined;
  }

  #tell(event: NodeEvent): void {
    this.#eventCount += 1;
    this.#events.push({ ...event, sequence: this.#eventCount, lamport: 1 });
  }

  #perform(output: LifeOutput): void {
    const { start } = this.#life;
    if (output.kind === 'check-ready') this.#step({ kind: 'checked', start, missing: this.#check() });
    if (output.kind === 'recheck') this.#step({ kind: 'rechecked', start, missing: this.#check() });
    if (output.kind === 'failed') {
      const { cause, problem } = output.failure;
      this.#tell({ kind: 'program-failed', data: { cause, message: `It ${problem}.` } });
    }
    if (output.kind === 'event' && this.#surroundings.tellsAllEvents) this.#tell(output.event);
    if (output.kind !== 'task') return;
    if (output.task.kind === 'fetch-files') {
      this.#beginPull(this.#command!);
      return;
    }
    if (output.task.kind === 'stop') this.isRunning = false;
    if (output.task.kind === 'launch') {
      this.isRunning = true;
      this.started = { ...this.#command!, image: this.images[0] };
      this.#startedAtMs = this.#nowMs;
      this.#surroundings.onLaunch();
      if (this.#behaviour === 'etcd' && !this.#surroundings.etcd.start(this)) this.crashProgram();
      this.#endIfDue();
    }
    this.#step({ kind: 'task-done' });
  }
}
