import { expect, it } from 'vitest';
import { chosenRunner, runnersFor } from './registry.ts';

it.each([
  ['run', 'sim', 'compose'],
  ['demo', 'process', 'sim'],
  ['up', 'process', 'sim'],
] as const)('skep %s defaults to %s and does not offer %s', (use, byDefault, unsupported) => {
  expect(chosenRunner(use, {}).name).toBe(byDefault);
  expect(chosenRunner(use, { runner: 'docker' }).name).toBe('docker');
  expect(runnersFor(use).map(({ name }) => name)).not.toContain(unsupported);
});

it.each(['run', 'demo', 'up'] as const)(
  'skep %s accepts --image only with a runner that has images',
  (use) => {
    expect(chosenRunner(use, { runner: 'docker', image: 'x' }).name).toBe('docker');
    expect(() => chosenRunner(use, { image: 'x' })).toThrow('--image requires --runner docker');
    expect(() => chosenRunner(use, { runner: 'process', image: 'x' })).toThrow('--image requires');
  },
);

it.each(['context', 'namespace', 'values'])('--%s requires --runner kubernetes', (flag) => {
  expect(chosenRunner('up', { runner: 'kubernetes', [flag]: 'x' }).name).toBe('kubernetes');
  expect(() => chosenRunner('up', { runner: 'docker', [flag]: 'x' })).toThrow('require --runner kubernetes');
});
