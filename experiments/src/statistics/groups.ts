/** Compares the groups within one swarm. */
import { groupFigure, type RunMetricName, splitGroup } from '@skep/contract';
import { formatValue } from './format.ts';
import type { VariantSummary } from './summary.ts';

function groupMetricsOf({ metrics }: VariantSummary) {
  return (Object.keys(metrics) as RunMetricName[]).flatMap((metric) => {
    const parts = splitGroup(metric);
    return parts ? { ...parts, metric } : [];
  });
}

/** The groups that a study compares, and their figures (see `splitGroup`). Empty if it would add nothing. */
export function comparedGroups(variants: readonly VariantSummary[]): { groups: string[]; figures: string[] } {
  const all = variants.flatMap(groupMetricsOf);
  const groups = [...new Set(all.map(({ group }) => group))];
  const figures = [...new Set(all.map(({ figure }) => figure))];
  const isPlain = groups.length < 2 && !figures.some((figure) => figure.startsWith('.'));
  return isPlain ? { groups: [], figures: [] } : { groups, figures };
}

/** The groups that have the figure in a variant: the fastest, or the most generous, first. */
export function rankGroups(variant: VariantSummary, figure: string) {
  const sign = figure === 'Download' ? 1 : -1;
  return groupMetricsOf(variant)
    .filter((each) => each.figure === figure)
    .map((each) => ({ ...each, ...variant.metrics[each.metric]! }))
    .sort((one, other) => sign * (one.median.value - other.median.value));
}

/** Names the leading groups of the last variant that has several. The first is often a baseline. */
export function groupSentences(variants: readonly VariantSummary[]): string[] {
  const mixed = variants.findLast((variant) => rankGroups(variant, 'Download').length > 1);
  if (mixed === undefined) return [];
  const leads = [
    ...leadOf(mixed, 'Download', 'finished first'),
    ...leadOf(mixed, 'Upload', 'uploaded most per leech'),
  ];
  if (leads.length === 0) return [];
  return [`In the ${variants.length > 1 ? `variant ${mixed.name}` : 'swarm'}, ${leads.join(' and ')}.`];
}

function leadOf(variant: VariantSummary, figure: string, verb: string): string[] {
  const [first, ...others] = rankGroups(variant, figure);
  if (first === undefined || others.length === 0 || first.median.value === Infinity) return [];
  const [low, high] = first.median.interval ?? [-Infinity, Infinity];
  const isClear = others.every(
    ({ median: { interval } }) => interval && (interval[0] > high || interval[1] < low),
  );
  const value = formatValue(first.median.value, groupFigure(figure).unit);
  return [`${first.group} ${verb} (${value}${isClear ? '' : '; the lead may be chance'})`];
}
