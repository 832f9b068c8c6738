/**
 * Simulates runs in a child process. A thread would not do: when memory runs out, the kernel kills a whole
 * process, and the other runs must survive that.
 */
import { type ChildProcess, fork } from 'node:child_process';
import type { RunEvent, RunRecord, RunSample, ScenarioPlan } from '@skep/contract';
import type { SimProgress } from '@skep/sim';
import type { Context } from '../context.ts';
import { simWorkerProgram } from '../programs.ts';
import type { RunOptions, RunWorker } from './run-options.ts';

export interface SimRequest {
  readonly plan: ScenarioPlan;
  readonly seed: string;
}

export interface SimUpdate {
  readonly events: RunEvent[];
  readonly samples: RunSample[];
  readonly progress?: SimProgress;
  /** Present in the last update of a run. */
  readonly record?: RunRecord;
}

const keptErrorChars = 16_384;

export class SimWorker implements RunWorker {
  #child: ChildProcess | undefined;

  /** Rejects if the process dies. The next run then starts another. */
  run(
    { interrupts: { signal } }: Context,
    plan: ScenarioPlan,
    { seed, listener }: RunOptions,
  ): Promise<RunRecord> {
    if (!this.#child?.connected) {
      this.#child = fork(simWorkerProgram(), {
        stdio: ['ignore', 'ignore', 'pipe', 'ipc'],
        serialization: 'advanced',
      });
    }
    const child = this.#child;
    const { promise, resolve, reject } = Promise.withResolvers<RunRecord>();
    let errors = '';
    const onErrorText = (text: Buffer) => {
      errors = (errors + text).slice(-keptErrorChars);
    };
    const onUpdate = ({ events, samples, progress, record }: SimUpdate) => {
      for (const event of events) listener.onEvent(event);
      for (const sample of samples) listener.onSample(sample);
      if (progress !== undefined) listener.onProgress(progress, progress.virtualMs);
      if (record !== undefined) resolve(record);
    };
    const onClose = () => reject(new Error(describeCrash(child, errors)));
    const stop = () => this.close();
    child.on('message', onUpdate).on('close', onClose).on('error', reject).stderr?.on('data', onErrorText);
    signal.addEventListener('abort', stop);
    // If sending fails, the process has died, and `onClose` says why.
    child.send({ plan, seed } satisfies SimRequest, () => {});
    return promise.finally(() => {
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
  }
}

function describeCrash({ signalCode, exitCode }: ChildProcess, errors: string): string {
  const reason = /^[\w ]*error\b.{0,300}/im.exec(errors)?.[0] ?? 'If memory ran out, use fewer --jobs.';
  return `The simulator's process crashed (${signalCode ?? `exit status ${exitCode}`}). ${reason}`;
}
