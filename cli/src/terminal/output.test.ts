import { expect, test } from 'vitest';
import { createOutput } from './output.ts';

test.each([
  ['a terminal', true, {}, true],
  ['a file', undefined, {}, false],
  ['NO_COLOR', true, { NO_COLOR: '1' }, false],
  ['a simple terminal', true, { TERM: 'dumb' }, false],
])('decides whether to use colour for %s', (_, isTTY, env, colour) => {
  const sink = { write: () => true, isTTY };
  expect(createOutput({ stdout: sink, stderr: sink }, { json: false, env }).colour).toBe(colour);
});
