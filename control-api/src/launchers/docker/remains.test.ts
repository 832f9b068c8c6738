import { expect, it, vi } from 'vitest';
import type { DockerEngine } from './engine.ts';
import { removeMachine } from './remains.ts';

it('removes the volumes of an ended machine, which have no label of its slot', async () => {
  const removeVolume = vi.fn();
  const engine = {
    find: async () => ({ id: 'a', state: 'exited' }),
    containers: async () => [],
    volumes: async () => [],
    tagsOf: async () => [],
    remove: async () => {},
    removeVolume,
  } as unknown as DockerEngine;
  await removeMachine(
    engine,
    { clusterUid: 'u', slot: 'db-1', generation: 2, attempt: 1, token: 't' },
    {},
    [],
  );
  expect(removeVolume.mock.calls).toEqual([['skep-u-db-1-2.1-tools'], ['skep-u-db-1-2.1-secrets']]);
});
