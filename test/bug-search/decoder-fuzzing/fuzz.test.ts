import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { decoders } from './decoders.ts';
import { faultOf, findingOf } from './judge.ts';
import { findingsFolder, search } from './search.ts';

test.each(Object.entries(decoders))('%s accepts its samples', async (_, { samples, check }) => {
  for (const sample of samples)
    expect(await check(new Uint8Array(Buffer.from(sample, 'latin1'))), sample).toBeTruthy();
});

test.each(readdirSync(findingsFolder))('the finding %s stays fixed', async (file) => {
  const input = readFileSync(join(findingsFolder, file), 'latin1');
  expect(await faultOf(decoders[file.split('.')[0]!]!, input)).toBeUndefined();
});

test('the fuzzer finds a planted bug', async () => {
  const table = new URL('planted.ts', import.meta.url).href;
  const { finding } = await search({
    table,
    name: 'planted',
    seed: 1,
    seconds: Infinity,
    maxRuns: 2_000_000,
  });
  expect(finding?.problem).toContain('RangeError');
});

test('a huge allocation is a finding', async () => {
  expect(await findingOf({ samples: [], check: () => new Uint8Array(1 << 28) }, '')).toContain('allocated');
});
