/**
 * Measures the trade-off in choosing a grace period. A short one replaces a silent machine sooner, but also
 * replaces more live machines by mistake.
 */
import { falseVerdicts } from '@skep/p2p-core/ring/testing';
import { percentile } from './percentiles.ts';
import { runRound } from './round.ts';

export interface CurveOptions {
  readonly members: number;
  /** Length of each run that counts false replacements. */
  readonly nodeHours: number;
  /** Number of runs that measure the healing time. */
  readonly seeds: number;
  readonly latencyMs: number;
}

export interface Conditions {
  readonly name: string;
  readonly loss: number;
  /** Every `everyMs`, one random node pauses for `forMs`. */
  readonly pauses?: { readonly everyMs: number; readonly forMs: number };
}

export interface CurvePoint {
  readonly graceMs: number;
  readonly members: number;
  /** Time from a machine going silent until its replacement is serving. */
  readonly healP50Ms: number | undefined;
  readonly healWorstMs: number | undefined;
  readonly allConditions: readonly {
    readonly name: string;
    readonly nodeHours: number;
    readonly pauses: number;
    /** Number of times a node declared a live member dead. */
    readonly verdicts: number;
    /** Number of live members that a leader asked to replace. */
    readonly replacements: number;
  }[];
}

export const gracePeriodsMs = [1_000, 2_000, 3_000, 4_000, 5_000, 6_000, 8_000, 12_000];

const MINUTE_MS = 60_000;
const HOUR_MS = 3_600_000;
const allConditions: readonly Conditions[] = [
  { name: '10 % loss', loss: 0.1 },
  { name: '10 % loss, pauses of 2 s', loss: 0.1, pauses: { everyMs: MINUTE_MS, forMs: 2_000 } },
  { name: '30 % loss, pauses of 5 s', loss: 0.3, pauses: { everyMs: MINUTE_MS, forMs: 5_000 } },
  { name: '10 % loss, pauses of 10 s', loss: 0.1, pauses: { everyMs: MINUTE_MS, forMs: 10_000 } },
];

export async function curvePoint(graceMs: number, options: CurveOptions): Promise<CurvePoint> {
  const { members, nodeHours, seeds, latencyMs } = options;
  const healed: number[] = [];
  for (let seed = 1; seed <= seeds; seed++) {
    const { replacedMs } = await runRound('silence', { seed, members, latencyMs, graceMs });
    if (replacedMs !== undefined) healed.push(replacedMs);
  }
  return {
    graceMs,
    members,
    healP50Ms: percentile(healed, 0.5),
    healWorstMs: percentile(healed, 1),
    allConditions: allConditions.map(({ name, ...conditions }) => {
      const result = falseVerdicts({
        ...conditions,
        members,
        nodeHours,
        latencyMs,
        seed: 1,
        timing: { graceMs },
      });
      const { everyMs = Number.POSITIVE_INFINITY } = conditions.pauses ?? {};
      return {
        name,
        nodeHours: result.nodeHours,
        pauses: Math.floor((result.nodeHours * HOUR_MS) / members / everyMs),
        verdicts: result.verdicts,
        replacements: result.replacements,
      };
    }),
  };
}

export function describeCurve(points: readonly CurvePoint[]): string {
  const rows = points.map(({ graceMs, healP50Ms, healWorstMs, allConditions }) => [
    `${graceMs / 1_000} s`,
    seconds(healP50Ms),
    seconds(healWorstMs),
    ...allConditions.map(({ replacements, nodeHours, pauses }) =>
      pauses > 0
        ? `${count(replacements)} in ${count(pauses)} pauses`
        : `${count(replacements)} in ${count(nodeHours)} node-hours`,
    ),
  ]);
  const heads = ['grace', 'healed p50', 'worst', ...allConditions.map(({ name }) => name)];
  const table = [heads, heads.map(() => '---'), ...rows];
  const widths = heads.map((_, column) => Math.max(...table.map((row) => row[column]!.length)));
  return table
    .map((row) => `| ${row.map((cell, column) => cell.padEnd(widths[column]!)).join(' | ')} |`)
    .join('\n');
}

function seconds(ms: number | undefined): string {
  return ms === undefined ? 'never' : `${(ms / 1_000).toFixed(1)} s`;
}

function count(value: number): string {
  return value === 0 ? 'none' : Number(value.toPrecision(3)).toLocaleString('en-US');
}
