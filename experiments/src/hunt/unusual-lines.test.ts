import { expect, it } from 'vitest';
import { UsualLines } from './unusual-lines.ts';

const logOf = (lines: string[]) => lines.map((text, index) => `${index}.000 ${text}\n`).join('');

it('ignores numbers, ids, stacks and the lines of Skep, and puts errors first', () => {
  const usual = new UsualLines();
  usual.add(logOf(['12:00:01 peer 9f3a7c joined from 10.0.0.2:7000', 'members: [1, 2, 3]']));
  const failed = logOf([
    '12:07:44 peer deadbeef joined from 10.0.0.3:7001',
    'members: [1, 2]',
    'skep: program-started',
    'replaying 12 entries',
    'replaying 13 entries',
    'connect failed',
    '\x1b[31mTypeError: log is null\x1b[0m',
    '    at replay (log.js:3:7)',
  ]);
  const lines = usual.unusualIn([
    ['store-1', failed],
    ['store-2', logOf(['connect failed'])],
  ]);
  expect(lines).toEqual([
    { slot: 'store-1', atMs: 6_000, text: 'TypeError: log is null' },
    { slot: 'store-2', atMs: 0, text: 'connect failed' },
    { slot: 'store-1', atMs: 3_000, text: 'replaying 12 entries' },
  ]);
});
