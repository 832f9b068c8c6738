import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { brotliCompressSync, constants } from 'node:zlib';
import { afterAll, expect, it } from 'vitest';
import { generateFile } from './generate-file.ts';
import { createNodeHost } from './node/index.ts';

const host = createNodeHost();
const directory = mkdtempSync(join(tmpdir(), 'skep-generate-'));
afterAll(async () => {
  await host.close();
  rmSync(directory, { recursive: true });
});

async function generate(name: string, seed: string, lengthBytes: number): Promise<Buffer> {
  const path = join(directory, name);
  await generateFile(host, { path, seed, lengthBytes, signal: new AbortController().signal });
  return readFileSync(path);
}

it('generates the same bytes in one go and after an interruption', async () => {
  const whole = await generate('whole', 'a', 2_500_001);
  await generate('resumed', 'a', 1_100_003);
  expect(whole.length).toBe(2_500_001);
  expect(whole.equals(await generate('resumed', 'a', 2_500_001))).toBe(true);
});

it('repeats nothing within a file or between seeds', async () => {
  const both = Buffer.concat([await generate('b', 'b', 1_500_000), await generate('c', 'c', 500_000)]);
  const packed = brotliCompressSync(both, { params: { [constants.BROTLI_PARAM_QUALITY]: 5 } });
  expect(packed.length).toBeGreaterThanOrEqual(both.length);
});
