/** One start of a user's program: it waits until the program is ready, reads its metrics, and notices its end. */
import type { OwnValue, RunProgram } from '@skep/contract';
import { strategyLimits } from '@skep/contract/cluster/strategy';
import { messageOf } from '@skep/contract/unknown-values';
import { readAtMost } from '@skep/p2p-core/bytes';
import { sleep } from '@skep/p2p-core/timing';
import type { MachineContext } from '../services/service.ts';
import { tryWithin } from '../services/trial.ts';
import type { Assertions } from './assertions.ts';
import { type OutputListener, ProgramOutput, sumOfSeries } from './output.ts';
import type { Program, ProgramSpec } from './programs.ts';

/** A program without `ready` is ready when it has run for this long. */
const DEFAULT_READY_MS = 1_000;
/** A command costs more than the other checks, so it runs less often. */
const [READY_POLL_MS, COMMAND_POLL_MS] = [100, 250];
const [REGULAR_PRINTS, BURST_MS] = [5, 50];
const ASSERTION_POLL_MS = 250;
const PROBE_TIMEOUT_MS = 2_000;
const COMMAND_TIMEOUT_MS = 10_000;
const MAX_SCRAPE_BYTES = 8 * 2 ** 20;
const logEnd = { lines: 15, characters: 1_400 };
const REPLACED_USER =
  ' Its image ran as user 10001, because AWS and restricted Kubernetes namespaces allow no other.' +
  ' If it lacks a permission, let it write only to $SKEP_DATA, or use a namespace that allows the baseline standard.';

export interface StartOptions extends Pick<OutputListener, 'onMetrics' | 'onObservation'> {
  readonly command: RunProgram;
  /** Returns a command with the variables and the folders of the program. */
  specOf(command: RunProgram['command'], more?: ProgramSpec['env']): ProgramSpec;
  readonly assertions: Assertions;
  readonly assertionFile: string;
  /** Not called after `stop`. A failure has a message for the user, and its processes are being killed. */
  onState(state: 'ready' | 'exited' | 'failed', message?: string): void;
}

export class ProgramStart {
  readonly #context: MachineContext;
  readonly #options: StartOptions;
  readonly #end = new AbortController();
  readonly #output: ProgramOutput;
  #program: Program | undefined;
  /** Resolves when the last output and the last assertions have been read. */
  #finished: Promise<void> | undefined;
  #scraped: Record<string, number> = {};
  #hasPrintedReady = false;
  #isReady = false;
  #pausedAtMs: number | undefined;
  /** The time in pauses, which does not count as time to become ready. */
  #pausedMs = 0;
  /** The times at which the program printed values. A burst counts once. */
  readonly #prints = { count: 0, lastMs: 0, longestGapMs: 0 };

  constructor(context: MachineContext, options: StartOptions) {
    this.#context = context;
    this.#options = options;
    const readyText = options.command.ready?.log;
    this.#output = new ProgramOutput(context.host.clock, {
      onPrinted: (line) => {
        if (readyText !== undefined && line.includes(readyText)) this.#hasPrintedReady = true;
      },
      onMetrics: () => {
        this.#notePrint();
        options.onMetrics();
      },
      onObservation: (name, value) => {
        this.#notePrint();
        return options.onObservation(name, value);
      },
      onLine: (line) => context.log.info('output', { line }),
      onEvent: (message) => context.emit({ kind: 'program-event', data: { message } }),
      onProblem: (problem) => this.#fail(problem),
    });
  }

  get metrics(): Record<string, OwnValue> {
    const metrics = Object.entries({ ...this.#scraped, ...Object.fromEntries(this.#output.metrics) });
    return Object.fromEntries(metrics.slice(0, strategyLimits.metrics));
  }

  /** See `ProgramStatus.overdueMs`. */
  get overdueMs(): number | undefined {
    const { count, lastMs, longestGapMs } = this.#prints;
    return count < REGULAR_PRINTS
      ? undefined
      : Math.max(0, Math.round(this.#awakeMs() - lastMs - 3 * longestGapMs));
  }

  /** A clock that stands still during a pause. */
  #awakeMs(): number {
    return (this.#pausedAtMs ?? this.#context.host.clock.now()) - this.#pausedMs;
  }

  #notePrint(): void {
    const [prints, nowMs] = [this.#prints, this.#awakeMs()];
    if (prints.count > 0 && nowMs - prints.lastMs < BURST_MS) return;
    if (prints.count++ > 0) prints.longestGapMs = Math.max(prints.longestGapMs, nowMs - prints.lastMs);
    prints.lastMs = nowMs;
  }

  /** False once the program has exited, has failed or is stopping. */
  get isRunning(): boolean {
    return !this.#end.signal.aborted;
  }

  get isPaused(): boolean {
    return this.isRunning && this.#pausedAtMs !== undefined;
  }

  /** Resolves when the first process exists. Never rejects. */
  async launch(): Promise<void> {
    const { command, specOf, onState, assertions, assertionFile } = this.#options;
    const fail = (error: unknown) => this.#fail(`could not run: ${messageOf(error)}`);
    const onOutput: ProgramSpec['onOutput'] = (chunk, stream) => this.#output.take(chunk, stream);
    const variables = { ANTITHESIS_SDK_LOCAL_OUTPUT: assertionFile };
    const spec = { ...specOf(command.command, variables), mayDetach: true, onOutput };
    await this.#context.host.files.remove(assertionFile).catch(() => undefined);
    this.#program = (await this.#context.groupPrograms!.start(spec).catch(fail)) ?? undefined;
    if (!this.isRunning) return void this.#program?.stop();
    this.#finished = this.#program!.exited.then(async ({ code, signal }) => {
      this.#output.flush();
      await assertions.read(assertionFile).catch(fail);
      // The other signs of readiness cannot be checked any more.
      if (code === 0 && this.#hasPrintedReady) this.#becomeReady();
      const ending = `ended with ${signal ?? `exit code ${code}`}`;
      if (!this.#isReady) this.#fail(`${ending} before it was ready`);
      else if (code !== 0) this.#fail(ending);
      if (!this.isRunning) return;
      this.#end.abort();
      onState('exited');
    });
    this.#watch().catch(fail);
    this.#readAssertions().catch(fail);
  }

  async setPaused(isPaused: boolean): Promise<void> {
    if (!this.isRunning || isPaused === this.isPaused) return;
    const nowMs = this.#context.host.clock.now();
    this.#pausedMs += nowMs - (this.#pausedAtMs ?? nowMs);
    await (isPaused ? this.#program!.pause() : this.#program!.resume());
    this.#pausedAtMs = isPaused ? nowMs : undefined;
  }

  /** Resolves when all processes have ended. Returns whether they did so within `graceMs`. */
  async stop(graceMs: number): Promise<boolean> {
    const { clock } = this.#context.host;
    const killAtMs = clock.now() + graceMs;
    this.#end.abort();
    await this.#program?.stop(graceMs);
    await this.#finished;
    return clock.now() < killAtMs;
  }

  async #watch(): Promise<void> {
    const { host, config } = this.#context;
    const { ready, scrape } = this.#options.command;
    const { signal } = this.#end;
    const { withinMs = 60_000 } = ready ?? {};
    const startMs = this.#awakeMs();
    const runningMs = () => this.#awakeMs() - startMs;
    while (!this.#isReady) {
      const isDue = !this.isPaused && (ready !== undefined || runningMs() >= DEFAULT_READY_MS);
      const missing = isDue && (await this.#missingSign());
      if (missing === undefined) break;
      if (missing && runningMs() > withinMs)
        this.#fail(`was not ready after ${withinMs / 1_000} s: ${missing}`);
      await sleep(host.clock, ready?.command ? COMMAND_POLL_MS : READY_POLL_MS, signal);
    }
    this.#becomeReady();
    while (scrape !== undefined) {
      await sleep(host.clock, config.reportIntervalMs, signal);
      if (!this.isPaused) await this.#scrape();
    }
  }

  async #readAssertions(): Promise<void> {
    for (;;) {
      await sleep(this.#context.host.clock, ASSERTION_POLL_MS, this.#end.signal);
      await this.#options.assertions.read(this.#options.assertionFile);
    }
  }

  #becomeReady(): void {
    if (this.#isReady || !this.isRunning) return;
    this.#isReady = true;
    this.#options.onState('ready');
  }

  /** Says why the program is not ready. Undefined if it is. */
  async #missingSign(): Promise<string | undefined> {
    const { host } = this.#context.config.listen;
    const { ready: { tcp, http, log, command } = {}, scrape } = this.#options.command;
    if (log !== undefined && !this.#hasPrintedReady) return `it did not print "${log}"`;
    if (tcp !== undefined && !(await this.#accepts(tcp)))
      return `nothing listens at ${host}:${tcp}. Make it listen at $SKEP_ADDRESS`;
    if (http !== undefined && (await this.#get(http)) === undefined)
      return `${host}${http} did not answer with 2xx`;
    if (scrape !== undefined && !(await this.#scrape())) return `${host}${scrape} served no metrics`;
    return command && this.#problemOf(command);
  }

  async #problemOf(command: RunProgram['command']): Promise<string | undefined> {
    const { host, groupPrograms } = this.#context;
    const probe = await groupPrograms!.start(this.#options.specOf(command));
    await tryWithin(host.clock, COMMAND_TIMEOUT_MS, this.#end.signal, () => probe.exited).catch(
      () => undefined,
    );
    const { code } = await probe.stop();
    const ending = code === null ? 'did not end in time' : `ended with exit code ${code}`;
    return code === 0 ? undefined : `its ready command ${ending}. ${probe.output().slice(-200)}`.trim();
  }

  #accepts(port: number): Promise<boolean> {
    const { host, config } = this.#context;
    return new Promise((resolve) => {
      const connection = host.net.connectTcp(
        { host: config.listen.host, port },
        {
          onOpen: () => {
            resolve(true);
            connection.destroy();
          },
          onBytes: (view) => view.length,
          onClose: () => resolve(false),
        },
      );
    });
  }

  /** The body at a port and path of this machine. Undefined after any error. */
  async #get(target: string): Promise<string | undefined> {
    const { host, config } = this.#context;
    try {
      const init = { signal: this.#end.signal, timeoutMs: PROBE_TIMEOUT_MS };
      const response = await host.http.fetch(`http://${config.listen.host}${target}`, init);
      const body = await readAtMost(response.body, MAX_SCRAPE_BYTES);
      return response.ok ? body && new TextDecoder().decode(body) : undefined;
    } catch {
      return undefined;
    }
  }

  /** Returns false if the endpoint did not answer. Its metrics then have no value, because an old one would mislead. */
  async #scrape(): Promise<boolean> {
    const { scrape, metrics = {} } = this.#options.command;
    const text = await this.#get(scrape!);
    this.#scraped = {};
    for (const [name, series] of Object.entries(metrics)) {
      const value = text === undefined ? undefined : sumOfSeries(text, series);
      if (value !== undefined) this.#scraped[name] = value;
    }
    this.#options.onMetrics();
    return text !== undefined;
  }

  #fail(problem: string): void {
    if (!this.isRunning) return;
    void this.stop(0);
    const lines = this.#program?.output().trimEnd().slice(-logEnd.characters).split('\n') ?? [];
    const log = lines.slice(-logEnd.lines).join('\n');
    const first = `The program of ${this.#context.config.slot} ${problem.slice(0, 400).replace(/\.$/, '')}.`;
    const user = this.#context.config.replacesUser ? REPLACED_USER : '';
    const message = `${first}${user} ${log === '' ? 'It printed nothing.' : `Its log ends with:\n${log}`}`;
    this.#options.onState('failed', message.replace(/[^\P{Cc}\n\t]/gu, '?').toWellFormed());
  }
}
