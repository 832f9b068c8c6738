import type { RunEvent, RunSample } from '@skep/contract';
import type { ExperimentProgress } from '@skep/experiments';

/** The options that `skep run` passes to a runner. */
export interface RunOptions {
  readonly seed: string;
  readonly flags: { readonly image?: string };
  readonly listener: RunListener;
  readonly note: (text: string) => void;
}

export interface RunListener {
  onEvent(event: RunEvent): void;
  onSample(sample: RunSample): void;
  onProgress(progress: Partial<ExperimentProgress>, virtualMs?: number): void;
  onTrace?(entry: object): void;
}
