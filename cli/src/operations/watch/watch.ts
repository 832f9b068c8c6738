/** Records the runs of a command for its page. It only listens, and never starts or delays a run. */
import type { RunRecord } from '@skep/contract';
import type { CommandOutcome, CommandRun, CommandState } from '@skep/contract/study/command-state';
import { describeFirstFailure } from '@skep/experiments';
import type { SavedRun } from '@skep/experiments/study';
import type { LiveCluster } from '../../runners/interface/run-options.ts';

interface Entry {
  shown: CommandRun;
  live?: LiveCluster;
  bundle?: string;
}

/** The reason for a run's verdict, in one line. */
export function reasonOf(record: RunRecord): string {
  const { verdict, problem = '', expectations } = record;
  if (verdict !== 'passed') return describeFirstFailure(record) || problem.split('\n')[0]!;
  const names = new Set(expectations.map(({ expectation }) => expectation));
  return names.size === 0 ? 'It had no expectations.' : `It met its expectations: ${[...names].join(', ')}.`;
}

/** Callers name a run by an object of their own, such as a planned run or a trial. */
export class Watch {
  /** One for each open page. Each is called after every change. */
  readonly listeners = new Set<() => void>();
  readonly #entries = new Map<object, Entry>();
  #about: Omit<CommandState, 'runs'>;

  constructor(kind: CommandState['kind'], name: string) {
    this.#about = { kind, name, findings: [] };
  }

  get state(): CommandState {
    return { ...this.#about, runs: [...this.#entries.values()].map(({ shown }) => shown) };
  }

  /** Returns the places from which the page reads a run. */
  sourcesOf(id: string): Pick<Entry, 'live' | 'bundle'> {
    return this.#entries.values().find(({ shown }) => shown.id === id) ?? {};
  }

  /** Lists a run as running, unless it already is. Call this before the other methods that take the run. */
  start(run: object, label: string, faults?: string): void {
    const known = this.#entries.get(run)?.shown;
    if (known?.state === 'running') return;
    const id = known?.id ?? String(this.#entries.size + 1);
    this.#entries.set(run, { shown: { id, label, faults, state: 'running' } });
    this.#publish();
  }

  /** Lets the page read the run's cluster until the run ends. */
  connect(run: object, live: LiveCluster): void {
    this.#entries.get(run)!.live = live;
  }

  /** Shows the run's verdict. The page then reads the run from its bundle. */
  finish(run: object, { record, path }: SavedRun): void {
    this.#end(run, { state: record.verdict, reason: reasonOf(record) }, path);
  }

  /** Ends a run without a verdict, if it is still running. */
  stop(run: object, state: 'postponed' | 'cancelled'): void {
    if (this.#entries.get(run)?.shown.state === 'running') this.#end(run, { state });
  }

  /** Replaces the sentences about a hunt's findings. */
  setFindings(findings: readonly string[]): void {
    this.#publish({ findings });
  }

  /** Sets the command's verdict. Only the first call counts. */
  conclude(outcome: Omit<CommandOutcome, 'run'>): void {
    if (this.#about.outcome !== undefined) return;
    for (const run of this.#entries.keys()) this.stop(run, 'cancelled');
    const reported = this.#entries.values().find(({ bundle }) => bundle && bundle === outcome.folder);
    this.#publish({ outcome: { ...outcome, run: reported?.shown.id } });
  }

  #end(run: object, ending: Pick<CommandRun, 'state' | 'reason'>, bundle?: string): void {
    const { shown } = this.#entries.get(run)!;
    this.#entries.set(run, { shown: { ...shown, ...ending, hasBundle: bundle !== undefined }, bundle });
    this.#publish();
  }

  #publish(changes: Partial<CommandState> = {}): void {
    this.#about = { ...this.#about, ...changes };
    for (const listener of this.listeners) listener();
  }
}
