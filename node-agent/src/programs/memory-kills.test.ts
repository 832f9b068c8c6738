import { expect, it } from 'vitest';
import { MemoryKills } from './memory-kills.ts';

const limit = { memoryBytes: 512 * 2 ** 20, memoryAdvice: 'Raise it.' };

it.each([
  [
    'SIGKILL',
    0,
    'The kernel killed it, because it ran out of memory. The limit of this node is 512 MiB. Raise it.',
  ],
  ['exit code 137', 2, expect.stringContaining('The kernel killed it')],
  ['exit code 1', 0, expect.stringContaining('may be the cause')],
  ['SIGKILL', 3, undefined],
])('explains %s, %d samples after a kill', (ending, samples, expected) => {
  let count = 7;
  const kills = new MemoryKills(() => count);
  kills.forget();
  expect(kills.explain(ending, limit)).toBeUndefined();
  count += 1;
  for (let at = 0; at < samples; at++) kills.sample();
  expect(kills.explain(ending, limit)).toEqual(expected);
  kills.forget();
  expect(kills.explain(ending, limit)).toBeUndefined();
});
