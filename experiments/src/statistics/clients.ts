/** Compares the clients within one swarm. */
import { ClientName, clientLabels, isRunMetric, runMetrics } from '@skep/contract';
import { formatValue } from './format.ts';
import type { VariantSummary } from './summary.ts';

export type ClientFigure = 'Download' | 'Upload';

/** The clients that have the figure in a variant: the fastest, or the most generous, first. */
export function rankClients({ metrics }: VariantSummary, figure: ClientFigure) {
  const sign = figure === 'Download' ? 1 : -1;
  return ClientName.options
    .flatMap((name) => {
      const metric = `${name}${figure}`;
      if (!isRunMetric(metric) || metrics[metric] === undefined) return [];
      return { name, metric, median: metrics[metric].median };
    })
    .sort((one, other) => sign * (one.median.value - other.median.value));
}

/** Names the leading clients of the first variant that has several. */
export function clientSentences(variants: readonly VariantSummary[]): string[] {
  const mixed = variants.find((variant) => rankClients(variant, 'Download').length > 1);
  if (mixed === undefined) return [];
  const leads = [
    ...leadOf(mixed, 'Download', 'finished first'),
    ...leadOf(mixed, 'Upload', 'uploaded most per leech'),
  ];
  if (leads.length === 0) return [];
  return [`In the ${variants.length > 1 ? `variant ${mixed.name}` : 'swarm'}, ${leads.join(' and ')}.`];
}

function leadOf(variant: VariantSummary, figure: ClientFigure, verb: string): string[] {
  const [first, ...others] = rankClients(variant, figure);
  if (first === undefined || others.length === 0 || first.median.value === Infinity) return [];
  const [low, high] = first.median.interval ?? [-Infinity, Infinity];
  const isClear = others.every(
    ({ median: { interval } }) => interval && (interval[0] > high || interval[1] < low),
  );
  const value = formatValue(first.median.value, runMetrics[first.metric].unit);
  return [`${clientLabels[first.name]} ${verb} (${value}${isClear ? '' : '; the lead may be chance'})`];
}
