import { clientLabels, type RunRecord, type Shaping } from '@skep/contract';
import { h } from 'preact';
import { rankClients } from '../../statistics/clients.ts';
import type { StudySummary } from '../../statistics/summary.ts';
import type { StudyResults } from '../../study/results.ts';
import { estimateCell, type Figure } from '../figure.ts';
import { scaleOf } from '../plots/axis.ts';
import { DotStrip } from '../plots/strips.ts';
import { variantColour } from '../styles.ts';
import { dotsOf } from './metrics.ts';

const kinds = [
  {
    figure: 'Download',
    unit: 'ms',
    title: 'Download time by client',
    note: 'The median of a client’s leeches, timed on their disks.',
  },
  {
    figure: 'Upload',
    unit: 'bytes',
    title: 'Upload by client',
    note: 'The mean of a client’s leeches until the run ended, as the client reports it.',
  },
] as const;

const shapingNotes: Readonly<Record<Shaping, string>> = {
  kernel: 'The kernel (tc) shaped the links.',
  client: 'The clients applied the rate limits themselves.',
};

/** Download time and upload, with a row for each client of each variant. */
export function clientFigures({ variants }: StudyResults, summary: StudySummary): Figure[] {
  const runs = variants.flatMap((variant) => variant.runs);
  const shapings = new Set(runs.flatMap(({ shaping }) => (shaping ? shapingNotes[shaping] : [])));
  return kinds.flatMap(({ figure, unit, title, note }) => {
    const entries = variants.flatMap((variant, index) =>
      rankClients(summary.variants[index]!, figure).map((client) => ({
        ...client,
        variant,
        index,
        dots: dotsOf(variant, client.metric),
      })),
    );
    if (entries.length === 0) return [];
    const scale = scaleOf(
      entries.flatMap(({ dots }) => dots.map(({ value }) => value)),
      unit,
    );
    const hasVariants = variants.length > 1;
    const rows = entries.map(({ name, median, variant, index, dots }) => ({
      name: `${clientLabels[name]} ${versionsOf(variant.runs, name)}`.trim(),
      colour: variantColour(index, variants.length),
      cells: [...(hasVariants ? [{ text: variant.name }] : []), estimateCell(median, unit)],
      strip: h(DotStrip, { scale, median, dots }),
    }));
    return {
      id: `client-${figure.toLowerCase()}`,
      title,
      note: [note, 'Each dot is a run.', ...shapings].join(' '),
      table: { headings: ['Client', ...(hasVariants ? ['Variant'] : []), 'Median'], rows, scale },
    };
  });
}

function versionsOf(runs: readonly RunRecord[], name: string): string {
  const versions = runs.flatMap((run) =>
    name === 'skep'
      ? run.versions.skep
      : (run.clients?.find((client) => client.name === name)?.version ?? []),
  );
  return [...new Set(versions)].join(', ');
}
