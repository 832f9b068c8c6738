import { createNodeHost } from '@skep/host/node';
import { expect, it } from 'vitest';
import { machineRef } from '../../ports/launcher.ts';
import { evidenceOf } from './containers.ts';
import { containerName, labels, machineLabels, machineOf } from './naming.ts';

const { compute } = createNodeHost();
const machine = machineRef(compute, {
  clusterUid: '0123456789abcdef'.repeat(2),
  slot: 'peer-12',
  generation: 3,
  attempt: 2,
});

it('derives the container name from the machine, and the machine from the labels', () => {
  expect(containerName(machine)).toBe('skep-0123456789ab-peer-12-3.2');
  expect(machineOf(compute, machineLabels('me', machine))).toEqual(machine);
});

it.each([
  ['no labels', {}],
  [
    'a generation that does not match the token',
    { ...machineLabels('me', machine), [labels.generation]: '4' },
  ],
  ['an attempt that is not a number', { ...machineLabels('me', machine), [labels.attempt]: 'two' }],
  ['the token of another machine', { ...machineLabels('me', machine), [labels.token]: 'f'.repeat(64) }],
])('ignores a container with %s', (_, found) => {
  expect(machineOf(compute, found)).toBeUndefined();
});

it.each([
  [{ exitCode: 0 }, 'exit code 0'],
  [{ exitCode: 17 }, 'exit code 17'],
  [{ exitCode: 137 }, 'killed by SIGKILL'],
  [{ exitCode: 143 }, 'killed by SIGTERM'],
  [{ exitCode: 137, outOfMemory: true }, 'killed by the kernel: it needed more than its 512 MiB of memory'],
])('describes the exit %o as: %s', (end, words) => {
  expect(evidenceOf({ outOfMemory: false, memoryBytes: 512 * 1024 ** 2, ...end })).toBe(words);
});
