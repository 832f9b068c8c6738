import { expect, it } from 'vitest';
import { groupSentences } from './groups.ts';
import type { VariantSummary } from './summary.ts';

const around = (value: number) => ({ median: { value, interval: [value - 10, value + 10] } });

it('names the fastest and the most generous group, and doubts a narrow lead', () => {
  const metrics = {
    skepDownload: around(Infinity),
    aria2Download: around(500),
    skepUpload: around(105),
    aria2Upload: around(100),
  };
  expect(groupSentences([{ metrics } as unknown as VariantSummary])).toEqual([
    'In the swarm, aria2 finished first (500 ms) and skep uploaded most per leech (105 B; the lead may be chance).',
  ]);
});
