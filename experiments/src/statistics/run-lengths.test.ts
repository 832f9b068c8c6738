import { type MeasureEntry, nameOfEntry } from '@skep/contract';
import { expect, it } from 'vitest';
import { madeUpRun, madeUpStudy, programFields } from '../testing/made-up-results.ts';
import { analyse } from './analyse.ts';

function warningsOf(entry: MeasureEntry, longMs: number, fields = {}): string {
  const run = (durationMs: number) =>
    madeUpRun(1, {
      durationMs,
      metrics: { [nameOfEntry(entry)]: 1 },
      distributions: { 'app.tookMs': { count: 1, percentiles: Array(101).fill(1) } },
    });
  const study = madeUpStudy({ calm: [run(12_000)], lossy: [run(longMs)] }, { ...programFields, ...fields });
  const variants = study.variants.map((each) => ({ ...each, plan: { ...each.plan, measure: [entry] } }));
  return analyse({ ...study, variants }).warnings.join('\n');
}

it.each<MeasureEntry>([
  { metric: 'app.tookMs.count' },
  { metric: 'app.tookMs.p95', fromMs: 9_000 },
  { metric: 'app.sentBytes.sum' },
  { metric: 'app.cpuMs' },
])('warns that the runs of one variant were longer, for %j', (entry) => {
  expect(warningsOf(entry, 15_000)).toMatch(/lasted 15 s in .*lossy.* 12 s in .*calm/);
  expect(warningsOf(entry, 12_500)).not.toContain('lasted');
  expect(warningsOf(entry, 15_000, { waitFor: ['app'] })).not.toContain('lasted');
});

it.each<MeasureEntry>([{ metric: 'app.tookMs.count', untilMs: 12_000 }, { metric: 'app.peers.mean' }])(
  'does not warn about the length of the runs for %j',
  (entry) => expect(warningsOf(entry, 15_000)).not.toContain('lasted'),
);
