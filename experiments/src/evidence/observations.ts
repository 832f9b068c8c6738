/** The single events that programs have measured, such as the time of each lookup. */
import { type ObservationSummary, prefixOf } from '@skep/contract';

/** One row of observations.csv. */
export type ObservationRow = { atMs: number; node: string; name: string; value: number };

/** The observations of one name on one node. */
export interface Series {
  readonly node: string;
  readonly name: string;
  readonly rows: readonly ObservationRow[];
  /** The times in which `rows` lacks some observations. */
  readonly gaps: readonly { readonly fromMs: number; readonly untilMs: number }[];
  /** Set if there are gaps. It has all observations, but not their times. See `ProgramStatus.observed`. */
  readonly histogram?: string | undefined;
}

export interface ObservationEvidence {
  /** `GROUP.NAME` for each name that a node of the group has observed. */
  readonly names: ReadonlySet<string>;
  /** This takes some time during a run, so call it only for a figure that needs it. */
  series(): readonly Series[];
}

export const nameInGroup = ({ node, name }: Pick<Series, 'node' | 'name'>) => `${prefixOf(node)}.${name}`;

/** The part of the observations that a run's record has. The rows go into observations.csv. */
export function summariseSeries(all: readonly Series[]): ObservationSummary {
  return {
    rows: all.reduce((sum, { rows }) => sum + rows.length, 0),
    gaps: all.flatMap(({ node, name, gaps }) => gaps.map((gap) => ({ node, name, ...gap }))),
    histograms: all.flatMap(({ node, name, histogram }) => (histogram ? { node, name, histogram } : [])),
  };
}

/** The inverse of `summariseSeries`. */
export function savedSeries(
  { gaps, histograms }: ObservationSummary,
  rows: readonly ObservationRow[],
): Series[] {
  const keyOf = ({ node, name }: Pick<Series, 'node' | 'name'>) => `${node} ${name}`;
  const [rowsByKey, gapsByKey] = [Map.groupBy(rows, keyOf), Map.groupBy(gaps, keyOf)];
  const histogramsByKey = new Map(histograms.map((each) => [keyOf(each), each]));
  return [...new Set([...rowsByKey.keys(), ...histogramsByKey.keys()])].map((key): Series => {
    const own = rowsByKey.get(key) ?? [];
    const saved = histogramsByKey.get(key);
    const { node, name } = saved ?? own[0]!;
    return { node, name, rows: own, gaps: gapsByKey.get(key) ?? [], histogram: saved?.histogram };
  });
}
