/** Shows the download progress, elapsed time and main events of a run. */
import type { RunEvent } from '@skep/contract';
import type { ExperimentProgress } from '@skep/experiments';
import type { Board, BoardRow } from '../../basics/terminal/board.ts';
import { formatDuration, formatFields, printable } from '../../basics/terminal/format.ts';

/** The kinds of cluster events to print. */
const printedKinds: ReadonlySet<RunEvent['kind']> = new Set([
  'node-dead',
  'lease-granted',
  'redeployment-accepted',
  'redeployment-complete',
  'fault-ended',
  'fault-finished',
  'update-started',
  'update-ended',
  'program-event',
  'program-exited',
  'program-exited-by-fault',
]);

export class RunBoard {
  readonly #board: Board;
  readonly #now: () => number;
  readonly #startedAtMs: number;

  /** `now` returns real time in milliseconds, even for simulated runs. */
  constructor(board: Board, now: () => number) {
    this.#board = board;
    this.#now = now;
    this.#startedAtMs = now();
  }

  event(event: RunEvent): void {
    if (event.source === 'run' || printedKinds.has(event.kind)) this.#board.print(describeRunEvent(event));
  }

  /** `virtualMs` is the elapsed simulated time. */
  progress(progress: Partial<ExperimentProgress>, virtualMs?: number): void {
    const { phase = 'starting', nodes = 0, serving = 0, downloads = [] } = progress;
    const time = this.#time(progress.atMs ?? 0, virtualMs);
    const rows: BoardRow[] = [
      {
        label: 'nodes',
        fraction: nodes === 0 ? 0 : serving / nodes,
        detail: `${serving} of ${nodes} serving, ${phase}, ${time}`,
      },
      ...downloads.map(({ content, complete, leeches, fraction }) => ({
        label: content,
        fraction,
        detail: `${complete} of ${leeches} leeches complete`,
      })),
    ];
    this.#board.show(rows);
  }

  settle(): void {
    this.#board.settle();
  }

  #time(atMs: number, virtualMs: number | undefined): string {
    if (virtualMs === undefined) return formatDuration(atMs);
    const realMs = this.#now() - this.#startedAtMs;
    const ratio = virtualMs / Math.max(1, realMs);
    return `${formatDuration(virtualMs)} simulated in ${formatDuration(realMs)} (${ratio.toFixed(ratio < 10 ? 1 : 0)} times real time)`;
  }
}

/** One line for the terminal. Long values are cut short. */
export function describeRunEvent({ atMs, slot, generation, kind, data }: RunEvent): string {
  const machine = slot === undefined ? '' : `  ${slot}@${generation}`;
  return printable(
    `  ${`${(atMs / 1_000).toFixed(1)}s`.padStart(8)}${machine}  ${kind}  ${formatFields(data, 60)}`.trimEnd(),
  );
}
