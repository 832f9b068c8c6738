import type { RunRecord } from '@skep/contract';
import type { Sample } from '../evidence/nodes.ts';
import type { Collector } from './monitor.ts';

/** Collects one kind of evidence during a run. It judges nothing. The run passes its evidence on to the judges. */
export interface Recorder {
  /** Called once for each sample. `recoverySinceMs` is Infinity until that phase. May throw `InconclusiveRun`. */
  sample(sample: Sample, recoverySinceMs: number): void | Promise<void>;
  /** Whether it needs more time. The run goes on until no recorder does, or until its limit. */
  isWorking?(): boolean;
  /** Fetches its last data. Called once, when the run has reached its end, its limit or a failure. */
  finish?(): Promise<void>;
  /** A reason why its evidence cannot be trusted. That makes the run inconclusive. */
  problem?(): string | undefined;
  /** Passes on its tables, and returns its fields of the run's record. Called once, however the run ends. */
  save?(collector: Collector): Partial<RunRecord>;
}
