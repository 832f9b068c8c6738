/**
 * A board is a group of progress bars. On a terminal it redraws in place, and messages appear above it. In a
 * pipe or a CI log it prints plain lines periodically.
 */
import { formatDuration, formatPercent, printable } from './format.ts';
import type { Sink } from './output.ts';

export interface BoardRow {
  readonly label: string;
  /** 0 to 1; undefined while it is not known. */
  readonly fraction: number | undefined;
  readonly detail: string;
}

export interface Board {
  /** Updates the rows. Draws at most ten times per second, so it is cheap to call often. */
  show(rows: readonly BoardRow[]): void;
  /** Prints a permanent line above the board. */
  print(line: string): void;
  /** Draws the final state and leaves it on screen. The next `show` starts a new board. */
  settle(): void;
}

export interface BoardOptions {
  readonly sink: Sink;
  readonly colour: boolean;
  /** Monotonic milliseconds. */
  readonly now: () => number;
}

const REDRAW_MS = 100;
const LINE_EVERY_MS = 2_000;
/** Without a terminal: interval between lines while there is no progress. */
const STANDSTILL_EVERY_MS = 60_000;
const MIN_BAR_WIDTH = 6;
/** Disables line wrapping. Double-width characters could otherwise wrap a line and break the redraw. */
const WRAP_OFF = '\u001b[?7l';
const WRAP_ON = '\u001b[?7h';

export function createBoard(options: BoardOptions): Board {
  return options.sink.isTTY === true ? terminalBoard(options) : lineBoard(options);
}

function terminalBoard({ sink, colour, now }: BoardOptions): Board {
  let rows: readonly BoardRow[] = [];
  let drawnLines = 0;
  let drawnAt = Number.NEGATIVE_INFINITY;

  const erased = () => (drawnLines === 0 ? '' : `\u001b[${drawnLines}A\u001b[0J`);
  const draw = (above: string, isLast = false) => {
    const width = Math.max(20, (sink.columns ?? 80) - 1);
    const all = renderRows(rows, width, colour);
    const lines = isLast ? all : fitted(all, Math.max(2, (sink.rows ?? 24) - 1));
    const text = lines.map((line) => `${line}\n`).join('');
    sink.write(erased() + above + (text === '' ? '' : WRAP_OFF + text + WRAP_ON));
    drawnLines = lines.length;
    drawnAt = now();
  };
  return {
    show(next) {
      rows = next;
      if (now() - drawnAt >= REDRAW_MS) draw('');
    },
    print(line) {
      draw(`${line}\n`);
    },
    settle() {
      if (rows.length > 0) draw('', true);
      rows = [];
      drawnLines = 0;
      drawnAt = Number.NEGATIVE_INFINITY;
    },
  };
}

/** Replaces rows that do not fit with a count, because lines that scroll off screen cannot be redrawn. */
function fitted(lines: readonly string[], height: number): readonly string[] {
  if (lines.length <= height) return lines;
  const shown = lines.slice(0, height - 1);
  return [...shown, `  … and ${lines.length - shown.length} more`];
}

function lineBoard({ sink, now }: BoardOptions): Board {
  let startedAt: number | undefined;
  let printedAt = 0;
  let pending: string | undefined;
  let last: string | undefined;
  const write = (progress: string, duration = '') => {
    sink.write(`  ${progress}${duration}\n`);
    last = progress;
    pending = undefined;
  };
  return {
    show(rows) {
      startedAt ??= now();
      pending = rows.map((row) => `${row.label} ${fractionText(row.fraction)}`).join(', ');
      const everyMs = pending === last ? STANDSTILL_EVERY_MS : LINE_EVERY_MS;
      if (now() - Math.max(printedAt, startedAt) < everyMs) return;
      printedAt = now();
      write(pending, ` (${formatDuration(printedAt - startedAt)})`);
    },
    print(line) {
      sink.write(`${line}\n`);
    },
    settle() {
      if (pending !== undefined && pending !== last) write(pending);
      pending = undefined;
      startedAt = undefined;
      last = undefined;
    },
  };
}

const fractionText = (fraction: number | undefined): string =>
  fraction === undefined ? '-' : formatPercent(fraction);

/** Renders rows as aligned lines of at most `width` columns. */
export function renderRows(rows: readonly BoardRow[], width: number, colour: boolean): string[] {
  // Shorten long labels, such as torrent names, so that the bar and percentage stay visible.
  const max = Math.max(4, width - MIN_BAR_WIDTH - 10);
  const labels = rows.map(({ label }) => (label.length > max ? `${label.slice(0, max - 1)}…` : label));
  const labelWidth = Math.max(...labels.map((label) => label.length), 0);
  const barWidth = Math.min(28, Math.max(MIN_BAR_WIDTH, width - labelWidth - 40));
  return rows.map(({ fraction, detail }, index) => {
    const bar = renderBar(fraction, barWidth);
    const head = `  ${labels[index]?.padEnd(labelWidth)} `;
    const tail = ` ${fractionText(fraction).padStart(4)}  ${printable(detail)}`;
    const room = width - head.length - barWidth;
    const cut = tail.length > room ? `${tail.slice(0, Math.max(0, room - 1))}…` : tail;
    return head + (colour ? `\u001b[${fraction === 1 ? 32 : 36}m${bar}\u001b[0m` : bar) + cut.trimEnd();
  });
}

function renderBar(fraction: number | undefined, width: number): string {
  const filled = Math.floor(Math.min(1, Math.max(0, fraction ?? 0)) * width);
  return '█'.repeat(filled) + '░'.repeat(width - filled);
}
