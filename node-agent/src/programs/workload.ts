/**
 * This node's part of a workload. It runs the user's two commands beside the program, and sends each result to the
 * journal. The run judges the history, in experiments/src/judge/workload.
 */
import type { WorkloadCounts, WorkloadState } from '@skep/contract';
import {
  differenceOf,
  firstCountOf,
  fromRanges,
  makeValue,
  type NodeEntry,
  type ReadEntry,
  sampleOfValues,
  valuesInText,
  valuesOfAllRuns,
} from '@skep/contract/study/history';
import { messageOf } from '@skep/contract/unknown-values';
import { toHex } from '@skep/host/bytes';
import { sleep } from '@skep/host/timing';
import type { Program, ProgramSpec } from '@skep/linux';
import type { MachineContext } from '../ports/service.ts';
import { ClockOffset } from './clock-offset.ts';
import { CommandPool, type CommandResult } from './command-pool.ts';
import type { ListedProgram } from './node-lists.ts';
import { type Kind, Pace } from './workload-pace.ts';

const ADDS_PER_READ = 3;
/** Short sleeps let a node with a low rate notice the next phase, or the end of an operation, in time. */
const POLL_MS = 100;
const FLUSH_MS = 500;
const OUTPUT_CHARACTERS = 120;
/** The longest text that an event can have. */
const EVENT_CHARACTERS = 2_000;

interface Operation {
  readonly kind: Kind;
  readonly sinceMs: number;
  readonly kill: AbortController;
  /** See `AddEntry`. */
  readonly delay: { heldMs: number; skipped: number } | undefined;
  finished?: Promise<void>;
}

/** The program beside which the commands run. */
interface TestedProgram {
  /** Gives a script the variables and the folders of the program. */
  specOf(script: string): ProgramSpec;
  readAssertions(): Promise<void>;
}

export class Workload {
  readonly counts: WorkloadCounts = { acknowledged: 0, unknown: 0, reads: 0 };
  /** Set on a lasting cluster, where each run has its own workload. */
  readonly runKey: string | undefined;
  readonly #context: MachineContext;
  readonly #program: TestedProgram;
  readonly #pool: CommandPool;
  /** Differs between runs. Otherwise data that an earlier run has left behind could hide a loss. */
  readonly #prefix: string;
  readonly #offset = new ClockOffset();
  readonly #open = new Set<Operation>();
  readonly #paces = { add: new Pace('add'), read: new Pace('read') };
  readonly #closing = new AbortController();
  readonly #running: Promise<unknown>;
  #command: ListedProgram;
  #lastRead: ReadonlySet<string> = new Set();
  #valuesUsed: number;
  #hasPower = true;
  #phaseSinceMs: number;
  /** When the node ended its adds, and began its final reads. */
  #stoppedMs: number | undefined;
  /** The start of the newest add that was acknowledged. */
  #acknowledgedSinceMs = -Infinity;
  /** When the adds stop for a quiet recovery. */
  #quietFromMs = Infinity;
  /** Lines of the history that are not in an event yet. */
  #unsent = '';

  /** Starts at once. */
  constructor(context: MachineContext, command: ListedProgram, program: TestedProgram) {
    const { host, config, groupPrograms } = context;
    this.#context = context;
    this.#program = program;
    this.#command = command;
    this.#phaseSinceMs = host.clock.now();
    const { run } = this.#state;
    this.runKey = run?.key;
    this.#valuesUsed = firstCountOf(config.generation);
    const hash = host.compute.hash('sha256', new TextEncoder().encode(run?.key ?? config.clusterUid));
    this.#prefix = `v${toHex(hash).slice(0, 6)}`;
    this.#pool = new CommandPool(groupPrograms!, (script) => {
      const spec = program.specOf(script);
      return { ...spec, env: { ...spec.env, SKEP_ADD: this.#state.add, SKEP_READ: this.#state.read } };
    });
    this.#running = Promise.all([
      this.#run(),
      this.#offset.follow(context, this.#closing.signal),
      this.#keepFlushing(),
      run && this.#sleep(run.limitMs).then(() => this.#closing.abort()),
    ]);
  }

  update(command: ListedProgram): void {
    if (command.workload!.phase !== this.#state.phase) this.#phaseSinceMs = this.#context.host.clock.now();
    this.#command = command;
    const { addsForMs = Infinity } = this.#state;
    this.#quietFromMs = Math.min(this.#quietFromMs, this.#context.host.clock.now() + addsForMs);
    if (this.#state.phase === 'done') this.#closing.abort();
  }

  /** The shells in which the commands run. */
  get shells(): Program[] {
    return this.#pool.shells;
  }

  /** Without power, the node runs no commands. Resolves when the open ones have been killed. */
  async setPower(hasPower: boolean): Promise<void> {
    this.#hasPower = hasPower;
    if (!hasPower) await this.#killAll();
  }

  /** Kills the open operations. Resolves when their results are in the outbox. */
  async close(): Promise<void> {
    this.#closing.abort();
    await this.#running;
  }

  get #state(): WorkloadState {
    return this.#command.workload!;
  }

  async #run(): Promise<void> {
    while (!this.#offset.isKnown) {
      if (!(await this.#sleep(FLUSH_MS / 10))) return;
    }
    const { clock } = this.#context.host;
    const isAdding = () => this.#isAdding();
    const addEveryMs = () => {
      const { nodes, group } = this.#command;
      return (1_000 * Math.max(1, nodes.filter((node) => node.group === group).length)) / this.#state.rate;
    };
    await Promise.all([
      this.#repeat('add', addEveryMs, isAdding),
      this.#repeat('read', () => ADDS_PER_READ * addEveryMs(), isAdding),
    ]);
    const stoppedMs = clock.now();
    this.#stoppedMs = stoppedMs;
    await this.#killAll();
    this.#record({ kind: 'stop', ...this.#timing(stoppedMs, clock.now()) });
    await this.#repeat(
      'read',
      () => Infinity,
      () => true,
    );
    await this.#killAll();
    await this.#flush();
  }

  /** Whether this phase still needs an acknowledged add. One that began in an earlier phase does not count. */
  #isRetrying(): boolean {
    const { phase } = this.#state;
    return (
      (phase === 'first-adds' || phase === 'final-adds') && this.#acknowledgedSinceMs < this.#phaseSinceMs
    );
  }

  /** The node measures `retryMs` itself, so that a late command cannot shorten its tries. */
  #isAdding(): boolean {
    const { phase, retryMs } = this.#state;
    if (phase !== 'final-adds') return phase !== 'final-reads';
    return this.#isRetrying() && this.#context.host.clock.now() < this.#phaseSinceMs + retryMs;
  }

  /** The run needs reads to start and to end. A node cannot know whether its reads are good enough for that. */
  #needs(kind: Kind): boolean {
    if (kind === 'add') return this.#isRetrying();
    return ['first-adds', 'quiet-reads'].includes(this.#state.phase) || this.#stoppedMs !== undefined;
  }

  #isQuiet(kind: Kind): boolean {
    const isDue = this.#context.host.clock.now() >= this.#quietFromMs;
    return kind === 'add' && isDue && this.#state.phase !== 'final-adds';
  }

  async #repeat(kind: Kind, intervalMs: () => number, goesOn: () => boolean): Promise<void> {
    const { clock, random } = this.#context.host;
    const pace = this.#paces[kind];
    let jitter = 1;
    let heldMs = 0;
    const demand = () => ({
      phase: this.#state.phase,
      phaseSinceMs: this.#stoppedMs ?? this.#phaseSinceMs,
      isNeeded: this.#needs(kind),
      intervalMs: jitter * intervalMs(),
    });
    const mayAct = () => this.#hasPower && !this.#isQuiet(kind);
    const waitMs = () => (mayAct() ? pace.dueAtMs(demand()) - clock.now() : Infinity);
    while ((await this.#sleep(Math.min(POLL_MS, waitMs()))) && goesOn()) {
      // An open add could arrive after the last fault, and make the store repair itself.
      for (const each of this.#open) if (this.#isQuiet(each.kind)) each.kill.abort();
      if (mayAct()) heldMs = Math.max(heldMs, Math.round(pace.heldMs(demand(), clock.now())));
      if (waitMs() > 0) continue;
      // The intervals vary, so that the nodes do not act in step.
      jitter = 0.5 + random.float();
      const delay = heldMs > 0 ? { heldMs, skipped: Math.floor(heldMs / intervalMs()) } : undefined;
      heldMs = 0;
      const operation: Operation = { kind, sinceMs: clock.now(), kill: new AbortController(), delay };
      pace.start(operation.sinceMs);
      this.#open.add(operation);
      operation.finished = this.#perform(operation).finally(() => this.#open.delete(operation));
    }
  }

  async #perform({ kind, sinceMs, kill, delay }: Operation): Promise<void> {
    const { clock } = this.#context.host;
    if (kind === 'add') this.#valuesUsed += 1;
    const value = kind === 'add' ? makeValue(this.#prefix, this.#command.index, this.#valuesUsed) : '';
    const timeout = clock.setTimer(this.#state.timeoutMs, () => kill.abort());
    let beganMs = sinceMs;
    const { code, stdout, stderr } = await this.#pool
      .run(`SKEP_${kind.toUpperCase()}`, value, kill.signal, () => {
        beganMs = clock.now();
      })
      .catch((error): CommandResult => ({ code: null, stdout: '', stderr: messageOf(error) }));
    timeout.cancel();
    this.#paces[kind].end(sinceMs, clock.now(), code === 0);
    const result = { ...this.#timing(beganMs, clock.now()), code, output: excerptOf(stdout, stderr) };
    if (kind === 'add') {
      this.counts[code === 0 ? 'acknowledged' : 'unknown'] += 1;
      if (code === 0) this.#acknowledgedSinceMs = Math.max(this.#acknowledgedSinceMs, beganMs);
      this.#record({ kind, value, ...result, ...delay });
    } else if (code === 0) {
      const values = valuesInText(this.#prefix, stdout);
      const difference = differenceOf(this.#lastRead, values, this.#state.keepsOrder);
      this.#record({ kind, ...result, ...difference, ...this.#olderIn(stdout) });
      this.counts.reads += 1;
      this.#lastRead = new Set(values);
    } else this.#record({ kind, ...result });
  }

  /** Only the first read and the final ones look for the values of earlier runs, because there may be many. */
  #olderIn(output: string): Pick<ReadEntry, 'older' | 'lacksOlder'> {
    const { run, phase, older } = this.#state;
    const found = () => new Set(valuesOfAllRuns(output).filter((value) => !value.startsWith(this.#prefix)));
    if (run && phase === 'first-adds' && this.counts.reads === 0) return { older: sampleOfValues(found()) };
    if (older === undefined || this.#stoppedMs === undefined) return {};
    const lacking = [...new Set(fromRanges(older)).difference(found())];
    return { lacksOlder: { count: lacking.length, first: lacking[0] } };
  }

  async #killAll(): Promise<void> {
    const open = [...this.#open];
    // The pool comes first. Otherwise each operation would kill its own shell.
    const killed = this.#pool.killAll();
    for (const { kill } of open) kill.abort();
    await Promise.all([killed, ...open.map(({ finished }) => finished)]);
  }

  #timing(beganMs: number, endedMs: number) {
    const offset = this.#offset;
    const clockErrorMs = Math.ceil(Math.max(offset.errorAt(beganMs), offset.errorAt(endedMs)));
    return { beganMs: offset.convert(beganMs), endedMs: offset.convert(endedMs), clockErrorMs };
  }

  #record(entry: NodeEntry): void {
    // With only ASCII, an event can end anywhere in the text.
    const escaped = (letter: string) => `\\u${letter.charCodeAt(0).toString(16).padStart(4, '0')}`;
    this.#unsent += `${JSON.stringify(entry).replace(/[^ -~]/g, escaped)}\n`;
  }

  async #keepFlushing(): Promise<void> {
    while (await this.#sleep(FLUSH_MS)) await this.#flush();
  }

  async #flush(): Promise<void> {
    const text = this.#unsent;
    this.#unsent = '';
    // The run may end as soon as it has these lines, so the assertions of their commands must come first.
    await this.#program.readAssertions();
    const ofRun = this.runKey === undefined ? {} : { runKey: this.runKey };
    for (let at = 0; at < text.length; at += EVENT_CHARACTERS)
      this.#context.emit({
        kind: 'workload-history',
        data: { text: text.slice(at, at + EVENT_CHARACTERS), ...ofRun },
      });
  }

  /** Returns false if the workload closes meanwhile. */
  async #sleep(ms: number): Promise<boolean> {
    const { signal } = this.#closing;
    await sleep(this.#context.host.clock, Math.max(1, ms), signal).catch(() => undefined);
    return !signal.aborted;
  }
}

/** The start of stdout and the end of stderr, because a program prints the reason for its failure last. */
function excerptOf(stdout: string, stderr: string): string {
  const start = stdout.length > OUTPUT_CHARACTERS ? `${stdout.slice(0, OUTPUT_CHARACTERS)}…` : stdout;
  const end = stderr.length > OUTPUT_CHARACTERS ? `…${stderr.slice(-OUTPUT_CHARACTERS)}` : stderr;
  return `${start}${end}`.trim();
}
