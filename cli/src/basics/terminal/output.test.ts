import { expect, test } from 'vitest';
import { createOutput, withNpx } from './output.ts';

test.each([
  ['a terminal', true, {}, true],
  ['a file', undefined, {}, false],
  ['NO_COLOR', true, { NO_COLOR: '1' }, false],
  ['a simple terminal', true, { TERM: 'dumb' }, false],
])('decides whether to use colour for %s', (_, isTTY, env, colour) => {
  const sink = { write: () => true, isTTY };
  expect(createOutput({ stdout: sink, stderr: sink }, { json: false, env }).colour).toBe(colour);
});

test.each([
  ['skep', 'npx skep'],
  ['"skep"', 'npx skep'],
  ["'skep'", 'npx skep'],
  ['node cli/src/main.ts demo', 'npx skep'],
  ['vitest run', 'skep'],
  [undefined, 'skep'],
])('under the npm script %s, suggested commands begin with %s', (script, start) => {
  const text = (skep: string) =>
    `skep: No cluster. Run \`${skep} up\`, or: ${skep} demo\n  delete it  ${skep} down\n  npx skep check, and skep won`;
  expect(withNpx(text('skep'), { npm_lifecycle_script: script })).toBe(text(start));
});
