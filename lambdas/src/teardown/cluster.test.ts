import { TeardownRequest, tableKeys } from '@skep/contract';
import { MemoryStore } from '@skep/control-api';
import { createVirtualHost } from '@skep/control-api/testing';
import { expect, it } from 'vitest';
import { LaunchAgreements } from '../launches/agreement.ts';
import { ClusterTeardown, type ClusterTeardownComponents } from './cluster.ts';

const uids = { bees: 'b'.repeat(32), beetles: 'c'.repeat(32) };

const keeping = { waitMs: 0, deleteDisks: false };

async function world(volumes?: object) {
  const store = new MemoryStore();
  for (const [name, uid] of Object.entries(uids))
    await store.commit([{ key: tableKeys.names + name, expectedVersion: 0, put: { uid } }]);
  const agreements = new LaunchAgreements({ store });
  const empty = { list: async () => [], find: async () => [] };
  const components = {
    clock: createVirtualHost().host.clock,
    agreements,
    instances: empty,
    interfaces: empty,
    volumes: volumes ?? empty,
  };
  return {
    teardown: new ClusterTeardown(components as unknown as ClusterTeardownComponents),
    open: async () => (await agreements.openClusters()).map(({ name }) => name),
  };
}

it('deletes only the named cluster, and accepts a repeated call', async () => {
  const { teardown, open } = await world();
  expect(await teardown.endNamed('bees', keeping)).toMatchObject({ state: 'gone' });
  expect(await teardown.endNamed('bees', keeping)).toMatchObject({ state: 'gone' });
  expect(await open()).toEqual(['beetles']);
});

it('deletes the disks of a rehearsal, also if it must keep those of programs', async () => {
  const disks = [{ id: 'lasting' }, { id: 'rehearsed', endsWithRun: true }];
  const deleted: string[] = [];
  const { teardown } = await world({
    list: async () => disks,
    delete: async ({ id }: { id: string }) => deleted.push(id),
  });
  expect(await teardown.endDeployment(keeping)).toMatchObject({ state: 'gone', kept: [{ id: 'lasting' }] });
  expect(deleted).toEqual(['rehearsed']);
});

it('deletes nothing for an unknown name', async () => {
  const { teardown, open } = await world();
  await expect(teardown.endNamed('bee', keeping)).rejects.toThrow(/no cluster bee\b.*bees, beetles/);
  expect(await open()).toEqual(['bees', 'beetles']);
});

it.each([
  [{ cluster: 'bees' }, true],
  [{ cluster: '' }, false],
  [{ clusterUid: uids.bees, deleteDisks: true }, false],
  [{ cluster: 'bees', deleteDisks: '' }, false],
  [{ cluster: null }, false],
  [{ cluster: 'bees', clusterUid: uids.beetles }, false],
])('the request %j is valid: %s', (target, isValid) => {
  expect(TeardownRequest.safeParse({ scope: 'cluster', ...target }).success).toBe(isValid);
});
