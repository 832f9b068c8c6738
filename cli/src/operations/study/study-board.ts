/** Shows the runs that are done, running and left, and estimates the remaining time. */
import type { RunRecord } from '@skep/contract';
import type { ExperimentProgress, PlannedRun, PlannedVariant } from '@skep/experiments';
import type { Board, BoardRow } from '../../basics/terminal/board.ts';
import { formatDuration, printable } from '../../basics/terminal/format.ts';

export interface StudyBoardOptions {
  readonly board: Board;
  /** Real time in milliseconds. */
  readonly now: () => number;
  readonly todo: readonly PlannedRun[];
  /** Number of runs that an earlier start finished. */
  readonly reused: number;
  readonly jobs: number;
  /** The predicted time of one run. The board corrects it by the times that it measures. */
  readonly predictMs: (variant: PlannedVariant) => number;
}

interface Tally {
  readonly predictedMs: number;
  waiting: number;
  done: number;
  tookMs: number;
}

const sum = (values: readonly number[]) => values.reduce((total, value) => total + value, 0);
export const runLabel = ({ variant, seed }: PlannedRun): string => printable(`${variant.name} seed ${seed}`);

export class StudyBoard {
  readonly #options: StudyBoardOptions;
  readonly #tallies = new Map<PlannedVariant, Tally>();
  readonly #running = new Map<PlannedRun, { startedAtMs: number; progress: Partial<ExperimentProgress> }>();
  readonly #total: number;
  #done: number;

  constructor(options: StudyBoardOptions) {
    this.#options = options;
    this.#done = options.reused;
    this.#total = options.reused + options.todo.length;
    for (const [variant, { length }] of Map.groupBy(options.todo, (run) => run.variant)) {
      this.#tallies.set(variant, {
        predictedMs: options.predictMs(variant),
        waiting: length,
        done: 0,
        tookMs: 0,
      });
    }
  }

  /** Marks the run as running. */
  update(run: PlannedRun, progress: Partial<ExperimentProgress> = {}): void {
    this.#running.set(run, { startedAtMs: this.#start(run), progress });
    this.#show();
  }

  /** Marks the run as waiting again. */
  postpone(run: PlannedRun): void {
    if (this.#running.delete(run)) this.#tallies.get(run.variant)!.waiting += 1;
  }

  finish(run: PlannedRun, { verdict, problem }: RunRecord): void {
    const startedAtMs = this.#start(run);
    const tookMs = this.#options.now() - startedAtMs;
    const tally = this.#tallies.get(run.variant)!;
    tally.done += 1;
    tally.tookMs += tookMs;
    this.#running.delete(run);
    this.#done += 1;
    const { board } = this.#options;
    board.print(`  ${runLabel(run)}: ${verdict} in ${formatDuration(tookMs)} (${this.#status()})`);
    for (const line of problem?.split('\n') ?? []) board.print(`    ${printable(line)}`);
    this.#show();
  }

  #start(run: PlannedRun): number {
    if (!this.#running.has(run)) this.#tallies.get(run.variant)!.waiting -= 1;
    return this.#running.get(run)?.startedAtMs ?? this.#options.now();
  }

  #show(): void {
    const runs = [...this.#running].map(([run, { progress }]): BoardRow => {
      const { downloads = [], phase = 'starting', atMs = 0 } = progress;
      const shares = downloads.map(({ fraction }) => fraction / downloads.length);
      const fraction = shares.length === 0 ? undefined : sum(shares);
      return { label: runLabel(run), fraction, detail: `${phase}, at ${formatDuration(atMs)}` };
    });
    this.#options.board.show([
      { label: 'study', fraction: this.#done / this.#total, detail: this.#status() },
      ...runs,
    ]);
  }

  #status(): string {
    const running = this.#running.size;
    const counts = `${this.#done} done, ${running} running, ${this.#total - this.#done - running} left`;
    return this.#done === this.#total ? counts : `${counts}, ~${formatDuration(this.#remainingMs())}`;
  }

  #remainingMs(): number {
    const tallies = [...this.#tallies.values()];
    const predicted = sum(tallies.map(({ predictedMs, done }) => predictedMs * done));
    const correction = predicted === 0 ? 1 : sum(tallies.map(({ tookMs }) => tookMs)) / predicted;
    const perRun = ({ done, tookMs, predictedMs }: Tally) =>
      done > 0 ? tookMs / done : predictedMs * correction;
    const running = [...this.#running].map(([{ variant }, { startedAtMs }]) =>
      Math.max(1_000, startedAtMs + perRun(this.#tallies.get(variant)!) - this.#options.now()),
    );
    const work = sum(running) + sum(tallies.map((tally) => tally.waiting * perRun(tally)));
    return Math.max(work / Math.min(this.#options.jobs, this.#total - this.#done), ...running);
  }
}
