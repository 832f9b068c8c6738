/** The parts of a run with which an action works. */
import type { Draw, ScenarioPlan, UpdatePlan } from '@skep/contract';
import type { ContentPort } from '../../cluster/content.ts';
import type { Subject } from '../../cluster/subject.ts';
import type { LoggedFault } from '../../evidence/fault-log.ts';
import type { ScriptResult } from '../../judge/judge.ts';
import type { Monitor } from '../../record/monitor.ts';
import type { ActionLog, Schedule } from './action-log.ts';

/** Max time that an action waits for an election. */
export const ELECTION_TIMEOUT_MS = 60_000;

/** The parts of a run that actions use. */
export interface RunParts {
  readonly plan: ScenarioPlan;
  readonly subject: Subject;
  readonly monitor: Monitor;
  readonly content: ContentPort;
  readonly draw: Draw;
  /** Set if the scenario has an update. */
  readonly rehearsal?:
    | { readonly problem: string | undefined; perform(plan: UpdatePlan, run: ActionContext): Promise<void> }
    | undefined;
  /** Call this just before the last fault of an action is sent. */
  readonly onFault: (logged: LoggedFault, run: ActionContext) => Promise<void>;
  /** Call this before a node is removed, because its log goes with it. */
  readonly saveLog: (slot: string) => Promise<void>;
}

export interface ActionContext extends RunParts {
  /** Names this execution of the entry, so that its random draws are independent of all others. */
  readonly label: string;
  readonly schedule: Schedule;
  readonly actions: ActionLog;
  /** Rejects when the run ends. */
  sleep(ms: number): Promise<void>;
  /** Runs slow work without delaying later entries. The run waits for it. An error makes it inconclusive. */
  background(work: () => Promise<void>): void;
  /** Adds the result of a script to the run's evidence. */
  keep(result: ScriptResult): void;
}

/** Records that an action other than a fault happens now. */
export function logAction(action: string, { actions, schedule, monitor }: ActionContext): void {
  actions.add(schedule, action, monitor.now());
}

/** Returns the context of a part of an action, which is due at another time. */
export function dueAt(plannedMs: number, run: ActionContext): ActionContext {
  return { ...run, schedule: { ...run.schedule, plannedMs } };
}

/** Returns the context for work in the background. Its waits do not delay other work, and so excuse none. */
export function inOwnSequence(run: ActionContext): ActionContext {
  return { ...run, schedule: { ...run.schedule, waits: [...run.schedule.waits] } };
}
