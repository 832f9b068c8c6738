/**
 * Simulates runs in a child process. A thread would not do: when memory runs out, the kernel kills a whole
 * process, and the other runs must survive that.
 */
import { type ChildProcess, fork } from 'node:child_process';
import { constants, setPriority } from 'node:os';
import type { RunEvent, RunRecord, RunSample, ScenarioPlan } from '@skep/contract';
import type { ExperimentProgress } from '../run/experiment.ts';

/** Has only `virtualMs` until the experiment has reported its progress. */
type SimProgress = Partial<ExperimentProgress> & { readonly virtualMs: number };

export interface SimRequest {
  readonly plan: ScenarioPlan;
  readonly seed: string;
  /** The simulator's preset for the speeds of a real runner's machines. */
  readonly fleet?: 'aws';
}

export interface SimUpdate {
  readonly events: RunEvent[];
  readonly samples: RunSample[];
  readonly progress?: SimProgress;
  /** Present in the last update of a run. After the message `interrupt`, it has the results so far. */
  readonly record?: RunRecord;
}

export interface SimListener {
  onEvent(event: RunEvent): void;
  onSample(sample: RunSample): void;
  onProgress(progress: Partial<ExperimentProgress>, virtualMs: number): void;
  onInterrupt?(record: RunRecord): void;
}

export interface SimWorkerOptions {
  /** Path of cli/src/runners/sim/sim-worker-main.ts, or of its compiled form. */
  readonly program: string;
  /** Tells the user how to need less memory, such as "use fewer --jobs". */
  readonly memoryAdvice: string;
  readonly lowPriority?: boolean;
}

const KEPT_ERROR_CHARS = 16_384;
/** An interrupted process has this long to send its results so far. On a busy computer, that takes some seconds. */
const INTERRUPT_MS = 10_000;

export class SimWorker {
  readonly #options: SimWorkerOptions;
  #child: ChildProcess | undefined;

  constructor(options: SimWorkerOptions) {
    this.#options = options;
  }

  /** Rejects if the signal aborts or the process dies. The next run then starts another process. */
  async run(request: SimRequest, listener: SimListener, signal: AbortSignal): Promise<RunRecord> {
    signal.throwIfAborted();
    if (!this.#child?.connected) this.#child = this.#start();
    const child = this.#child;
    const { promise, resolve, reject } = Promise.withResolvers<RunRecord>();
    let errors = '';
    const onErrorText = (text: Buffer) => {
      errors = (errors + text).slice(-KEPT_ERROR_CHARS);
    };
    const onUpdate = ({ events, samples, progress, record }: SimUpdate) => {
      for (const event of events) listener.onEvent(event);
      for (const sample of samples) listener.onSample(sample);
      if (progress !== undefined) listener.onProgress(progress, progress.virtualMs);
      if (record === undefined) return;
      // A run that ends just after the signal counts as interrupted too, so the command keeps its exit code.
      if (!signal.aborted) return resolve(record);
      listener.onInterrupt?.(record);
      this.close();
    };
    const onClose = () => reject(new Error(describeCrash(child, errors, this.#options.memoryAdvice)));
    let killTimer: NodeJS.Timeout | undefined;
    const stop = () => {
      if (listener.onInterrupt === undefined) return this.close();
      child.send('interrupt', () => {});
      killTimer = setTimeout(() => this.close(), INTERRUPT_MS);
    };
    child.on('message', onUpdate).on('close', onClose).on('error', reject).stderr?.on('data', onErrorText);
    signal.addEventListener('abort', stop);
    // If sending fails, the process has died, and `onClose` says why.
    child.send(request, () => {});
    return promise.finally(() => {
      clearTimeout(killTimer);
      child
        .off('message', onUpdate)
        .off('close', onClose)
        .off('error', reject)
        .stderr?.off('data', onErrorText);
      signal.removeEventListener('abort', stop);
    });
  }

  close(): void {
    this.#child?.kill('SIGKILL');
    this.#child = undefined;
  }

  #start(): ChildProcess {
    const { program, lowPriority } = this.#options;
    const child = fork(program, { stdio: ['ignore', 'ignore', 'pipe', 'ipc'], serialization: 'advanced' });
    try {
      if (lowPriority && child.pid) setPriority(child.pid, constants.priority.PRIORITY_BELOW_NORMAL);
    } catch {
      // The process has already exited, or it inherited an even lower priority.
    }
    return child;
  }
}

function describeCrash({ signalCode, exitCode }: ChildProcess, errors: string, advice: string): string {
  const reason = /^[\w ]*error\b.{0,300}/im.exec(errors)?.[0] ?? `If memory ran out, ${advice}.`;
  return `The simulator's process crashed (${signalCode ?? `exit status ${exitCode}`}). ${reason}`;
}
