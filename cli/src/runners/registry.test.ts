import { expect, it } from 'vitest';
import { chosenRunner, runnersFor } from './registry.ts';

it.each([
  ['run', 'sim', 'aws'],
  ['demo', 'process', 'sim'],
  ['up', 'process', 'sim'],
] as const)('skep %s defaults to %s and does not offer %s', (use, byDefault, unsupported) => {
  expect(chosenRunner(use, {}).name).toBe(byDefault);
  expect(chosenRunner(use, { runner: 'docker' }).name).toBe('docker');
  expect(runnersFor(use).map(({ name }) => name)).not.toContain(unsupported);
});
