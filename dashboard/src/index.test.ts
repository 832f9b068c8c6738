import { gzipSync } from 'node:zlib';
import { expect, it } from 'vitest';
import { buildDashboard } from './index.ts';

it('builds one page that stays within 120 kB when compressed', async () => {
  const html = await buildDashboard();
  expect(html.match(/<\/script/g)).toHaveLength(1);
  // A schema would bring in all of zod. Import values only from the contract's modules that have none.
  expect(html).not.toContain('ZodError');
  expect(gzipSync(html).length).toBeLessThan(120_000);
});
