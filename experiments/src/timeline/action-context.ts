/** The parts of a run with which an action works. */
import type { Draw, ExpectationOutcome, Fault, ScenarioPlan } from '@skep/contract';
import type { ContentPort } from '../content.ts';
import type { Observer } from '../observe/observer.ts';
import type { Subject } from '../subject.ts';

/** The parts of a run that actions use. */
export interface RunParts {
  readonly plan: ScenarioPlan;
  readonly subject: Subject;
  readonly observer: Observer;
  readonly content: ContentPort;
  readonly draw: Draw;
  readonly onFault: ((fault: Fault) => void) | undefined;
  /** Call this before a node is removed, because its log goes with it. */
  readonly saveLog: (slot: string) => Promise<void>;
}

export interface ActionContext extends RunParts {
  /** Names this execution of the entry, so that its random draws are independent of all others. */
  readonly label: string;
  /** Rejects when the run ends. */
  sleep(ms: number): Promise<void>;
  /** Runs slow work without delaying later entries. The run waits for it. An error makes it inconclusive. */
  background(work: () => Promise<void>): void;
  /** Adds an outcome to the run's verdict. */
  judge(outcome: ExpectationOutcome): void;
}
