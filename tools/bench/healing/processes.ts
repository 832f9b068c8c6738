/** Extracts healing times from the journal and formats them for `npm run soak -- process-faults`. */
import type { ClusterEvent, RedeploymentView } from '@skep/contract';
import { inOrderOfTime, type Life, storyOf } from '@skep/contract/events/story';
import { percentile } from './percentiles.ts';

/** Time of each phase in ms since the fault. Absent if the phase did not happen. */
export interface Phases {
  /** A ring member suspected the victim. */
  readonly suspectMs?: number;
  /** A ring member or the control API first declared the victim dead. */
  readonly detectMs?: number;
  /** A new leader or the watchdog got the lease. */
  readonly electMs?: number;
  /** The control API accepted the redeployment, which ended the victim's authority. */
  readonly acceptMs?: number;
  /** The launcher confirmed that the victim is no longer running. */
  readonly stopMs?: number;
  readonly launchMs?: number;
  readonly bootMs?: number;
  readonly joinMs?: number;
  readonly serveMs?: number;
  /** A DHT lookup that started at the new machine found a peer with the content. */
  readonly lookupMs?: number;
  /** The control API was back up, if it was down during the fault. */
  readonly apiMs?: number;
  /** A paused and replaced machine (a zombie) exited. Measured from SIGCONT, not from the fault. */
  readonly zombieMs?: number;
}

export interface ProcessFault {
  /** Wall-clock time just before the fault. */
  readonly atMs: number;
  readonly slot: string;
  readonly generation: number;
  /** The victim's term, if it was the leader. */
  readonly term?: number;
}

const titles: readonly (readonly [phase: keyof Phases, title: string])[] = [
  ['suspectMs', 'suspected'],
  ['apiMs', 'API back'],
  ['detectMs', 'detect'],
  ['electMs', 'elect'],
  ['acceptMs', 'accepted'],
  ['stopMs', 'stop'],
  ['launchMs', 'launch'],
  ['bootMs', 'boot'],
  ['joinMs', 'join'],
  ['serveMs', 'serving'],
  ['lookupMs', 'first good lookup'],
  ['zombieMs', 'zombie exited'],
];
/** Columns of `phasesTable`. */
const columns: readonly (keyof Phases)[] = [
  'detectMs',
  'apiMs',
  'electMs',
  'stopMs',
  'launchMs',
  'joinMs',
  'lookupMs',
  'zombieMs',
];
const shares = [0.5, 0.95, 0.99];

/** `lookupAtMs` is the wall-clock time of the first successful lookup. */
export function phasesOf(
  fault: ProcessFault,
  events: readonly ClusterEvent[],
  redeployment: RedeploymentView | undefined,
  lookupAtMs: number | undefined,
): Phases {
  const { lives, leaderships } = storyOf(inOrderOfTime(events));
  const became = (life: Life) =>
    lives.get(fault.slot)?.find((each) => each.life === life && each.generation === fault.generation)?.atMs;
  const { times } = redeployment ?? {};
  const { term = Infinity } = fault;
  const atMs: Record<Exclude<keyof Phases, 'apiMs' | 'zombieMs'>, number | undefined> = {
    suspectMs: became('suspected'),
    detectMs: became('dead'),
    electMs: leaderships.find((each) => each.term > term)?.atMs,
    acceptMs: times?.acceptedMs,
    stopMs: times?.goneMs,
    launchMs: times?.launchedMs,
    bootMs: times?.bootedMs,
    joinMs: times?.joinedMs,
    serveMs: times?.servingMs,
    lookupMs: lookupAtMs,
  };
  const since = Object.entries(atMs).flatMap(([phase, at]) =>
    at === undefined ? [] : [[phase, at - fault.atMs] as const],
  );
  return Object.fromEntries(since);
}

/** Formats one line of percentiles for each phase that happened in any round. */
export function describePhases(rounds: readonly Phases[]): string {
  const lines = titles.flatMap(([phase, title]) => {
    const values = rounds.flatMap((round) => round[phase] ?? []);
    if (values.length === 0) return [];
    const cells = shares.map((share) => `${Math.round(percentile(values, share)!)} ms`.padStart(10));
    return [`  ${title.padEnd(18)}${cells.join('')}   of ${values.length}`];
  });
  return [
    `  ${'from the fault'.padEnd(18)}${['p50', 'p95', 'p99'].map((each) => each.padStart(10)).join('')}`,
    ...lines,
  ].join('\n');
}

export interface KindResult {
  readonly kind: string;
  readonly rounds: number;
  /** One entry per victim. */
  readonly phases: readonly Phases[];
}

/** Formats a Markdown table with one row per fault kind. Each cell has p50, p95 and p99 in ms. */
export function phasesTable(results: readonly KindResult[]): string {
  const present = columns.filter((phase) =>
    results.some(({ phases }) => phases.some((each) => each[phase] !== undefined)),
  );
  const named = new Map(titles);
  const rows = [
    ['fault (rounds)', ...present.map((phase) => named.get(phase)!)],
    ...results.map(({ kind, rounds, phases }) => [
      `${kind} (${rounds})`,
      ...present.map((phase) => formatPercentiles(phases.flatMap((each) => each[phase] ?? []))),
    ]),
  ];
  const widths = rows[0]!.map((_, index) => Math.max(...rows.map((row) => row[index]!.length)));
  const lines = rows.map((row) => `| ${row.map((cell, index) => cell.padEnd(widths[index]!)).join(' | ')} |`);
  return [lines[0], `| ${widths.map((width) => '-'.repeat(width)).join(' | ')} |`, ...lines.slice(1)].join(
    '\n',
  );
}

function formatPercentiles(values: readonly number[]): string {
  if (values.length === 0) return '';
  return shares.map((share) => Math.round(percentile(values, share)!).toLocaleString('en-US')).join('; ');
}
