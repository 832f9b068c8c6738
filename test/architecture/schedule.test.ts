import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { root } from '../../tools/current-build.ts';
import { recordedTimes, schedule } from '../setup/sequencer.ts';

it('the schedule starts slow files first, and spreads those for AWS over the run', () => {
  const times = new Map([
    ['test/aws/slowest', 900],
    ['test/aws/slow', 800],
    ['test/cli/a', 100],
    ['test/cli/b', 90],
    ['test/cli/c', 80],
  ]);
  expect(schedule(['test/cli/new', ...[...times.keys()].reverse()], times)).toEqual([
    'test/cli/a',
    'test/aws/slowest',
    'test/cli/b',
    'test/aws/slow',
    'test/cli/c',
    'test/cli/new',
  ]);
});

it('.ci/times names only files that exist', () => {
  const paths = [...recordedTimes().keys()];
  expect(paths).not.toEqual([]);
  expect(paths.filter((path) => !existsSync(join(root, path)))).toEqual([]);
});
