import { groupFigure, type RunRecord, type Shaping } from '@skep/contract';
import { h } from 'preact';
import { formatSigned } from '../../statistics/format.ts';
import { comparedGroups, rankGroups } from '../../statistics/groups.ts';
import type { StudyResults } from '../../statistics/results.ts';
import type { StudySummary } from '../../statistics/summary.ts';
import { type Chart, estimateCell } from '../chart.ts';
import { scaleOf } from '../plots/axis.ts';
import { DotStrip } from '../plots/strips.ts';
import { variantColour } from '../styles.ts';
import { dotsOf } from './metrics.ts';

const shapingNotes: Readonly<Record<Shaping, string>> = {
  kernel: 'The kernel shaped the links.',
  client: 'The clients applied the rate limits themselves.',
};

/** Download time and upload, with a row for each group of each variant. */
export const groupCharts = (results: StudyResults, summary: StudySummary) => byGroup(results, summary, false);

/** The same for the metrics that programs and strategies record. */
export const recordedCharts = (results: StudyResults, summary: StudySummary) =>
  byGroup(results, summary, true);

function byGroup({ variants }: StudyResults, summary: StudySummary, isRecorded: boolean): Chart[] {
  const runs = variants.flatMap((variant) => variant.runs);
  const shapings = new Set(runs.flatMap(({ shaping }) => (shaping ? shapingNotes[shaping] : [])));
  const { figures } = comparedGroups(summary.overview ? [] : summary.variants);
  return figures.flatMap((figure) => {
    if (figure.startsWith('.') !== isRecorded) return [];
    const { label, unit, description } = groupFigure(figure);
    const entries = variants.flatMap((variant, index) =>
      rankGroups(summary.variants[index]!, figure).map((group) => ({
        ...group,
        variant,
        index,
        dots: dotsOf(variant, group.metric),
      })),
    );
    // With one group, a single run has nothing to compare, and a key metric has its own chart.
    const metrics = [...new Set(entries.map(({ metric }) => metric))];
    if (metrics.length === 1 && (runs.length === 1 || summary.keyMetrics.includes(metrics[0]!))) return [];
    const scale = scaleOf(
      entries.flatMap(({ dots }) => dots.map(({ value }) => value)),
      unit,
    );
    const hasVariants = variants.length > 1;
    const hasDifferences = entries.some(({ difference }) => difference);
    const rows = entries.map(({ group, median, difference, variant, index, dots }) => ({
      name: describeGroup(variant.runs, group),
      colour: variantColour(index, variants.length),
      cells: [
        ...(hasVariants ? [{ text: variant.name }] : []),
        estimateCell(median, unit),
        ...(hasDifferences ? [estimateCell(difference, unit, formatSigned)] : []),
      ],
      strip: h(DotStrip, { scale, median, dots }),
    }));
    return {
      id: `group-${figure.replace('.', 'own-').toLowerCase()}`,
      title: `${label} by group`,
      note: [description, 'Each dot is a whole run.', ...(isRecorded ? [] : shapings)].join(' '),
      table: {
        headings: [
          'Group',
          ...(hasVariants ? ['Variant'] : []),
          'Median',
          ...(hasDifferences ? ['Difference'] : []),
        ],
        rows,
        scale,
      },
    };
  });
}

/** The group's name, with its strategy or with its client and version: `aria2 1.37.0`, `mine (./mine.ts)`. */
function describeGroup(runs: readonly RunRecord[], name: string): string {
  const details = runs.flatMap(({ groups, versions }) => {
    const { client, strategy } = groups?.find((group) => group.name === name) ?? {};
    const version = client?.name === 'skep' ? versions.skep : client?.version;
    return strategy ?? (client ? `${client.name} ${version ?? ''}`.trim() : []);
  });
  const text = [...new Set(details)].join(', ');
  return text === '' ? name : text.split(' ')[0] === name ? text : `${name} (${text})`;
}
